//! Compares the history checker with the model checker. Both must find the same violations, except
//! for those that clients cannot observe.

use dynamo_models::cluster_model::{Action, State};
use dynamo_models::scenario::{Expectation, Museum, Property, Scenario, Tier};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, Trace, counterexample, model_for};
use dynamo_properties::clients::{Judge, Store, Verdict};
use std::collections::BTreeMap;

const MUSEUM: &str = concat!(models!(), "/museum");

/// After a counterexample, the run continues with a last get of a key. At most this many steps may
/// come before that get.
const MOST_STEPS: usize = 300;

/// Maps a violated `property` to the violation that clients observe. Returns `None` if clients
/// observe nothing. They see only the answers of quorums, and not the copy of a single replica or
/// the possible future of a state.
fn shows_as(property: Property) -> Option<Property> {
    match property {
        Property::ReadYourWrites
        | Property::MonotonicReads
        | Property::Regular
        | Property::Linearizable
        | Property::NoLostWrite => Some(property),
        Property::NoFalseConcurrency | Property::BoundedSiblings => {
            Some(Property::NoFalseConcurrency)
        }
        // To a client, a resurrected value is a stale read: it is older than an acknowledged write.
        Property::NoResurrection => Some(Property::Regular),
        Property::UniqueDots
        | Property::DurableF
        | Property::Converges
        | Property::CanConverge
        | Property::OnlyMerges
        | Property::NoPanic
        | Property::NotTheOutcome
        | Property::Refines
        | Property::NoSiblings
        | Property::NoLostItem
        | Property::NoReturnedItem
        | Property::AvailableWrites
        | Property::AvailableReads
        | Property::NoFalseFailure => None,
    }
}

/// Runs the history checker on `trace`, and returns the properties that it refutes.
fn refuted(trace: &Trace, is_final: bool) -> Vec<Property> {
    let mut judge = Judge::new(trace.store());
    for event in trace.history(is_final) {
        judge.take(&event).unwrap_or_else(|error| panic!("{error}: {event:?}"));
    }
    let findings = judge.findings().into_iter();
    findings.filter(|it| it.verdict == Verdict::Refuted).map(|it| it.property).collect()
}

/// Continues `trace` without new faults until all clients have finished, and then adds one more
/// get. Returns one run for each choice of that get's key and coordinator.
fn with_final_reads(trace: &Trace) -> Vec<Trace> {
    let mut trace = trace.clone();
    let is_read = |action: &Action| matches!(action, Action::FinalRead { .. });
    for _ in 0..MOST_STEPS {
        let actions = trace.model.actions(trace.last());
        if actions.iter().any(is_read) {
            let reads = actions.into_iter().filter(is_read);
            return reads.map(|read| answered(trace.clone(), read)).collect();
        }
        let Some(action) = next(actions) else { break };
        trace.push(action);
    }
    vec![]
}

/// Appends the get `read` to `trace`, and continues the run until the get is answered.
fn answered(mut trace: Trace, read: Action) -> Trace {
    let reader = trace.model.plan().clients();
    let waits = |state: &State| state.run.clients[reader].done == 0;
    trace.push(read);
    for _ in 0..MOST_STEPS {
        if !waits(trace.last()) {
            break;
        }
        let Some(action) = next(trace.model.actions(trace.last())) else { break };
        trace.push(action);
    }
    trace
}

/// Picks the next action that is not a fault. Recoveries come first, then messages in flight, then
/// client requests, then all other actions.
fn next(actions: Vec<Action>) -> Option<Action> {
    let rank = |action: &Action| match action {
        Action::Recover(_) | Action::Heal => 0,
        Action::Deliver(_) | Action::Lose(_) => 1,
        Action::Call { .. } => 2,
        _ => 3,
    };
    actions.into_iter().filter(|action| !action.is_fault()).min_by_key(rank)
}

/// Whether the history checker detects the bug of a counterexample, either in the trace itself or
/// after one more get.
fn is_seen(trace: &Trace, property: Property) -> bool {
    refuted(trace, false).contains(&property)
        || with_final_reads(trace).iter().any(|trace| refuted(trace, true).contains(&property))
}

/// Explains why the clients in `trace` do not observe the violation. For example, a write may be
/// missing from all disks, but a message in flight still delivers it later.
fn why_unseen(trace: &Trace) -> &'static str {
    let reads = with_final_reads(trace);
    let is_lost = |trace: &Trace| !trace.model.lost(trace.last(), 0).is_empty();
    match (trace.store(), reads.first()) {
        (Store::Register, _) => "either of two concurrent writes may win",
        (_, None) => "no final read",
        (_, Some(read)) if is_lost(read) => "no final read shows the loss",
        _ => "at the end nothing is lost",
    }
}

