//! A cluster of more than [`MAX_NODES`] nodes is checked as a smaller one.
//!
//! One key on a fixed layout involves few nodes. Nodes are *alike* if no request names them, they share
//! a zone, and `down` names all or none of them. The smaller cluster keeps the named nodes, and of each
//! group of alike nodes enough for these roles:
//!
//! - the owners that the ring can take from the group;
//! - the fallbacks that the faults can reach, and the nodes of `down = COUNT`;
//! - another node, as a contact.
//!
//! If too many nodes matter, a scenario file is refused. A node's file gets a *sample* of its nodes
//! instead, and each verdict says so.
//!
//! This is an argument, not a proof. `models/tests/large.rs` compares it with whole clusters.

use super::down::Down;
use super::scope::{interned, tries_keys_anywhere, try_keys_anywhere};
use super::{Fault, FaultMode, MAX_NODES, Problem, Property, Scenario, stem};
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::DEFAULT_PARTITIONS;
use dynamo_protocol::words::listed;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

/// A node of the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member {
    pub(super) zone: Option<String>,
    is_down: bool,
    is_contact: bool,
    is_kept: bool,
}

/// Replaces the cluster of `scenario` by the smaller one. `down` has the nodes that are down by name.
pub fn reduce(scenario: &mut Scenario, down: &[u8]) -> Result<(), Problem> {
    let down = Vec::from_iter(down.iter().copied().map(usize::from));
    reduce_from(scenario, scenario.cluster.nodes.into(), &down)
}

fn reduce_from(scenario: &mut Scenario, count: usize, down: &[usize]) -> Result<(), Problem> {
    let nodes = Vec::from_iter(0..count);
    if nodes.iter().all(|it| down.contains(it)) {
        return Err(Problem::new("down names every node", "leave one running"));
    }
    let member = |node: &usize| Member {
        zone: scenario.placement.zone(*node as u64).cloned(),
        is_down: down.contains(node),
        is_contact: scenario
            .clients
            .iter()
            .flatten()
            .any(|it| it.contact.map(usize::from) == Some(*node)),
        is_kept: false,
    };
    let members = Vec::from_iter(nodes.iter().map(member));
    // Only the user's own names count: the checker also renames a key, to move it.
    if scenario.keys().iter().any(|key| stem(key) != *key) {
        return Err(refusal(scenario, &members, "with a pinned key each node can matter"));
    }
    if members.iter().any(|it| it.is_down || it.is_contact) && !scenario.pins_keys() {
        try_keys_anywhere(scenario);
    }
    fit(scenario, members, &nodes)
}

/// Like [`reduce`], but keeps a sample of `most` nodes if more can matter, also after a later change.
/// The whole cluster has `count` nodes, which may be more than a scenario can say.
pub(crate) fn reduce_or_sample(
    scenario: &mut Scenario,
    count: usize,
    down: &[usize],
    most: u8,
) -> Result<(), Problem> {
    scenario.faults.zones.scope.spelled.sample_size = Some(most);
    reduce_from(scenario, count, down)?;
    Down::check(scenario)
}

/// Adds the nodes that a changed scenario needs, if it stands for a larger cluster.
pub fn refit(scenario: &mut Scenario) -> Result<(), Problem> {
    let Some(members) = members(scenario) else { return Ok(()) };
    fit(scenario, members.to_vec(), &kept(members))
}

/// Tells `printed` which cluster it stands for. It was parsed from the text of a run of `original`.
pub fn inherit_members(printed: &mut Scenario, original: &Scenario) {
    let mut fitted = Scenario { expect: printed.expect.clone(), ..original.clone() };
    // After a refusal, a check has used the nodes of `original`.
    let _ = refit(&mut fitted);
    printed.faults.zones.scope.spelled.members = fitted.faults.zones.scope.spelled.members;
}

/// The size of the whole cluster: that of `scenario`, or the one that it stands for. At most 255.
pub fn all_nodes(scenario: &Scenario) -> u8 {
    members(scenario)
        .map_or(scenario.cluster.nodes, |members| members.len().try_into().unwrap_or(u8::MAX))
}

