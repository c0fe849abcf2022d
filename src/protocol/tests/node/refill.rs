//! Tests how a node fetches its data from the other owners (refills) after it has lost its disk.

use dynamo_fixtures::*;
use dynamo_protocol::door::{Delay, Ignored, Note, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::limits::{MAX_KEY_BYTES, MAX_PAGE_BYTES, MAX_PAGE_OBJECTS, MAX_PAGE_RECORDS};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{Answer, AnyLayout, Message, RefillId, SameLayout};
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::settings::{DurabilityMode, Settings};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Incarnation, Object};

const LIFE: u64 = 9;
const REFILL: RefillId = RefillId { life: Incarnation(LIFE), only_gained: false, losses: 0 };

/// n0 of a cluster with N=3, after it has lost its disk.
fn lost(w: u8) -> Host {
    Setup { w, nodes: 3, ..USUAL }.amnesiac(0, LIFE).0
}

fn pull(after: Option<Key>) -> Message {
    Message::SameLayout(SameLayout::RefillAsk { refill: REFILL, after })
}

/// Builds the first and only page of `objects` that a peer sends to a node that is fetching its
/// data.
fn page(objects: &[(&str, Object)]) -> Message {
    let objects = objects.iter().map(|(key, object)| (Key::from(*key), object.clone())).collect();
    Message::SameLayout(SameLayout::RefillPage {
        refill: REFILL,
        after: None,
        objects,
        next: None,
        lost: None,
    })
}

fn page_from(after: Option<&str>, next: Option<&str>) -> Message {
    let [after, next] = [after, next].map(|key| key.map(Key::from));
    Message::SameLayout(SameLayout::RefillPage {
        refill: REFILL,
        after,
        objects: Vec::new(),
        next,
        lost: None,
    })
}

fn exchange(peer: u64) -> Timer {
    Timer::Exchange(NodeId(peer))
}

/// A get with blocking read repair first reads, and then writes the result back. A node that is
/// still fetching its data refuses the read, but accepts the write. So the get must still wait for
/// that node to confirm the write.
#[test]
fn a_blocking_get_waits_until_a_refilling_node_confirms() {
    let blocking = dynamo_protocol::config::ReadRepair::Blocking;
    let mut n0 = Setup { r: 1, nodes: 3, read_repair: blocking, ..USUAL }.node(0);
    n0.hear(1, repair(object(1, "a")));
    n0.ask(get(1));
    assert_eq!(answers(&n0.hear(2, Message::AnyLayout(AnyLayout::Refilling { id: id(1) }))), []);
    assert_eq!(answers(&n0.hear(1, copy_for(1, Some(object(1, "a"))))), []);
    assert_eq!(found(&n0.hear(2, copy_for(1, Some(object(1, "a"))))), ["a"]);
}

