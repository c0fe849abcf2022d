//! Tests each kind of start: the first start, a restart, a start after a disk loss, and a start
//! from an old backup.

use super::town;
use dynamo_fixtures::*;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ignored, Input, Note, Start, Timer};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::message::Answer;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Layout, Member, Strategy};
use dynamo_protocol::settings::{DurabilityMode, Quorum, ReadRepair, Settings};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Incarnation;
use std::sync::Arc;

const BOOTSTRAP: Input = Input::Start(Start::Bootstrap { incarnation: Incarnation(7) });
const RESTART: Input = Input::Start(Start::Restart { latest: BEFORE });

fn off(disk: Disk) -> Host {
    Host::new(USUAL, 0, disk)
}

fn one_record() -> Disk {
    Disk::of([(RecordKey::Counter(KEY.into()), Record::Session(1))])
}

#[test]
fn a_node_is_deaf_until_it_is_started() {
    let mut n0 = off(Disk::default());
    let before = n0.node.clone();
    assert_eq!(n0.ask(put(1, "a")), ignored(Ignored::NotStarted));
    let read = read_for(1);
    assert_eq!(n0.hear(1, read.clone()), ignored(Ignored::NotStarted));
    assert_eq!(n0.fire(Timer::Request(id(1))), ignored(Ignored::NotStarted));
    assert_eq!(n0.node, before);

    assert_eq!(n0.take(BOOTSTRAP), []);
    assert_eq!(sent(&n0.hear(1, read)), [(1, copy_for(1, None))]);
}

#[test]
fn a_start_that_the_disk_contradicts_leaves_the_node_deaf_and_the_disk_alone() {
    let someone_else = Setup { ..USUAL }.node(1).node.store().clone();
    let mine = USUAL.node(0).node.store().clone();
    for (disk, start) in [
        (Disk::default(), RESTART),
        (one_record(), RESTART),
        (one_record(), BOOTSTRAP),
        (someone_else.clone(), RESTART),
        (someone_else, BOOTSTRAP),
        (mine, BOOTSTRAP),
    ] {
        let mut n0 = off(disk.clone());
        assert_eq!(n0.take(start), ignored(Ignored::BadStart));
        assert_eq!(n0.ask(get(1)), ignored(Ignored::NotStarted));
        assert_eq!(n0.node.store(), &disk);
    }
}

#[test]
fn a_running_node_is_not_started_again() {
    let mut n0 = USUAL.node(0);
    n0.ask(get(1));
    let before = n0.node.clone();
    for start in [BOOTSTRAP, RESTART] {
        assert_eq!(n0.take(start), ignored(Ignored::BadStart));
    }
    assert_eq!(n0.node, before, "the get goes on");
}

#[test]
fn a_restart_keeps_the_disk_and_nothing_else() {
    let mut n0 = USUAL.node(0);
    n0.ask(put(1, "a"));
    n0.ask(get(2));
    n0.fire(Timer::Request(id(2)));
    assert_eq!((n0.node.pending().count(), n0.node.suspects().count()), (1, 2));

    let mut again = n0.restarted();
    assert_eq!((again.node.pending().count(), again.node.suspects().count()), (0, 0));
    assert_eq!(again.values(), ["a"]);
    assert_ne!(again.node.digest(), n0.node.digest());
    assert_eq!(again.hear(1, replicated(1)), ignored(Ignored::Stale));
    let mut once = Setup { w: 1, ..USUAL }.node(0);
    assert_eq!(answers(&once.ask(put(1, "a"))), [stored(&[0])]);
}

/// Sends another put in `session`, and returns whether the node applies it. If it does not, asserts
/// that the node answers that it has forgotten the session.
fn is_done(host: &mut Host, session: u64) -> bool {
    let mut request = put(session, "late");
    request.id.sequence = 9;
    match &answers(&host.ask(request))[..] {
        [Answer::Stored { .. }] => true,
        [Answer::OtherSession { after }] if session <= after.0 => false,
        other => panic!("{other:?}"),
    }
}

/// After losing its disk or its buffered writes, a node refuses puts from older client sessions. It
/// could not recognise a duplicate of a put that it had already applied (museum bug A9).
#[test]
fn sessions_from_before_a_disk_or_its_buffer_was_lost_are_forgotten() {
    let setup = Setup { w: 1, ..USUAL };
    let latest = ClientId(5);
    let mut lost = Host::new(setup, 0, Disk::default());
    lost.take(Input::Start(Start::Amnesia { incarnation: Incarnation(7), latest }));
    assert_eq!([5, 6].map(|session| is_done(&mut lost, session)), [false, true]);

    for (mode, forgets) in [
        (DurabilityMode::Durable, false),
        (DurabilityMode::Buffered, true),
        (DurabilityMode::OneDurable, true),
    ] {
        let mut before = setup.writing(mode).node(0);
        before.ask(put(4, "a"));
        let (mut n0, _) = before.started_after(before.node.store().clone(), latest);
        let done = [4, 5, 6].map(|session| is_done(&mut n0, session));
        assert_eq!(done, [!forgets, !forgets, true], "{mode:?}");
        let (mut again, _) = n0.started_after(n0.node.store().clone(), BEFORE);
        assert_eq!(is_done(&mut again, 3), !forgets, "{mode:?}: for good");
    }
}