/// A clause that says so, if a node that `scenario` leaves out can matter.
pub fn lack_of_nodes(scenario: &Scenario) -> Option<String> {
    let members = members(scenario)?;
    let (few, all) = (scenario.cluster.nodes, members.len());
    if with_enough(scenario, members).is_ok_and(|enough| enough == members) {
        return None;
    }
    Some(format!("{few} nodes do not stand for all {all}"))
}

/// Says which nodes were checked.
pub fn remark(scenario: &Scenario) -> Option<String> {
    let members = members(scenario)?;
    let (few, all) = (scenario.cluster.nodes, members.len());
    let mut text = format!("{few} of the {all} nodes stand for all with these faults");
    if lack_of_nodes(scenario).is_some() {
        text = format!("This is only for {few} nodes, which do not stand for all {all}");
    } else if !scenario.placement.zones.is_empty() {
        // Without zones, the placements count the lists that the ring lacks.
        text += ", in the placements of their own ring";
    }
    if !kept(members).into_iter().eq(0..few.into()) {
        let names = listed(kept(members).iter().map(|node| format!("n{node}")), " and ");
        text += &format!(": your {names}");
    }
    Some(text + ".")
}

/// The user's number for each node of a scenario. The model numbers the kept nodes from 0.
pub struct NodeNumbers {
    /// Empty if the scenario has its whole cluster.
    kept: Vec<usize>,
}

impl NodeNumbers {
    /// The numbers in the cluster that `scenario` stands for.
    pub fn of(scenario: &Scenario) -> NodeNumbers {
        NodeNumbers { kept: members(scenario).map(kept).unwrap_or_default() }
    }

    /// The user's number for `node` of the model.
    pub fn number(&self, node: u64) -> u64 {
        self.kept.get(node as usize).map_or(node, |number| *number as u64)
    }

    /// `down` as text, with the user's numbers.
    pub fn down(&self, down: Down) -> String {
        if down.is_none() || down.unnamed() > 0 {
            return down.to_string();
        }
        listed(down.nodes().map(|node| format!("n{}", self.number(node))), " and ")
    }

    /// `scenario` with the contacts as the user wrote them. It serves only for wording.
    pub fn contacts(&self, scenario: &Scenario) -> Scenario {
        let mut written = scenario.clone();
        for step in written.clients.iter_mut().flatten() {
            step.contact = step.contact.map(|node| self.number(node.into()) as u8);
        }
        written
    }
}

/// `None` also if the caller has set another number of nodes.
fn members(scenario: &Scenario) -> Option<&'static [Member]> {
    let all = scenario.faults.zones.scope.spelled.members;
    (!all.is_empty() && kept(all).len() == scenario.cluster.nodes.into()).then_some(all)
}

fn kept(members: &[Member]) -> Vec<usize> {
    (0..).zip(members).filter(|it| it.1.is_kept).map(|it| it.0).collect()
}

/// `before` has the member for each node of `scenario`.
fn fit(scenario: &mut Scenario, members: Vec<Member>, before: &[usize]) -> Result<(), Problem> {
    static CLUSTERS: Mutex<BTreeSet<&[Member]>> = Mutex::new(BTreeSet::new());
    let sample_size = scenario.faults.zones.scope.spelled.sample_size;
    let members = match (with_enough(scenario, &members), sample_size) {
        (Ok(enough), _) => enough,
        // A further node would not be one of the founders.
        (Err(_), Some(_)) if scenario.membership.is_some() => members,
        (Err(_), Some(size)) => with_sample(members, size),
        (Err(reason), None) => return Err(refusal(scenario, &members, &reason)),
    };
    let kept = kept(&members);
    let few = Vec::from_iter(members.iter().filter(|it| it.is_kept));
    let contacts = scenario.clients.iter_mut().flatten().filter_map(|it| it.contact.as_mut());
    for contact in contacts {
        *contact = kept.partition_point(|it| *it < before[usize::from(*contact)]) as u8;
    }
    let lost = scenario.lost_zone().cloned();
    scenario.faults.zones.lost =
        few.iter().position(|it| lost.is_some() && it.zone == lost).map(|it| it as u8);
    scenario.cluster.nodes = kept.len() as u8;
    scenario.placement.zones = few.iter().filter_map(|it| it.zone.clone()).collect();
    let down = Vec::from_iter((0..).zip(&few).filter(|it| it.1.is_down).map(|it| it.0));
    if !down.is_empty() {
        scenario.faults.zones.scope.down = Down::named(&down);
    }
    scenario.faults.zones.scope.spelled.members = interned(&CLUSTERS, members);
    Ok(())
}

