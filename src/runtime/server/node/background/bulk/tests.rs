//! Tests scans and replica comparisons (`Survey`) on three owners, whose copies change between any
//! two requests.

use super::eras::{MAX_HANDED_OFF, MAX_READERS};
use super::*;
use crate::admin::catch_up::MAX_LAGGING;
use crate::admin::survey::Survey;
use crate::delays::Lengths;
use crate::gossip::Pace;
use crate::node::{About, Boot, FirstStep, Now, Server, Started};
use crate::trees::WithTrees;
use dynamo_fixtures::numbered_disk::NumberedDisk;
use dynamo_fixtures::object;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::Input;
use dynamo_protocol::door::{Effect, Effects, Note, Start, Timer};
use dynamo_protocol::message::{AnyLayout, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Layout, Member, Strategy};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::{Incarnation, NewVersion, Stamp};
use dynamo_transport::codec::Frame;
use dynamo_transport::endpoint::QUEUE_BYTES;
use dynamo_transport::inquiry::Horizons;
use dynamo_transport::status::Digests;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

type Owner = Server<WithTrees<NumberedDisk>>;

fn address(id: u64) -> SocketAddr {
    ([127, 0, 0, 1], 1 + id as u16).into()
}

const STRATEGY: Strategy = Strategy::EqualPartitions { partitions: 4 };

fn member(id: u64) -> Member {
    let (name, address) = (format!("n{id}"), address(id).to_string());
    Member { id: NodeId(id), name, address, weight: 1, zone: None }
}

fn owner(id: u64) -> Owner {
    let layout = Layout::new(STRATEGY, 3, (0..3).map(member).collect()).unwrap();
    let settings = Settings { strategy: STRATEGY, ..Settings::new(3, 2, 2) };
    let config = Arc::new(Config::founded_on(settings, layout).unwrap());
    let node = Node::new(config.clone(), NodeId(id), WithTrees::default());
    let started = Started::new(node, Start::Bootstrap { incarnation: Incarnation(1) });
    let founders = (0..3).map(|id| (NodeId(id), address(id))).collect();
    let (lengths, pace) = (Lengths::DEFAULT, Pace::Fixed);
    let about = About { me: member(id), config, founders, lengths, pace, queue_bytes: QUEUE_BYTES };
    Server::start(Boot::bare(about, started, Now::default(), FirstStep::Serve), |_| {})
}

fn store(owner: &mut Server, key: &str, object: &Object) {
    owner.step(Input::Import { key: key.into(), object: object.clone() });
}

fn hand_off(owner: &mut Server, key: &str) {
    let message = SameLayout::Handoff { key: key.into(), object: object(0, "v") }.into();
    owner.frame(address(1), Frame::Peer { from: NodeId(1), view: owner.base.node.view(), message });
}

/// Stores the key `k-old` and begins a scan. Then creates `k-new`, overwrites `k-old`, and runs
/// `event`. Returns the keys that the same scan gets when it asks for the page again.
fn scanned_after(event: impl Fn(&mut Server)) -> String {
    let (owner, mut horizons) = (&mut owner(0), Horizons::default());
    let mut keys = |owner: &mut Server| {
        let scan = Scan { span: Span::of("k".into()), hints: false };
        let page =
            owner.background.pages.page(&mut owner.base, &horizons.request(NodeId(0), &scan));
        let objects = horizons.answer(page).unwrap().copies.objects;
        Vec::from_iter(objects.keys().map(Key::to_string)).join(" ")
    };
    store(owner, "k-old", &object(0, "v"));
    keys(owner);
    for key in ["k-new", "k-old"] {
        store(owner, key, &object(1, "later"));
    }
    event(owner);
    keys(owner)
}

#[test]
fn a_scan_omits_a_new_object_unless_a_hint_was_merged_into_it() {
    assert_eq!(scanned_after(|_| ()), "k-old");
    assert_eq!(scanned_after(|owner| hand_off(owner, "k-hint")), "k-hint k-old");
    assert_eq!(scanned_after(|owner| hand_off(owner, "k-new")), "k-new k-old");
}

#[test]
fn a_horizon_ends_with_a_refill_a_cleanup_or_too_many_hints() {
    for note in [Note::Refilled(NodeId(1)), Note::Dropped, Note::Rehomed(NodeId(1))] {
        let keys = scanned_after(|owner| owner.perform(Effects(vec![Effect::Note(note)])));
        assert_eq!(keys, "k-new k-old", "{note:?}");
    }
    for (hints, keys) in [(MAX_HANDED_OFF, "k-old"), (MAX_HANDED_OFF + 1, "k-new k-old")] {
        let event =
            |owner: &mut Server| (0..hints).for_each(|key| hand_off(owner, &key.to_string()));
        assert_eq!(scanned_after(event), keys);
    }
}

#[test]
fn a_horizon_moves_only_if_too_many_other_scans_begin() {
    for (others, keys) in [(MAX_READERS - 1, "k-old"), (MAX_READERS, "k-new k-old")] {
        assert_eq!(
            scanned_after(|owner| (0..others)
                .for_each(|_| _ = owner.background.pages.horizon_for(&mut owner.base, None))),
            keys
        );
    }
}

