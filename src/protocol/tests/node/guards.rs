//! Tests what a node refuses to do during a layout change. The small model-checker scenarios pass
//! even without these rules, so the rules need their own tests.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::door::{Delay, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, AnyLayout, Message, Refusal, Request};
use dynamo_protocol::settings::{Quorum, Settings};

/// A leaving node must not coordinate a put as a fallback. It would have to keep a hint, and the
/// hint could be lost when the node leaves.
#[test]
fn a_node_that_leaves_coordinates_no_put_for_others() {
    let mut town = Town::of((1, 1, 1), 2, 2, Quorum::Sloppy);
    let founding = town.founding();
    let key = key_of(&[(founding.current(), &[0])]);
    let forward = |client| {
        Message::AnyLayout(AnyLayout::Forward(Request { key: key.clone(), ..put(client, "milk") }))
    };
    let answer_of = |effects: &[_]| match &sent(effects)[..] {
        [(0, Message::AnyLayout(AnyLayout::Forwarded { answer, .. }))] => answer.clone(),
        other => panic!("{other:?}"),
    };
    let effects = town.hear_here(1, 0, forward(1));
    assert_eq!(sent(&effects)[0].0, 0, "before that it stands in, and tells the owner");
    let next = founding.current().leave(NodeId(1)).unwrap();
    town.tell(1, 0, &founding.propose(next).advance());
    let effects = town.hear_here(1, 0, forward(2));
    assert_eq!(answer_of(&effects), Answer::Refused(Refusal::NotAnOwner));
}

/// Two new owners of a key must also fetch from each other, because a put may have reached only one
/// of them.
#[test]
fn two_new_owners_fetch_from_each_other() {
    let mut town = Town::new((2, 1, 1), 2, 4);
    let founding = town.founding();
    let next = founding.current().replace(NodeId(0), member(2)).unwrap();
    let next = next.replace(NodeId(1), member(3)).unwrap();
    let effects = town.tell(2, 0, &founding.propose(next).advance());
    for peer in [0, 1, 3] {
        assert!(timers(&effects).contains(&(Timer::Exchange(NodeId(peer)), Delay::Exchange)));
    }
}

/// No tombstone is removed during a layout change. A new owner may have fetched the deleted value
/// from an old owner that missed the delete. The vote on the removal would not detect this, because
/// new owners do not vote.
#[test]
fn no_tombstone_is_removed_while_data_moves() {
    let settings = Settings { reap: true, ..PLAIN };
    let mut town = Town::founded_on(layout(1, 2), (1, 1), 3, settings);
    let founding = town.founding();
    let key = key_of(&[(founding.current(), &[0])]);
    town.ask(0, Request { key, ..write(1, None, None) });
    town.tell(0, 1, &founding.propose(founding.current().join(member(2)).unwrap()).advance());
    let effects = town.fire(0, Timer::Reap);
    assert_eq!((sent(&effects), timers(&effects)), (vec![], vec![(Timer::Reap, Delay::Reap)]));
}
