//! Tests how a node detects that its disk is an old backup. After a start, the node compares its
//! rollback counter (`mark`) with the values that its neighbours have stored.

use super::town::{Town, member};
use dynamo_fixtures::*;
use dynamo_protocol::door::{Effect, Ignored, Input, Note, Timer};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::limits::MAX_CONTEXT_ACTORS;
use dynamo_protocol::membership::Step;
use dynamo_protocol::message::{Answer, AnyLayout, Message, Refusal};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Record, RecordKey, Store};
use dynamo_protocol::versions::{Dot, Incarnation};
use std::sync::Arc;

const LEAP: u64 = 1 << 20;
const LIFE: Incarnation = Incarnation(9);
const LATEST: ClientId = ClientId(1 << 40);

fn ask() -> Message {
    Message::AnyLayout(AnyLayout::AskMark { life: LIFE })
}

fn knows(mark: u64) -> Message {
    Message::AnyLayout(AnyLayout::KnownMark { life: LIFE, mark })
}

fn marked(mark: u64) -> Message {
    Message::AnyLayout(AnyLayout::Marked { mark })
}

fn verify() -> Input {
    Input::Verify { life: LIFE, latest: LATEST }
}

/// Restarts n0 on `disk`, in a cluster with N=3 and one fallback. Asserts that n0 asks the three
/// other nodes for its rollback counter.
fn restarted(disk: Disk) -> Host {
    let mut n0 = USUAL.node(0).started_on(disk).0;
    assert_eq!(sent(&n0.take(verify())), [(1, ask()), (2, ask()), (3, ask())]);
    n0
}

/// Returns the disk of n0 after n0 has started for the first time and merged one object.
fn used() -> Disk {
    let mut n0 = USUAL.node(0);
    n0.hear(1, repair(object_of(USUAL, 1, 101, "a")));
    n0.node.store().crashed()
}

