//! A node during a change of the layout: its open requests, the keys that it gains, and the copies
//! that it loses.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::config::Quorum;
use dynamo_protocol::door::{Delay, Effect, Input, Note, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{Membership, Phase};
use dynamo_protocol::message::{Answer, AnyLayout, Message, RefillId, Request, SameLayout};
use dynamo_protocol::ring::Layout;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Incarnation, Object};
use std::collections::BTreeSet;

pub(super) const SETTLE: (Timer, Delay) = (Timer::Settle, Delay::Settle);

/// A cluster in which n2 joins n0 and n1. It includes a key whose owners change, and the membership
/// at each stage of the change.
pub(super) struct Scene {
    pub(super) town: Town,
    pub(super) key: Key,
    pub(super) founding: Membership,
    pub(super) moving: Membership,
    pub(super) reading: Membership,
    pub(super) moved: Membership,
}

fn scene(quorums: (u8, u8, u8), before: &[u64], after: &[u64]) -> Scene {
    scene_of(quorums, Quorum::Strict, before, after)
}

fn scene_of(quorums: (u8, u8, u8), quorum: Quorum, before: &[u64], after: &[u64]) -> Scene {
    let town = Town::of(quorums, 2, 3, quorum);
    let founding = town.founding();
    let next: Layout = founding.current().join(member(2)).unwrap();
    let key = key_of(&[(founding.current(), before), (&next, after)]);
    let moving = founding.propose(next).advance();
    let (reading, moved) = (moving.advance(), moving.advance().advance());
    Scene { town, key, founding, moving, reading, moved }
}

/// N=2, R=1, W=2. The key's owners are n0 and n1 before the change, and n2 and n1 after it.
pub(super) fn usual() -> Scene {
    scene((2, 1, 2), &[0, 1], &[2, 1])
}

impl Scene {
    pub(super) fn put(&self, client: u64) -> Request {
        Request { key: self.key.clone(), ..put(client, "milk") }
    }

    pub(super) fn get(&self, client: u64) -> Request {
        Request { key: self.key.clone(), ..get(client) }
    }

    fn object(&self, at: u64, name: &RecordKey) -> Option<Object> {
        match self.town.node(at).store().get(name) {
            Some(Record::Object(object)) => Some(object),
            _ => None,
        }
    }

    pub(super) fn copy(&self, at: u64) -> Option<Object> {
        self.object(at, &RecordKey::Object(self.key.clone()))
    }

    pub(super) fn hint(&self, at: u64, home: u64) -> Option<Object> {
        self.object(at, &RecordKey::Hint { home: NodeId(home), key: self.key.clone() })
    }

    /// Delivers a single page of `objects` from node `from` to node `to`, which is fetching its
    /// data.
    fn page(&mut self, to: u64, from: u64, objects: Vec<(Key, Object)>) -> Vec<Effect> {
        let (after, next) = (None, None);
        let refill = RefillId { life: Incarnation(to), only_gained: false, losses: 0 };
        let page = Message::SameLayout(SameLayout::RefillPage {
            refill,
            after,
            objects,
            next,
            lost: None,
        });
        self.town.hear_here(to, from, page)
    }

    /// Delivers a `Replicate` message for the scene's key, from the coordinator `from` to node
    /// `to`.
    pub(super) fn replicate(&mut self, to: u64, from: u64, home: Option<u64>) {
        let object = object_of(USUAL, 0, 90, "milk");
        let (key, home, durability) = (self.key.clone(), home.map(NodeId), Durability::Durable);
        let message = Message::SameLayout(SameLayout::Replicate {
            id: id(90),
            key,
            object,
            home,
            durability,
        });
        self.town.hear_here(to, from, message);
    }
}

fn exchanges(effects: &[Effect]) -> Vec<u64> {
    let peers = timers(effects).into_iter().filter_map(|(timer, _)| match timer {
        Timer::Exchange(peer) => Some(peer.0),
        _ => None,
    });
    peers.collect()
}

/// Returns the nodes to which `effects` send a `Replicate` message.
pub(super) fn replicas_asked(effects: &[Effect]) -> Vec<u64> {
    let asked = |(_, message): &(u64, Message)| {
        matches!(message, Message::SameLayout(SameLayout::Replicate { .. }))
    };
    sent(effects).into_iter().filter(asked).map(|(to, _)| to).collect()
}

