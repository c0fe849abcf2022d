//! Tests that every step of the protocol core is allowed by the proved abstract model (refinement).
//! Also tests that this check detects known bugs from the museum.

use crate::{GOLDEN, sampled, suite_up_to};
use dynamo_models::check::{Check, Encoding, Outcome, Outside, Refinement, Status};
use dynamo_models::cluster_model::uncompared;
use dynamo_models::scenario::{Museum, Property, Scenario};
use dynamo_protocol::door::{Effect, Input, Note, Timer};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::message::{Answer, AnyLayout, Message, Replicas, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _};
use std::sync::atomic::{AtomicBool, Ordering};

fn asking_refines(scenario: &Scenario) -> Scenario {
    let mut scenario = scenario.clone();
    (scenario.expect, scenario.reaches) = (vec![(Property::Refines, None)], Vec::new());
    scenario
}

fn scenario(cluster: &str) -> Scenario {
    crate::scenario(&format!("n = 2, r = 1, w = 2{cluster}"), "put k@0", "")
}

#[test]
fn at_least_half_of_the_suite_is_within_the_model_and_follows_it() {
    let is_within = |(_, scenario): &(String, Scenario)| {
        uncompared(scenario).is_none() && scenario.cluster.policy.unsafe_choices().next().is_none()
    };
    let within = crate::SUITE.clone().into_iter().filter(is_within).count();
    assert!(2 * within >= GOLDEN.lines().filter(|line| line.contains(": ")).count(), "{within}");
    for (name, scenario) in sampled(suite_up_to(3_000).into_iter().filter(is_within), 4) {
        // The comparison with the proved model may be partial if the search does not visit all
        // states. That happens if the search has refuted all its properties, or if the scenario
        // bounds the number of delays.
        let found = crate::verdicts_only(&scenario).run().unwrap().refinement();
        let text = scenario.to_toml();
        let ends_early = text.contains("= \"refuted\"") || text.contains("\ndelays = ");
        assert!(
            found == Refinement::Holds || ends_early && matches!(found, Refinement::Partial(_)),
            "{name}"
        );
    }
}

/// The known bugs that the comparison with the proved model does not detect, grouped by the reason.
/// The model describes their scenarios, but its theorems do not forbid the faulty behaviour.
const ALLOWED: [(&str, &[&str]); 7] = [
    ("one request has two coordinators, which make two writes", &["A9", "A10"]),
    ("a put that was refused takes effect", &["C2"]),
    ("a repair or a removal never happens, or never ends", &["B5", "C8", "G1", "G2", "G4"]),
    ("a change or a split never ends", &["E20", "F3", "F8"]),
    ("a request fails although it could succeed", &["E21", "E22"]),
    ("a sloppy put keeps fewer than W copies in a change", &["E18"]),
    ("the core is right, and the configuration does not promise it", &["C1", "C3", "C5"]),
];

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_bugs_of_the_museum_deviate_unless_no_theorem_speaks_of_them() {
    let mut caught = 0;
    let museum = Museum::load(concat!(models!(), "/museum")).unwrap();
    for exhibit in museum.worlds {
        if let Some(outside) = uncompared(&exhibit.broken) {
            println!("{}: outside the model: {outside}", exhibit.bug);
            continue;
        }
        let report = crate::verdicts_only(&asking_refines(&exhibit.broken)).run().unwrap();
        let is_allowed = ALLOWED.iter().any(|(_, bugs)| bugs.contains(&exhibit.bug.as_str()));
        let expected = if is_allowed { Refinement::Holds } else { Refinement::Refuted };
        assert_eq!(report.refinement(), expected, "{}", exhibit.bug);
        println!("{}: {expected}", exhibit.bug);
        caught += usize::from(!is_allowed);
    }
    assert!(caught >= 43, "{caught}");
}

#[test]
fn a_deviation_is_a_shortest_trace_that_names_the_guard_in_both_encodings() {
    for encoding in [Encoding::Cluster, Encoding::Actor] {
        let scenario = asking_refines(&scenario(""));
        let check = crate::verdicts_only(&scenario).encoding(encoding).variant(|node, input| {
            let Input::Client { request, .. } = &input else { return node.handle(input) };
            let (id, answer) = (request.id, Answer::Stored { replicas: Replicas::default() });
            let mut effects = node.handle(input);
            effects.0.push(Effect::Reply { id, answer });
            effects
        });
        let finding = check.run().unwrap().finding("refines").unwrap();
        let trace = finding.trace.unwrap();
        assert_eq!((finding.status, trace.steps.len()), (Status::Refuted, 1));
        let words = "`quorum` forbids acknowledge, because a put needs the votes of W replicas that it has asked (put: c0.1, quorum: ";
        assert!(trace.why().unwrap().contains(words));
    }
}

