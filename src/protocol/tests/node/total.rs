//! Tests that no input makes a node panic. Also tests that a node rebuilt from a copy of its memory
//! and disk behaves exactly like the original.

use super::any::*;
use crate::cases;
use dynamo_fixtures::*;
use dynamo_protocol::door::{Effect, Input, Start, Timer};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::settings::{DurabilityMode, Settings};
use dynamo_protocol::store::RecordKey;
use dynamo_protocol::versions::Incarnation;
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// Hashes the node's state with a deterministic hasher, as a model checker does.
fn hash(host: &Host) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(&host.node)
}

/// Whether the input can occur. A node never sets an exchange timer for itself or for a node
/// outside the cluster.
fn is_possible(setup: Setup, id: u64, input: &Input) -> bool {
    !matches!(input, Input::Timer(Timer::Exchange(peer)) if peer.0 == id || peer.0 >= setup.nodes)
}

/// Applies the effects to the set of running timers.
fn run(running: &mut BTreeSet<Timer>, effects: &[Effect]) {
    for effect in effects {
        match effect {
            Effect::SetTimer { timer, .. } => drop(running.insert(*timer)),
            Effect::CancelTimer(timer) => assert!(running.remove(timer), "{timer} did not run"),
            _ => {}
        }
    }
}

/// Returns the timers that `host` needs but that are missing from `running`. Without its timer, a
/// task would never finish.
fn without_timer(host: &Host, running: &BTreeSet<Timer>) -> Vec<Timer> {
    let is_waiting = |id| {
        let timers = [Timer::Request(id), Timer::Straggler(id)];
        timers.iter().filter(|timer| running.contains(timer)).count() == 1
    };
    let requests = host.node.pending().filter(|&id| !is_waiting(id)).map(Timer::Request);
    let suspects = host.node.suspects().map(Timer::Retry);
    // Work out which `Exchange` timers the node needs. For anti-entropy, it needs one for each peer
    // with a higher id that shares a key with it. While it fetches its data, it also needs one for
    // each peer that it fetches from. The test does not know those peers, so for them it only
    // requires that some `Exchange` timer runs.
    let me = host.node.id();
    let begins = |peer: &NodeId| host.setup.settings.anti_entropy && me < *peer;
    let config = host.setup.config();
    let lists = config.ring().ranges().map(|(_, list)| list.primaries());
    let peers = lists.filter(|primaries| primaries.contains(&me)).flatten().copied();
    let peers: BTreeSet<NodeId> = peers.filter(|&peer| peer != me).collect();
    let exchanges = peers.into_iter().filter(begins).map(Timer::Exchange);
    let is_exchanging = running.iter().any(|timer| matches!(timer, Timer::Exchange(_)));
    assert!(!host.node.is_refilling() || is_exchanging, "it waits for nobody");
    let others = suspects.chain(exchanges).chain(kept(host));
    requests.chain(others.filter(|timer| !running.contains(timer))).collect()
}

/// Returns the timers that the node needs for its stored hints and tombstones.
fn kept(host: &Host) -> impl Iterator<Item = Timer> {
    let handoff = host.setup.settings.handoff;
    let names = host.node.store().seen.keys();
    names.filter_map(move |name| match name {
        RecordKey::Hint { home, .. } if handoff => Some(Timer::Handoff(*home)),
        RecordKey::Tombstone(_) => Some(Timer::Reap),
        _ => None,
    })
}

/// Returns the request, retry and handoff timers in `running` that have no work left to do. Other
/// timers, such as those of anti-entropy and tombstone removal, are never returned, because they
/// are allowed to fire once more without work.
fn without_reason(host: &Host, running: &BTreeSet<Timer>) -> Vec<Timer> {
    let kept: BTreeSet<Timer> = kept(host).collect();
    let is_idle = |timer: &&Timer| match timer {
        Timer::Request(id) | Timer::Straggler(id) => !host.node.is_pending(*id),
        Timer::Retry(node) => !host.node.suspects().any(|suspect| suspect == *node),
        Timer::Handoff(_) => !kept.contains(timer),
        Timer::Custom(_)
        | Timer::Exchange(_)
        | Timer::Reap
        | Timer::Gossip(_)
        | Timer::Settle
        | Timer::Verify => false,
    };
    running.iter().filter(is_idle).copied().collect()
}

/// Whether `input` is anything but `Verify`, which starts the check for an old disk. During that
/// check, the node keeps extra state in memory and delays its timers.
fn is_certain(input: &Input) -> bool {
    !matches!(input, Input::Verify { .. })
}

/// Lets all open requests time out. A sloppy request tries further fallbacks first, until there are
/// none left.
fn finish(host: &mut Host) {
    for _ in 0..host.setup.nodes {
        let left: Vec<RequestId> = host.node.pending().collect();
        for id in left {
            host.fire(Timer::Request(id));
            host.fire(Timer::Straggler(id));
        }
    }
    assert_eq!(host.node.pending().count(), 0);
}

