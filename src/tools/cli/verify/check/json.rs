//! `--json`: prints one object for each scenario, and sums up such objects for `dynamo merge`.

use super::engine::{EngineArgs, name as name_of};
use crate::report::coverage;
use crate::verify::columns::paragraph;
use dynamo_models::check::Conclusion;
use dynamo_models::check::VerdictCounts;
use dynamo_models::check::{Finding, Gap, Method, NEVER_COVERED, Outcome, Report, Status};
use dynamo_models::cluster_model::Action;
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::scenario::{Mechanism, OPEN, OutcomeClaim, Property};
use dynamo_models::trace::{Trace, TraceFile, model_for};
use serde_json::{Value, json};

/// Converts the counterexample `actions` to JSON, in the format that `dynamo replay` reads.
fn counterexample(report: &Report, property: Property, actions: &[Action]) -> Value {
    let model = model_for(report.model_of(property).scenario(), Some(property));
    let trace = model.map(|model| TraceFile::of(&Trace::new(&model, Some(property), actions)));
    trace.ok().and_then(|file| serde_json::to_value(file).ok()).unwrap_or_default()
}

/// Adds the details of a verdict to its JSON `object`: the cause of a counterexample, the caveats
/// of a `holds`, a theorem that applies, and the searched bounds on delays.
fn add_conclusion(object: &mut Value, finding: &Finding, one: &Conclusion) {
    if let Some(explanation) = one.explanation() {
        object["cause"] = explanation.json();
        // Replace the explanation's text with that of `one.cause()`. That text also says which
        // variation of the scenario, such as skewed clocks, the counterexample needs.
        object["cause"]["text"] = one.cause().unwrap_or_default().into();
    }
    if finding.status.has_no_run() {
        let scenario = finding.scenario();
        let gap = |it: Gap| {
            json!({
                "name": it.name(),
                "what": it.what(),
                "setting": it.setting(scenario),
                "delays": finding.delays_in(it),
            })
        };
        object["empty"] = one.empty.clone().into();
        object["reservation"] = one.reservation().into();
        object["all-placements"] = one.placement.is_none().into();
        object["placement-caveat"] = one.placement.clone().into();
        let mut gaps = Vec::from_iter(finding.gaps().map(gap));
        for one in finding.assumptions() {
            gaps.push(json!({ "name": one.name, "what": one.what, "setting": one.setting, "delays": null }));
        }
        object["not-covered"] = gaps.into();
    }
    if let Some(theorem) = one.theorem {
        object["theorem"] = json!({ "names": theorem.names, "steps": theorem.steps });
    }
    super::delays::add_json(object, finding);
}

pub(super) fn of(name: &str, report: &Report, search: EngineArgs) -> Value {
    let property = |finding: &Finding| {
        let mut object = json!({
            "name": finding.name,
            "verdict": finding.word(),
            "expected": finding.expected().map(Status::name),
            "method": finding.method().map(Method::name),
        });
        add_conclusion(&mut object, finding, &report.conclusion(finding));
        if let (Some(property), Some(actions)) = (finding.property(), finding.actions()) {
            object["steps"] = actions.len().into();
            object["counterexample"] = counterexample(report, property, &actions);
            if let Some(placement) = report.model_of(property).placement() {
                object["placement"] = placement.into();
            }
            object["shortest"] = search.is_shortest(report, property).into();
        }
        object
    };
    let scenario = report.model.scenario();
    let unasked = scenario.expect.iter().filter(|(property, _)| !search.can_judge(*property));
    let progress = report.main().map(|pass| pass.progress).unwrap_or_default();
    json!({
        "scenario": name,
        "engine": name_of(search.engine()),
        "encoding": name_of(search.encoding),
        "title": scenario.title,
        "variant": scenario.protocol.name(),
        "content-hash": scenario.content_hash(),
        "unique": report.unique(),
        "generated": report.generated(),
        "depth": report.depth(),
        "limited-by": report.limited_by(),
        "seconds": report.elapsed().as_secs_f64(),
        "exchanged-bytes": report.passes().map(|pass| pass.progress.exchanged_bytes).sum::<u64>(),
        "no-abstraction": report.no_abstraction(),
        "refinement": report.refinement().to_string(),
        "bounds": report.bounds(),
        "remarks": dynamo_models::scenario::remarks(scenario),
        "fairness": report.fairness(),
        "never-happens": report.never_happens(),
        "excluded": report.excluded(),
        "reached": report.reached().map(Mechanism::name).collect::<Vec<_>>(),
        "agreed": progress.agreed,
        "agreed-on-something": progress.agreed_on_something,
        "unreached": report.unreached().map(Mechanism::name).collect::<Vec<_>>(),
        "coverage": (!search.is_stateright()).then(|| coverage::json(report)),
        "not-asked-of-engine": unasked.map(|(property, _)| property.name()).collect::<Vec<_>>(),
        "searches": super::searches::json(report),
        "outcomes": outcomes(report),
        "properties": report.properties().iter().map(property).collect::<Vec<_>>(),
    })
}