fn readers_asked(effects: &[Effect]) -> Vec<u64> {
    let asked = |(_, message): &(u64, Message)| {
        matches!(message, Message::SameLayout(SameLayout::Read { .. }))
    };
    let mut asked: Vec<u64> = sent(effects).into_iter().filter(asked).map(|(to, _)| to).collect();
    asked.sort_unstable();
    asked
}

#[test]
fn while_data_moves_a_put_needs_a_quorum_in_both_layouts() {
    for (first, second) in [(1, 2), (2, 1)] {
        let mut scene = usual();
        scene.town.tell(0, 1, &scene.moving);
        let effects = scene.town.ask(0, scene.put(1));
        assert_eq!(replicas_asked(&effects), [1, 2]);
        assert_eq!(answers(&scene.town.hear_here(0, first, replicated(1))), []);
        let effects = scene.town.hear_here(0, second, replicated(1));
        assert_eq!(answers(&effects), [stored(&[0, 1, 2])]);
    }
}

#[test]
fn a_put_under_way_when_data_begins_to_move_needs_the_new_owner_too() {
    let mut scene = usual();
    scene.town.ask(0, scene.put(1));
    let effects = scene.town.tell(0, 1, &scene.moving);
    assert_eq!(replicas_asked(&effects), [1, 2], "n1 would not serve what it was asked before");
    assert!(timers(&effects).contains(&(Timer::Request(id(1)), Delay::Request)));
    assert_eq!(answers(&scene.town.hear_here(0, 1, replicated(1))), []);
    assert_eq!(answers(&scene.town.hear_here(0, 2, replicated(1))), [stored(&[0, 1, 2])]);
}

#[test]
fn a_vote_counts_only_in_the_layouts_in_which_it_was_given() {
    let mut scene = scene((2, 1, 2), &[0, 1], &[2, 1]);
    scene.town.tell(0, 1, &scene.moving);
    scene.town.ask(0, scene.put(1));
    scene.town.hear_here(0, 1, replicated(1));
    let effects = scene.town.tell(0, 1, &scene.reading);
    assert_eq!(replicas_asked(&effects), [1, 2]);
    assert_eq!(answers(&scene.town.hear_here(0, 2, replicated(1))), []);
    assert_eq!(answers(&scene.town.hear(0, 1, scene.moving.view(), replicated(1))), []);
    assert_eq!(answers(&scene.town.hear_here(0, 1, replicated(1))), [stored(&[0, 1, 2])]);
}

#[test]
fn gets_act_on_the_old_layout_until_all_new_owners_have_their_keys() {
    let mut scene = scene((2, 2, 1), &[0, 1], &[2, 1]);
    for (membership, asked) in
        [(&scene.founding, [1].as_slice()), (&scene.moving, &[1]), (&scene.reading, &[1, 2])]
    {
        scene.town.tell(0, 1, membership);
        let effects = scene.town.ask(0, scene.get(1));
        assert_eq!(readers_asked(&effects), asked, "{membership}");
        scene.town.fire(0, Timer::Request(id(1)));
    }
}

#[test]
fn a_get_under_way_begins_anew_in_other_layouts() {
    let mut scene = scene((2, 2, 1), &[0, 1], &[2, 1]);
    scene.town.tell(0, 1, &scene.moving);
    scene.town.ask(0, scene.get(1));
    let effects = scene.town.tell(0, 1, &scene.reading);
    assert_eq!(readers_asked(&effects), [1, 2]);
    assert_eq!(answers(&scene.town.hear_here(0, 1, copy_for(1, None))), [], "n0 does not count");
    assert_eq!(answers(&scene.town.hear_here(0, 2, copy_for(1, None))).len(), 1);
}

/// n1 does not know the new layout when the coordinator n0 sends it a put. n0 must send the put
/// again after n1 has learned the layout.
#[test]
fn a_replica_that_was_behind_gets_the_put_again() {
    let mut scene = usual();
    scene.town.tell(0, 1, &scene.moving);
    scene.town.ask(0, scene.put(1));
    let old = scene.founding.clone();
    let gossip = |m: &Membership, asks| {
        Message::AnyLayout(AnyLayout::Gossip { digest: m.digest(), done: true, asks })
    };
    let effects = scene.town.hear(0, 1, old.view(), gossip(&old, true));
    assert_eq!(receivers(&effects), [1]);
    assert!(scene.town.node(0).is_behind(NodeId(1)) && scene.town.node(0).waits_for(NodeId(1)));
    let effects = scene.town.hear_here(0, 1, gossip(&scene.moving.clone(), false));
    assert_eq!(replicas_asked(&effects), [1]);
    assert!(!scene.town.node(0).is_behind(NodeId(1)));
    let effects = scene.town.hear_here(0, 1, gossip(&scene.moving.clone(), false));
    assert_eq!(replicas_asked(&effects), [0u64; 0], "once");
}

