//! A large cluster is checked on a few of its nodes (`large.rs`). This file describes these nodes,
//! and says how many of them a scenario needs.

use super::{Fault, Property, Scenario};
use dynamo_protocol::ring::Strategy;
use std::collections::{BTreeMap, BTreeSet};

/// A node of the whole, unreduced cluster. `is_kept` says whether the smaller cluster includes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member {
    /// `None` if no node has a zone, and `""` if only this node has none.
    pub(super) zone: Option<String>,
    pub(super) is_down: bool,
    pub(super) is_contact: bool,
    pub(super) is_kept: bool,
}

/// Returns the index in the whole cluster of each node of the model.
pub(super) fn kept_indexes(scenario: &Scenario) -> Vec<u64> {
    match members(scenario) {
        Some(members) => kept(members).into_iter().map(|index| index as u64).collect(),
        None => (0..scenario.cluster.nodes.into()).collect(),
    }
}

/// Returns the nodes of the whole cluster that `scenario` was reduced from. Returns `None` if the
/// scenario was not reduced, or if its number of nodes was changed after the reduction.
pub(super) fn members(scenario: &Scenario) -> Option<&[Member]> {
    let all = &scenario.spelling.members[..];
    (!all.is_empty() && kept(all).len() == scenario.cluster.nodes.into()).then_some(all)
}

pub(super) fn kept(members: &[Member]) -> Vec<usize> {
    (0..).zip(members).filter(|it| it.1.is_kept).map(|it| it.0).collect()
}

/// Marks enough members as kept to fill each role that the head of `large.rs` lists: owners,
/// fallbacks and contacts.
pub(super) fn keep_enough(scenario: &Scenario, members: &mut [Member]) {
    let (n, f) = (usize::from(scenario.cluster.n), usize::from(scenario.f));
    let asks = |property| scenario.expect.iter().any(|it| it.0 == property);
    let probes = probes(scenario);
    let has_zones = members[0].zone.is_some();
    let has_faults = !scenario.faults.budgets.is_none();
    let is_sloppy = scenario.asks_sloppily();
    let per_zone = owners_per_zone(scenario, members);
    let any_down = scenario.faults.down.unnamed();
    let named_down = most_owners(members, (per_zone, n), true).min(n);
    let probed_down = probed_down(scenario, members);
    let fallbacks = fallbacks_reached(scenario, members, named_down);

    for member in members.iter_mut() {
        member.is_kept |= member.is_contact;
    }
    for (zone, is_down) in
        BTreeSet::from_iter(members.iter().map(|it| (it.zone.clone(), it.is_down)))
    {
        let further = if is_down {
            // Keep a spare node that is down, because after a fault a sloppy request can choose it
            // as a fallback.
            usize::from(is_sloppy && has_faults).max((probed_down + 1).saturating_sub(n))
        } else if scenario.refers_to_zones() {
            fallbacks.max(any_down) + 1
        } else if has_zones && (probes || asks(Property::DurableF)) {
            fallbacks
        } else {
            0
        };
        // The ring treats each node without a zone as a zone of its own.
        let owners = if zone.as_deref() == Some("") { n } else { per_zone };
        keep(members, owners + further, |it| it.zone == zone && it.is_down == is_down);
    }

    // Keep a non-owner for requests that may go to any node. With faults and strict quorums keep
    // two, because a fault can crash one of them, or put it on the wrong side of a partition.
    let has_free_contact = scenario.clients.iter().flatten().any(|it| it.contact.is_none());
    let others = usize::from(has_free_contact) * (1 + usize::from(has_faults && !is_sloppy));
    let running = if is_sloppy {
        n + fallbacks - named_down
    } else {
        most_owners(members, (per_zone, n), false).min(n) + any_down
    };
    keep(members, (running + others).max(f), |it| !it.is_down);
}

