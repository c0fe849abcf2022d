//! Tests the withdrawal (cancellation) of proposed layout changes, and declaring a member up again
//! after it was declared down.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Delay, Effect, Ignored, Input, Note, Start, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, CommandError, Membership, Phase, Stage, Step};
use dynamo_protocol::node::Node;
use dynamo_protocol::settings::Quorum;
use std::collections::BTreeSet;
use std::sync::Arc;

const ABORT: Command = Command::Abort;

fn down(id: u64) -> Command {
    Command::Down(NodeId(id))
}

fn up(id: u64) -> Command {
    Command::Up(NodeId(id))
}

fn ids(ids: &[u64]) -> BTreeSet<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn refuses(town: &Town, id: u64, command: &Command, why: &CommandError) {
    assert_eq!(town.node(id).check_command(command).as_ref(), Err(why));
}

fn others_config() -> Arc<Config> {
    Town::new((2, 2, 2), 3, 3).config
}

/// Returns a cluster of three members with N=2, R=1 and W=2. A proposed change adds n3, a node that
/// does not exist.
fn ghost() -> Town {
    let mut town = Town::new((2, 1, 2), 3, 3);
    town.order(0, vec![Step::Join(member(3))]);
    town
}

#[test]
fn a_proposed_change_is_withdrawn_when_every_present_member_has_heard_so() {
    let mut town = ghost();
    for _ in 0..3 {
        town.gossip(0, 1);
        town.gossip(0, 2);
    }
    assert_eq!(town.node(0).awaited(), ids(&[3]), "it waits for n3 for ever");
    town.take(0, Input::Operator(ABORT));
    assert_eq!(town.node(0).awaited(), ids(&[1, 2]));
    town.gossip(0, 1);
    assert_eq!(town.node(0).awaited(), ids(&[2]));
    town.gossip(0, 2);
    assert_eq!(town.node(0).awaited(), ids(&[1, 2]), "once more");
    assert_eq!(town.at(0), (0, Phase::Settled), "nothing moves");
    town.gossip(0, 1);
    town.gossip(0, 2);
    let withdrawn = town.membership(0);
    assert_eq!((withdrawn.version(), withdrawn.change()), (1, None));
    assert_eq!(withdrawn.current(), town.founding().current());
    assert!(notes(&town.tell(1, 0, &withdrawn)).contains(&Note::Withdrawn(withdrawn.view())));
    for id in [0, 1] {
        assert!(!town.node(id).is_refilling(), "nothing has moved, so n{id} misses nothing");
    }
    town.order(1, vec![Step::Leave(NodeId(2))]);
    assert!(town.membership(1).change().is_some(), "the next change begins");
}

/// Cancelling a layout change must wait even for a member that was declared down, because that
/// member may already have begun to move data.
#[test]
fn a_withdrawal_waits_for_present_members_that_were_declared_down() {
    let mut town = ghost();
    town.take(0, Input::Operator(down(2)));
    town.take(0, Input::Operator(ABORT));
    assert_eq!(town.node(0).awaited(), ids(&[1, 2]));
    refuses(&town, 0, &down(2), &CommandError::Withdrawn);
    town.gossip(0, 1);
    assert_eq!(town.membership(0).version(), 0);
}

#[test]
fn only_what_is_proposed_can_be_withdrawn_and_once() {
    let mut town = ghost();
    refuses(&Town::new((2, 1, 2), 3, 3), 0, &ABORT, &CommandError::NothingProposed);
    let moving = town.membership(0).advance();
    for stage in [moving.clone(), moving.advance()] {
        town.tell(1, 0, &stage);
        refuses(&town, 1, &ABORT, &CommandError::TooLateToAbort);
    }
    town.take(0, Input::Operator(ABORT));
    refuses(&town, 0, &ABORT, &CommandError::Withdrawn);
    let effects = town.tell(0, 1, &moving);
    assert!(notes(&effects).contains(&Note::Layout(moving.view())), "it was too late");
}

/// A joining node cannot be declared down before it has confirmed the layout change. It could
/// otherwise join with old values whose tombstones the cluster has already removed (museum bug
/// B12).
#[test]
fn a_newcomer_is_waited_for_until_it_has_heard_of_the_change() {
    let mut town = ghost();
    refuses(&town, 0, &down(3), &CommandError::Newcomer(NodeId(3)));
    town.tell(0, 1, &town.membership(0).advance());
    assert!(town.node(0).check_command(&down(3)).is_ok(), "it has confirmed it");
}

