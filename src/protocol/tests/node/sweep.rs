//! Tests starting a node that has many records. The node processes indexes, write counters and
//! client sessions in batches, so that no single step takes long.

use dynamo_fixtures::*;
use dynamo_protocol::door::{Effect, Ignored, Input, Note, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::limits::SWEEP_BATCH;
use dynamo_protocol::merkle::{self, Hash};
use dynamo_protocol::message::{Answer, AnyLayout, Message, Operation, Request, SameLayout};
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::settings::{DurabilityMode, Settings};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store, records};
use dynamo_protocol::versions::Incarnation;

/// A number of keys for which the index rebuild after a start needs more than two batches.
const MANY: u64 = 2 * SWEEP_BATCH as u64 + 50;

/// A cluster of two nodes that both own every key, with W=1 and buffered writes. The nodes keep all
/// indexes: Merkle trees and the list of tombstones.
const BUFFERED: Setup = Setup {
    n: 2,
    nodes: 2,
    r: 1,
    w: 1,
    settings: Settings {
        anti_entropy: true,
        reap: true,
        durability: DurabilityMode::Buffered,
        ..USUAL.settings
    },
    ..USUAL
};

/// A put or a delete of the key with this number.
fn write_to(key: u64, client: u64, sequence: u64, is_delete: bool) -> Request {
    let operation = Operation::Put { context: None, value: (!is_delete).then(|| Value::from("v")) };
    let id = RequestId { client: ClientId(client), sequence };
    Request { id, key: Key::from(&*format!("{key:04}")), operation, quorum: None }
}

/// A node with many keys, a third of them deleted. Everything is on its disk.
fn full() -> Host {
    let mut host = BUFFERED.node(0);
    for key in 0..MANY {
        let effects = host.ask(write_to(key, 1, key + 1, key % 3 == 0));
        assert_eq!(answers(&effects), [stored(&[0])]);
    }
    host.node.store_mut().flush();
    host
}

fn restart(host: &Host) -> (Host, Vec<Effect>) {
    host.started_after(host.node.store().crashed(), ClientId(1))
}

/// Fires the timer of the index rebuild until the rebuild is done. Returns how often the timer
/// fired.
fn finish(host: &mut Host) -> usize {
    let mut turns = 0;
    while host.node.is_sweeping() {
        host.fire(Timer::Settle);
        turns += 1;
    }
    turns
}

/// The index records that the node's objects require.
fn expected_indexes(host: &Host) -> Disk {
    let mut expected = Disk::default();
    for (name, record) in records(host.node.store()) {
        let (RecordKey::Object(key), Record::Object(object)) = (name, record) else { continue };
        let hash = Some(Hash::of_object(&key, &object));
        let range: RangeId = host.node.ring().range_of(&key);
        merkle::update(&mut expected, range, &key, hash, Durability::Durable);
        if object.is_deleted() {
            expected.put(RecordKey::Tombstone(key), Record::Tombstone, Durability::Durable);
        }
    }
    expected
}

fn assert_indexed(host: &Host) {
    let is_index =
        |name: &RecordKey| matches!(name, RecordKey::Tree { .. } | RecordKey::Tombstone(_));
    let indexes = records(host.node.store()).filter(|(name, _)| is_index(name));
    assert!(Disk::of(indexes).seen == expected_indexes(host).seen);
}

#[test]
fn indexes_are_made_anew_in_batches_while_the_node_serves() {
    let (mut host, effects) = restart(&full());
    assert!(timers(&effects).iter().any(|(timer, _)| *timer == Timer::Settle));
    let (mut turns, mut sequence) = (0, 0);
    while host.node.is_sweeping() {
        // Write to three keys during the index rebuild: one that the rebuild has passed, one that
        // it has not reached yet, and a new one.
        for key in [turns % MANY, MANY - 1 - turns, MANY + turns] {
            sequence += 1;
            let effects = host.ask(write_to(key, 2, sequence, turns % 2 == 0));
            assert_eq!(answers(&effects), [stored(&[0])]);
        }
        host.fire(Timer::Settle);
        turns += 1;
    }
    assert!(turns > 4, "{turns}");
    assert_indexed(&host);
    // Check that this test can fail: remove one index entry, and assert that the comparison with
    // the expected indexes notices it.
    let mut damaged = host.clone();
    let first = damaged.node.store().next(Some(&RecordKey::Tombstone(Key::default())));
    damaged.node.store_mut().remove(&first.expect("a tombstone").0, Durability::Durable);
    let expected = expected_indexes(&damaged);
    assert!(records(&expected).any(|(name, _)| damaged.node.store().get(&name).is_none()));
}

#[test]
fn a_clean_stop_during_a_sweep_keeps_no_counter_from_before_the_crash() {
    let (mut host, _) = restart(&full());
    while host.node.is_sweeping() {
        let mut stopped = host.clone();
        stopped.take(Input::Stop);
        let mut again = restart(&stopped).0;
        finish(&mut again);
        assert_indexed(&again);
        let mut names = records(again.node.store()).map(|(name, _)| name);
        assert!(!names.any(|name| matches!(name, RecordKey::Counter(_))));
        host.fire(Timer::Settle);
    }
}