#[test]
fn a_new_owner_counts_when_it_has_fetched_from_all_old_ones() {
    let mut scene = usual();
    let effects = scene.town.tell(2, 0, &scene.moving);
    assert_eq!(exchanges(&effects), [0, 1]);
    assert!(scene.town.node(2).is_refilling() && !scene.town.node(2).has_done());
    let refill = RefillId { life: Incarnation(2), only_gained: false, losses: 0 };
    let pull = Message::SameLayout(SameLayout::RefillAsk { refill, after: None });
    let effects = scene.town.fire(2, Timer::Exchange(NodeId(0)));
    assert_eq!(sent(&effects), [(0, pull)]);
    let object = object_of(USUAL, 0, 90, "milk");
    let effects = scene.page(2, 0, vec![(scene.key.clone(), object.clone())]);
    assert_eq!(notes(&effects), [Note::Refilled(NodeId(0))]);
    assert_eq!(scene.copy(2), Some(object));
    assert!(scene.town.node(2).is_refilling(), "n1 may hold what n0 does not");
    scene.town.restart(2);
    assert!(scene.town.node(2).is_refilling(), "a restart goes on");
    scene.page(2, 1, Vec::new());
    assert!(!scene.town.node(2).is_refilling() && scene.town.node(2).has_done());
}

#[test]
fn a_new_owner_takes_writes_and_answers_no_reads_before_that() {
    let mut scene = usual();
    scene.town.tell(2, 0, &scene.moving);
    scene.replicate(2, 0, None);
    assert!(scene.copy(2).is_some());
    let read =
        Message::SameLayout(SameLayout::Read { id: id(7), key: scene.key.clone(), home: None });
    let effects = scene.town.hear_here(2, 0, read);
    assert_eq!(sent(&effects), [(0, Message::AnyLayout(AnyLayout::Refilling { id: id(7) }))]);
}

#[test]
fn where_too_many_are_declared_down_everybody_is_waited_for_after_all() {
    let mut scene = usual();
    // Declaring n0 down would leave too few members, so a node would refuse that command. But two
    // operators can cause such a state by giving commands to different nodes.
    let without_n0 = scene.moving.declare_down(NodeId(0));
    scene.town.tell(2, 1, &without_n0);
    scene.page(2, 1, Vec::new());
    assert!(scene.town.node(2).is_refilling(), "one of two members is not few");
    scene.page(2, 0, Vec::new());
    assert!(!scene.town.node(2).is_refilling() && scene.town.node(2).has_done());
}

#[test]
fn what_is_merged_is_enough_once_the_owner_that_is_missing_is_declared_down() {
    let town = Town::new((2, 1, 2), 3, 4);
    let founding = town.founding();
    let next: Layout = founding.current().join(member(3)).unwrap();
    let key = key_of(&[(founding.current(), &[1, 2]), (&next, &[3, 1])]);
    let moving = founding.propose(next).advance();
    let (reading, moved) = (moving.advance(), moving.advance().advance());
    let mut scene = Scene { town, key, founding, moving, reading, moved };
    scene.town.tell(3, 0, &scene.moving);
    scene.page(3, 0, Vec::new());
    scene.page(3, 1, Vec::new());
    assert!(scene.town.node(3).is_refilling(), "n2 may hold more");
    let without_n2 = scene.moving.declare_down(NodeId(2));
    scene.town.tell(3, 0, &without_n2);
    assert!(!scene.town.node(3).is_refilling() && scene.town.node(3).has_done());
}

#[test]
fn a_node_that_gains_no_keys_does_not_refill() {
    let mut scene = usual();
    let next = scene.founding.current().rezone(NodeId(0), Some("here".into())).unwrap();
    let elsewhere = scene.founding.propose(next).advance();
    scene.town.tell(1, 0, &elsewhere);
    assert_eq!(scene.town.at(1), (0, Phase::Moving));
    assert!(!scene.town.node(1).is_refilling() && scene.town.node(1).has_done());
}

