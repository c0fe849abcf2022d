//! Tests a cluster that has split into two sides with different layouts. Whatever changes the sides
//! have made, they must end with one layout, and keep the puts of both sides.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{Command, CommandError, Membership};
use dynamo_protocol::message::{Answer, Request};

const NODES: u64 = 6;

/// The nodes on each side of the split: two of the four founding members, and one joining node.
const SIDES: [[u64; 3]; 2] = [[0, 1, 4], [2, 3, 5]];

/// Returns the memberships at all stages of the two layout changes that `side` makes. The first
/// change replaces a member of the other side by the joiner of `side`. The second changes a weight.
fn history(town: &Town, side: usize) -> Vec<Membership> {
    let (mut known, mut all) = (town.founding(), Vec::new());
    let first =
        known.current().replace(NodeId(SIDES[1 - side][0]), member(SIDES[side][2])).unwrap();
    for next in [first.clone(), first.reweigh(NodeId(SIDES[side][0]), 2).unwrap()] {
        let stages =
            std::iter::successors(Some(known.propose(next)), |stage| Some(stage.advance()));
        all.extend(stages.take(4));
        known = all.last().unwrap().clone();
    }
    all
}

/// Delivers the pending messages that are addressed to `nodes`, and drops all others. Returns the
/// answers that these nodes send to clients.
fn deliver(town: &mut Town, nodes: &[u64]) -> Vec<Answer> {
    let mut all = Vec::new();
    while let Some((from, to, view, message)) = town.network.pop_front() {
        if nodes.contains(&to) {
            all.extend(answers(&town.hear(to, from, view, message)));
        }
    }
    all
}

/// Takes `side` through the first `stages` stages of its layout changes, cut off from the other
/// side. Then sends it puts, and returns the keys of the puts that it has acknowledged.
fn serve_apart(town: &mut Town, side: usize, stages: usize) -> Vec<Key> {
    let nodes = SIDES[side];
    for known in &history(town, side)[..stages] {
        for id in nodes {
            town.tell(id, nodes[usize::from(id == nodes[0])], known);
        }
    }
    town.network.clear();
    let stores = |client: &u64| {
        town.ask(nodes[0], Request { key: Key::from(&*client.to_string()), ..put(*client, "v") });
        matches!(deliver(town, &nodes)[..], [Answer::Stored { .. }])
    };
    let clients = (1..30).map(|number| 100 * side as u64 + number);
    let keys = clients.filter(stores).map(|client| Key::from(&*client.to_string())).collect();
    // Restart the nodes, to discard the open puts that have not reached a quorum.
    nodes.into_iter().for_each(|id| drop(town.restart(id)));
    keys
}

fn heal(town: &mut Town) {
    for _round in 0..8 {
        for (id, peer) in (0..NODES).flat_map(|a| (0..NODES).map(move |b| (a, NodeId(b)))) {
            for timer in
                [Timer::Gossip(peer), Timer::Exchange(peer), Timer::Settle, Timer::Handoff(peer)]
            {
                town.fire(id, timer);
                town.deliver_all();
            }
        }
    }
}

#[test]
fn every_pair_of_stages_ends_in_one_layout_with_the_puts_of_both_sides() {
    for stages in (2..=8).flat_map(|a| (2..=8).map(move |b| [a, b])) {
        let mut town = Town::new((3, 2, 2), 4, NODES);
        let keys = [0, 1].map(|side| serve_apart(&mut town, side, stages[side]));
        assert!(keys.iter().all(|keys| !keys.is_empty()), "{stages:?}");
        heal(&mut town);
        for node in (0..NODES).map(|id| town.node(id)) {
            assert_eq!((node.view(), node.hints()), (town.node(1).view(), 0), "{stages:?}");
        }
        assert_eq!(town.membership(1).change(), None, "{stages:?}");
        for (key, client) in keys.concat().into_iter().zip(1000..) {
            for id in [1, 3] {
                town.ask(id, Request { key: key.clone(), ..get(client) });
                let answers = deliver(&mut town, &SIDES.concat());
                assert!(matches!(answers[..], [Answer::Found { .. }]), "{stages:?}: {answers:?}");
            }
        }
    }
}

#[test]
fn a_side_listens_to_a_rival_that_it_has_removed() {
    for (from, to) in [(0, 3), (3, 0)] {
        let mut town = Town::new((2, 1, 2), 4, 4);
        let without = |id| {
            let next = layout(2, 4).leave(NodeId(id)).unwrap();
            town.founding().propose(next).advance().advance().advance()
        };
        let sides = [without(1), without(from)];
        town.tell(from, 2, &sides[0]);
        town.tell(to, 2, &sides[1]);
        town.network.clear();
        town.gossip(from, to);
        assert_eq!(
            [town.membership(from), town.membership(to)],
            [0, 1].map(|side| sides[side].merge(&sides[1 - side]))
        );
        assert_eq!(town.membership(from), town.membership(to));
    }
}

#[test]
fn a_contested_change_skips_nobody() {
    let mut town = Town::new((3, 2, 2), 4, NODES);
    let [one, other] = [0, 1].map(|side| history(&town, side)[1].declare_down(NodeId(3)));
    town.tell(1, 0, &one);
    assert!(!town.node(1).awaited().contains(&NodeId(3)));
    town.tell(1, 2, &other);
    assert!(town.node(1).awaited().contains(&NodeId(3)));
    for command in [Command::Down(NodeId(3)), Command::Up(NodeId(0))] {
        assert_eq!(town.node(1).check_command(&command), Err(CommandError::Contested));
    }
}
