//! Tests checks of a user's variant of the protocol. `examples/digest_reads.rs` has more.

use crate::{sampled, scenario, suite_up_to, verdicts_only};
use dynamo_fixtures::variants::{RECEIPT, Unchanged, Witnessed};
use dynamo_models::check::{Check, Encoding, Outcome, Status};
use dynamo_models::search::Limits;
use dynamo_models::stateright::Snapshot;
use dynamo_protocol::door::{Effect, Input};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::{Answer, AnyLayout, Message};
use dynamo_protocol::variant::{Out, Peer, Role, Variant};
use std::time::Duration;

#[test]
fn a_variant_that_changes_nothing_gets_the_shipped_verdicts() {
    let (limits, mut compared) = (Limits { states: Some(5_000), ..Limits::default() }, 0);
    for (name, scenario) in sampled(suite_up_to(300), 3) {
        let shipped = verdicts_only(&scenario).run().unwrap();
        let varied = verdicts_only(&scenario).protocol(Unchanged).limits(limits).run().unwrap();
        for (shipped, varied) in shipped.findings().zip(varied.findings()) {
            if varied.status != Status::Inconclusive {
                assert_eq!(varied.status, shipped.status, "{name}: {}", shipped.name);
                compared += 1;
            }
        }
    }
    assert!(compared > 50, "only {compared}");
}

#[test]
fn a_durable_record_survives_a_crash_and_a_missing_one_is_found() {
    let has_receipt = |state: &Snapshot| {
        let is_stored = state.answers().any(|(_, answer)| matches!(answer, Answer::Stored { .. }));
        let mut receipts = state.nodes().map(|node| node.record_of_variant::<RequestId>(RECEIPT));
        !is_stored || state.nodes().count() < 2 || receipts.any(|receipt| receipt.is_some())
    };
    let cluster = "nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off'";
    let crash = scenario(cluster, "put k@0", "faults = { crashes = 1 }");
    for encoding in [Encoding::Actor, Encoding::Cluster] {
        for (forgets, status) in [(false, Status::Holds), (true, Status::Refuted)] {
            let check = Check::new(&crash).protocol(Witnessed { forgets }).encoding(encoding);
            let report = check.always("receipt", has_receipt).run().unwrap();
            assert_eq!(report.finding("receipt").unwrap().status, status, "{report}");
        }
    }
}

#[test]
fn without_a_limit_the_check_of_a_variant_ends_by_itself() {
    let rest = "faults = { crashes = 2, partitions = 1 }\nexpect = { no-lost-write = '?' }";
    let large = scenario("nodes = 5, n = 3, r = 2, w = 2", "put k, get k; put k", rest);
    let report = Check::new(&large).protocol(Unchanged).run().unwrap();
    assert_eq!(report.finding("no-lost-write").unwrap().status, Status::Inconclusive);
    assert!(report.to_string().contains("no-lost-write is inconclusive: no"), "{report}");
}

#[test]
fn a_few_nodes_do_not_stand_for_a_large_cluster_of_a_variant() {
    let large = scenario("nodes = 30, n = 3, r = 2, w = 2", "put k", "");
    let error = Check::new(&large).protocol(Unchanged).run().err().unwrap();
    assert!(error.to_string().contains("use at most 7 nodes"), "{error}");
}

/// A variant in which n0 sends n1 a heartbeat.
#[derive(Clone, Copy, PartialEq)]
enum Beats {
    /// The heartbeats never end, and change nothing.
    Idle,
    /// The heartbeats never end, and n1 notes each one.
    Noted,
    /// There is one heartbeat, and n1 panics if it arrives during a request.
    Asserting,
}

impl Variant for Beats {
    const NAME: &str = "beats";
    type Msg = ();
    type State = bool;
    type Timer = ();

    fn role((): &()) -> Role {
        Role::Background
    }

    fn on_start(&self, _: &mut bool, out: &mut Out<Self>) {
        if out.node().id() == NodeId(0) {
            out.set_timer((), Duration::from_secs(1));
        }
    }

    fn on_msg(&self, is_odd: &mut bool, _: Peer, (): (), out: &mut Out<Self>) {
        *is_odd ^= *self == Beats::Noted;
        let is_busy = out.node().pending().next().is_some();
        assert!(*self != Beats::Asserting || !is_busy, "a beat during a request");
    }

    fn on_timeout(&self, _: &mut bool, (): (), out: &mut Out<Self>) {
        out.send(NodeId(1), ());
        if *self != Beats::Asserting {
            out.set_timer((), Duration::from_secs(1));
        }
    }
}