/// Whether the scenario checks availability, which takes `f` nodes or zones down.
fn probes(scenario: &Scenario) -> bool {
    let mut asked = scenario.expect.iter().map(|(property, _)| *property);
    asked.any(|property| matches!(property, Property::AvailableWrites | Property::AvailableReads))
}

/// Returns the largest number of a key's owners that a check of availability takes down.
fn probed_down(scenario: &Scenario, members: &[Member]) -> usize {
    if !probes(scenario) {
        return 0;
    }
    let together = if members[0].zone.is_some() { owners_per_zone(scenario, members) } else { 1 };
    usize::from(scenario.f) * together
}

/// Returns the number of running fallbacks that a request can reach, if `down` names `owners_down`
/// of its key's owners.
pub(super) fn fallbacks_reached(
    scenario: &Scenario,
    members: &[Member],
    owners_down: usize,
) -> usize {
    if !scenario.asks_sloppily() {
        return 0;
    }
    // The nodes of `down` count towards `f`, so this takes the maximum of both, not their sum.
    let down = scenario.faults.down.unnamed() + owners_down;
    probed_down(scenario, members).max(down) + suspects(scenario)
}

/// Marks at least `count` of the `wanted` members as kept, or all of them if there are fewer.
/// Members that a request names as its contact do not count, because they are kept anyway.
fn keep(members: &mut [Member], count: usize, wanted: impl Fn(&Member) -> bool) {
    let mut group = Vec::from_iter(members.iter_mut().filter(|it| !it.is_contact && wanted(it)));
    group.sort_by_key(|it| !it.is_kept);
    for member in group.into_iter().take(count) {
        member.is_kept = true;
    }
}

/// Returns the largest number of nodes that a request can suspect, and therefore skip, within the
/// fault budgets. One early timeout can make it skip all N replicas.
fn suspects(scenario: &Scenario) -> usize {
    let mut each = Vec::new();
    for (fault, times) in scenario.faults.budgets.iter() {
        let nodes = match fault {
            Fault::Timeout => scenario.cluster.n.into(),
            Fault::Duplicate | Fault::RepeatedPut | Fault::LostAnswer => 0,
            _ => 1,
        };
        each.extend(vec![nodes; times.into()]);
    }
    each.sort_unstable();
    each.iter().rev().take(scenario.faults.total.unwrap_or(u8::MAX).into()).sum()
}

/// Returns the largest number of owners that one key can have in a single zone. A cluster without
/// zones counts as one zone.
fn owners_per_zone(scenario: &Scenario, members: &[Member]) -> usize {
    let (n, sizes) = (usize::from(scenario.cluster.n), zone_sizes(members.iter()));
    if let Strategy::EvenZones { .. } = scenario.cluster.strategy {
        let owners = |rounds: usize| sizes.iter().map(|size| rounds.min(*size)).sum::<usize>();
        return (1..n).find(|rounds| owners(*rounds) >= n).unwrap_or(n);
    }
    n.saturating_sub(sizes.len()) + 1
}

/// Returns an upper bound on the number of a key's owners that are down (if `is_down`) or running
/// (if not). `per_zone` is the largest number of owners in one zone, and `n` is their total.
fn most_owners(members: &[Member], (per_zone, n): (usize, usize), is_down: bool) -> usize {
    let alike = members.iter().filter(|member| member.is_down == is_down);
    let (unzoned, zoned): (Vec<_>, Vec<_>) =
        alike.partition(|member| member.zone.as_deref() == Some(""));
    let sizes = zone_sizes(zoned.into_iter());
    unzoned.len().min(n) + sizes.into_iter().map(|size| size.min(per_zone)).sum::<usize>()
}

fn zone_sizes<'a>(members: impl Iterator<Item = &'a Member>) -> Vec<usize> {
    let mut sizes = BTreeMap::new();
    for member in members {
        *sizes.entry(&member.zone).or_insert(0) += 1;
    }
    sizes.into_values().collect()
}
