//! Tests scenarios whose nodes start with stored copies (the field `past`). Properties are checked
//! as if a real run had written those copies.

use dynamo_models::check::{Finding, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, TraceFile, copies, counterexample, replay_on_core};

/// Builds a scenario of four nodes with N=3, R=W=2 and sloppy quorums. The text `head` is inserted
/// before the file's first TOML table.
fn scenario(head: &str, steps: &str, tables: &str) -> Scenario {
    let text = format!(
        r#"
format = 1
title = "A past"
{head}
cluster = {{ nodes = 4, n = 3, r = 2, w = 2, anti-entropy = "off" }}
client = [{{ steps = [{steps}] }}]
{tables}
"#
    );
    Scenario::parse(&text, "a text").unwrap_or_else(|error| panic!("{error}"))
}

fn with_past(steps: &str, writes: &str, faults: &str) -> Scenario {
    scenario("", steps, &format!("[past]\nwrites = [{writes}]\n[faults]\n{faults}"))
}

/// Checks `scenario`. Returns each property with `true` if it holds, and `false` if it is refuted.
fn verdicts(scenario: &Scenario) -> Vec<(Property, bool)> {
    let report = crate::verdicts_only(scenario).run().expect("a cluster");
    assert_eq!(report.limited_by(), None);
    let holds = |it: &Finding| (it.property().unwrap(), matches!(it.status, Status::Holds));
    report.properties().iter().map(holds).collect()
}

#[test]
fn a_past_is_the_state_that_its_writes_lead_to() {
    let written = |scenario: &Scenario| {
        let model = ClusterModel::new(scenario).expect("a cluster");
        let state = model.initial();
        state.nodes.iter().map(|host| copies(host)).collect::<Vec<_>>()
    };
    // The first put reaches all owners. The second put happens while n2 is down, so n3 keeps a hint
    // for n2.
    let steps = r#""put k@0", "get k@0", "put k@1", "get k@1""#;
    let setup = r#"setup = ["call 0", "call 0", "crash 2", "call 0", "recover 2"]"#;
    let expect = "[expect]\nno-lost-write = \"holds\"\ndurable-f = \"holds\"\nregular = \"holds\"";
    let faults = |crashes| format!("[faults]\ncrashes = {crashes}\ndrops = 1\n{expect}");
    let run = scenario(setup, steps, &faults(1));
    let steps = r#""put k@0", "put k@1", "get k@1""#;
    let past = r#"[past]
writes = ["v1 on 0 1 2", "v2 over v1 on 0 1 hint 3-2"]"#;
    let past = scenario("", steps, &format!("{past}\n{}", faults(0)));
    assert_eq!(written(&past), written(&run));
    assert_eq!(verdicts(&past), verdicts(&run));
}

#[test]
fn a_promise_that_the_past_has_broken_is_broken_at_the_beginning() {
    let lost = |writes: &str, faults: &str| {
        let scenario = with_past(r#""put k@0", "put k@0""#, writes, faults);
        let property = Some(Property::NoLostWrite);
        match counterexample(&scenario, property, Limits::default(), &mut |_| true).unwrap() {
            Found::Trace(trace) => Some(trace.steps.len()),
            Found::Holds => None,
            Found::Inconclusive => panic!("no limit was set"),
        }
    };
    assert_eq!(lost(r#""v1 on 0", "v2""#, ""), Some(0));
    assert_eq!(lost(r#""v1", "v2 over v1 on 0""#, ""), None, "v2 has replaced it");
    assert_eq!(lost(r#""v1 on 0", "v2 unanswered""#, ""), None, "nobody was promised anything");
    assert_eq!(lost(r#""v1 on 0", "v2 over v1 on 0""#, "disk-losses = 1"), Some(1));
    assert_eq!(lost(r#""v1 on 0", "v2 over v1 on 0 1""#, "disk-losses = 1"), None);
}

#[test]
fn a_crash_does_not_take_the_past_back() {
    let faults = "crashes = 1\n[expect]\nno-lost-write = \"holds\"";
    let text = with_past(r#""put k@0""#, r#""v1 on 0""#, faults).to_toml();
    let text = text.replace("durability = \"durable\"", "durability = \"buffered\"");
    let scenario = Scenario::parse(&text, "a text").unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(verdicts(&scenario), [(Property::NoLostWrite, true)]);
}

#[test]
fn a_run_after_a_past_can_be_saved_and_taken_again() {
    let scenario = with_past(r#""put k@0""#, r#""v1 on 1""#, "");
    let property = Some(Property::Regular);
    let found = counterexample(&scenario, property, Limits::default(), &mut |_| true);
    let Ok(Found::Trace(trace)) = found else { panic!("a get misses v1") };
    let again = replay_on_core(&TraceFile::of(&trace)).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(again.last(), trace.last());
    assert_eq!(Scenario::parse(&scenario.to_toml(), "its text"), Ok(scenario));
}

#[test]
fn a_past_that_cannot_be_is_refused() {
    for (writes, why) in [
        ("v1 at 0", "is not understood"),
        ("v2 on 0", "v2 cannot be past here"),
        ("v3 on 0", "no client writes v3"),
        ("v1 over v2 on 0", "v1 cannot have replaced v2"),
        ("v1 on 4", "v1 is on node 4, which does not exist"),
        ("v1 on 0 0", "is not in order"),
    ] {
        let text = with_past(r#""put k@0", "put k@1""#, r#""v1 on 0""#, "").to_toml();
        let text = text.replace("v1 on 0", writes);
        let error = Scenario::parse(&text, "a text").expect_err(writes).to_string();
        assert!(error.contains(why), "{error}");
    }
    for writes in ["v1 on 3", "v1 hint 0-1"] {
        let scenario = with_past(r#""put k@0""#, &format!("\"{writes}\""), "");
        let error = ClusterModel::new(&scenario).expect_err(writes).to_string();
        assert!(error.starts_with(&format!("`{writes}` of the past cannot be")), "{error}");
    }
}