/// A node refuses to start with a different layout or different quorums than its cluster was
/// founded with. It would otherwise miss writes that its peers have stored.
#[test]
fn a_node_starts_only_with_what_its_cluster_was_founded_on() {
    let member = town::member;
    let founded = |members: Vec<Member>, n, strategy| Layout::new(strategy, n, members).unwrap();
    let usual = || vec![member(0), member(1), member(2)];
    let config = |layout: Layout, (r, w), read_repair, settings| {
        let settings = Settings { n: layout.n(), r, w, read_repair, ..settings };
        Arc::new(Config::founded_on(settings, layout).unwrap())
    };
    let layout = || founded(usual(), 2, town::STRATEGY);
    let like = |layout| config(layout, (1, 2), ReadRepair::Off, PLAIN);
    let mut born = Node::new(like(layout()), NodeId(0), Disk::default());
    let _ = born.handle(BOOTSTRAP);

    let with = |change: fn(&mut Member)| {
        let mut members = usual();
        change(&mut members[1]);
        like(founded(members, 2, town::STRATEGY))
    };
    let [fewer, more] = [vec![member(0), member(1)], (0..4).map(member).collect()];
    let reversed = usual().into_iter().rev().collect();
    let sloppy = Settings { quorum: Quorum::Sloppy, ..PLAIN };
    let own = Settings {
        anti_entropy: true,
        reap: true,
        durability: DurabilityMode::OneDurable,
        ..PLAIN
    };
    for (config, starts, what) in [
        (like(layout()), true, "the same"),
        (with(|member| member.address = "[::1]:1".into()), true, "another address"),
        (config(layout(), (1, 2), ReadRepair::Blocking, own), true, "a node's own settings"),
        (like(founded(usual(), 2, Strategy::EqualPartitions { partitions: 32 })), false, "Q"),
        (like(founded(usual(), 2, Strategy::RandomTokens { tokens: 64 })), false, "strategy"),
        (like(founded(usual(), 3, town::STRATEGY)), false, "N"),
        (config(layout(), (2, 2), ReadRepair::Off, own), false, "R"),
        (config(layout(), (1, 1), ReadRepair::Off, own), false, "W"),
        (config(layout(), (1, 2), ReadRepair::Off, sloppy), false, "whose answers count"),
        (with(|member| member.weight = 2), false, "a weight"),
        (with(|member| member.zone = Some("a".into())), false, "a zone"),
        (like(founded(fewer, 2, town::STRATEGY)), false, "a founder less"),
        (like(founded(more, 2, town::STRATEGY)), false, "a founder more"),
        (like(founded(reversed, 2, town::STRATEGY)), false, "the order, on which owners depend"),
    ] {
        let mut node = Node::new(config, NodeId(0), born.store().clone());
        let is_refused = notes(&node.handle(RESTART).0) == [Note::Ignored(Ignored::BadStart)];
        assert_eq!(is_refused, !starts, "{what}");
    }
}

/// When a node starts from an old backup, it keeps the objects and resets its other state.
#[test]
fn a_disk_that_has_gone_back_keeps_its_objects_and_begins_a_new_life() {
    let setup = Setup { n: 3, nodes: 3, w: 1, ..USUAL };
    let mut before = setup.node(0);
    before.ask(put(3, "a"));
    let latest = ClientId(5);
    let start = Input::Start(Start::Restored { incarnation: Incarnation(7), latest });
    let mut n0 = Host::new(setup, 0, before.node.store().clone());
    n0.take(start.clone());
    assert_eq!(n0.values(), ["a"]);
    assert!(n0.node.is_refilling(), "it has forgotten what it has confirmed");
    assert_eq!([5, 6].map(|session| is_done(&mut n0, session)), [false, true]);
    let copy = format!("{:?}", n0.copy());
    assert!(copy.contains("Incarnation(7)"), "the new version is of the new life: {copy}");

    let someone_else = setup.node(1).node.store().clone();
    assert_eq!(Host::new(setup, 0, someone_else).take(start.clone()), ignored(Ignored::BadStart));
    let reap = Settings { reap: true, ..setup.settings };
    let reaping = Setup { settings: reap, ..setup };
    let disk = reaping.node(0).node.store().clone();
    let refused = Host::new(reaping, 0, disk).take(start);
    assert_eq!(refused, ignored(Ignored::BadStart), "it could bring back what was deleted");
}