#[test]
fn a_scan_misses_no_object_that_a_cleanup_turns_into_hints() {
    let owner = &mut owner(0);
    store(owner, "k", &object(0, "v"));
    // A layout change replaces this node, but the node learns only of the finished change. It may
    // have the only copy of the key, so its cleanup turns the object into hints.
    let layout = Layout::new(STRATEGY, 3, (1..4).map(member).collect()).unwrap();
    let mut ended = owner.base.node.membership().unwrap().propose(layout);
    while ended.change().is_some() {
        ended = ended.advance();
    }
    let news = AnyLayout::News(ended.into());
    let (from, view, message) = (NodeId(1), owner.base.node.view(), news.into());
    owner.frame(address(1), Frame::Peer { from, view, message });
    let page = |owner: &mut Server, hints| {
        owner
            .background
            .pages
            .page(&mut owner.base, &Scan { span: Span::of("k".into()), hints })
            .copies
    };
    assert_eq!((owner.base.node.hints(), page(owner, false).objects.len()), (0, 1));
    let mut copies = page(owner, true);
    owner.step(Input::Timer(Timer::Settle));
    assert_eq!((owner.base.node.hints(), page(owner, false).objects.len()), (3, 0));
    copies.merge(page(owner, false));
    assert_eq!(Vec::from_iter(copies.objects.into_keys()), [Key::from("k")]);
}

/// Three owners under constant load. In each step, clients overwrite the key `hot` and add a new
/// key. Node number n receives these writes 3n steps late.
struct BusyCluster {
    owners: [Owner; 3],
    versions: Vec<Object>,
    survey: Survey,
    is_deep: bool,
}

impl BusyCluster {
    fn new(keys: usize, is_deep: bool) -> BusyCluster {
        let (mut owners, first) = ([0, 1, 2].map(owner), object(0, "v"));
        for owner in &mut owners {
            (0..keys).for_each(|key| store(owner, &format!("k{key}"), &first));
        }
        BusyCluster { owners, versions: vec![first], survey: Survey::default(), is_deep }
    }

    fn write(&mut self) {
        let last = self.versions.last().unwrap();
        let (mut dot, written) = (last.dots().next().unwrap().0, last.siblings().next().unwrap());
        dot.counter += 1;
        let (versioning, new) =
            (self.owners[0].base.config.versioning(), NewVersion::new(dot, Stamp(0)));
        self.versions.push(versioning.put(last, &last.context(), NodeId(0), new, written.clone()));
        let late = self.versions.iter().enumerate().skip(1).rev().step_by(3);
        for (owner, (number, version)) in self.owners.iter_mut().zip(late) {
            store(owner, "hot", version);
            store(owner, &format!("order{number:05}"), version);
        }
    }

    /// Compares the owners for 20 rounds while clients write, and returns the number of ranges that
    /// still differ. `edit` modifies each page that node n2 returns.
    fn differing(&mut self, edit: fn(&mut Page)) -> usize {
        let digests = if self.is_deep { Digests::Objects } else { Digests::Roots };
        let mut survey = std::mem::take(&mut self.survey);
        for _ in 0..20 {
            self.write();
            let status = |owner: &Owner| (address(0), Some(owner.status_at_once(digests)));
            survey.add(self.owners.iter().map(status).collect());
            let is_deep = self.is_deep;
            let mut ask = |requests: BTreeMap<NodeId, Scan>| {
                self.write();
                let answer = |(node, scan): (&NodeId, _)| {
                    let owner = &mut self.owners[node.0 as usize];
                    (*node, owner.background.pages.page(&mut owner.base, scan))
                };
                let mut pages = BTreeMap::from_iter(requests.iter().map(answer));
                pages.entry(NodeId(2)).and_modify(edit);
                pages
            };
            while survey.compare_keys(is_deep, &mut ask) == Some(true) {}
        }
        self.survey = survey;
        self.survey.ranges_that_differ().unwrap()
    }
}

#[test]
fn a_busy_cluster_is_whole_once_no_old_write_is_missing() {
    // Each of these writes is missed by two owners. The write to `k9` has the same dot as the value
    // that the other owners store, so only its value differs.
    let writes = [("hot", object(1, "w")), ("z", object(1, "w")), ("k9", object(0, "w"))];
    for (keys, is_deep) in [(10, false), (60, false), (1500, false), (1500, true)] {
        for (holder, (key, missed)) in writes.iter().enumerate() {
            let mut cluster = BusyCluster::new(keys, is_deep);
            store(&mut cluster.owners[holder], key, missed);
            assert_eq!(cluster.differing(|_| ()), 1, "{key} among {keys}");
            cluster.owners.iter_mut().for_each(|owner| store(owner, key, missed));
            assert_eq!(cluster.differing(|_| ()), 0, "{key} among {keys}");
            assert!(cluster.survey.is_whole());
        }
    }
}

#[test]
fn a_search_that_pauses_confirms_no_range_and_continues() {
    let missed = object(1, "w");
    let fill = |owner: &mut Server| {
        (0..2 * MAX_LAGGING).for_each(|key| store(owner, &key.to_string(), &missed))
    };
    for is_deep in [false, true] {
        let mut cluster = BusyCluster::new(0, is_deep);
        fill(&mut cluster.owners[0]);
        assert_eq!(cluster.differing(|_| ()), 4);
        cluster.owners.iter_mut().for_each(|owner| fill(owner));
        assert_eq!(cluster.differing(|_| ()), 0);
    }
}

#[test]
fn an_unusable_answer_confirms_no_range() {
    let edits: [fn(&mut Page); 3] =
        [|page| page.lacks = true, |page| page.view.version += 1, |page| page.copies.next = None];
    for edit in edits {
        for is_deep in [false, true] {
            let mut cluster = BusyCluster::new(0, is_deep);
            assert_ne!(cluster.differing(edit), 0);
            assert_eq!(cluster.differing(|_| ()), 0);
        }
    }
}
