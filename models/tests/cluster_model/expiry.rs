//! Tests tombstones and hints that expire, and gets that return a deleted value.

use crate::named;
use dynamo_models::check::{Check, Encoding};
use dynamo_models::cluster_model::Kind;
use dynamo_models::scenario::{Scenario, Switch};
use dynamo_models::trace::{Trace, TraceFile, replay_on_core};

/// Checks a scenario in which n2 can miss a delete and then coordinates a get. Returns the
/// counterexample to `no-resurrection`, if there is one.
fn missed_delete(settings: &str, rest: &str) -> Option<Trace> {
    let text = format!(
        "format = 1\ntitle = 't'\nexpect.no-resurrection = 'holds'\nfaults.drops = 1\n{rest}\n\
         client = [{{ steps = ['put k@0', 'get k@0', 'delete k@0', 'get k@2'] }}]\n\
         past.writes = ['v1 on 0 1 2']\nsetup = ['call 0']\n\
         [cluster]\nn = 3\nw = 2\nquorum = 'strict'\nanti-entropy = 'off'\n{settings}"
    );
    let report = Check::new(&Scenario::parse(&text, "it").unwrap()).run().unwrap();
    report.finding("no-resurrection").unwrap().trace
}

#[test]
fn a_get_that_returns_a_value_whose_tombstone_is_gone_is_a_resurrection() {
    for (settings, policy) in [
        ("r = 2\nreap = 'on'", "policy.reap-rule = 'alone'"),
        ("r = 2", "policy.deletion = 'removal'"),
    ] {
        let why = missed_delete(settings, policy).expect(policy).why().unwrap();
        assert!(why.contains("a get has returned it"), "{policy}: {why}");
    }
}

#[test]
fn a_stale_get_is_not_a_resurrection_while_no_tombstone_is_removed() {
    assert!(missed_delete("r = 1", "").is_none());
}

#[test]
fn expiry_is_the_same_in_both_encodings_and_without_reductions() {
    for name in
        ["grace-period-kept", "grace-period-repaired", "hint-window-missed", "hint-window-repaired"]
    {
        let scenario = named(name);
        let check = || crate::verdicts_only(&scenario);
        let [cluster, actor, whole] =
            [check(), check().encoding(Encoding::Actor), check().reductions(Switch::Off)]
                .map(|it| it.run().unwrap());
        let [ours, theirs, unreduced] =
            [&cluster, &actor, &whole].map(|it| Vec::from_iter(it.findings().map(|it| it.status)));
        assert!(ours == theirs && ours == unreduced, "{name}");
        let expiries = cluster.main().unwrap().coverage.of(Kind::Expire as u8).steps;
        assert!(expiries > 0, "nothing expires in {name}");
    }
}

#[test]
fn a_trace_with_an_expiry_replays() {
    for (name, property) in
        [("grace-period-missed", "no-resurrection"), ("hint-window-missed", "converges")]
    {
        let trace =
            Check::new(&named(name)).run().unwrap().finding(property).unwrap().trace.unwrap();
        assert!(trace.steps.iter().any(|step| Kind::of(&step.action) == Kind::Expire), "{name}");
        let file = TraceFile::from_json(&TraceFile::of(&trace).to_json()).unwrap();
        assert!(replay_on_core(&file).unwrap().refutes(), "{name}");
    }
}

#[test]
fn tombstones_do_not_both_expire_and_get_reaped() {
    let text = named("reap").to_toml() + "[expiry]\ntombstones = 'on'";
    assert!(Scenario::parse(&text, "it").unwrap_err().to_string().contains("set reap to `off`"));
}