fn counts(host: &mut Host) -> bool {
    let answer = sent(&host.hear(2, read_for(77)));
    match &answer[..] {
        [(2, Message::AnyLayout(AnyLayout::Copy { .. }))] => true,
        [(2, Message::AnyLayout(AnyLayout::Refilling { .. }))] => false,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_refilling_node_asks_all_its_neighbours_for_their_copies() {
    let (mut n0, effects) = Setup { nodes: 5, ..USUAL }.amnesiac(0, LIFE);
    let all = [1, 2, 3, 4].map(|peer| (exchange(peer), Delay::Exchange));
    assert_eq!(timers(&effects), all);
    let effects = n0.fire(exchange(1));
    assert_eq!(sent(&effects), [(1, pull(None))]);
    assert_eq!(timers(&effects), [(exchange(1), Delay::Exchange)], "the page may be lost");
}

#[test]
fn a_refilling_node_takes_writes_and_answers_no_reads() {
    let mut n0 = lost(2);
    assert_eq!(sent(&n0.hear(1, replicate(1, object(1, "a")))), [(1, replicated(1))]);
    assert_eq!(n0.values(), ["a"]);
    assert_eq!(
        sent(&n0.hear(1, read_for(2))),
        [(1, Message::AnyLayout(AnyLayout::Refilling { id: id(2) }))]
    );
    assert_eq!(receivers(&n0.ask(put(3, "b"))), [1, 2], "it coordinates, too");
}

#[test]
fn the_copy_of_a_refilling_node_does_not_count_in_its_own_gets() {
    let mut n0 = lost(2);
    n0.hear(1, repair(object(1, "a")));
    assert_eq!(receivers(&n0.ask(get(1))), [1, 2]);
    assert_eq!(answers(&n0.hear(1, copy_for(1, None))), []);
    let effects = n0.hear(2, copy_for(1, None));
    let [Answer::NotFound { replicas: named, .. }] = &answers(&effects)[..] else { panic!() };
    assert_eq!(named, &replicas(&[1, 2], &[]));
}

#[test]
fn a_get_does_not_count_a_refilling_node() {
    let mut n1 = USUAL.node(1);
    n1.ask(get(1));
    assert_eq!(n1.hear(0, Message::AnyLayout(AnyLayout::Refilling { id: id(1) })), []);
    assert_eq!(answers(&n1.hear(2, copy_for(1, None))).len(), 1);
    n1.ask(get(2));
    n1.hear(0, Message::AnyLayout(AnyLayout::Refilling { id: id(2) }));
    let unavailable = Answer::QuorumUnavailable { got: 1, need: 2 };
    assert_eq!(
        answers(&n1.hear(2, Message::AnyLayout(AnyLayout::Refilling { id: id(2) }))),
        [unavailable]
    );
}

#[test]
fn with_w_2_a_refilling_node_counts_after_it_has_merged_both_other_owners() {
    let mut n0 = lost(2);
    n0.fire(exchange(1));
    let effects = n0.hear(1, page(&[(KEY, object(1, "a"))]));
    assert_eq!(notes(&effects), [Note::Refilled(NodeId(1))]);
    assert!(!counts(&mut n0) && n0.node.is_refilling());
    n0.hear(2, page(&[]));
    assert!(counts(&mut n0) && !n0.node.is_refilling());
    assert_eq!(n0.values(), ["a"]);
    assert!(n0.is_at_rest());
    assert_eq!(n0.fire(exchange(1)), ignored(Ignored::Stale), "no exchange is needed any more");
    assert_eq!(timers(&n0.started_on(n0.node.store().clone()).1), []);
}

/// A node that lost its disk counts towards reads only after it has merged the copies of all other
/// owners. N-W+1 owners are not enough, because an unfinished put may exist only on its
/// coordinator.
#[test]
fn all_other_owners_are_merged_before_copies_count() {
    for (n, w) in [(3, 3), (3, 2), (3, 1), (5, 3), (5, 5), (2, 1)] {
        let mut n0 = Setup { n, w, nodes: n as u64, ..USUAL }.amnesiac(0, LIFE).0;
        for peer in 1..n as u64 {
            assert!(n0.node.is_refilling(), "N={n} W={w} after {}", peer - 1);
            n0.hear(peer, page(&[]));
        }
        assert!(!n0.node.is_refilling(), "N={n} W={w}");
    }
}

#[test]
fn a_repeated_last_page_does_not_count_as_a_second_owner() {
    let mut n0 = lost(2);
    n0.hear(1, page(&[]));
    assert_eq!(n0.hear(1, page(&[])), ignored(Ignored::Stale));
    assert!(n0.node.is_refilling());
}

#[test]
fn the_only_owner_of_its_keys_has_nobody_to_wait_for() {
    let setup = Setup { n: 1, nodes: 2, r: 1, w: 1, ..USUAL };
    let (mut n0, effects) = setup.amnesiac(0, LIFE);
    assert_eq!(timers(&effects), []);
    assert!(!n0.node.is_refilling(), "else never");
    assert_eq!(answers(&n0.ask(get(1))).len(), 1);
}

#[test]
fn a_fallback_that_has_lost_its_disk_answers_everybody_alike() {
    let setup = Setup { nodes: 5, r: 1, ..USUAL }.sloppy();
    let (mut n3, _) = setup.amnesiac(3, LIFE);
    let as_n0 =
        Message::SameLayout(SameLayout::Read { id: id(1), key: KEY.into(), home: Some(NodeId(0)) });
    assert_eq!(sent(&n3.hear(1, as_n0)), [(1, copy_for(1, None))]);
    n3.ask(get(2));
    n3.fire(Timer::Request(id(2)));
    n3.hear(4, copy_for(2, None));
    let effects = n3.ask(get(3));
    let [Answer::NotFound { replicas: named, .. }] = &answers(&effects)[..] else { panic!() };
    assert_eq!(named, &replicas(&[], &[3]));
}

#[test]
fn what_was_merged_and_from_whom_survives_a_restart() {
    for mode in [DurabilityMode::Durable, DurabilityMode::Buffered] {
        let mut n0 = Setup { nodes: 3, ..USUAL }.writing(mode).amnesiac(0, LIFE).0;
        n0.hear(1, page(&[(KEY, object(1, "a"))]));
        let (mut again, effects) = n0.started_on(n0.node.store().clone());
        assert_eq!(timers(&effects), [(exchange(2), Delay::Exchange)]);
        assert_eq!(again.hear(1, page(&[])), ignored(Ignored::Stale));
        again.hear(2, page(&[]));
        assert!(!again.node.is_refilling());

        let mut crashed = n0.crashed();
        assert_eq!(crashed.values().is_empty(), mode == DurabilityMode::Buffered);
        crashed.hear(2, page(&[]));
        assert_eq!(
            !crashed.node.is_refilling(),
            mode == DurabilityMode::Durable,
            "as if never merged"
        );
    }
}

#[test]
fn pages_follow_each_other_and_late_ones_are_ignored() {
    let mut n0 = lost(3);
    n0.fire(exchange(1));
    let first = || page_from(None, Some("b"));
    assert_eq!(sent(&n0.hear(1, first())), [(1, pull(Some("b".into())))]);
    assert_eq!(n0.hear(1, first()), ignored(Ignored::Stale), "twice");
    assert_eq!(sent(&n0.fire(exchange(1))), [(1, pull(Some("b".into())))], "resumed");
    assert_eq!(n0.hear(1, page_from(Some("a"), None)), ignored(Ignored::Stale));
    assert_eq!(n0.hear(2, page_from(Some("b"), None)), ignored(Ignored::Stale));
    n0.hear(1, page_from(Some("b"), None));
    n0.hear(2, page(&[]));
    assert!(!n0.node.is_refilling());
    assert!(n0.is_at_rest());
}

#[test]
fn a_page_that_does_not_go_on_is_ignored() {
    let mut n0 = lost(3);
    n0.hear(1, page_from(None, Some("b")));
    for next in ["b", "a"] {
        let backwards = page_from(Some("b"), Some(next));
        assert_eq!(n0.hear(1, backwards), ignored(Ignored::Stale), "it would go on for ever");
    }
}

#[test]
fn pages_of_an_earlier_life_are_ignored() {
    let mut n0 = lost(3);
    let refill = RefillId { life: Incarnation(LIFE - 1), only_gained: false, losses: 0 };
    let objects = vec![(Key::from(KEY), object(1, "a"))];
    let (after, next, lost) = (None, None, None);
    let early = Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, lost });
    assert_eq!(n0.hear(1, early), ignored(Ignored::Stale));
    assert_eq!(n0.copy(), None);
    let mut whole = USUAL.node(0);
    assert_eq!(whole.hear(1, page(&[])), ignored(Ignored::Stale), "a disk that was never lost");
}