/// `members` with each node kept that can matter, or the reason why these are too many.
fn with_enough(scenario: &Scenario, members: &[Member]) -> Result<Vec<Member>, String> {
    if let Some(part) = obstacle(scenario) {
        return Err(format!("with {part} each node can matter"));
    }
    let mut members = members.to_vec();
    keep_enough(scenario, &mut members);
    let count = kept(&members).len();
    if count > scenario.faults.zones.scope.spelled.sample_size.unwrap_or(MAX_NODES).into() {
        return Err(format!("{count} of them can matter"));
    }
    Ok(members)
}

/// `members` with `size` nodes kept. The zones take turns, and the largest begins.
fn with_sample(mut members: Vec<Member>, size: u8) -> Vec<Member> {
    let (mut sizes, mut turns) = (BTreeMap::new(), Vec::new());
    for member in &members {
        let size = sizes.entry(&member.zone).or_insert(0);
        turns.push(*size);
        *size += 1;
    }
    let mut order = Vec::from_iter(0..members.len());
    order.sort_by_cached_key(|&node| {
        let Member { zone, is_kept, is_down, .. } = &members[node];
        (!is_kept, turns[node], !is_down, Reverse(sizes[zone]))
    });
    for node in order.into_iter().take(size.into()) {
        members[node].is_kept = true;
    }
    members
}

fn obstacle(scenario: &Scenario) -> Option<&'static str> {
    let (faults, keys) = (&scenario.faults, scenario.keys());
    let partitions = faults[Fault::Partition] + faults[Fault::OneWayPartition];
    let has_placements = tries_keys_anywhere(scenario) || !scenario.placement.zones.is_empty();
    let has_many_lists = matches!(
        scenario.cluster.strategy,
        Strategy::EqualPartitions { partitions } | Strategy::EvenZones { partitions }
            if partitions >= DEFAULT_PARTITIONS
    );
    let parts = [
        (keys.len() > 1, "several keys"),
        (scenario.pins_keys(), "a pinned key"),
        (scenario.membership.is_some(), "[membership]"),
        (!scenario.setup.is_empty(), "a setup"),
        (!scenario.placement.weights.is_empty(), "weights"),
        (has_placements && !has_many_lists, "this ring"),
        (scenario.cluster.reap, "reaping"),
        (faults.skewed_clocks, "skewed clocks"),
        (faults.unnoticed || faults.has(FaultMode::DiskCheck), "disk checks"),
        (partitions > 0 && scenario.asks_sloppily(), "sloppy quorums and a partition"),
    ];
    parts.into_iter().find(|it| it.0).map(|it| it.1)
}

fn refusal(scenario: &Scenario, members: &[Member], reason: &str) -> Problem {
    let mut flags = super::cluster::setting_flags(&scenario.cluster, &[]);
    let zones = Vec::from_iter(members.iter().filter_map(|it| it.zone.as_deref())).join(",");
    let nodes = members.len();
    flags +=
        &if zones.is_empty() { format!(" --nodes {nodes}") } else { format!(" --zones {zones}") };
    Problem::new(
        format!("nodes is {nodes}, and {reason}"),
        format!("use at most {MAX_NODES}, or ask `dynamo promises {flags}`"),
    )
}