/// The layout change ended without n2, so n2 owns keys that it does not store. It must fetch them
/// before it answers reads (museum bug E3, CASSANDRA-15439).
#[test]
fn a_node_that_has_missed_a_change_fetches_everything() {
    let mut scene = usual();
    scene.town.tell(2, 1, &scene.moved);
    assert!(scene.town.node(2).is_refilling());
    let read =
        Message::SameLayout(SameLayout::Read { id: id(7), key: scene.key.clone(), home: None });
    let effects = scene.town.hear_here(2, 1, read);
    assert_eq!(sent(&effects), [(1, Message::AnyLayout(AnyLayout::Refilling { id: id(7) }))]);
}

#[test]
fn a_copy_for_an_owner_that_is_absent_is_kept_as_a_hint() {
    let mut scene = usual();
    scene.replicate(0, 1, None);
    let without_n2 = scene.moving.declare_down(NodeId(2)).advance().advance();
    assert!(without_n2.is_absent(NodeId(2)));
    let held = scene.copy(0);
    scene.town.tell(0, 1, &without_n2);
    let effects = scene.town.fire(0, Timer::Settle);
    assert!(notes(&effects).contains(&Note::KeptHint(NodeId(2))));
    assert_eq!((scene.copy(0), scene.hint(0, 2)), (None, held));
}

/// Even in its last stage, a layout change must wait for nodes that are fetching data. A node may
/// still lack data then, because it has lost its disk or was temporarily declared down.
#[test]
fn a_change_does_not_end_before_everybody_that_it_waits_for_is_whole() {
    let mut scene = usual();
    scene.town.tell(2, 0, &scene.reading);
    assert!(scene.town.node(2).is_refilling() && !scene.town.node(2).has_done());
    for from in [0, 1] {
        scene.page(2, from, Vec::new());
    }
    assert!(!scene.town.node(2).is_refilling() && scene.town.node(2).has_done());
}

/// n0 holds a hint for n1, but a layout change moves the key to n2. The hint must go to n2 (guards
/// against museum bug D5).
#[test]
fn a_hint_for_a_node_that_owns_the_key_no_longer_goes_to_those_that_do() {
    let mut scene = scene_of((1, 1, 1), Quorum::Sloppy, &[1], &[2]);
    scene.replicate(0, 1, Some(1));
    let hint = scene.hint(0, 1);
    assert!(hint.is_some());
    scene.town.tell(0, 1, &scene.moved);
    let effects = scene.town.fire(0, Timer::Settle);
    assert!(notes(&effects).contains(&Note::Rehomed(NodeId(1))));
    assert!(timers(&effects).contains(&(Timer::Handoff(NodeId(2)), Delay::Handoff)));
    assert_eq!((scene.hint(0, 1), scene.hint(0, 2)), (None, hint));
}

/// A layout change makes the fallback an owner of the key, so its hint must become its own copy
/// (guards against museum bug D5).
#[test]
fn a_hint_of_a_key_that_the_fallback_owns_becomes_its_copy() {
    let mut scene = scene_of((1, 1, 1), Quorum::Sloppy, &[1], &[1]);
    scene.replicate(0, 1, Some(1));
    let hint = scene.hint(0, 1);
    let without_n1 = scene.founding.current().leave(NodeId(1)).unwrap();
    let alone = scene.founding.propose(without_n1).advance().advance().advance();
    scene.town.tell(0, 1, &alone);
    let effects = scene.town.fire(0, Timer::Settle);
    assert!(notes(&effects).contains(&Note::Rehomed(NodeId(1))));
    assert_eq!((scene.hint(0, 1), scene.copy(0)), (None, hint));
}

#[test]
fn a_leaving_node_finishes_only_after_its_hints_are_gone() {
    let mut scene = scene_of((1, 1, 1), Quorum::Sloppy, &[1], &[1]);
    scene.replicate(0, 1, Some(1));
    let without_n0 = scene.founding.current().leave(NodeId(0)).unwrap();
    scene.town.tell(0, 1, &scene.founding.propose(without_n0).advance());
    assert!(!scene.town.node(0).has_done());
    let effects = scene.town.fire(0, Timer::Handoff(NodeId(1)));
    let [(1, Message::SameLayout(SameLayout::Handoff { key, object }))] = &sent(&effects)[..]
    else {
        panic!("{effects:?}")
    };
    let hash = dynamo_protocol::merkle::Hash::of_object(key, object);
    scene.town.hear_here(0, 1, Message::AnyLayout(AnyLayout::HandedOff { key: key.clone(), hash }));
    assert!(scene.town.node(0).has_done());
    // Send the leaving node a write to keep as a hint. It must not accept new hints.
    scene.replicate(0, 1, Some(1));
    assert_eq!(scene.hint(0, 1), None);
}

