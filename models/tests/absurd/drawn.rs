//! Draws small scenarios. Some absurd store must break each `holds` or `never` that is not marked as empty.

use super::{TABLE, has_run};
use dynamo_models::check::{Check, Report, Status};
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Limits;

/// A scenario, and the text of its choices.
fn scenario(seed: u64) -> Option<(Scenario, String)> {
    let below = |choice: &str, bound: usize| fingerprint(&(seed, choice)) as usize % bound;
    let nodes = 1 + below("nodes", 3);
    let n = 1 + below("n", nodes);
    let (r, w) = (1 + below("r", n), 1 + below("w", n));
    let versioning = ["dotted", "dotted", "last-writer-wins"][below("versioning", 3)];
    let mut steps = Vec::new();
    for step in 0..1 + below("steps", 4) {
        let op = ["put", "put", "get", "get", "delete"][below(&format!("op {step}"), 5)];
        steps.push(format!("{op} k@{}", below(&format!("node {step}"), nodes)));
    }
    let faults = ["", "", "down = 1", "drops = 1"][below("faults", 4)];
    let first = ["", "c0.1 = stored, ", "c0.1 = failed, "][below("first", 3)];
    let last = ["= none", "= v1", "!= v1", "= failed"][below("last", 4)];
    let text = format!(
        "format = 1\nclient = [{{ steps = {steps:?} }}]\nfaults = {{ {faults} }}\n\
         cluster = {{ nodes = {nodes}, n = {n}, r = {r}, w = {w}, versioning = '{versioning}', anti-entropy = 'off' }}\n"
    );
    let properties = Property::ALL.iter().filter(|it| it.is_usual());
    let expect = String::from_iter(properties.map(|it| format!("expect.{it} = '?'\n")));
    let line = format!("outcomes = {{ '{first}c0.{} {last}' = '?' }}", steps.len());
    let parse = |it: String| Some((Scenario::parse(&format!("{expect}{it}"), "drawn").ok()?, it));
    parse(format!("{text}{line}")).or_else(|| parse(text))
}

/// The names of the verdicts without a run and without a mark.
fn claims(report: &Report) -> Vec<&'static str> {
    let mut claims = Vec::new();
    for property in report.judgements.iter().map(|it| it.property) {
        let holds = report.finding(property.name()).unwrap().status == Status::Holds;
        claims.extend((holds && report.why_empty(property).is_none()).then_some(property.name()));
    }
    for line in report.outcomes().iter().filter(|it| it.finding.status == Status::Unreachable) {
        let is_marked = line.search.report.why_empty(Property::Linearizable).is_some();
        claims.extend((!is_marked).then_some(line.finding.name));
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
            asking.expect.retain(|it| open.contains(&it.0.name()));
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
