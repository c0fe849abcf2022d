//! `--json`: prints one object for each scenario.

use super::Engine;
use crate::report::coverage;
use dynamo_models::check::{Judgement, Report, Verdict};
use dynamo_models::scenario::{Mechanism, Property};
use dynamo_models::trace::{Trace, TraceFile, model_for};
use dynamo_models::world::Action;
use serde_json::json;

/// The run that refutes a property, as a file for `dynamo replay`.
fn counterexample(report: &Report, property: Property, actions: &[Action]) -> serde_json::Value {
    let model = model_for(report.model.scenario(), Some(property));
    let trace = model.map(|model| TraceFile::of(&Trace::new(&model, Some(property), actions)));
    trace.ok().and_then(|file| serde_json::to_value(file).ok()).unwrap_or_default()
}

pub(super) fn of(name: &str, report: &Report, engine: Engine) -> serde_json::Value {
    let property = |judgement: &Judgement| {
        let mut object = json!({
            "name": judgement.property.name(),
            "verdict": judgement.verdict.name(),
            "expected": judgement.expected.map(|expected| expected.name()),
        });
        if let Verdict::Refuted(trace) = &judgement.verdict {
            object["steps"] = trace.len().into();
            object["counterexample"] = counterexample(report, judgement.property, trace);
            object["shortest"] = (engine == Engine::Dynamo).into();
        }
        object
    };
    let scenario = report.model.scenario();
    let unasked = scenario.expect.iter().filter(|(property, _)| !engine.can_judge(*property));
    let progress = report.main.as_ref().map(|pass| pass.progress).unwrap_or_default();
    json!({
        "scenario": name,
        "engine": engine.name(),
        "title": scenario.title,
        "content-hash": scenario.content_hash(),
        "unique": report.unique(),
        "generated": report.generated(),
        "depth": report.depth(),
        "limited-by": report.limited_by(),
        "seconds": report.elapsed().as_secs_f64(),
        "exchanged-bytes": report.passes().map(|pass| pass.progress.exchanged_bytes).sum::<u64>(),
        "bounds": report.bounds(),
        "excluded": report.excluded(),
        "reached": report.reached().map(Mechanism::name).collect::<Vec<_>>(),
        "agreed": progress.agreed,
        "agreed-on-something": progress.agreed_on_something,
        "unreached": report.unreached().map(Mechanism::name).collect::<Vec<_>>(),
        "coverage": (!engine.is_stateright()).then(|| coverage::json(report)),
        "not-asked-of-engine": unasked.map(|(property, _)| property.name()).collect::<Vec<_>>(),
        "properties": report.judgements.iter().map(property).collect::<Vec<_>>(),
    })
}
