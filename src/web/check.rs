//! A scenario's text beside its verdicts. The text can be edited, and the link then carries it.

use crate::scenarios::{bounded, delay_links, find, is_topic, reaching, run_link, suite};
use crate::{Query, Refusal, Work, run};
use dynamo_models::check::internal::{Conclusion, Finder, caveats, conclusions, limits_left};
use dynamo_models::check::{Check, Outcome, Status};
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::scenario::{Scenario, ScenarioError};
use maud::{Markup, html};

fn text(query: &Query) -> Result<String, Refusal> {
    if query.has("text") {
        return Ok(query.get("text").unwrap_or_default().into());
    }
    let name = query.get("scenario").unwrap_or_default();
    match suite().find(|(path, _)| path.file_stem().is_some_and(|it| it == name)) {
        Some((_, text)) => Ok(text.into()),
        None => Ok(find(name)?.to_toml()),
    }
}

/// The verdicts are a placeholder, which the page's script fills in when the search ends.
pub(crate) fn page(query: &Query) -> Result<Markup, Refusal> {
    let mut text = text(query)?;
    let result = match Scenario::parse(&text, "the text") {
        Err(error) => mistake(&text, &error),
        Ok(scenario) => {
            let scenario = bounded(scenario, query)?;
            if query.has("delays") {
                text = scenario.to_toml();
            }
            html! {
                h1 { (scenario.title) }
                div.waiting data-ask=(query.ask("verdicts")) { "Exploring every order of events." }
                @if let Some(note) = &scenario.note { p { (note) } }
                (delay_links(query))
            }
        }
    };
    Ok(html! {
        div.stage {
            form.editor data-live="check" {
                label.small for="text" { "Edit the scenario, and it is checked again. The address of this page has your text." }
                // HTML drops a line break at the start.
                textarea #text name="text" spellcheck="false" { "\n" (text) }
            }
            div #checked data-part aria-live="polite" { (result) }
        }
    })
}

fn mistake(text: &str, error: &ScenarioError) -> Markup {
    let line = error.line.and_then(|number| text.lines().nth(number.checked_sub(1)?));
    html! {
        p.refusal role="alert" {
            @if let Some(number) = error.line { "Line " (number) ": " }
            (error.message) ": " (error.help) "."
        }
        @if let Some(line) = line { pre { (line) } }
    }
}

pub(crate) fn verdicts(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let scenario = bounded(Scenario::parse(&text(query)?, "the text")?, query)?;
    let report = Check::new(&scenario).limits(work.limits).progress(&mut *work.report).run()?;
    let (mut all, mut finder) =
        (conclusions(&report), Finder::new(limits_left(&report), work.report));
    for mechanism in &scenario.reaches {
        if all.iter().all(|it| it.mechanisms() != [*mechanism]) {
            finder.example(&scenario, &[*mechanism])?;
        }
    }
    all.extend(finder.conclusions());
    let link = |it: &Conclusion| match (it.property(), it.mechanisms()) {
        (Some(property), _) => Some(run_link(query).with("property", property)),
        (_, mechanisms) if mechanisms.is_empty() => {
            run::link(&run_link(query), it.run.as_ref()?).ok()
        }
        (_, mechanisms) => Some(reaching(run_link(query), &mechanisms)),
    };
    let unexpected = Vec::from_iter(
        all.iter().filter(|it| it.outcome == Outcome::Different).map(|it| it.name.as_str()),
    );
    let reaches_all =
        all.iter().all(|it| it.mechanisms().is_empty() || it.status == Status::Reached);
    Ok(html! {
        div data-states=(report.unique()) {
            (list(&all, &link))
            @if !unexpected.is_empty() { p { b { "Not as the scenario expects: " } (unexpected.join("; ")) } }
            @if scenario.reaches.len() > 1 && reaches_all {
                p { a.go href={ "#" (reaching(run_link(query), &scenario.reaches)) } { "Search one run that reaches all of these" } }
            }
            p.small {
                "What was checked: " (report.bounds()) ". " (grouped(report.unique())) " states explored just now. "
                @if let Some(name) = query.get("scenario") {
                    "In a terminal: " code { "dynamo check " @if is_topic(name) { (name) "/" } (name)
                        @if let Some(delays) = query.get("delays") { " --delays " (delays) }
                    }
                }
            }
        }
    })
}

/// Renders verdicts with their caveats. `link` gives the address of a verdict's run.
pub(crate) fn list(all: &[Conclusion], link: &dyn Fn(&Conclusion) -> Option<Query>) -> Markup {
    let class = |it: &Conclusion| match it.is_good() {
        Some(true) => "kept",
        Some(false) => "broken",
        None => "open",
    };
    html! {
        ul.promises {
            @for it in all {
                li class=(class(it)) data-property=[it.property()] data-mechanism=[it.mechanisms().first()]
                    data-goal=(it.name) data-verdict=(it.word()) {
                    p { b { (it.heading()) ":" } " " (it.meaning()) }
                    @if let Some(cause) = it.cause() { p { (cause) } }
                    @if let Some((run, link)) = it.run.as_ref().zip(link(it)) {
                        p.next {
                            a.go href={ "#" (link) } data-steps=(run.steps.len() - run.model.setup().len()) { "Watch the run" }
                        }
                    }
                }
            }
        }
        @for caveat in caveats(all) { p.small { (caveat) } }
    }
}
