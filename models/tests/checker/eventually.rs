//! Tests `Check::eventually`.

use crate::named;
use dynamo_models::check::{Check, Encoding, Finding, Status};
use dynamo_models::scenario::Scenario;
use dynamo_models::stateright::{ActorCluster, Explorer, Snapshot};
use dynamo_models::trace::Lasso;

/// Builds a scenario with two nodes, one put with W=1, and at most one lost message. So the second
/// node may miss the put.
fn lossy(anti_entropy: &str, rest: &str) -> Scenario {
    let cluster = "nodes = 2, n = 2, r = 1, w = 1, quorum = 'strict', read-repair = 'off'";
    let rest = format!("faults.drops = 1\nexpect = {{ no-lost-write = 'holds' }}\n{rest}");
    crate::scenario(&format!("{cluster}, anti-entropy = '{anti_entropy}'"), "put k@0", &rest)
}

fn eventually(check: Check<'_>, condition: fn(&Snapshot) -> bool) -> Finding {
    check.eventually("it", condition).run().unwrap().finding("it").unwrap()
}

fn has_two_copies(state: &Snapshot) -> bool {
    state.copies().count() == 2
}

#[test]
fn a_lost_message_is_made_up_for_only_with_anti_entropy() {
    for rest in ["", "search = { delays = 1 }"] {
        for encoding in [Encoding::Cluster, Encoding::Actor] {
            let finding = |anti_entropy| {
                eventually(
                    Check::new(&lossy(anti_entropy, rest)).encoding(encoding),
                    has_two_copies,
                )
            };
            assert_eq!(finding("on").status, Status::Holds);
            let trace = finding("off").trace.unwrap();
            assert_eq!(trace.lasso(), Some(Lasso { stem: trace.steps.len(), cycle: 0 }));
            assert!(
                trace.to_string().contains("nothing more has to happen, and it was never true"),
                "{trace}"
            );
        }
    }
}

#[test]
fn the_final_read_repairs_nothing_for_it() {
    let text = "format = 1\ncluster = { nodes = 2, n = 2, r = 2, w = 1, anti-entropy = 'off' }\n\
        client = [{ steps = ['put k@0'] }]\nfaults = { drops = 1 }\nexpect = { converges = 'holds' }";
    let scenario = Scenario::parse(text, "it").unwrap();
    let report = Check::new(&scenario).eventually("it", has_two_copies).run().unwrap();
    let statuses = Vec::from_iter(report.findings().map(|finding| finding.status));
    assert_eq!(statuses, [Status::Holds, Status::Refuted]);
    assert!(report.finding("it").unwrap().trace.unwrap().lasso().is_some());
}

#[test]
fn the_condition_need_not_stay_true_and_may_be_missed() {
    let scenario = lossy("on", "");
    assert_eq!(
        eventually(Check::new(&scenario), |state| state.copies().count() == 1).status,
        Status::Holds
    );
    let has_only_the_second = |state: &Snapshot| state.copies().map(|copy| copy.node.0).eq([1]);
    assert_eq!(eventually(Check::new(&scenario), has_only_the_second).status, Status::Refuted);
}

#[test]
fn a_livelock_is_shown_with_its_cycle() {
    let scenario = named("reap-livelock");
    let is_reaped =
        |state: &Snapshot| state.answers().next().is_some() && state.copies().next().is_none();
    let report = Check::new(&scenario)
        .eventually("it is gone", is_reaped)
        .always("true", |_| true)
        .run()
        .unwrap();
    assert_eq!(report.finding("true").unwrap().status, Status::Holds);
    let trace = report.finding("it is gone").unwrap().trace.unwrap();
    let Lasso { stem, cycle } = trace.lasso().unwrap();
    assert!(cycle > 0 && trace.before(stem) == trace.last());
    assert!(trace.to_string().contains("cycle: steps"), "{trace}");
    assert!(Explorer::new(&report, ActorCluster::new).is_ok());
}

#[test]
fn a_condition_that_is_true_from_the_start_is_empty() {
    let report = Check::new(&lossy("on", "")).eventually("it", |_| true).run().unwrap();
    assert!(report.to_string().contains("it holds, but it is true from the start"), "{report}");
}