proptest! {
    #![proptest_config(cases(if sample::is_thorough() { 1500 } else { 400 }))]

    #[test]
    fn any_sequence_of_inputs_is_survived_and_repeatable(
        setup in setup(),
        id in 0..4_u64,
        is_amnesiac: bool,
        inputs in vec(input(), 0..40),
    ) {
        let mut host = node(setup, id, is_amnesiac);
        for input in inputs.into_iter().filter(|input| is_possible(setup, id, input)) {
            let mut twin = host.recalled(setup.config());
            let effects = host.take(input.clone());
            prop_assert_eq!(&effects, &twin.take(input));
            prop_assert_eq!(&host.node, &twin.node);
            prop_assert_eq!(host.node.digest(), twin.node.digest());
            prop_assert_eq!(hash(&host), hash(&twin));
            for (to, _) in sent(&effects) {
                prop_assert!(to < setup.nodes && to != id);
            }
            // The node stores only well-formed objects, which every other node accepts.
            let copy = host.copy();
            prop_assert!(copy.is_none_or(|copy| setup.versioning.admits(&copy)));
        }
    }

    #[test]
    fn a_member_survives_any_sequence_of_inputs_and_changes_of_the_layout(
        (founding, inputs) in founding().prop_flat_map(|founding| {
            (Just(founding), vec(input_of_member(founding), 0..40))
        }),
        id in 0..3_u64,
    ) {
        let mut town = founding.town();
        let mut host = town.hosts.swap_remove(id as usize);
        // A node never sets an exchange timer for itself.
        let is_possible = |input: &Input| *input != Input::Timer(Timer::Exchange(NodeId(id)));
        for input in inputs.into_iter().filter(is_possible) {
            let input = fitted(&host, input);
            let mut twin = host.recalled(town.config.clone());
            let effects = host.take(input.clone());
            prop_assert_eq!(&effects, &twin.take(input));
            prop_assert_eq!(&host.node, &twin.node);
            prop_assert_eq!(host.node.digest(), twin.node.digest());
            prop_assert!(!receivers(&effects).contains(&id), "it sends itself nothing");
        }
    }

    #[test]
    fn a_node_whose_requests_are_finished_is_as_if_just_restarted(
        setup in setup(),
        id in 0..4_u64,
        inputs in vec(input(), 0..40),
    ) {
        // Use durable writes, because in the other modes a restart drops the write counters. Turn
        // off tombstone removal, because it keeps extra state in memory.
        let durability = DurabilityMode::Durable;
        let settings = Settings { durability, reap: false, ..setup.settings };
        let mut host = Setup { settings, ..setup }.node(id);
        // Leave out the messages that carry a rollback counter. A node remembers in memory that it
        // has received one, so it would differ from a node that has just restarted.
        let is_counter = |input: &Input| {
            matches!(input, Input::Peer { message: Message::AnyLayout(AnyLayout::Marked { .. }), .. })
        };
        for input in inputs.into_iter().filter(|input| is_certain(input) && !is_counter(input)) {
            host.take(input);
        }
        finish(&mut host);
        for peer in (0..setup.nodes).filter(|&peer| peer != id) {
            host.hear(peer, refused(9));
        }
        prop_assert!(host.is_at_rest(), "{:?}", host.node);
    }

    #[test]
    fn whatever_is_under_way_has_a_timer_and_whatever_is_finished_has_none(
        setup in setup(),
        id in 0..4_u64,
        is_amnesiac: bool,
        inputs in vec(input(), 0..40),
    ) {
        let mut host = Host::new(setup, id, Disk::default());
        let mut running = BTreeSet::new();
        let incarnation = Incarnation(0);
        let start = if is_amnesiac { Start::Amnesia { incarnation, latest: BEFORE } } else { Start::Bootstrap { incarnation } };
        run(&mut running, &host.take(Input::Start(start)));
        for input in inputs.into_iter().filter(is_certain) {
            if let Input::Timer(timer) = input {
                running.remove(&timer);
            }
            run(&mut running, &host.take(input));
            prop_assert_eq!(without_timer(&host, &running), []);
            prop_assert_eq!(without_reason(&host, &running), []);
        }
        let (again, effects) = host.started_on(host.node.store().crashed());
        let mut running = BTreeSet::new();
        run(&mut running, &effects);
        prop_assert_eq!(without_timer(&again, &running), [], "after a restart");
    }

    #[test]
    fn unequal_nodes_have_unequal_hashes_and_digests(
        setup in setup(),
        ids in [0..4_u64, 0..4_u64],
        one in vec(input(), 0..6),
        other in vec(input(), 0..6),
    ) {
        let run = |id, inputs: Vec<Input>| {
            let mut host = setup.node(id);
            inputs.into_iter().for_each(|input| drop(host.take(input)));
            host
        };
        let (one, other) = (run(ids[0], one), run(ids[1], other));
        let equal = one.node == other.node;
        prop_assert_eq!(hash(&one) == hash(&other), equal);
        prop_assert_eq!(one.node.digest() == other.node.digest(), equal);
    }
}
