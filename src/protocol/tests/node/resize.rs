//! Changes of N, R and W.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{Command, CommandError, Membership, Step};
use dynamo_protocol::message::Request;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Layout, LayoutError, Replication};

const fn nrw(n: u8, r: u8, w: u8) -> Replication {
    Replication { n, r, w }
}

/// Builds a three-node cluster with N=3, and a change of (R, W) from `from` to `to`. Also returns
/// the membership in the stages `Moving` and `Reading`, and after the change.
fn resized(from: (u8, u8), to: (u8, u8)) -> (Town, [Membership; 3]) {
    let town = Town::new((3, from.0, from.1), 3, 3);
    let next = town.founding().current().replicate(nrw(3, to.0, to.1)).unwrap();
    let moving = town.founding().propose(next).advance();
    let stages = [moving.clone(), moving.advance(), moving.advance().advance()];
    (town, stages)
}

#[test]
fn a_layout_keeps_its_bytes_until_n_r_or_w_change() {
    let plain = layout(2, 3);
    let released = (plain.strategy(), 2_u8, plain.members(), plain.owners());
    let bytes = postcard::to_allocvec(&released).unwrap();
    assert_eq!(postcard::to_allocvec(&plain).unwrap(), bytes);
    assert_eq!(postcard::from_bytes(&bytes), Ok(plain.clone()));

    let changed = plain.replicate(nrw(3, 1, 3)).unwrap().join(member(3)).unwrap();
    assert_eq!((changed.n(), changed.replication()), (3, Some(nrw(3, 1, 3))));
    assert_eq!(postcard::from_bytes(&postcard::to_allocvec(&changed).unwrap()), Ok(changed));
}

#[test]
fn impossible_sizes_are_refused_in_plans_and_from_peers() {
    let plain = layout(2, 3);
    let too_few = LayoutError::TooFewMembers { n: 4, members: 3 };
    assert_eq!(plain.replicate(nrw(4, 2, 3)), Err(too_few));
    for bad in [nrw(2, 3, 1), nrw(2, 1, 3), nrw(2, 0, 1), nrw(2, 1, 0)] {
        assert_eq!(plain.replicate(bad), Err(LayoutError::BadQuorum(bad)));
        let sent = (plain.strategy(), 0_u8, bad, plain.members(), plain.owners());
        assert!(postcard::from_bytes::<Layout>(&postcard::to_allocvec(&sent).unwrap()).is_err());
    }
}

#[test]
fn a_put_needs_the_w_of_each_live_layout() {
    for (from, to, needed) in [((1, 3), (3, 1), [3, 3, 1]), ((3, 1), (1, 3), [3, 3, 3])] {
        let (mut town, stages) = resized(from, to);
        for (client, (stage, needed)) in (1..).zip(stages.iter().zip(needed)) {
            town.tell(0, 1, stage);
            let mut holders = 1;
            let mut effects = town.ask(0, put(client, "milk"));
            while answers(&effects).is_empty() {
                effects = town.hear_here(0, holders, replicated(client));
                holders += 1;
            }
            assert_eq!(holders, needed, "{from:?} to {to:?}: {stage}");
        }
    }
}

/// A put starts with N=3 and W=2. Then a layout change to N=4 and W=3 begins, so the put must reach
/// both quorums.
#[test]
fn a_put_under_way_takes_the_new_w_and_keeps_it_in_a_journal() {
    let mut town = Town::new((3, 2, 2), 4, 4);
    let old = town.founding().current().clone();
    let key = key_of(&[(&old, &[0, 1, 2])]);
    let moving = town.founding().propose(old.replicate(nrw(4, 2, 3)).unwrap()).advance();
    town.ask(0, Request { key, ..put(1, "milk") });
    town.tell(0, 1, &moving);
    let node = town.node(0);
    let recalled = Node::recall(town.config.clone(), node.store().clone(), &node.memory());
    assert!(recalled.as_ref() == Some(node));
    assert_eq!(answers(&town.hear_here(0, 1, replicated(1))), []);
    assert_eq!(answers(&town.hear_here(0, 3, replicated(1))), [stored(&[0, 1, 3])]);
}

#[test]
fn an_old_copy_counts_under_the_new_r_only_after_the_fetch() {
    let (mut town, [moving, reading, ended]) = resized((3, 1), (1, 3));
    let counts = |town: &Town, node| town.node(node).copy_counts(&Key::from(KEY));
    town.tell(0, 1, &moving);
    assert!(counts(&town, 0) && !town.node(0).has_done(), "gets still use the old R");
    town.restart(0);
    town.tell(0, 1, &reading);
    assert!(!counts(&town, 0));
    town.tell(0, 1, &ended);
    assert!(!counts(&town, 0), "the change has ended without this node");
    town.tell(2, 1, &reading);
    assert!(!counts(&town, 2), "this node has skipped a stage");
    town.tell(1, 0, &ended);
    for peer in [1, 2, 1, 2] {
        town.fire(0, Timer::Exchange(NodeId(peer)));
        town.deliver_all();
    }
    assert!(counts(&town, 0));
    town.restart(0);
    assert_eq!(Replication::of(&town.node(0).settings()), nrw(3, 1, 3));
}

#[test]
fn fewer_than_r_and_w_owners_of_both_layouts_may_be_declared_down() {
    let down = Command::Down(NodeId(2));
    for (from, to, may) in [
        ((2, 2), (2, 3), true),
        ((1, 3), (2, 2), false),
        ((2, 2), (1, 3), false),
        ((2, 2), (3, 1), false),
    ] {
        let mut town = Town::new((3, from.0, from.1), 3, 3);
        town.order(0, vec![Step::Replication(nrw(3, to.0, to.1))]);
        let refusal = town.node(0).check_command(&down).err();
        assert_eq!(
            refusal,
            (!may).then_some(CommandError::TooManyDown(NodeId(2))),
            "{from:?} {to:?}"
        );
    }
}

#[test]
fn a_withdrawn_change_leaves_a_layout_that_earlier_versions_read() {
    let mut town = Town::new((2, 2, 1), 2, 2);
    town.order(0, vec![Step::Replication(nrw(2, 1, 2))]);
    town.take(0, Input::Operator(Command::Abort));
    (0..4).for_each(|_| town.gossip(0, 1));
    for node in [0, 1] {
        let known = town.membership(node);
        assert_eq!((known.version(), known.current()), (1, town.founding().current()));
    }
}