#[test]
fn a_sweep_that_a_crash_ends_begins_again() {
    let (mut host, _) = restart(&full());
    let whole = finish(&mut host.clone());
    for turns in 0..whole {
        let mut crashed = restart(&host).0;
        assert!(crashed.node.is_sweeping(), "after {turns} turns");
        finish(&mut crashed);
        assert_indexed(&crashed);
        host.fire(Timer::Settle);
    }
    // Between two restarts, the node may also run once with a different configuration.
    let (other, _) = restart(&full());
    let without = Setup { settings: Settings { reap: false, ..BUFFERED.settings }, ..BUFFERED };
    let mut without = Host::new(without, 0, other.node.store().crashed());
    without.take(Input::Start(Start::Restart { latest: ClientId(1) }));
    finish(&mut without);
    let mut again = Host::new(BUFFERED, 0, without.node.store().crashed());
    again.take(Input::Start(Start::Restart { latest: ClientId(1) }));
    finish(&mut again);
    assert_indexed(&again);
}

#[test]
fn a_counter_that_was_not_reached_yet_does_not_count_and_a_new_one_does() {
    let (mut host, _) = restart(&full());
    let mut sequence = 0;
    let mut takes_fresh_epoch = |host: &mut Host, key| {
        sequence += 1;
        let effects = host.ask(write_to(key, 2, sequence, false));
        notes(&effects).iter().any(|note| matches!(note, Note::FreshEpoch(_)))
    };
    let last = MANY - 1;
    assert!(takes_fresh_epoch(&mut host, last), "its dots may have gone out (bug A2)");
    assert!(!takes_fresh_epoch(&mut host, last), "not one epoch a put");
    finish(&mut host);
    assert!(!takes_fresh_epoch(&mut host, last), "the sweep leaves the new one alone");
    assert!(takes_fresh_epoch(&mut host, last - 1));
}

#[test]
fn no_trees_are_compared_that_lack_most_keys() {
    let (mut host, _) = restart(&full());
    let all = RangeId(0)..=RangeId(u32::MAX);
    let roots = Message::SameLayout(SameLayout::Roots {
        from: *all.start(),
        to: *all.end(),
        roots: vec![],
    });
    assert_eq!(sent(&host.hear(1, roots.clone())), []);
    finish(&mut host);
    assert_ne!(sent(&host.hear(1, roots)), []);
}

/// Returns the node's stored session counter, and the actual number of session records.
fn sessions(host: &Host) -> (u64, u64) {
    let store = host.node.store();
    let records = store.seen.keys().filter(|name| matches!(name, RecordKey::Session(_)));
    match store.get(&RecordKey::Sessions) {
        Some(Record::Sessions { count, .. }) => (count, records.count() as u64),
        other => panic!("{other:?}"),
    }
}

#[test]
fn many_sessions_are_forgotten_at_once() {
    let mut host = BUFFERED.node(0);
    for client in 1..=MANY {
        host.ask(write_to(client, client, 1, true));
    }
    host.node.store_mut().flush();
    assert_eq!(sessions(&host), (MANY, MANY));
    let latest = ClientId(MANY);
    let (mut host, _) = host.started_after(host.node.store().crashed(), latest);
    let (count, records) = sessions(&host);
    assert!(count == records && count > 0, "the rest goes as new ones come");
    for client in [1, MANY / 2, MANY] {
        let answer = Answer::OtherSession { after: latest };
        assert_eq!(answers(&host.ask(write_to(client, client, 9, true))), [answer]);
    }
    assert_eq!(answers(&host.ask(write_to(0, MANY + 1, 1, true))), [stored(&[0])]);
    assert_eq!(sessions(&host), (count + 1, count + 1));
}

/// A node that once started with its clock far ahead must accept new client sessions as soon as the
/// clock is corrected.
#[test]
fn sessions_that_cannot_have_begun_yet_are_not_forgotten() {
    let far = ClientId(1_000_000);
    let mut host = BUFFERED.node(0);
    host = host.started_after(host.node.store().clone(), far).0;
    let put = |host: &mut Host, client| answers(&host.ask(write_to(client, client, 1, true)));
    assert_eq!(put(&mut host, 21), [Answer::OtherSession { after: far }]);
    let now = ClientId(20);
    assert_eq!(notes(&host.take(Input::Clock { latest: now })), []);
    assert_eq!(put(&mut host, 20), [Answer::OtherSession { after: now }], "it may be from before");
    assert_eq!(put(&mut host, 21), [stored(&[0])]);
    let (later, before) = (Input::Clock { latest: ClientId(30) }, host.node.clone());
    assert_eq!(notes(&host.take(later)).len(), 1, "nothing is wrong");
    assert_eq!(host.node, before);
    assert_eq!(host.node.id(), NodeId(0));
}

#[test]
fn a_sweep_goes_on_after_the_node_has_asked_about_its_disk() {
    let life = Incarnation(9);
    for is_answered in [true, false] {
        let mut host = restart(&full()).0;
        host.take(Input::Verify { life, latest: ClientId(1) });
        assert_eq!(host.fire(Timer::Settle), ignored(Ignored::Verifying));
        let effects = if is_answered {
            host.hear(1, Message::AnyLayout(AnyLayout::KnownMark { life, mark: 0 }))
        } else {
            host.fire(Timer::Verify)
        };
        assert!(
            effects
                .iter()
                .any(|effect| matches!(effect, Effect::SetTimer { timer: Timer::Settle, .. }))
        );
        assert!(finish(&mut host) > 1);
    }
}