/// A leaving node has a hint for an owner that is declared down. The node gives the hint to the
/// key's other owner instead of waiting.
#[test]
fn a_leaving_node_gives_the_hints_for_a_down_owner_to_another_owner() {
    let town = Town::of((2, 1, 2), 3, 3, Quorum::Sloppy);
    let founding = town.founding();
    let without_n0: Layout = founding.current().leave(NodeId(0)).unwrap();
    let key = key_of(&[(founding.current(), &[1, 2]), (&without_n0, &[1, 2])]);
    let moving = founding.propose(without_n0).declare_down(NodeId(1)).advance();
    let (reading, moved) = (moving.advance(), moving.advance().advance());
    let mut scene = Scene { town, key, founding, moving, reading, moved };
    scene.replicate(0, 2, Some(1));
    let hint = scene.hint(0, 1);
    assert!(hint.is_some());
    scene.town.tell(0, 2, &scene.moving);
    let effects = scene.town.fire(0, Timer::Settle);
    assert!(notes(&effects).contains(&Note::Rehomed(NodeId(1))));
    assert_eq!((scene.hint(0, 1), scene.hint(0, 2)), (hint.clone(), hint));
    assert!(!scene.town.node(0).has_done(), "n2 has to take it");
    scene.town.fire(0, Timer::Handoff(NodeId(2)));
    let milk = object_of(USUAL, 0, 90, "milk");
    let hash = dynamo_protocol::merkle::Hash::of_object(&scene.key, &milk);
    let key = scene.key.clone();
    scene.town.hear_here(0, 2, Message::AnyLayout(AnyLayout::HandedOff { key, hash }));
    assert!(scene.town.node(0).has_done());
}

#[test]
fn nobody_is_awaited_when_nothing_changes() {
    let scene = usual();
    assert_eq!(scene.town.node(0).awaited(), BTreeSet::new());
    assert!(scene.town.node(0).has_done() && !scene.town.node(0).is_refilling());
}

#[test]
fn the_last_stage_waits_for_old_forwards_to_a_down_node_and_makes_no_new_one() {
    let town = Town::of((2, 1, 2), 4, 4, Quorum::Strict);
    let founding = town.founding();
    let without_n2: Layout = founding.current().leave(NodeId(2)).unwrap();
    let key = key_of(&[(founding.current(), &[2, 1]), (&without_n2, &[1, 3])]);
    let moving = founding.propose(without_n2).declare_down(NodeId(2)).advance();
    let (reading, moved) = (moving.advance(), moving.advance().advance());
    let mut scene = Scene { town, key, founding, moving, reading, moved };
    let (early, late) = (scene.put(1), scene.put(2));
    scene.town.ask(0, early.clone());
    scene.town.network.clear();
    for source in [1, 3] {
        scene.town.tell(source, 0, &scene.moving);
        scene.town.tell(0, source, &scene.moving);
        scene.town.fire(0, Timer::Exchange(NodeId(source)));
    }
    scene.town.deliver_all();
    scene.town.tell(0, 1, &scene.reading);
    scene.town.ask(0, late.clone());
    let forwarded = |to| Vec::from_iter(scene.town.node(0).forwarded_to(NodeId(to)));
    assert_eq!([2, 1].map(forwarded), [[early.id], [late.id]]);
    assert!(!scene.town.node(0).has_done());
    scene.town.fire(0, Timer::Request(early.id));
    assert!(scene.town.node(0).has_done());
}

/// If each layout chose its fallbacks independently, both would pick the same node for their
/// suspected owner. That node can replace only one of the two owners.
#[test]
fn a_suspected_old_owner_and_its_suspected_successor_get_different_fallbacks() {
    let mut town = Town::of((2, 1, 2), 4, 5, Quorum::Sloppy);
    let next = layout(2, 4).replace(NodeId(1), member(4)).unwrap();
    let key = key_of(&[(&layout(2, 4), &[0, 1]), (&next, &[0, 4])]);
    town.tell(0, 2, &town.founding().propose(next).advance());
    for suspect in [1, 4] {
        town.take(0, Input::Suspect(NodeId(suspect)));
    }
    let effects = town.ask(0, Request { key, ..put(1, "milk") });
    assert_eq!(BTreeSet::from_iter(replicas_asked(&effects)), [2, 3].into());
    assert_eq!(answers(&town.hear_here(0, 2, replicated(1))), []);
    let answer = Answer::Stored { replicas: replicas(&[0], &[2, 3]) };
    assert_eq!(answers(&town.hear_here(0, 3, replicated(1))), [answer]);
}