/// Marks further members as kept.
fn keep_enough(scenario: &Scenario, members: &mut [Member]) {
    let (n, f) = (usize::from(scenario.cluster.n), usize::from(scenario.f));
    let asks = |property| scenario.expect.iter().any(|it| it.0 == property);
    let probes = asks(Property::AvailableWrites) || asks(Property::AvailableReads);
    let has_zones = members[0].zone.is_some();
    let has_faults = !scenario.faults.budgets.is_none();
    let is_sloppy = scenario.asks_sloppily();
    let per_zone = owners_per_zone(scenario, members);
    let any_down = Down::of(&scenario.faults).unnamed();
    let named_down = most_owners(members, per_zone, true).min(n);
    // The nodes of `down` count towards `f`.
    let probed_down = if probes { f * if has_zones { per_zone } else { 1 } } else { 0 };
    let fallbacks = match is_sloppy {
        true => probed_down.max(any_down + named_down) + suspects(scenario),
        false => 0,
    };

    for member in members.iter_mut() {
        member.is_kept |= member.is_contact;
    }
    for (zone, is_down) in
        BTreeSet::from_iter(members.iter().map(|it| (it.zone.clone(), it.is_down)))
    {
        let further = if is_down {
            // After a fault, a request can turn to a fallback that is down.
            usize::from(is_sloppy && has_faults).max((probed_down + 1).saturating_sub(n))
        } else if scenario.refers_to_zones() {
            fallbacks.max(any_down) + 1
        } else if has_zones && (probes || asks(Property::DurableF)) {
            fallbacks
        } else {
            0
        };
        keep(members, per_zone + further, |it| it.zone == zone && it.is_down == is_down);
    }

    // A fault can take the other node away, or put it on the wrong side.
    let has_free_contact = scenario.clients.iter().flatten().any(|it| it.contact.is_none());
    let others = usize::from(has_free_contact) * (1 + usize::from(has_faults && !is_sloppy));
    let running = match is_sloppy {
        true => n + fallbacks - named_down,
        false => most_owners(members, per_zone, false).min(n) + any_down,
    };
    keep(members, (running + others).max(f), |it| !it.is_down);
}

/// Keeps at least `count` of the unnamed members that are `wanted`, or else all of them.
fn keep(members: &mut [Member], count: usize, wanted: impl Fn(&Member) -> bool) {
    let mut group = Vec::from_iter(members.iter_mut().filter(|it| !it.is_contact && wanted(it)));
    group.sort_by_key(|it| !it.is_kept);
    for member in group.into_iter().take(count) {
        member.is_kept = true;
    }
}

/// The most nodes that the budgets can make a request skip. An early timeout skips all its replicas.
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

/// The most owners of one key in a zone. Without zones, all nodes count as one zone here.
fn owners_per_zone(scenario: &Scenario, members: &[Member]) -> usize {
    let (n, sizes) = (usize::from(scenario.cluster.n), zone_sizes(members.iter()));
    if let Strategy::EvenZones { .. } = scenario.cluster.strategy {
        let owners = |rounds: usize| sizes.iter().map(|size| rounds.min(*size)).sum::<usize>();
        return (1..n).find(|rounds| owners(*rounds) >= n).unwrap_or(n);
    }
    n.saturating_sub(sizes.len()) + 1
}

/// An upper bound on the owners among the members that are down, or among the others.
fn most_owners(members: &[Member], per_zone: usize, is_down: bool) -> usize {
    let sizes = zone_sizes(members.iter().filter(|it| it.is_down == is_down));
    sizes.into_iter().map(|size| size.min(per_zone)).sum()
}

fn zone_sizes<'a>(members: impl Iterator<Item = &'a Member>) -> Vec<usize> {
    let mut sizes = BTreeMap::new();
    for member in members {
        *sizes.entry(&member.zone).or_insert(0) += 1;
    }
    sizes.into_values().collect()
}
