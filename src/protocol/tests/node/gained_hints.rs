//! Tests that a layout change waits until a node has handed off its hints of the keys that it
//! gains.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::limits::HANDOFF_BATCH;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::message::SameLayout;
use dynamo_protocol::ring::Ring;
use dynamo_protocol::settings::Quorum;
use dynamo_protocol::store::Durability;

/// Builds a cluster in the middle of a layout change. n0 has fetched the keys that it gains, but
/// still has four batches of hints of these keys for n1. n1 refuses the first two batches, because
/// it loses their keys. The change waits for the other two batches.
fn waiting() -> (Town, Membership) {
    let mut town = Town::of((2, 1, 2), 4, 4, Quorum::Sloppy);
    let (old, new) = (layout(2, 4), layout(2, 4).reweigh(NodeId(0), 3).unwrap());
    let rings = [&old, &new].map(Ring::new);
    let owns = |key: &Key, id| {
        rings.each_ref().map(|ring| ring.preference_list(key).contains_primary(NodeId(id)))
    };
    for (prefix, stays) in [("a", false), ("b", true)] {
        let keys = (0..100_000).map(|number| Key::from(&*format!("{prefix}{number}")));
        let keys =
            keys.filter(|key| owns(key, 0) == [false, true] && owns(key, 1) == [true, stays]);
        for key in keys.take(2 * HANDOFF_BATCH) {
            let (object, home, durability) = (object(2, "v"), Some(NodeId(1)), Durability::Durable);
            town.hear_here(
                0,
                2,
                SameLayout::Replicate { id: id(1), key, object, home, durability }.into(),
            );
        }
    }
    let moving = town.founding().propose(new).advance();
    (0..4).for_each(|id| drop(town.tell(id, (id + 1) % 4, &moving)));
    for peer in 1..4 {
        town.fire(0, Timer::Exchange(NodeId(peer)));
        town.deliver_all();
    }
    assert_eq!((town.node(0).hints(), town.node(0).is_refilling()), (4 * HANDOFF_BATCH, false));
    (town, moving)
}

fn is_done(town: &mut Town) -> bool {
    (0..4).for_each(|_| drop(town.fire(0, Timer::Settle)));
    town.node(0).has_done()
}

#[test]
fn refused_hints_do_not_hold_up_the_awaited_ones() {
    let (mut town, _) = waiting();
    for _batch in 0..2 {
        town.restart(0);
        assert!(!is_done(&mut town));
        town.fire(0, Timer::Handoff(NodeId(1)));
        town.deliver_all();
    }
    assert_eq!((town.node(0).has_done(), town.node(0).hints()), (true, 2 * HANDOFF_BATCH));
}

#[test]
fn hints_are_not_awaited_while_their_owner_is_declared_down() {
    let (mut town, moving) = waiting();
    let down = moving.declare_down(NodeId(1));
    town.tell(0, 2, &down);
    assert!(is_done(&mut town));
    town.tell(0, 2, &down.declare_up(NodeId(1)));
    assert!(!is_done(&mut town));
}
