//! Tests when an old owner drops its copy after a layout change, and how a node with an outdated
//! layout behaves.

use super::moves::*;
use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::door::{Delay, Input, Note, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::limits::SETTLE_BATCH;
use dynamo_protocol::membership::{Command, Membership, Step};
use dynamo_protocol::message::AnyLayout;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::Incarnation;

fn stages(scene: &Scene) -> [Membership; 3] {
    let proposed = scene.founding.propose(scene.moved.current().clone());
    [proposed, scene.moving.clone(), scene.reading.clone()]
}

fn pass_stages(scene: &mut Scene) {
    stages(scene).iter().for_each(|stage| drop(scene.town.tell(0, 1, stage)));
}

/// Takes n0 through the stages of a layout change, and leaves a put open on it. The put begins
/// while data moves, because in the next stage n0 would forward the put instead of coordinating it.
fn pass_stages_with_an_open_put(scene: &mut Scene) {
    let [proposed, moving, reading] = stages(scene);
    scene.town.tell(0, 1, &proposed);
    scene.town.tell(0, 1, &moving);
    scene.town.ask(0, scene.put(1));
    scene.town.tell(0, 1, &reading);
}

#[test]
fn an_old_owner_gives_up_its_copy_when_all_is_over_and_not_before() {
    let mut scene = usual();
    scene.replicate(0, 1, None);
    for stage in stages(&scene) {
        assert!(!timers(&scene.town.tell(0, 1, &stage)).contains(&SETTLE));
        scene.town.fire(0, Timer::Settle);
        assert!(scene.copy(0).is_some(), "{stage}");
    }
    assert!(timers(&scene.town.tell(0, 1, &scene.moved)).contains(&SETTLE));
    assert!(timers(&scene.town.restart(0)).contains(&SETTLE), "a restart goes on");
    let effects = scene.town.fire(0, Timer::Settle);
    assert_eq!(notes(&effects), [Note::Dropped]);
    assert_eq!((scene.copy(0), scene.hint(0, 2)), (None, None));
}

/// n0 loses a key in one layout change and regains it in the next. n0 must drop its old copy,
/// because the key may have been deleted in between, and its tombstone removed (museum bug B12).
#[test]
fn a_copy_that_is_to_go_is_gone_when_its_key_comes_back_to_a_node_that_is_not_waited_for() {
    let mut scene = usual();
    scene.replicate(0, 1, None);
    pass_stages(&mut scene);
    scene.town.tell(0, 1, &scene.moved);
    assert!(scene.town.node(0).is_settling() && scene.copy(0).is_some());
    let back = scene.moved.propose(scene.founding.current().clone());
    scene.town.tell(0, 1, &back);
    assert!(scene.copy(0).is_some() && !scene.town.node(0).has_done(), "nothing moves yet");
    scene.town.tell(0, 1, &back.declare_down(NodeId(0)).advance());
    assert_eq!((scene.copy(0), scene.town.node(0).is_settling()), (None, false));
    assert!(scene.town.node(0).is_refilling(), "it is to fetch the key");
}

#[test]
fn a_copy_that_a_put_under_way_needs_stays_for_so_long() {
    let mut scene = usual();
    pass_stages_with_an_open_put(&mut scene);
    let effects = scene.town.tell(0, 1, &scene.moved);
    assert_eq!(replicas_asked(&effects), [1, 2]);
    assert!(timers(&scene.town.fire(0, Timer::Settle)).contains(&SETTLE));
    assert!(scene.copy(0).is_some());
    scene.town.hear_here(0, 1, replicated(1));
    assert_eq!(answers(&scene.town.hear_here(0, 2, replicated(1))).len(), 1);
    assert_eq!(notes(&scene.town.fire(0, Timer::Settle)), [Note::Dropped]);
    assert_eq!(scene.copy(0), None);
}

#[test]
fn a_node_that_missed_a_stage_turns_its_copy_into_hints_for_all_owners() {
    for missed in 0..3 {
        let mut scene = usual();
        scene.replicate(0, 1, None);
        let (copy, mut stages) = (scene.copy(0), stages(&scene).to_vec());
        stages.remove(missed);
        for stage in stages.iter().chain([&scene.moved]) {
            scene.town.tell(0, 1, stage);
            scene.town.restart(0);
        }
        scene.town.fire(0, Timer::Settle);
        assert!(copy.is_some() && scene.copy(0).is_none());
        assert_eq!([scene.hint(0, 1), scene.hint(0, 2)], [copy.clone(), copy], "{missed}");
    }
}

#[test]
fn a_former_member_hands_off_its_copy_unless_tombstones_are_removed() {
    for reap in [false, true] {
        let town = Town::founded_on(layout(2, 2), (1, 2), 3, Settings { reap, ..PLAIN });
        let founding = town.founding();
        let mut scene = Scene { town, ..usual() };
        scene.replicate(0, 1, None);
        let next = founding.current().replace(NodeId(0), member(2)).unwrap();
        let replaced = founding.propose(next).advance().advance().advance();
        scene.town.tell(0, 1, &replaced);
        scene.town.tell(1, 0, &replaced);
        scene.town.fire(0, Timer::Settle);
        scene.town.fire(0, Timer::Handoff(NodeId(1)));
        scene.town.deliver_all();
        assert_eq!((scene.hint(0, 1).is_some(), scene.copy(1).is_some()), (reap, !reap));
    }
}

#[test]
fn only_a_member_with_a_disk_or_the_operator_confirms_a_layout() {
    let mut town = Town::new((3, 1, 1), 3, 3);
    let mut session = 1_000;
    let mut takes_a_put = |town: &mut Town, node| {
        session += 1;
        !replicas_asked(&town.ask(node, put(session, "milk"))).is_empty()
    };
    town.lose_disk(0);
    town.lose_disk(1);
    town.gossip(0, 1);
    town.gossip(1, 0);
    town.restart(0);
    assert!(!takes_a_put(&mut town, 0) && !takes_a_put(&mut town, 1));
    town.gossip(0, 2);
    town.take(1, Input::Operator(Command::Up(NodeId(1))));
    assert!(takes_a_put(&mut town, 0) && takes_a_put(&mut town, 1));
}

#[test]
fn a_former_member_that_joins_on_a_new_disk_continues_above_its_old_counters() {
    let mut town = Town::new((2, 1, 2), 2, 3);
    town.restart(2);
    let life = Incarnation(77);
    town.take(2, Input::Verify { life, latest: BEFORE });
    stages(&usual())[..2].iter().for_each(|stage| drop(town.tell(2, 0, stage)));
    let effects = town.hear_here(2, 0, AnyLayout::KnownMark { life, mark: 7 }.into());
    assert!(!notes(&effects).contains(&Note::OldDisk));
    assert_eq!(sent(&effects), [(0, AnyLayout::Marked { mark: 7 + (1 << 20) }.into())]);
}

#[test]
fn a_right_guess_costs_no_hints_in_the_next_change() {
    let mut scene = usual();
    scene.town.lose_disk(0);
    scene.town.take(0, Input::Operator(Command::Up(NodeId(0))));
    scene.town.fire(0, Timer::Exchange(NodeId(1)));
    scene.town.deliver_all();
    scene.replicate(0, 1, None);
    pass_stages(&mut scene);
    scene.town.tell(0, 1, &scene.moved);
    assert_eq!(notes(&scene.town.fire(0, Timer::Settle)), [Note::Dropped]);
}

#[test]
fn a_late_counter_of_a_lost_disk_does_not_make_the_new_one_a_backup() {
    let mut town = Town::new((2, 1, 2), 2, 2);
    town.lose_disk(0);
    for (life, mark) in [(Incarnation(77), 7), (Incarnation(78), 20)] {
        town.restart(0);
        town.take(0, Input::Verify { life, latest: BEFORE });
        let effects = town.hear_here(0, 1, AnyLayout::KnownMark { life, mark }.into());
        assert!(!notes(&effects).contains(&Note::OldDisk) && !town.node(0).is_checking());
        town.gossip(0, 1);
        assert!(!town.node(0).is_unconfirmed());
    }
}

/// The test turns `reap` on, because the cleanup then visits even the keys that the node keeps. So
/// a change that moves no key still starts a cleanup.
#[test]
fn a_cleanup_that_has_ended_begins_again_only_after_the_next_change() {
    let town = Town::founded_on(layout(2, 2), (1, 2), 3, Settings { reap: true, ..PLAIN });
    let mut known = Membership::clone(&town.founding());
    let mut scene = Scene { town, ..usual() };
    scene.replicate(0, 1, None);
    for address in ["here", "there"] {
        let next = known.current().readdress(NodeId(1), address.into()).unwrap();
        known = known.propose(next).advance().advance().advance();
        scene.town.tell(0, 1, &known);
        scene.town.restart(0);
        assert!(scene.town.node(0).is_settling());
        scene.town.fire(0, Timer::Settle);
        scene.town.restart(0);
        assert!(!scene.town.node(0).is_settling());
    }
}

/// Returns the memberships at the four stages of a layout change that starts from `settled`. The
/// change only gives n1 a new address, so it moves no key.
fn readdressing(settled: &Membership) -> [Membership; 4] {
    let proposed = settled.propose(settled.current().readdress(NodeId(1), "there".into()).unwrap());
    let moving = proposed.advance();
    [proposed, moving.clone(), moving.advance(), moving.advance().advance()]
}

#[test]
fn the_next_change_ends_a_cleanup_that_waits_for_a_put() {
    let mut scene = usual();
    pass_stages_with_an_open_put(&mut scene);
    scene.town.tell(0, 1, &scene.moved);
    let [proposed, moving, ..] = readdressing(&scene.moved);
    scene.town.tell(0, 1, &proposed);
    assert!(scene.copy(0).is_some());
    scene.town.tell(0, 1, &moving);
    assert_eq!(scene.copy(0), None);
}

#[test]
fn a_copy_beyond_the_last_batches_of_a_cleanup_becomes_hints_after_the_next_change() {
    for (earlier_keys, is_handed_off) in [(4 * SETTLE_BATCH - 1, false), (4 * SETTLE_BATCH, true)] {
        let mut scene = usual();
        scene.replicate(0, 1, None);
        for number in 0..earlier_keys {
            let name = RecordKey::Object(Key::from(&*format!("a{number}")));
            let record = Record::Object(object(0, "tea"));
            scene.town.hosts[0].node.store_mut().put(name, record, Durability::Durable);
        }
        pass_stages(&mut scene);
        scene.town.tell(0, 1, &scene.moved);
        for stage in readdressing(&scene.moved) {
            scene.town.tell(0, 1, &stage);
        }
        for _ in 0..5 {
            scene.town.fire(0, Timer::Settle);
        }
        assert_eq!((scene.copy(0), scene.hint(0, 2).is_some()), (None, is_handed_off));
    }
}

#[test]
fn a_full_disk_hands_off_its_hints_before_the_cleanup_makes_more() {
    let mut scene = usual();
    scene.replicate(0, 1, None);
    for node in [0, 1] {
        scene.town.tell(node, 2, &scene.moved);
    }
    scene.replicate(0, 2, Some(1));
    scene.town.hosts[0].node.store_mut().is_full = true;
    assert_eq!(timers(&scene.town.fire(0, Timer::Settle)), [(Timer::Settle, Delay::Handoff)]);
    assert!(scene.copy(0).is_some());
    scene.town.fire(0, Timer::Handoff(NodeId(1)));
    scene.town.deliver_all();
    scene.town.fire(0, Timer::Settle);
    assert!(scene.copy(0).is_none() && scene.hint(0, 2).is_some());
}

#[test]
fn with_reaping_a_disk_that_may_be_old_makes_no_hints_until_a_neighbour_answers() {
    let town = Town::founded_on(layout(2, 2), (1, 2), 3, Settings { reap: true, ..PLAIN });
    let mut scene = Scene { town, ..usual() };
    let proposed = scene.town.founding().propose(scene.moved.current().clone());
    scene.replicate(0, 1, None);
    scene.town.tell(0, 1, &proposed.advance().advance().advance());
    scene.town.restart(0);
    let life = Incarnation(77);
    scene.town.take(0, Input::Verify { life, latest: BEFORE });
    scene.town.fire(0, Timer::Verify);
    assert_eq!(timers(&scene.town.fire(0, Timer::Settle)), [(Timer::Settle, Delay::Handoff)]);
    assert_eq!(scene.hint(0, 2), None);
    scene.town.hear_here(0, 1, AnyLayout::KnownMark { life, mark: 0 }.into());
    scene.town.fire(0, Timer::Settle);
    assert!(scene.hint(0, 2).is_some());
}

#[test]
fn the_only_member_hands_off_its_copy_in_a_change_that_it_has_forgotten() {
    for has_forgotten in [false, true] {
        let town = Town::new((1, 1, 1), 1, 2);
        let next = layout(1, 1).join(member(1)).unwrap();
        let mut scene = Scene { town, key: key_of(&[(&next, &[1])]), ..usual() };
        scene.town.ask(0, scene.put(1));
        if !has_forgotten {
            scene.town.order(0, vec![Step::Join(member(1))]);
        }
        let mut stage = scene.town.founding().propose(next);
        for _ in 0..3 {
            scene.town.tell(0, 1, &stage);
            stage = stage.advance();
        }
        scene.town.tell(0, 1, &stage);
        scene.town.fire(0, Timer::Settle);
        assert_eq!((scene.copy(0), scene.hint(0, 1).is_some()), (None, has_forgotten));
    }
}