#[test]
fn a_page_with_a_long_key_or_another_versioning_is_not_merged() {
    let long = "k".repeat(MAX_KEY_BYTES + 1);
    let mut n0 = lost(3);
    let before = n0.node.clone();
    let too_long = page(&[(&long, object(1, "a"))]);
    assert_eq!(n0.hear(1, too_long), ignored(Ignored::KeyTooLong));
    assert_eq!(n0.hear(1, page_from(None, Some(&long))), ignored(Ignored::KeyTooLong));
    assert_eq!(n0.node, before);
    let versioning = dynamo_protocol::versions::Versioning::LastWriterWins;
    let foreign = object_of(Setup { versioning, ..USUAL }, 1, 1, "a");
    n0.hear(1, page(&[(KEY, foreign)]));
    assert_eq!((n0.copy(), !n0.node.is_refilling()), (None, false));
}

/// Simulates an n1 that has lost its disk and has since fetched the data of the nodes in `merged`.
/// Returns its answer to `pull`, a request for a page of its data.
fn page_of_lost(pull: Message, life: u64, merged: &[u64]) -> Message {
    let (mut n1, _) = Setup { nodes: 3, ..USUAL }.amnesiac(1, life);
    let refill = RefillId { life: Incarnation(life), only_gained: false, losses: 0 };
    let (objects, next, lost) = (Vec::new(), None, None);
    let page =
        Message::SameLayout(SameLayout::RefillPage { refill, after: None, objects, next, lost });
    for peer in merged {
        n1.hear(*peer, page.clone());
    }
    let [(0, page)] = &sent(&n1.hear(0, pull))[..] else { panic!("no page") };
    page.clone()
}

