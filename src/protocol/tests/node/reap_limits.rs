//! Tests each limit of tombstone removal, with an input exactly at the limit and one just beyond
//! it.

use super::reap::{reaping, tombstone};
use dynamo_fixtures::*;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effect, Ignored, Input, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId};
use dynamo_protocol::limits::{MAX_VOTE, MAX_WATCHED, REAP_BATCH};
use dynamo_protocol::membership::View;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{AnyLayout, Message, Request, Round, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Position, Ring};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::{Incarnation, Versioning};
use std::collections::BTreeMap;
use std::sync::Arc;

use Round::First;

fn numbered(number: usize) -> Key {
    Key(format!("{number:06}").into_bytes())
}

/// Builds a first-round request to remove `count` tombstones that the receiver does not hold.
fn many(from: usize, count: usize) -> Message {
    let tombstones = (from..from + count).map(|number| (numbered(number), Hash([1; 16])));
    Message::SameLayout(SameLayout::ReapAsk { round: First, tombstones: tombstones.collect() })
}

fn agreed(effects: &[Effect]) -> usize {
    match &sent(effects)[..] {
        [(_, Message::SameLayout(SameLayout::ReapYes { tombstones, .. }))] => tombstones.len(),
        [] => 0,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_tombstones_in_one_vote_are_limited() {
    let mut n3 = reaping().node(3);
    assert_eq!(agreed(&n3.hear(0, many(0, MAX_VOTE))), MAX_VOTE);
    assert_eq!(n3.hear(0, many(0, MAX_VOTE + 1)), ignored(Ignored::Stale));
}

/// Stores `tombstones` tombstones on n0. Returns n0, and the size of each batch that n0 then
/// proposes for removal.
fn asked(tombstones: usize) -> (Host, Vec<usize>) {
    let mut n0 = reaping().node(0);
    for number in 0..tombstones {
        n0.hear(
            1,
            Message::AnyLayout(AnyLayout::Repair { key: numbered(number), object: tombstone() }),
        );
    }
    let mut batch = || {
        let questions = sent(&n0.fire(Timer::Reap));
        let Some((_, Message::SameLayout(SameLayout::ReapAsk { tombstones, .. }))) =
            questions.first()
        else {
            return 0;
        };
        tombstones.len()
    };
    let batches = (0..3).map(|_| batch()).collect();
    (n0, batches)
}

#[test]
fn a_vote_takes_the_backlog_and_a_small_vote_follows_its_failure() {
    assert_eq!(asked(REAP_BATCH - 1).1, [REAP_BATCH - 1; 3]);
    assert_eq!(asked(1000).1, [1000, REAP_BATCH, 1000 - REAP_BATCH]);
    assert_eq!(asked(MAX_VOTE + 1).1, [MAX_VOTE, REAP_BATCH, MAX_VOTE + 1 - REAP_BATCH]);
}

#[test]
fn a_full_batch_that_is_reaped_leaves_no_turn_behind() {
    let setup = Setup { n: 1, nodes: 1, ..reaping() };
    let mut n0 = setup.node(0);
    for number in 0..MAX_VOTE {
        let id = RequestId { client: ClientId(1), sequence: number as u64 + 1 };
        n0.ask(Request { id, key: numbered(number), ..write(1, None, None) });
    }
    for _ in 0..4 {
        n0.fire(Timer::Reap);
    }
    assert_eq!(n0.node.store().seen.len(), 3, "identity and session");
    assert!(n0.is_at_rest(), "{:?}", n0.node);
}

#[test]
fn when_all_tombstones_are_gone_no_turn_is_remembered() {
    let (mut n0, _) = asked(MAX_VOTE + 1);
    for number in 0..=MAX_VOTE {
        let value = object_of(USUAL, 2, 7, "b");
        n0.hear(1, Message::AnyLayout(AnyLayout::Repair { key: numbered(number), object: value }));
    }
    assert_eq!(timers(&n0.fire(Timer::Reap)), []);
    assert!(n0.is_at_rest(), "{:?}", n0.node);
}

/// A node tracks at most `MAX_WATCHED` tombstones that other nodes want to remove. Here many owners
/// ask n0 at the same time, about more tombstones than that. n0 owns none of the keys.
#[test]
fn the_tombstones_that_a_node_watches_are_limited() {
    let reapers = MAX_WATCHED / MAX_VOTE + 2;
    let settings = Settings { n: 1, r: 1, w: 1, reap: true, ..PLAIN };
    let config = Arc::new(Config::new(settings, spread_ring(reapers as u64)).unwrap());
    let mut batches: BTreeMap<NodeId, Vec<(Key, Hash)>> = BTreeMap::new();
    for number in 0..200_000 {
        let owner = config.ring().preference_list(&numbered(number)).primaries()[0];
        let batch = batches.entry(owner).or_default();
        if batch.len() < MAX_VOTE {
            batch.push((numbered(number), Hash([1; 16])));
        }
    }
    let mut n0 = Node::new(config, NodeId(0), Disk::default());
    let _ = n0.handle(Input::Start(Start::Bootstrap { incarnation: Incarnation(0) }));
    batches.remove(&NodeId(0));
    assert_eq!(batches.len(), reapers - 1);
    let answers = batches.into_iter().map(|(from, tombstones)| {
        assert_eq!(tombstones.len(), MAX_VOTE);
        let message = Message::SameLayout(SameLayout::ReapAsk { round: First, tombstones });
        let ambient = Ambient::default();
        agreed(&n0.handle(Input::Peer { from, view: View::default(), message, ambient }).0)
    });
    let answers: Vec<usize> = answers.collect();
    let (last, others) = answers.split_last().unwrap();
    assert!(others.iter().all(|&agreed| agreed == MAX_VOTE), "{answers:?}");
    assert_eq!(*last, 0, "MAX_WATCHED are watched");
}

/// A ring of `nodes` nodes with equal shares.
fn spread_ring(nodes: u64) -> Ring {
    let share = u128::MAX / u128::from(nodes);
    let tokens: Vec<_> =
        (0..nodes).map(|node| (Position(share * u128::from(node)), NodeId(node))).collect();
    Ring::from_tokens(1, &tokens).expect("a valid ring")
}

#[test]
fn a_node_stops_watching_the_tombstones_of_an_abandoned_vote() {
    let mut n3 = reaping().node(3);
    // Simulate an n0 that restarts after each request for votes, and so never finishes a vote. n3
    // must drop the tombstones of the earlier requests, or it would reach `MAX_WATCHED`.
    for round in 0..1 + MAX_WATCHED / MAX_VOTE {
        let effects = n3.hear(0, many(round * MAX_VOTE, MAX_VOTE));
        assert_eq!(agreed(&effects), MAX_VOTE, "after {round} questions");
    }
}

#[test]
fn vector_clocks_are_not_reaped() {
    for versioning in [None, Some(2)].map(|limit| Versioning::VectorClock { limit }) {
        let settings = Settings { versioning, reap: true, ..Settings::new(1, 1, 1) };
        let refused = Config::new(settings, spread_ring(3)).unwrap_err().to_string();
        assert!(refused.ends_with("set versioning to `dotted` or reap to `off`"), "{refused}");
    }
}