/// A node tries to cancel a layout change, but the other nodes have already completed it. A
/// cancelled and a completed change give the same version number. The node must still notice the
/// difference, and fetch the data that it lacks.
#[test]
fn a_node_that_has_missed_a_change_does_not_take_it_for_a_withdrawn_one() {
    let mut town = ghost();
    let moved = town.membership(0).advance().advance().advance();
    town.take(0, Input::Operator(ABORT));
    let effects = town.tell(0, 1, &moved);
    assert!(notes(&effects).contains(&Note::Layout(moved.view())));
    assert!(town.node(0).is_refilling());
}

#[test]
fn a_member_that_was_declared_down_may_be_awaited_again() {
    let mut town = ghost();
    refuses(&town, 0, &up(1), &CommandError::NotDown(NodeId(1)));
    town.take(0, Input::Operator(down(1)));
    assert_eq!(town.node(0).awaited(), ids(&[2, 3]));
    refuses(&town, 0, &down(2), &CommandError::TooManyDown(NodeId(2)));
    let without = town.membership(0);
    town.take(0, Input::Operator(up(1)));
    assert_eq!(town.node(0).awaited(), ids(&[1, 2, 3]));
    refuses(&town, 0, &up(1), &CommandError::NotDown(NodeId(1)));
    town.tell(0, 2, &without);
    assert_eq!(town.node(0).awaited(), ids(&[1, 2, 3]), "what was said last counts");
    assert!(town.node(0).check_command(&down(2)).is_ok());
    town.take(0, Input::Operator(down(1)));
    town.tell(0, 1, &town.membership(0).advance());
    assert!(town.node(0).check_command(&up(1)).is_ok(), "while data moves it can still fetch");
    town.tell(0, 1, &town.membership(0).advance());
    refuses(&town, 0, &up(1), &CommandError::TooLateForUp(NodeId(1)));
}

/// A node with a different R, W or kind of quorum counts as a member of a different cluster.
/// Otherwise it would wait for a quorum that the other nodes do not use (museum bug F3).
#[test]
fn nodes_that_go_by_other_settings_are_of_another_cluster() {
    let mut town = ghost();
    let others = [
        Town::new((2, 2, 2), 3, 3),
        Town::new((2, 1, 1), 3, 3),
        Town::of((2, 1, 2), 3, 3, Quorum::Sloppy),
    ];
    for mut other in others {
        other.order(1, vec![Step::Leave(NodeId(2))]);
        let theirs = other.membership(1);
        let before = town.membership(0);
        let effects = town.tell(0, 1, &theirs.advance());
        assert_eq!(notes(&effects), [Note::Ignored(Ignored::OtherCluster)]);
        assert_eq!(town.membership(0), before);
    }
    // A node does not start on the disk of another cluster either.
    let disk = town.node(0).store().crashed();
    for (config, starts) in [(others_config(), false), (town.config.clone(), true)] {
        let mut node = Node::new(config, NodeId(0), disk.clone());
        let effects = node.handle(Input::Start(Start::Restart { latest: BEFORE }));
        let is_refused = effects.0.contains(&Effect::Note(Note::Ignored(Ignored::BadStart)));
        assert_eq!(is_refused, !starts);
    }
    let again = Config::founded_on(*town.config.settings(), town.founding().current().clone());
    assert_eq!(again.unwrap().founding(), town.config.founding(), "the same settings are the same");
}

/// A joining node adopts the addresses that the members know. Its own configuration may list newer
/// addresses than those with which the cluster was founded.
#[test]
fn a_newcomer_takes_over_the_addresses_that_the_members_know() {
    let mut town = Town::new((1, 1, 1), 2, 3);
    let founding = town.founding();
    let elsewhere = founding.current().readdress(NodeId(1), "[::1]:1".into()).unwrap();
    let clusters = [founding.current(), &elsewhere]
        .map(|layout| Membership::founding(layout.clone(), &()).cluster());
    assert_eq!(clusters[0], clusters[1]);
    let theirs = made_up(founding.cluster(), 0, &elsewhere);
    let proposed = theirs.propose(elsewhere.join(member(2)).unwrap());
    town.tell(2, 0, &proposed);
    assert_eq!(town.membership(2), proposed);
    town.tell(2, 1, &founding);
    assert_eq!(town.membership(2), proposed, "now it takes part itself");
    town.tell(1, 0, &theirs);
    assert_eq!(town.membership(1), founding, "a member knows better");
}