/// Fires n0's timer for fetching data from `peer`, and returns the page request that n0 sends.
fn asked(n0: &mut Host, peer: u64) -> Message {
    let [(to, pull)] = &sent(&n0.fire(exchange(peer)))[..] else { panic!("no pull") };
    assert_eq!(*to, peer);
    pull.clone()
}

fn in_refill(losses: u32, page: Message) -> Message {
    let Message::SameLayout(SameLayout::RefillPage { after, objects, next, lost, .. }) = page
    else {
        panic!("{page}")
    };
    Message::SameLayout(SameLayout::RefillPage {
        refill: RefillId { losses, ..REFILL },
        after,
        objects,
        next,
        lost,
    })
}

/// A node that is fetching its data must start again when it learns of another lost disk. Suppose
/// that n0 and n1 both lose their disks, and a put survives only on n2. If n2 received that put
/// after it had sent its data to n0, n0 gets the put only by fetching again.
#[test]
fn a_refilling_node_that_hears_of_another_lost_disk_fetches_from_all_again() {
    let mut n0 = lost(3);
    let stale = page(&[]);
    n0.hear(2, stale.clone());
    let page_of_n1 = page_of_lost(asked(&mut n0, 1), 4, &[]);
    assert_eq!(
        timers(&n0.hear(1, page_of_n1)),
        [(exchange(1), Delay::Exchange), (exchange(2), Delay::Exchange)]
    );
    assert_eq!(n0.hear(2, stale), ignored(Ignored::Stale), "it was on its way before");
    let Message::SameLayout(SameLayout::RefillAsk { refill, after: None }) = asked(&mut n0, 2)
    else {
        panic!("no pull")
    };
    assert_eq!(refill, RefillId { losses: 1, ..REFILL });
    n0.hear(2, in_refill(1, page(&[(KEY, object(2, "a"))])));
    assert!(n0.node.is_refilling(), "n1 is asked again, too");
    let page_of_n1 = page_of_lost(asked(&mut n0, 1), 4, &[]);
    n0.hear(1, page_of_n1);
    assert!(!n0.node.is_refilling() && n0.copy().is_some(), "the same loss is no news");
}

