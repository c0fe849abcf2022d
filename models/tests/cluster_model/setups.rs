//! Tests scenarios that have a setup: fixed steps that come before the search. Every trace must
//! begin with these steps, and must replay on the protocol core.

use dynamo_models::check::Check;
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Property, Scenario, SetupStep};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, TraceFile, counterexample, replay_on_core};

fn with_setup(setup: &str) -> Scenario {
    let text = format!(
        r#"
format = 1
title = "A node joins"
setup = [{setup}]
cluster = {{ nodes = 3, n = 2, r = 1, w = 2, quorum = "strict", anti-entropy = "off", partitions = 64 }}
membership = {{ founders = 2, operators = [["join 2@0"]], gossips = ["0-1"] }}
client = [{{ steps = ["put e@0", "get e@1"] }}]
"#
    );
    Scenario::parse(&text, "a text").unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn a_counterexample_begins_with_the_setup_and_runs_again_on_the_core() {
    let file = concat!(models!(), "/scenarios/quorums/put-222-owner-down.toml");
    let scenario = Scenario::load(file).expect("the scenario can be read");
    let property = Some(Property::NoFalseFailure);
    let found = counterexample(&scenario, property, Limits::default(), &mut |_| true);
    let Ok(Found::Trace(trace)) = found else { panic!("the put fails") };
    let setup = trace.model.setup();
    assert_eq!(trace.steps[0].text, "FAULT n1 crashes");
    assert!(!setup.is_empty() && trace.steps.len() > setup.len());
    let again = replay_on_core(&TraceFile::of(&trace)).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(again.last(), trace.last());
}

#[test]
fn a_setup_is_printed_as_it_is_read_and_named_with_the_verdict() {
    let setup = r#""call 0 late 1 2", "order 0", "gossip 0-1", "moving", "exchange 2-0""#;
    let scenario = with_setup(setup);
    assert_eq!(Scenario::parse(&scenario.to_toml(), "its text"), Ok(scenario.clone()));
    assert_ne!(scenario.content_hash(), with_setup("").content_hash());
    let limits = Limits { states: Some(10), ..Limits::default() };
    let report = Check::new(&scenario).limits(limits).run().expect("it can be checked");
    let steps = setup.replace('"', "");
    assert!(report.bounds().ends_with(&format!("after a fixed setup ({steps})")));
}

#[test]
fn a_setup_that_cannot_happen_is_refused() {
    // This setup must be refused. Its put times out although it could still be answered. Such a
    // timeout counts as a fault.
    let premature = "\"call 0 late 1\", \"request-timeout 0\"";
    for (setup, step) in [
        ("\"moving\"", "moving"),
        ("\"order 0\", \"order 0\"", "order 0"),
        (premature, "request-timeout 0"),
    ] {
        let error = ClusterModel::new(&with_setup(setup)).expect_err("it cannot happen");
        assert!(error.to_string().starts_with(&format!("step `{step}` of the setup")), "{error}");
    }
    for text in ["", "gossip 0-", "gossip x", "jump 1", "late 1", "call 0 late 9"] {
        assert!(text.parse::<SetupStep>().is_err(), "{text}");
    }
}