fn life(host: &Host) -> Incarnation {
    match host.node.store().get(&RecordKey::Identity) {
        Some(Record::Identity { incarnation, .. }) => incarnation,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_restarted_node_serves_nobody_before_all_neighbours_have_answered() {
    let mut n0 = restarted(used());
    assert_eq!(answers(&n0.ask(put(1, "b"))), [Answer::Refused(Refusal::Busy)]);
    assert_eq!(sent(&n0.hear(1, read_for(2))), [(1, ask())], "n1 is there: it is asked again");
    for peer in [1, 2, 3] {
        assert!(n0.node.is_verifying());
        assert_eq!(sent(&n0.hear(peer, knows(0))), [(peer, marked(2))]);
    }
    assert_eq!(sent(&n0.hear(1, read_for(3))).len(), 1);
    assert!(!n0.node.is_refilling());
}

#[test]
fn a_neighbour_that_knows_a_higher_mark_gives_an_old_disk_away() {
    let mut n0 = restarted(used());
    let effects = n0.hear(2, knows(7));
    assert!(effects.contains(&Effect::Note(Note::OldDisk)));
    assert_eq!(sent(&effects), [(2, marked(7 + LEAP))]);
    assert!(n0.node.is_refilling() && !n0.node.is_verifying());
    assert_eq!((n0.values(), life(&n0)), (vec!["a".into()], LIFE));
    assert_eq!(sent(&n0.hear(3, knows(9))), [(3, marked(9 + LEAP))], "a new life may know less");
    assert_eq!(n0.hear(2, knows(7)), ignored(Ignored::Stale));
}

/// Returns the disk of n0 with the rollback counter 2 for each neighbour.
fn with_counters(is_stopped_cleanly: bool) -> Disk {
    let mut n0 = USUAL.node(0);
    n0.take(Input::Mark);
    if is_stopped_cleanly {
        n0.take(Input::Stop);
    }
    n0.node.store().crashed()
}

#[test]
fn a_node_keeps_its_incarnation_only_after_a_clean_stop_that_all_neighbours_vouch_for() {
    let old = life(&USUAL.node(0));
    assert_ne!(old, LIFE);
    let cases = [
        (true, Some(2), old),
        (true, Some(1), LIFE),
        (true, Some(0), LIFE),
        (true, None, LIFE),
        (false, Some(2), LIFE),
    ];
    for (is_stopped_cleanly, last_answer, expected) in cases {
        let mut n0 = restarted(with_counters(is_stopped_cleanly));
        n0.hear(1, knows(2));
        n0.hear(2, knows(2));
        match last_answer {
            Some(known) => n0.hear(3, knows(known)),
            None => n0.take(Input::Timer(Timer::Verify)),
        };
        assert_eq!(life(&n0), expected, "{is_stopped_cleanly} {last_answer:?}");
        assert!(!n0.node.is_verifying() && !n0.node.is_refilling());
    }
}

#[test]
fn a_clean_stop_counts_only_for_the_next_start() {
    let running = restarted(with_counters(true));
    assert_ne!(life(&running), LIFE);
    assert_eq!(life(&restarted(running.node.store().crashed())), LIFE);
}

/// Returns a restarted n0 that cannot yet tell whether its disk is an old backup. n1 has answered
/// its query for the rollback counter, but n2 and n3 have not.
fn in_doubt() -> Host {
    let mut n0 = restarted(used());
    n0.hear(1, knows(0));
    n0.take(Input::Timer(Timer::Verify));
    n0
}

#[test]
fn a_restarted_node_serves_in_doubt_if_a_neighbour_stays_silent() {
    let mut n0 = in_doubt();
    let effects = n0.ask(put(1, "b"));
    let object = n0.copy().expect("it is stored");
    let is_new = |(dot, by): (Dot, RequestId)| by == id(1) && dot.actor.incarnation == LIFE;
    assert!(object.dots().any(is_new), "an old disk has forgotten dots of its own life");
    // n0 does not know yet whether its disk is an old backup, so its copy may contain a deleted
    // value. It must not send that copy to a neighbour that has not answered its rollback check.
    let told = sent(&effects);
    assert_eq!((told.len(), &told[1]), (2, &(2, ask())));
    assert_eq!(sent(&n0.hear(2, read_for(5))), [(2, ask())]);
    assert_eq!(sent(&n0.hear(2, knows(0))), [(2, marked(2))]);
    assert!(matches!(sent(&n0.hear(2, read_for(5)))[..], [(2, _)]));
    assert!(n0.hear(3, knows(2)).contains(&Effect::Note(Note::OldDisk)));
    assert!(n0.node.is_refilling());
}

/// n2 sends other messages, but its answer about n0's disk may be late or lost. So n0 asks again.
#[test]
fn a_neighbour_that_talks_but_has_not_answered_is_asked_again() {
    let mut n0 = in_doubt();
    for session in 5..8 {
        assert_eq!(sent(&n0.hear(2, read_for(session))), [(2, ask())]);
        n0.take(Input::Timer(Timer::Verify));
    }
    assert!(n0.hear(2, knows(9)).contains(&Effect::Note(Note::OldDisk)));
}

/// n3 was down while n0 lost its disk, fetched its data again and restarted. So n3 still stores a
/// rollback counter from the lost disk. That value must not make n0 treat its new disk as a backup.
#[test]
fn a_neighbour_that_missed_a_new_disk_does_not_take_it_for_old() {
    let (mut n0, _) = USUAL.amnesiac(0, LIFE.0);
    n0.take(verify());
    n0.hear(1, knows(7));
    n0.hear(2, knows(9));
    let mut n0 = restarted(n0.node.store().crashed());
    let effects = n0.hear(3, knows(5));
    assert!(!effects.contains(&Effect::Note(Note::OldDisk)));
    assert_eq!(sent(&effects), [(3, marked(5 + LEAP))]);
}

/// n0 raises its rollback counters and restarts while some neighbours have not yet answered its
/// rollback check. After the restart, an answer from such a neighbour must still reveal that n0's
/// disk is an old backup.
#[test]
fn doubt_outlives_a_restart() {
    let mut n0 = in_doubt();
    n0.take(Input::Mark);
    let mut n0 = n0.crashed();
    let life = Incarnation(LIFE.0 + 1);
    n0.take(Input::Verify { life, latest: LATEST });
    let knows = |mark| Message::AnyLayout(AnyLayout::KnownMark { life, mark });
    assert!(!n0.hear(1, knows(2)).contains(&Effect::Note(Note::OldDisk)));
    assert!(n0.hear(3, knows(1)).contains(&Effect::Note(Note::OldDisk)));
}

/// A member that was removed while it was down asks its neighbours for its rollback counter. They
/// reply with the new membership (`News`). The node must not respond with another query, or the
/// nodes would loop forever.
#[test]
fn a_node_does_not_answer_news_with_another_rollback_query() {
    let mut town = Town::new((2, 2, 2), 2, 2);
    town.restart(0);
    assert_eq!(sent(&town.hosts[0].take(verify())), [(1, ask())]);
    let news = Message::AnyLayout(AnyLayout::News(Arc::new(town.founding())));
    assert_eq!(sent(&town.hosts[0].hear(1, news)), []);
}

#[test]
fn a_neighbour_remembers_the_highest_mark() {
    let mut n1 = USUAL.node(1);
    assert_eq!(sent(&n1.hear(0, ask())), [(0, knows(0))]);
    n1.hear(0, marked(4));
    assert_eq!(n1.hear(0, marked(3)), ignored(Ignored::Stale));
    assert_eq!(sent(&n1.hear(0, ask())), [(0, knows(4))]);
}

#[test]
fn a_neighbour_does_not_vouch_for_a_counter_from_its_disk() {
    let mut n1 = USUAL.node(1);
    n1.hear(0, marked(4));
    let mut n1 = n1.crashed();
    n1.hear(0, marked(4));
    assert_eq!(sent(&n1.hear(0, ask())), [(0, knows(3))]);
    n1.hear(0, marked(6));
    assert_eq!(sent(&n1.hear(0, ask())), [(0, knows(6))]);
}

#[test]
fn a_neighbour_vouches_for_only_one_start_with_the_same_counter() {
    let mut n1 = USUAL.node(1);
    n1.hear(0, marked(4));
    for _ in 0..2 {
        assert_eq!(sent(&n1.hear(0, ask())), [(0, knows(4))], "a query may be repeated");
    }
    let life = Incarnation(LIFE.0 + 1);
    let answer = n1.hear(0, Message::AnyLayout(AnyLayout::AskMark { life }));
    assert_eq!(sent(&answer), [(0, Message::AnyLayout(AnyLayout::KnownMark { life, mark: 3 }))]);
}

/// n0 may have lost its disk while n2 was not a member. n0's rollback counter for n2 then restarts
/// at 0, so n2's old, higher value would make n0's new disk look like a backup.
#[test]
fn a_node_that_becomes_a_neighbour_resets_the_stored_mark() {
    let mut town = Town::new((2, 2, 2), 2, 3);
    town.hear_here(2, 0, marked(7));
    town.order(0, vec![Step::Join(member(2))]);
    let moving = town.membership(0).advance();
    assert_eq!(sent(&town.hear_here(2, 0, ask())), [(0, knows(7))], "n0 may be an old backup");
    assert_eq!(sent(&town.hear(2, 0, moving.view(), ask())), [(0, knows(0))]);
    town.tell(2, 0, &moving);
    assert_eq!(sent(&town.hear_here(2, 0, ask())), [(0, knows(0))]);
}

#[test]
fn a_running_node_raises_its_mark() {
    let mut n0 = USUAL.node(0);
    for number in [2, 4] {
        let all = [1, 2, 3].map(|peer| (peer, marked(number)));
        assert_eq!(sent(&n0.take(Input::Mark)), all);
    }
}

#[test]
fn a_new_life_serves_at_once_and_takes_higher_marks() {
    let (mut n0, _) = USUAL.amnesiac(0, LIFE.0);
    n0.take(verify());
    assert!(!n0.node.is_verifying());
    let effects = n0.hear(1, knows(7));
    assert!(!effects.contains(&Effect::Note(Note::OldDisk)), "it knows that already");
    assert_eq!(sent(&effects), [(1, marked(7 + LEAP))]);
    assert_eq!(sent(&n0.hear(2, knows(9))), [(2, marked(9 + LEAP))]);
    // After later restarts, the node does not treat its disk as an old backup.
    let mut n0 = restarted(n0.node.store().crashed());
    assert!(!n0.hear(1, knows(8)).contains(&Effect::Note(Note::OldDisk)));
    assert!(!n0.hear(2, knows(10)).contains(&Effect::Note(Note::OldDisk)));
}

/// A node's folder was deleted, and the operator starts it as a new node. A neighbour still knows
/// the node's rollback counter, so the node detects the loss and refills.
#[test]
fn a_founded_node_that_others_know_has_lost_its_disk() {
    let mut n0 = USUAL.node(0);
    let life = life(&n0);
    n0.take(Input::Verify { life, latest: LATEST });
    assert!(!n0.node.is_verifying() && !n0.node.is_refilling());
    let knows = |mark| Message::AnyLayout(AnyLayout::KnownMark { life, mark });
    assert_eq!(sent(&n0.hear(1, knows(0))), [(1, marked(2))]);
    assert!(n0.hear(2, knows(5)).contains(&Effect::Note(Note::OldDisk)));
    assert!(n0.node.is_refilling());
}

/// With N=1 a node shares no keys with any neighbour, so it asks all members for its rollback
/// counter.
#[test]
fn a_restarted_node_without_neighbours_asks_all_members() {
    let setup = Setup { nodes: 3, n: 1, r: 1, w: 1, ..USUAL };
    let mut n0 = setup.node(0).crashed();
    assert_eq!(sent(&n0.take(verify())), [(1, ask()), (2, ask())]);
}

/// If the cluster garbage-collects tombstones, a node refuses to run on an old backup. The backup's
/// objects could bring deleted values back.
#[test]
fn with_reaping_an_old_disk_is_not_used() {
    let setup = Setup { settings: Settings { reap: true, ..PLAIN }, ..USUAL };
    let mut n0 = setup.node(0).crashed();
    n0.take(verify());
    let effects = n0.hear(1, knows(1));
    assert!(effects.contains(&Effect::Note(Note::OldDisk)));
    assert_eq!(n0.ask(get(1)), ignored(Ignored::NotStarted));
}

/// Delivers the messages in `effects`, which node `from` produced, and then all resulting messages.
fn deliver(hosts: &mut [Host], from: usize, effects: &[Effect]) {
    let mut network: Vec<_> = sent(effects).into_iter().map(|sent| (from, sent)).collect();
    while let Some((from, (to, message))) = network.pop() {
        let effects = hosts[to as usize].hear(from as u64, message);
        network.extend(sent(&effects).into_iter().map(|sent| (to as usize, sent)));
    }
}

/// Stops the nodes `ids` cleanly, as the server does, and then starts them all again. `number` must
/// differ from that of earlier restarts.
fn restart_cleanly(hosts: &mut [Host], ids: &[usize], number: u64) {
    for &id in ids {
        let effects = hosts[id].take(Input::Mark);
        deliver(hosts, id, &effects);
    }
    for &id in ids {
        let ambient = hosts[id].ambient;
        hosts[id].take(Input::Stop);
        hosts[id] = hosts[id].crashed();
        hosts[id].ambient = ambient;
    }
    let verify = || Input::Verify { life: Incarnation(100 + number), latest: BEFORE };
    let queries = Vec::from_iter(ids.iter().map(|&id| (id, hosts[id].take(verify()))));
    for (id, effects) in queries {
        deliver(hosts, id, &effects);
    }
}

/// Lets node `id` overwrite its copy with a put of `client`.
fn overwrite(hosts: &mut [Host], id: usize, client: u64) {
    let context = hosts[id].copy().map(|copy| copy.context());
    let effects = hosts[id].ask(write(1000 + client, context, Some("v")));
    deliver(hosts, id, &effects);
}

fn three_nodes() -> Vec<Host> {
    (0..3).map(|id| Setup { nodes: 3, ..USUAL }.node(id)).collect()
}

/// A rolling restart must not give a node a new identity (incarnation). Each incarnation adds an
/// entry to the version vectors, and entries are never removed.
#[test]
fn contexts_do_not_grow_in_a_month_of_daily_rolling_restarts() {
    let mut hosts = three_nodes();
    for day in 0..30 {
        for id in 0..3 {
            restart_cleanly(&mut hosts, &[id], 3 * day + id as u64);
            overwrite(&mut hosts, id, 3 * day + id as u64);
        }
    }
    let copy = hosts[0].copy().expect("it was written");
    assert_eq!((copy.context().actors(), copy.siblings().count()), (3, 1));
}

#[test]
fn a_key_takes_puts_after_restarts_of_all_nodes_have_passed_the_limit_on_actors() {
    let mut hosts = three_nodes();
    let days = MAX_CONTEXT_ACTORS as u64 / 3 + 2;
    for day in 0..days {
        restart_cleanly(&mut hosts, &[0, 1, 2], day);
        (0..3).for_each(|id| overwrite(&mut hosts, id, 3 * day + id as u64));
    }
    let copy = hosts[0].copy().expect("it was written");
    assert_eq!((copy.context().actors() as u64, copy.siblings().count()), (3 * days, 1));

    // Only n2 stores the next write. A client reads it there, and then sends its put to n0.
    hosts[2].ask(write(9_000, Some(copy.context()), Some("missed")));
    let context = hosts[2].copy().map(|copy| copy.context());
    let effects = hosts[0].ask(write(9_001, context, Some("last")));
    deliver(&mut hosts, 0, &effects);
    assert!(hosts.iter().all(|host| host.values() == ["last"]));
}

#[test]
fn restarts_in_doubt_do_not_lengthen_a_version_vector() {
    let mut n0 = USUAL.node(0);
    for number in 1..10 {
        let life = Incarnation(100 + number);
        n0 = n0.restarted();
        n0.take(Input::Verify { life, latest: LATEST });
        n0.hear(2, Message::AnyLayout(AnyLayout::KnownMark { life, mark: 0 }));
        n0.fire(Timer::Verify);
        let request = put(number, "a");
        let forward = [(2, Message::AnyLayout(AnyLayout::Forward(request.clone())))];
        assert_eq!(sent(&n0.ask(request)) == forward, number > 2);
    }
    assert_eq!(n0.copy().unwrap().context().actors(), 2);
}

/// The new disk must first learn the neighbour's stored rollback counter. If it began to count at
/// 1, it would stay below the value that the neighbour has from the lost disk.
#[test]
fn a_new_disk_sends_no_counter_to_a_neighbour_that_has_never_answered() {
    let mut n0 = USUAL.amnesiac(0, LIFE.0).0;
    n0.take(verify());
    n0.hear(1, knows(7));
    assert_eq!(sent(&n0.restarted().take(Input::Mark)), [(1, marked(7 + LEAP + 2))]);
}

#[test]
fn a_digest_covers_the_silent_peers_and_the_counters_that_a_node_vouches_for() {
    let after = |input: Input| {
        let mut n0 = USUAL.node(0);
        n0.hear(1, marked(7));
        n0.take(input);
        n0
    };
    let peer = NodeId(2);
    let (mut suspects, silent) = (after(Input::Suspect(peer)), after(Input::Silent(peer)));
    assert!(suspects.node.suspects().eq(silent.node.suspects()));
    assert_ne!(suspects.node.digest(), silent.node.digest());

    let before = suspects.node.clone();
    suspects.hear(1, ask());
    assert_eq!(suspects.node.store(), before.store());
    assert_ne!(suspects.node.digest(), before.digest());
}