#[test]
fn a_bug_of_a_change_or_a_removal_is_refused_by_the_guard_against_it() {
    let museum = Museum::load(concat!(models!(), "/museum")).unwrap();
    for (bug, model, reason) in [
        ("B12", "reaping.ivy", "`all_agree` forbids order"),
        ("E2", "handover.ivy", "`all_old_owners` forbids refilled"),
        ("E6", "changes.ivy", "`old_quorum` forbids acknowledge"),
        ("E7", "agreement.ivy", "`confirmed` forbids advance"),
        ("E14", "handover.ivy", "`hints_for_all` forbids drop"),
        ("E14", "handover.ivy", "drops an unfetched copy"),
        ("E15", "changes.ivy", "leads to confirmed(n0)"),
    ] {
        let exhibit = museum.worlds.iter().find(|it| it.bug == bug).unwrap();
        let report = crate::verdicts_only(&asking_refines(&exhibit.broken)).run().unwrap();
        let why = report.finding("refines").unwrap().trace.unwrap().why().unwrap();
        assert!(why.contains(model) && why.contains(reason), "{bug}: {why}");
    }
}

fn why_refuted(check: Check<'_>) -> String {
    check.run().unwrap().finding("refines").unwrap().trace.expect("a run").why().unwrap()
}

#[test]
fn a_sloppy_put_needs_its_votes_in_each_layout() {
    for (choice, owners) in [("present-layout", "{n0 n2}"), ("any-layout", "{n0 n")] {
        let rest = format!(
            "[membership] founders=2 operators=[['replace_1_2@0']] [policy] put-quorum='{choice}' [search] delays=1"
        );
        let (setup, cluster) =
            ("setup=['order_0','moving']", "nodes=3 n=2 r=1 w=2 quorum='sloppy'");
        let scenario =
            asking_refines(&crate::analyses::verdicts::scenario(setup, cluster, "put k@0", &rest));
        let why = why_refuted(crate::verdicts_only(&scenario));
        assert!(why.contains(&format!("1 of the 2 answers that it needs from {owners}")), "{why}");
    }
}

#[test]
fn each_kind_of_work_needs_its_timer() {
    let join = "[membership] founders=1 operators=[['join_1@0']]";
    for (cluster, steps, rest, timer, work) in [
        (
            "n=1 quorum='sloppy'",
            "put k@1",
            "[faults] suspicions=1",
            Timer::Handoff(NodeId(0)),
            "the hint",
        ),
        ("n=1", "put k@0", join, Timer::Gossip(NodeId(1)), "the gossip"),
        ("n=2", "put k@0", "[faults] crashes=1 disk-check='on'", Timer::Verify, "the check"),
        ("n=1", "put k@0", join, Timer::Settle, "the leftover"),
        ("n=2", "put k@0", "[faults] disk-losses=1", Timer::Exchange(NodeId(0)), "the refill"),
        ("n=2 reap='on'", "delete-blind k@0", "", Timer::Reap, "the tombstone"),
        ("n=2", "put k@0", "[faults] suspicions=1", Timer::Retry(NodeId(1)), "the suspicion"),
        (
            "n=2 anti-entropy='on'",
            "put k@0",
            "[faults] crashes=1",
            Timer::Exchange(NodeId(1)),
            "anti-entropy",
        ),
    ] {
        let cluster = format!("nodes=2 r=1 w=1 {cluster}");
        let scenario =
            asking_refines(&crate::analyses::verdicts::scenario("", &cluster, steps, rest));
        let why = why_refuted(crate::verdicts_only(&scenario).variant(move |node, input| {
            let mut effects = node.handle(input);
            effects
                .0
                .retain(|it| !matches!(it, Effect::SetTimer { timer: set, .. } if *set == timer));
            effects
        }));
        assert!(why.contains(work) && why.contains("without a timer"), "{why}");
    }
}