#[test]
fn a_disk_that_is_lost_once_more_is_news() {
    let mut n0 = lost(3);
    for (losses, life) in [(1, 4), (2, 5)] {
        let page_of_n1 = page_of_lost(asked(&mut n0, 1), life, &[]);
        n0.hear(1, page_of_n1);
        let Message::SameLayout(SameLayout::RefillAsk { refill, .. }) = asked(&mut n0, 2) else {
            panic!("no pull")
        };
        assert_eq!(refill.losses, losses);
    }
}

#[test]
fn a_peer_that_has_refilled_its_lost_disk_is_merged_like_any_other() {
    let mut n0 = lost(3);
    let page_of_n1 = page_of_lost(asked(&mut n0, 1), 4, &[0, 2]);
    n0.hear(2, page(&[]));
    n0.hear(1, page_of_n1);
    assert!(!n0.node.is_refilling());
}

/// n0 is fetching its data, and learns that n1 has lost its disk too. The pages that n0 already has
/// from n2 may now be incomplete, so n0 asks n2 for the first page again.
#[test]
fn pages_begin_anew_after_another_lost_disk() {
    let mut n0 = lost(3);
    n0.hear(2, page_from(None, Some("b")));
    let page_of_n1 = page_of_lost(asked(&mut n0, 1), 4, &[]);
    n0.hear(1, page_of_n1);
    assert_eq!(n0.hear(2, page_from(Some("b"), None)), ignored(Ignored::Stale));
    assert!(matches!(
        asked(&mut n0, 2),
        Message::SameLayout(SameLayout::RefillAsk { after: None, .. })
    ));
}

#[test]
fn pages_are_served_as_they_are_taken() {
    let mut n1 = Setup { nodes: 3, ..USUAL }.node(1);
    n1.hear(2, repair(object(2, "a")));
    let served = sent(&n1.hear(0, pull(None)));
    assert_eq!(served, [(0, page(&[(KEY, object(2, "a"))]))]);
    assert_eq!(page_of_lost(pull(None), 4, &[0, 2]), page(&[]));
    let Message::SameLayout(SameLayout::RefillPage { lost, .. }) =
        page_of_lost(pull(None), 4, &[0])
    else {
        panic!("no page")
    };
    assert_eq!(lost, Some(Incarnation(4)), "it cannot vouch for it");
}

/// n1 of a cluster of `nodes` nodes, with `records` objects of `bytes` bytes each.
fn holding(nodes: u64, records: usize, bytes: usize) -> Host {
    let mut n1 = Setup { nodes, ..USUAL }.node(1);
    let object = object_of(USUAL, 1, 1, &"v".repeat(bytes));
    for number in 0..records {
        let (name, record) = (RecordKey::Object(name(number)), Record::Object(object.clone()));
        n1.node.store_mut().put(name, record, Durability::Durable);
    }
    n1
}

fn name(number: usize) -> Key {
    Key(format!("{number:05}").into_bytes())
}

/// Lets `asker` fetch all its data from `host`, page by page. Returns the number of objects and the
/// last key of each page.
fn pages(host: &mut Host, asker: u64) -> Vec<(usize, Option<Key>)> {
    let mut pages = Vec::new();
    let mut after = None;
    loop {
        let served = sent(&host.hear(asker, pull(after.clone())));
        let [
            (
                to,
                Message::SameLayout(SameLayout::RefillPage {
                    refill,
                    after: of,
                    objects,
                    next,
                    ..
                }),
            ),
        ] = &served[..]
        else {
            panic!("{served:?}")
        };
        assert_eq!((*to, *refill, of), (asker, REFILL, &after));
        pages.push((objects.len(), next.clone()));
        after = next.clone();
        if after.is_none() {
            return pages;
        }
    }
}

#[test]
fn the_objects_in_a_page_are_limited() {
    let full = MAX_PAGE_OBJECTS;
    assert_eq!(pages(&mut holding(3, full, 1), 0), [(full, None)]);
    let two = [(full, Some(name(full - 1))), (1, None)];
    assert_eq!(pages(&mut holding(3, full + 1, 1), 0), two);
}