/// A withdrawal (the cancellation of a layout change) goes through only the first two of the three
/// stages of a change. So a membership with a withdrawal in the third stage, `Reading`, is invalid.
#[test]
fn a_withdrawal_in_the_reading_stage_is_invalid() {
    let mut town = ghost();
    town.take(0, Input::Operator(ABORT));
    let proposed = town.membership(0);
    let moving = proposed.advance();
    let [mut bytes, others] =
        [&proposed, &moving].map(|membership| postcard::to_allocvec(membership).unwrap());
    let stage = bytes.iter().zip(&others).position(|(one, other)| one != other).unwrap();
    bytes[stage] = others[stage] + 1;
    let reading: Membership = postcard::from_bytes(&bytes).unwrap();
    assert_eq!(reading.change().map(|change| change.stage), Some(Stage::Reading));
    assert!(proposed.fits(&town.config) && moving.fits(&town.config));
    assert!(!reading.fits(&town.config));
}

/// When a member is declared up again, a joining node must resume fetching from it. Otherwise the
/// change would wait forever for copies that no node requests.
#[test]
fn a_joiner_fetches_again_from_a_member_that_is_declared_up() {
    let mut town = Town::new((3, 2, 2), 3, 4);
    let next = Step::Join(member(3)).apply(town.founding().current()).unwrap();
    let moving = town.founding().propose(next).advance();
    let (without, timer) = (moving.declare_down(NodeId(1)), Timer::Exchange(NodeId(1)));
    town.tell(3, 0, &moving);
    town.tell(3, 0, &without);
    assert_eq!(town.fire(3, timer), ignored(Ignored::Stale));
    let effects = town.tell(3, 0, &without.declare_up(NodeId(1)));
    assert!(timers(&effects).contains(&(timer, Delay::Exchange)), "{effects:?}");
    assert_eq!(sent(&town.fire(3, timer)).len(), 1);
}

/// The member n2 is declared down, but still runs and proposes a competing (rival) change. The
/// joiner of the first change already has all confirmations, but must not start to move data.
/// Otherwise both changes could move data, and neither could end.
#[test]
fn a_rival_from_a_member_that_is_declared_down_does_not_split_the_cluster() {
    // The change with the larger hash wins. Try both orders, so that the rival wins in one of them.
    for (first, rival) in [(3, 4), (4, 3)] {
        let mut town = Town::new((3, 2, 2), 3, 5);
        town.order(0, vec![Step::Join(member(first))]);
        town.take(0, Input::Operator(down(2)));
        town.order(2, vec![Step::Join(member(rival))]);
        // Tell n1 about the change, but drop the confirmation that n1 sends back to n0.
        town.tell(1, 0, &town.membership(0));
        town.network.clear();
        for (from, to) in [(0, first), (first, 0), (first, 1)] {
            town.gossip(from, to);
        }
        for (from, to) in [(2, 0), (0, 1), (0, rival)].repeat(3) {
            town.gossip(from, to);
        }
        let views = (0..5).map(|id| town.node(id).view());
        let moving = views.filter(|view| view.phase == Phase::Moving).map(|view| view.layout);
        assert_eq!(BTreeSet::from_iter(moving).len(), 1);
    }
}

/// n2 is declared down, so a competing change could go ahead without asking n2. That change would
/// not notice that n2 had started to move data, so n2 must not do so.
#[test]
fn a_member_that_is_declared_down_does_not_start_to_move_data() {
    for (asker, phase) in [(2, Phase::Settled), (1, Phase::Moving)] {
        let mut town = Town::new((3, 2, 2), 3, 4);
        town.order(0, vec![Step::Join(member(3))]);
        town.take(0, Input::Operator(down(2)));
        for peer in [0, 1, 3].repeat(2).into_iter().filter(|peer| *peer != asker) {
            town.gossip(asker, peer);
        }
        assert_eq!(town.at(asker), (0, phase));
    }
}
