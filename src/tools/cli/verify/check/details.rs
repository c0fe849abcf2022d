//! Formats the details of how the check of one scenario reached its verdicts, such as the search
//! methods and their effort. Most details are printed only with `--verbose`.

use super::engine::name;
use super::{CheckArgs, commands};
use crate::report::suite::Checked;
use crate::report::tally::effort;
use crate::verify::columns::paragraph;
use dynamo_models::check::Conclusion;
use dynamo_models::check::Method;
use dynamo_models::scenario::Scenario;
use std::time::Duration;

pub(super) fn paragraphs(
    args: &CheckArgs,
    checked: &Checked,
    all: &[Conclusion],
    elapsed: Duration,
) -> Vec<String> {
    let mut parts = Vec::new();
    if args.verbose && !args.is_for_another_verb {
        let verdicts = Vec::from_iter(all.iter().map(|it| verdict(args, checked, it)));
        parts.push(format!("Each verdict:\n{}", verdicts.join("\n")));
        parts.push(super::searches::text(&checked.1));
    }
    parts.extend(methods(args, checked, elapsed));
    parts
}

fn verdict(args: &CheckArgs, (named, report): &Checked, one: &Conclusion) -> String {
    let mut asked = report.properties().iter().chain(report.outcomes());
    let method =
        asked.find(|finding| finding.name == one.name).and_then(|finding| finding.method());
    let how = method.map_or(String::new(), |it| format!(", {}", place(it)));
    let mut lines = vec![paragraph("  ", &format!("{one}{how}"))];
    lines.extend(one.property().map(|it| paragraph("    ", it.meaning())));
    if let Some(run) = &one.run {
        lines.extend(run.may_be_longer.then(|| "    A shorter run may exist.".into()));
        lines.extend(run.model.placement().map(|it| paragraph("    Placement: ", &it)));
        lines.push(format!("    {}", commands::run(args, named, one)));
    }
    lines.join("\n")
}

fn methods(args: &CheckArgs, checked @ (_, report): &Checked, elapsed: Duration) -> Vec<String> {
    let (scenario, mut parts) = (report.model.scenario(), Vec::new());
    let why = report.no_abstraction().filter(|_| args.verbose);
    parts.extend(why.map(|why| format!("The abstraction could not decide everything: {why}.")));
    let asked = Vec::from_iter(report.properties().iter().filter_map(|one| one.property()));
    parts.extend(args.search.of(scenario).about_actors(&asked, args.verbose));
    if args.verbose {
        parts.push(effort(std::slice::from_ref(checked), Some(elapsed)));
        parts.extend(
            super::refinement::text(std::slice::from_ref(checked)).map(|it| it.replace('\n', " ")),
        );
    }
    parts.iter().map(|text| paragraph("", text)).collect()
}

fn place(method: Method) -> &'static str {
    match method {
        Method::Abstraction => "in the abstraction",
        Method::Repeating => "with background messages that repeat",
        Method::Narrowed => "in a part of the model",
        Method::Bounded => "within the bound on delays",
        _ => "in the whole model",
    }
}

pub(super) fn unjudged(args: &CheckArgs, scenario: &Scenario) -> Option<String> {
    let asked = scenario.expect.iter().map(|(property, _)| property);
    let beyond = asked.filter(|&&property| !args.search.of(scenario).can_judge(property));
    let beyond: Vec<&str> = beyond.map(|property| property.name()).collect();
    let engine = name(args.search.engine());
    (!beyond.is_empty()).then(|| format!("Engine {engine} does not check: {}", beyond.join(", ")))
}