#[test]
fn the_bytes_in_a_page_are_limited() {
    // The byte limit also counts each object's key and version, so subtract their size.
    let sample = (name(0), object_of(USUAL, 1, 1, &"v".repeat(100_000)));
    let half = MAX_PAGE_BYTES / 2 - (postcard::to_allocvec(&sample).unwrap().len() - 100_000);
    assert_eq!(pages(&mut holding(3, 2, half), 0), [(2, None)]);
    let two = [(1, Some(name(0))), (1, None)];
    assert_eq!(pages(&mut holding(3, 2, half + 1), 0), two);
    assert_eq!(pages(&mut holding(3, 2, MAX_PAGE_BYTES + 1), 0), two, "one may exceed it");
}

/// When a peer fetches its data, a node scans at most `MAX_PAGE_RECORDS` records for one page, even
/// if the page stays empty. The pages here are empty because n4 and n1 share no key.
#[test]
fn the_records_that_are_read_for_a_page_are_limited() {
    let full = MAX_PAGE_RECORDS;
    assert_eq!(pages(&mut holding(5, full, 1), 4), [(0, None)]);
    assert_eq!(pages(&mut holding(5, full + 1, 1), 4), [(0, Some(name(full - 1))), (0, None)]);
}

/// After a disk loss, a node numbers its writes from 1 again. The new write ids (dots) must still
/// differ from the old ones, which other nodes still store.
#[test]
fn a_new_life_never_gives_an_old_dot() {
    let mut before = Setup { w: 1, nodes: 3, ..USUAL }.node(0);
    before.ask(put(1, "a"));
    let mut n0 = lost(1);
    n0.ask(put(2, "b"));
    let all = before.copy().unwrap().merge(&n0.copy().unwrap());
    assert_eq!(values_of(&all), ["a", "b"]);
}

#[test]
fn no_trees_are_compared_with_a_node_whose_pages_are_coming() {
    let settings = Settings { anti_entropy: true, ..USUAL.settings };
    let mut n0 = Setup { nodes: 3, settings, ..USUAL }.amnesiac(0, LIFE).0;
    let roots = || {
        let roots = vec![(RangeId(0), Hash([1; 16]))];
        Message::SameLayout(SameLayout::Roots { from: RangeId(0), to: RangeId(0), roots })
    };
    n0.hear(1, page_from(None, Some("b")));
    assert_eq!(n0.hear(1, roots()), ignored(Ignored::Stale));
    assert_eq!(sent(&n0.hear(2, roots())).len(), 1, "another node");
    n0.hear(1, page_from(Some("b"), None));
    assert_eq!(sent(&n0.hear(1, roots())).len(), 1, "after the last page");
}

#[test]
fn with_anti_entropy_exchanges_go_on_afterwards() {
    let settings = Settings { anti_entropy: true, ..USUAL.settings };
    let mut n0 = Setup { nodes: 3, settings, ..USUAL }.amnesiac(0, LIFE).0;
    for peer in [1, 2] {
        n0.hear(peer, page(&[]));
    }
    let effects = n0.fire(exchange(1));
    assert!(
        matches!(sent(&effects)[..], [(1, Message::SameLayout(SameLayout::Roots { .. }))]),
        "{effects:?}"
    );
    assert_eq!(timers(&effects), [(exchange(1), Delay::Exchange)]);
}

#[test]
fn pages_and_their_requests_print_readably() {
    let page_of_one = page(&[("k", object(1, "v"))]);
    assert_eq!(pull(None).to_string(), "pull");
    assert_eq!(page_from(None, None).to_string(), "page");
    assert_eq!(page_of_one.to_string(), format!("page k={}", object(1, "v")));
    let Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, .. }) =
        page_of_one
    else {
        unreachable!()
    };
    let lost = Message::SameLayout(SameLayout::RefillPage {
        refill,
        after,
        objects,
        next,
        lost: Some(Incarnation(LIFE)),
    });
    assert_eq!(lost.to_string(), format!("page of a lost disk k={}", object(1, "v")));
}
