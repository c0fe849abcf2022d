//! `--json`: prints one object for each scenario, and sums up such objects for `dynamo merge`.

use super::engine::{EngineArgs, name as name_of};
use crate::report::coverage;
use crate::report::tally::Tally;
use crate::verify::columns::paragraph;
use dynamo_models::check::internal::{Conclusion, assumptions_of, conclusion_on, gaps_of};
use dynamo_models::check::{Gap, Judgement, Method, NEVER_COVERED, Outcome, Report, Verdict};
use dynamo_models::cluster_model::Action;
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::scenario::{Mechanism, Property};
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
pub(super) fn add_conclusion(
    object: &mut Value,
    report: &Report,
    judgement: &Judgement,
    one: &Conclusion,
) {
    if let Some(explanation) = one.explanation() {
        object["cause"] = explanation.json();
    }
    if judgement.verdict == Verdict::Holds {
        let scenario = report.model.scenario();
        let gap = |it: Gap| {
            json!({
                "name": it.name(),
                "what": it.what(),
                "setting": it.setting(scenario),
                "delays": report.delays_in(it, judgement.property),
            })
        };
        object["empty"] = one.empty.clone().into();
        object["reservation"] = one.reservation().into();
        object["all-placements"] = one.placement.is_none().into();
        object["placement-caveat"] = one.placement.clone().into();
        let mut gaps = Vec::from_iter(gaps_of(report, judgement.property).map(gap));
        for one in assumptions_of(report, judgement.property) {
            gaps.push(json!({ "name": one.name, "what": one.what, "setting": one.setting, "delays": null }));
        }
        object["not-covered"] = gaps.into();
    }
    if let Some(theorem) = one.theorem {
        object["theorem"] = json!({ "names": theorem.names, "steps": theorem.steps });
    }
    super::delays::add_json(object, report, judgement.property);
}

pub(super) fn of(name: &str, report: &Report, search: EngineArgs) -> Value {
    let property = |judgement: &Judgement| {
        let mut object = json!({
            "name": judgement.property.name(),
            "verdict": judgement.verdict.name(),
            "expected": judgement.expected.map(|expected| expected.name()),
            "method": report.method(judgement.property).map(Method::name),
        });
        add_conclusion(&mut object, report, judgement, &conclusion_on(report, judgement));
        if let Verdict::Refuted(trace) = &judgement.verdict {
            object["steps"] = trace.len().into();
            object["counterexample"] = counterexample(report, judgement.property, trace);
            if let Some(placement) = report.model_of(judgement.property).placement() {
                object["placement"] = placement.into();
            }
            object["shortest"] = search.is_shortest(report, judgement.property).into();
        }
        object
    };
    let scenario = report.model.scenario();
    let unasked = scenario.expect.iter().filter(|(property, _)| !search.can_judge(*property));
    let progress = report.main.as_ref().map(|pass| pass.progress).unwrap_or_default();
    json!({
        "scenario": name,
        "engine": name_of(search.engine()),
        "encoding": name_of(search.encoding),
        "title": scenario.title,
        "content-hash": scenario.content_hash(),
        "unique": report.unique(),
        "generated": report.generated(),
        "depth": report.depth(),
        "limited-by": report.limited_by(),
        "seconds": report.elapsed().as_secs_f64(),
        "exchanged-bytes": report.passes().map(|pass| pass.progress.exchanged_bytes).sum::<u64>(),
        "no-abstraction": report.no_abstraction,
        "refinement": report.refinement().to_string(),
        "bounds": report.bounds(),
        "remarks": dynamo_models::scenario::internal::remarks(scenario),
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
        "outcomes": super::outcomes::json(report),
        "properties": report.judgements.iter().map(property).collect::<Vec<_>>(),
    })
}

/// Returns the JSON field `smaller`, which exists for compatibility with earlier releases. Its two
/// lists are always empty, because a check does not search smaller variants of a scenario.
pub(super) fn smaller(report: &Report) -> Value {
    let searched =
        report.extent().map(|(depth, steps)| json!({ "depth": depth, "random-steps": steps }));
    json!({ "searched": searched, "multiplies-states": [], "can-be-explored": [] })
}

/// Summarises the `--json` results of many scenarios as text: first the overall result, then each
/// scenario whose verdicts are not as expected.
pub(in crate::verify) fn merged(objects: &[Value], is_whole: bool) -> String {
    let (mut tally, mut surprises) = (Tally::default(), String::new());
    for object in objects {
        let list = |key: &str| object[key].as_array().cloned().unwrap_or_default();
        let judgements: Vec<Judgement> = list("properties").iter().filter_map(judgement).collect();
        tally = judgements.iter().fold(tally, Tally::with);
        let odd = judgements.iter().filter(|one| one.outcome() != Outcome::AsExpected);
        let odd = odd.map(|one| format!("{}: {}", one.property, one.verdict.name()));
        let unreached = list("unreached").into_iter().map(|name| format!("{name} is not reached"));
        let outcomes = list("outcomes").into_iter().filter(|it| {
            it["verdict"] == "inconclusive"
                || (it["expected"].is_string() && it["verdict"] != it["expected"])
        });
        let outcomes = outcomes.map(|it| format!("{}: {}", it["name"], it["verdict"]));
        let setup = object.get("impossible-setup").map(|_| "its setup is impossible".into());
        let odd: Vec<String> = odd.chain(unreached).chain(outcomes).chain(setup).collect();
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

/// Parses one property's verdict from JSON. The counterexample is not parsed.
fn judgement(object: &Value) -> Option<Judgement> {
    let verdicts = [Verdict::Holds, Verdict::Refuted(Vec::new()), Verdict::Inconclusive];
    Some(Judgement {
        property: object["name"].as_str()?.parse().ok()?,
        verdict: verdicts.into_iter().find(|verdict| object["verdict"] == verdict.name())?,
        expected: object["expected"].as_str().and_then(|expected| expected.parse().ok()),
    })
}