#[test]
fn a_recovering_node_must_keep_to_its_table() {
    let check_disk = "[faults] crashes=1 timeouts=1 disk-check='on'";
    let cases: [(&str, Forgery, &str); 5] = [
        (
            check_disk,
            |node, _| node.is_verifying().then(|| copy_from(node)),
            "waits for its neighbours",
        ),
        (
            check_disk,
            |node, input| {
                (stored(input).is_some() && node.is_checking() && !node.is_verifying())
                    .then(|| copy_from(node))
            },
            "in doubt",
        ),
        (
            "[faults] disk-losses=1 [membership]",
            |node, input| stored(input).filter(|_| node.is_unconfirmed()),
            "unconfirmed",
        ),
        (
            "[faults] disk-losses=1",
            |node, input| {
                (node.is_refilling()
                    && matches!(
                        input,
                        Input::Peer { message: Message::SameLayout(SameLayout::Read { .. }), .. }
                    ))
                .then(|| copy_from(node))
            },
            "before the node has fetched",
        ),
        (
            "[membership] founders=2",
            |node, input| stored(input).filter(|_| !node.is_member()),
            "not a member",
        ),
    ];
    for (rest, forge, breach) in cases {
        let scenario = asking_refines(&crate::analyses::verdicts::scenario(
            "",
            "nodes=3 n=2 r=1 w=1",
            "get k",
            rest,
        ));
        let why = why_refuted(crate::verdicts_only(&scenario).variant(move |node, input| {
            let forged = forge(node, &input);
            let mut effects = node.handle(input);
            effects.0.extend(forged);
            effects
        }));
        assert!(why.contains(breach), "{why}");
    }
}

/// An injected bug. It gets a node and the input that the node is about to handle, and may return
/// an extra effect, which the test appends to the node's real effects.
type Forgery = fn(&Node, &Input) -> Option<Effect>;

fn copy_from(node: &Node) -> Effect {
    let id = RequestId { client: ClientId(99), sequence: 1 };
    let copy = AnyLayout::Copy { id, object: Some(node.settings().versioning.empty_object()) };
    Effect::Send {
        to: NodeId(u64::from(node.id().0 == 0)),
        view: node.view(),
        message: copy.into(),
    }
}

fn stored(input: &Input) -> Option<Effect> {
    let Input::Client { request, .. } = input else { return None };
    Some(Effect::Reply { id: request.id, answer: Answer::Stored { replicas: Replicas::default() } })
}

#[test]
fn a_write_that_a_crash_can_undo_deviates() {
    let scenario = asking_refines(&scenario(""));
    let check = crate::verdicts_only(&scenario).variant(|node, input| {
        let (effects, name) = (node.handle(input), RecordKey::Session(ClientId(99)));
        node.store_mut().put(name, Record::Session(1), Durability::Buffered);
        effects
    });
    let trace = check.run().unwrap().finding("refines").unwrap().trace.unwrap();
    assert!(trace.why().unwrap().contains("a crash can undo the write of Session"));
}

#[test]
fn a_scenario_outside_the_model_says_why_and_cannot_ask_for_refinement() {
    let scenario = scenario(", durability = 'buffered'");
    let report = crate::verdicts_only(&scenario).run().unwrap();
    assert_eq!(report.refinement(), Refinement::Outside(Outside::Buffering));
    assert_eq!(report.outcome(), Outcome::AsExpected);
    let error = crate::verdicts_only(&asking_refines(&scenario)).run().unwrap_err().to_string();
    assert!(error.contains("the proved model has no buffered writes"), "{error}");
}

/// Gossip can move a coordinator to the next stage of a layout change. In that same step, the
/// coordinator must not repeat a request that it chose for the old stage but labels with the new
/// view. The replica would accept it and answer in a role that it no longer has. The policy
/// `earlier-answer = "counts"` injects this bug.
#[test]
fn no_request_of_one_stage_has_the_view_of_the_next() {
    let happens = |choice| {
        let text = include_str!("../../scenarios/membership/join-blocking.toml");
        let mut scenario = Scenario::parse(text, "join-blocking").unwrap();
        assert!(scenario.cluster.policy.choose("earlier-answer", choice));
        let found = std::sync::Arc::new(AtomicBool::new(false));
        let seen = found.clone();
        let check = crate::verdicts_only(&scenario).variant(move |node, input| {
            let (before, effects) = (node.view(), node.handle(input));
            let stage = effects.0.iter().position(|it| matches!(it, Effect::Note(Note::Layout(_))));
            for effect in &effects.0[..stage.unwrap_or(0)] {
                if let Effect::Send { view, message, .. } = effect {
                    seen.fetch_or(message.is_bound() && *view != before, Ordering::Relaxed);
                }
            }
            effects
        });
        check.run().unwrap();
        found.load(Ordering::Relaxed)
    };
    assert_eq!(["void", "counts"].map(happens), [false, true]);
}
