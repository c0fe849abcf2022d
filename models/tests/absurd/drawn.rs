//! Draws small scenarios. Some absurd store must break each `holds` or `never` that is not marked as empty.

use super::{TABLE, has_run};
use dynamo_fixtures::sample::draft::Draft;
use dynamo_models::check::{Check, Report, Status};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Limits;

/// Draws a scenario that asks for all usual properties and for one outcome. Returns it with its text.
fn scenario(seed: u64) -> Option<(Scenario, String)> {
    let draft = &mut Draft::new(seed);
    let nodes = 1 + draft.below(3);
    let (n, length) = (1 + draft.below(nodes), 1 + draft.below(4));
    draft.quorums(nodes, n, false);
    draft.setting("versioning", "dotted dotted last-writer-wins");
    draft.setting("anti-entropy", "off");
    let script = Vec::from_iter((0..length).map(|_| draft.word("put put get get delete")));
    draft.add_clients(&script.join(","), |draft, verb| format!("{verb} k@{}", draft.below(nodes)));
    let faults = draft.one_of(&["", "", "faults.down = 1", "faults.drops = 1"]);
    draft.lines.push(faults.into());
    let properties = Property::ALL.iter().filter(|property| property.is_usual());
    draft.lines.extend(properties.map(|property| format!("expect.{property} = '?'")));
    let first = draft.one_of(&["", "c0.1 = stored, ", "c0.1 = failed, "]);
    let last = draft.one_of(&["= none", "= v1", "!= v1", "= failed"]);
    let outcome = format!("outcomes = {{ '{first}c0.{length} {last}' = '?' }}\n");
    let parse = |text: String| Some((Scenario::parse(&text, "drawn").ok()?, text));
    parse(outcome + &draft.text()).or_else(|| parse(draft.text()))
}

/// The names of the verdicts without a run and without a mark.
fn claims(report: &Report) -> Vec<String> {
    let mut claims = Vec::new();
    for property in report.properties().iter().map(|it| it.property().unwrap()) {
        let holds = report.finding(property.name()).unwrap().status == Status::Holds;
        claims.extend(
            (holds && report.why_empty(property).is_none()).then(|| property.name().to_string()),
        );
    }
    for line in report.outcomes().iter().filter(|it| it.status == Status::Unreachable) {
        let is_marked = line.why_empty().is_some();
        claims.extend((!is_marked).then_some(line.name.clone()));
    }
    claims
}

#[test]
#[ignore = "slow: checks each scenario with each absurd store"]
fn an_absurd_store_breaks_each_verdict_that_is_not_marked_as_empty() {
    let (mut count, mut unbroken) = (0, Vec::new());
    let limits = Limits { states: Some(3_000), ..Limits::default() };
    for (scenario, text) in crate::thinned(0..240).filter_map(scenario) {
        let mut open = claims(&Check::new(&scenario).limits(limits).run().unwrap());
        count += open.len();
        for row in TABLE {
            let mut asking = scenario.clone();
            asking.expect.retain(|it| open.iter().any(|name| name == it.0.name()));
            if !open.is_empty() {
                let report =
                    crate::verdicts_only(&asking).limits(limits).variant(row.store).run().unwrap();
                open.retain(|name| !has_run(report.finding(name).unwrap().status));
            }
        }
        if !open.is_empty() {
            unbroken.push(format!("{open:?} in {text}"));
        }
    }
    assert!(unbroken.is_empty(), "{}", unbroken.join("\n"));
    assert!(count >= crate::enough(800), "{count}");
}