/// Returns the JSON field `outcomes`, with the verdict on each line of `[outcomes]`.
fn outcomes(report: &Report) -> Value {
    let object = |one: &Finding| {
        let mut object = json!({ "name": one.name, "verdict": one.word(), "expected": one.line().map(OutcomeClaim::expected).filter(|expected| *expected != OPEN) });
        let conclusion = report.conclusion(one);
        add_search(&mut object, one, &conclusion);
        object["larger"] = conclusion.larger.map(|larger| larger.to_string()).into();
        if let Some(run) = &one.trace {
            object["run"] = serde_json::to_value(TraceFile::of(run)).unwrap_or_default();
            object["shortest"] = (!run.may_be_longer).into();
        }
        object
    };
    report.outcomes().iter().map(object).collect()
}

pub(super) fn add_search(object: &mut Value, finding: &Finding, conclusion: &Conclusion) {
    object["method"] = finding.method().map(Method::name).into();
    add_conclusion(object, finding, conclusion);
}

/// Returns the JSON field `smaller`, which says how far an inconclusive check came. Its two lists
/// are always empty, because a check does not search smaller variants of a scenario.
pub(super) fn smaller(report: &Report) -> Value {
    let searched =
        report.extent().map(|(depth, steps)| json!({ "depth": depth, "random-steps": steps }));
    json!({ "searched": searched, "multiplies-states": [], "can-be-explored": [] })
}

/// Summarises the `--json` results of many scenarios as text: first the overall result, then each
/// scenario whose verdicts are not as expected.
pub(in crate::verify) fn merged(objects: &[Value], is_whole: bool) -> String {
    let (mut tally, mut surprises) = (VerdictCounts::default(), String::new());
    for object in objects {
        let list = |key: &str| object[key].as_array().cloned().unwrap_or_default();
        let mut odd = Vec::new();
        for property in list("properties") {
            let Some(verdict) = status(&property["verdict"]) else { continue };
            let expected = status(&property["expected"]);
            tally = tally.counting(verdict, expected);
            if verdict.compared_with(expected) != Outcome::AsExpected {
                let name = crate::visible(property["name"].as_str().unwrap_or_default());
                odd.push(format!("{name}: {}", verdict.name()));
            }
        }
        let unreached = list("unreached").into_iter().map(|name| format!("{name} is not reached"));
        let outcomes = list("outcomes").into_iter().filter(|it| {
            it["verdict"] == "inconclusive"
                || (it["expected"].is_string() && it["verdict"] != it["expected"])
        });
        let outcomes = outcomes.map(|it| format!("{}: {}", it["name"], it["verdict"]));
        let setup = object.get("impossible-setup").map(|_| "its setup is impossible".into());
        odd.extend(unreached.chain(outcomes).chain(setup));
        if !odd.is_empty() {
            let name = crate::visible(object["scenario"].as_str().unwrap_or_default());
            surprises += &(paragraph(&format!("{name}: "), &odd.join(", ")) + "\n");
        }
    }
    let count = |outcome: &str| objects.iter().filter(|it| it["outcome"] == outcome).count();
    let all = objects.len();
    let headline = match (count("different"), count("inconclusive")) {
        (0, 0) if is_whole => "As expected:".into(),
        (0, 0) => "So far,".into(),
        (0, open) => format!("INCONCLUSIVE in {open} of {all} scenarios. In all,"),
        (different, _) => format!("NOT AS EXPECTED in {different} of {all} scenarios. In all,"),
    };
    let states = objects.iter().filter_map(|it| it["unique"].as_u64()).fold(0, u64::saturating_add);
    let effort =
        format!("{all} scenarios, {} states. Not covered: {NEVER_COVERED}.", grouped(states));
    format!("{headline} {}.\n{surprises}\n{}\n", tally.sentence(), paragraph("", &effort))
}

/// Parses the verdict on a property from JSON.
fn status(word: &Value) -> Option<Status> {
    [Status::Holds, Status::Refuted, Status::Inconclusive]
        .into_iter()
        .find(|status| word == status.name())
}