#[test]
fn heartbeats_neither_refute_convergence_nor_hide_a_divergence() {
    let rest = "faults = { drops = 1 }\nexpect = { converges = '?' }";
    // Without anti-entropy, only the read repair of the final get mends a lost copy.
    for (repair, status) in [("async", Status::Holds), ("off", Status::Refuted)] {
        let cluster = format!(
            "nodes = 2, n = 2, r = 2, w = 1, quorum = 'strict', anti-entropy = 'off', read-repair = '{repair}'"
        );
        let lossy = scenario(&cluster, "put k@0", rest);
        for beats in [Beats::Idle, Beats::Noted] {
            for encoding in [Encoding::Actor, Encoding::Cluster] {
                let report = Check::new(&lossy).protocol(beats).encoding(encoding).run().unwrap();
                assert_eq!(report.finding("converges").unwrap().status, status, "{report}");
            }
        }
    }
}

#[test]
fn a_panic_of_a_variant_is_a_finding_with_its_run() {
    let cluster = "nodes = 2, n = 2, r = 2, w = 2, anti-entropy = 'off'";
    for rest in ["expect = { converges = 'holds' }", "outcomes = { 'c0.2 = none' = 'never' }"] {
        let asked = scenario(cluster, "put k@0, get k@1", rest);
        for encoding in [Encoding::Actor, Encoding::Cluster] {
            let report =
                Check::new(&asked).protocol(Beats::Asserting).encoding(encoding).run().unwrap();
            assert_eq!(report.outcome(), Outcome::Different, "{report}");
            let trace = report.finding("no-panic").unwrap().trace.unwrap().to_string();
            assert!(trace.contains("n1 panics at ") && trace.contains("a beat during"), "{trace}");
        }
        assert!(Check::new(&asked).protocol(Beats::Asserting).outcomes().is_err());
    }
}

#[test]
fn a_panic_at_a_late_answer_is_not_pruned() {
    let cluster = "nodes = 3, n = 3, r = 2, w = 2, anti-entropy = 'off'";
    let asked = scenario(cluster, "put k@0", "expect = { no-lost-write = 'holds' }");
    let check = Check::new(&asked).variant(|node, input| {
        if let Input::Peer { message, .. } = &input
            && message.is_answer()
        {
            assert!(message.request().is_none_or(|id| node.is_pending(id)), "a late answer");
        }
        node.handle(input)
    });
    let report = check.run().unwrap();
    let trace = report.finding("no-panic").unwrap().trace.unwrap().to_string();
    assert!(trace.contains("a late answer"), "{trace}");
}

/// Each replica acknowledges twice. With `counts_messages`, the coordinator wrongly counts the
/// second acknowledgement as if another replica had sent it.
struct Twice {
    counts_messages: bool,
}

impl Variant for Twice {
    const NAME: &str = "twice";
    type Msg = ();
    type State = ();
    type Timer = ();

    fn role((): &()) -> Role {
        Role::Background
    }

    fn on_input(&self, (): &mut (), mut input: Input, out: &mut Out<Self>) {
        if let Input::Peer { from, message, .. } = &mut input
            && let Message::AnyLayout(AnyLayout::Replicated { id }) = *message
            && self.counts_messages
        {
            let mut replicas = [*from].into_iter().chain((0..3).map(NodeId));
            *from = replicas.find(|node| out.node().needs_answer(id, *node)).unwrap_or(*from);
        }
        out.handle(input);
        for effect in out.effects.clone() {
            if let Effect::Send {
                message: Message::AnyLayout(AnyLayout::Replicated { .. }), ..
            } = effect
            {
                out.effects.push(effect);
            }
        }
    }
}

#[test]
fn two_equal_messages_of_a_variant_count_as_two() {
    let cluster = "nodes = 3, n = 3, r = 1, w = 3, quorum = 'strict', anti-entropy = 'off'";
    let asked = scenario(cluster, "put k@0, get k@2", "expect = { regular = '?' }");
    for encoding in [Encoding::Actor, Encoding::Cluster] {
        for (counts_messages, status) in [(false, Status::Holds), (true, Status::Refuted)] {
            let check = Check::new(&asked).protocol(Twice { counts_messages }).encoding(encoding);
            let report = check.run().unwrap();
            assert_eq!(report.finding("regular").unwrap().status, status, "{report}");
        }
    }
}