/// Returns the scenarios that violate a property, from the museum of known bugs and from the
/// default suite.
fn broken() -> Vec<(String, Scenario, Property)> {
    let museum = Museum::load(MUSEUM).expect("a museum").worlds.into_iter();
    let mut all: Vec<_> =
        museum.map(|exhibit| (exhibit.bug, exhibit.broken, exhibit.property)).collect();
    for (name, scenario) in crate::SUITE.clone() {
        for &(property, _) in
            scenario.expect.iter().filter(|(_, expected)| *expected == Some(Expectation::Refuted))
        {
            all.push((name.clone(), scenario.clone(), property));
        }
    }
    all.retain(|(_, scenario, _)| scenario.tier == Tier::Default);
    all
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn clients_see_the_bugs_that_the_checker_finds() {
    let (mut seen, mut unseen) = (BTreeMap::<Property, u32>::new(), vec![]);
    for (name, scenario, property) in broken() {
        let Some(shown) = shows_as(property) else { continue };
        let found = counterexample(&scenario, Some(property), Limits::default(), &mut |_| true);
        let Ok(Found::Trace(trace)) = found else { panic!("{name} breaks {property}") };
        match (is_seen(&trace, shown), why_unseen(&trace)) {
            (true, _) => *seen.entry(property).or_default() += 1,
            (false, why) => unseen.push(format!("{name} {property}: {why}")),
        }
    }
    println!("seen {seen:?}\nunseen {unseen:#?}");
    assert_eq!(unseen, UNSEEN);
}

/// The bugs that clients do not observe, even with one more get after the counterexample. Each
/// entry gives the reason.
const UNSEEN: &[&str] = &[
    "B1 no-lost-write: no final read shows the loss",
    "B12 no-resurrection: at the end nothing is lost",
    "B13 no-resurrection: no final read",
    "B6 no-resurrection: at the end nothing is lost",
    "D1 no-lost-write: at the end nothing is lost",
    "E14 no-lost-write: no final read",
    "E17 no-lost-write: no final read",
    "E3 no-lost-write: at the end nothing is lost",
    "F6 no-lost-write: no final read",
    "H1 no-lost-write: either of two concurrent writes may win",
    "defaults-reap-no-tombstone no-lost-write: no final read shows the loss",
    "no-resurrection-one-disk no-lost-write: at the end nothing is lost",
    "no-resurrection-one-disk no-resurrection: at the end nothing is lost",
    "disk-two-losses no-lost-write: no final read shows the loss",
    "restored-together-cleanly no-lost-write: no final read",
    "restored-together-disks-vouch no-lost-write: no final read",
    "restored-together no-lost-write: no final read",
    "split-drops-copies no-lost-write: no final read",
    "zone-lost-local no-lost-write: at the end nothing is lost",
    "lost-answer-last-writer-wins no-lost-write: either of two concurrent writes may win",
    "timeouts-last-writer-wins no-lost-write: either of two concurrent writes may win",
    "timeouts-last-writer-wins read-your-writes: either of two concurrent writes may win",
    "timeouts-last-writer-wins regular: either of two concurrent writes may win",
    "versions-last-writer-wins no-lost-write: either of two concurrent writes may win",
    "versions-last-writer-wins read-your-writes: either of two concurrent writes may win",
    "versions-last-writer-wins regular: either of two concurrent writes may win",
];

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn where_the_checker_finds_nothing_the_judge_finds_nothing() {
    let (mut judged, mut wrong) = (BTreeMap::<Property, u32>::new(), vec![]);
    let mut worlds = crate::SUITE.clone();
    let museum = Museum::load(MUSEUM).expect("a museum").worlds.into_iter();
    worlds.extend(museum.map(|exhibit| (exhibit.bug, exhibit.safe)));
    // Skip scenarios that start with data: the history checker must see every write.
    worlds.retain(|(_, scenario)| scenario.past.is_empty());
    for (name, scenario) in worlds {
        let model = model_for(&scenario, None).expect("a cluster");
        for seed in 0..8 {
            let mut trace = Trace::new(&model, None, &[]);
            let mut dice: u64 = seed;
            for _ in 0..80 {
                let actions = model.actions(trace.last());
                // A linear congruential generator (Knuth).
                dice = dice
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                let Some(index) = (dice >> 33).checked_rem(actions.len() as u64) else { break };
                trace.push(actions[index as usize].clone());
            }
            let refuted = refuted(&trace, false);
            for &(property, expected) in &scenario.expect {
                if expected == Some(Expectation::Holds) {
                    *judged.entry(property).or_default() += 1;
                    if refuted.contains(&property) {
                        wrong.push(format!("{name} {property} with seed {seed}"));
                    }
                }
            }
        }
    }
    println!("{judged:?}");
    let all: u32 = judged.values().sum();
    assert!(all > 5_000, "only {all} verdicts were compared");
    assert!(wrong.is_empty(), "{wrong:#?}");
}
