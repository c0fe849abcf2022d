//! Tests which node coordinates a put while a layout change replaces all owners of its key.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::door::Effect;
use dynamo_protocol::ids::Key;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::message::{Answer, Request};
use dynamo_protocol::ring::Layout;
use dynamo_protocol::settings::Quorum;
use dynamo_protocol::store::{RecordKey, Store as _};

/// Returns five nodes, the stages *moving* and *reading* of a change, and a key that the change
/// moves from n0 and n1 to n3 and n4. All nodes are in the stage *moving*.
fn moving(quorum: Quorum) -> (Town, [Membership; 2], Key) {
    let mut town = Town::of((2, 1, 2), 3, 5, quorum);
    let next = Layout::new(STRATEGY, 2, (2..5).map(member).collect()).unwrap();
    let key = key_of(&[(&layout(2, 3), &[0, 1]), (&next, &[3, 4])]);
    let proposed = town.founding().propose(next);
    let stages = [proposed.advance(), proposed.advance().advance()];
    for node in 0..5 {
        for membership in [&proposed, &stages[0]] {
            town.tell(node, (node + 1) % 3, membership);
        }
    }
    town.network.clear();
    (town, stages, key)
}

/// Sends a put of `key` to the node `asked`, and delivers all messages. Returns the client's answers,
/// and the node that has coordinated the put.
fn put_through(town: &mut Town, asked: u64, key: &Key) -> (Vec<Answer>, Option<u64>) {
    let mut effects: Vec<Effect> = town.ask(asked, Request { key: key.clone(), ..put(1, "a") });
    while let Some((from, to, view, message)) = town.network.pop_front() {
        effects.extend(town.hear(to, from, view, message));
    }
    let name = RecordKey::Counter(key.clone());
    let coordinator = (0..5).find(|node| town.node(*node).store().get(&name).is_some());
    (answers(&effects), coordinator)
}

#[test]
fn while_data_moves_an_old_owner_coordinates() {
    for quorum in [Quorum::Strict, Quorum::Sloppy] {
        for asked in [0, 2, 3] {
            let (mut town, _, key) = moving(quorum);
            let (answers, coordinator) = put_through(&mut town, asked, &key);
            assert!(matches!(answers[..], [Answer::Stored { .. }]), "{answers:?}");
            assert_eq!(coordinator, Some(0), "{quorum:?} through n{asked}");
        }
    }
}

/// Any subset of the nodes may already be in the stage *reading*. A node in that stage that loses
/// the key must never begin to coordinate, and yet some node must take the put.
#[test]
fn a_put_succeeds_whichever_nodes_have_reached_the_last_stage() {
    for quorum in [Quorum::Strict, Quorum::Sloppy] {
        for ahead in 0..1 << 5 {
            for asked in 2..5 {
                let (mut town, [_, reading], key) = moving(quorum);
                let is_ahead = |node: u64| ahead >> node & 1 == 1;
                for node in (0..5).filter(|node| is_ahead(*node)) {
                    town.tell(node, (node + 1) % 3, &reading);
                }
                town.network.clear();
                let (answers, coordinator) = put_through(&mut town, asked, &key);
                let case = format!("{quorum:?} through n{asked}, ahead {ahead:05b}: {answers:?}");
                assert!(matches!(answers[..], [Answer::Stored { .. }]), "{case}");
                let is_old_owner = coordinator.unwrap() < 2;
                assert_eq!(is_old_owner, !is_ahead(asked) && !is_ahead(0), "{case}");
            }
        }
    }
}
