//! Reduces a cluster of more than [`MAX_NODES`] nodes to a smaller one that the checker can search.
//! The smaller cluster *stands for* the whole cluster: it should get the same verdicts.
//!
//! This works because one key on a fixed layout involves only a few nodes. Nodes are
//! interchangeable if no request names them, they are in the same zone, and `down` names all or
//! none of them. The smaller cluster keeps every node that a request names. From each group of
//! interchangeable nodes, it keeps enough for these roles:
//!
//! - the owners that the ring can choose from the group;
//! - the fallbacks that a request can reach after faults, and the nodes for `down = COUNT`;
//! - one more node, which a client can contact.
//!
//! If that needs too many nodes, a scenario file is refused. For the configuration file of a real
//! node, the checker instead uses a *sample* of the nodes, and each verdict says so.
//!
//! The reduction is not proved correct. `models/tests/cluster_model/large.rs` compares its verdicts with those of
//! whole clusters.

use super::down::Down;
use super::{Fault, MAX_NODES, Problem, Property, Scenario, stem};
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::DEFAULT_PARTITIONS;
use dynamo_protocol::words::listed;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A node of the whole, unreduced cluster. `is_kept` says whether the smaller cluster includes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member {
    pub(super) zone: Option<String>,
    is_down: bool,
    is_contact: bool,
    is_kept: bool,
}

/// Replaces the cluster of `scenario` by a smaller cluster that stands for it. `down` lists the
/// nodes that the scenario names as down.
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
    // A suffix such as `~7` pins a key to one position on the ring. Test for it here, while the
    // keys still have the user's names, because the checker later adds such suffixes itself.
    if scenario.keys().iter().any(|key| stem(key) != *key) {
        return Err(refusal(scenario, &members, "with a pinned key each node can matter"));
    }
    if members.iter().any(|it| it.is_down || it.is_contact) && !scenario.pins_keys() {
        scenario.try_keys_anywhere();
    }
    fit(scenario, members, &nodes)
}

/// Like [`reduce`], but does not fail if too many nodes can affect the verdict. It then keeps a
/// sample of `most` nodes, and so does any later `refit` of this scenario.
///
/// `count` is the size of the whole cluster. It is a parameter because it may exceed the 255 nodes
/// that a scenario can hold.
pub(crate) fn reduce_or_sample(
    scenario: &mut Scenario,
    count: usize,
    down: &[usize],
    most: u8,
) -> Result<(), Problem> {
    scenario.spelling.sample_size = Some(most);
    reduce_from(scenario, count, down)?;
    Down::check(scenario)
}

/// Repeats the reduction after `scenario` was changed, and adds any nodes that it now needs. Does
/// nothing if the scenario is not the reduced form of a larger cluster.
pub fn refit(scenario: &mut Scenario) -> Result<(), Problem> {
    let Some(members) = members(scenario) else { return Ok(()) };
    let (members, before) = (members.to_vec(), kept(members));
    fit(scenario, members, &before)
}

/// Copies the description of the whole, unreduced cluster from `original` to `printed`. `printed`
/// is the scenario of one run of `original`, after it was printed and parsed again. Printing loses
/// that description.
pub fn inherit_members(printed: &mut Scenario, original: &Scenario) {
    let mut fitted = Scenario { expect: printed.expect.clone(), ..original.clone() };
    // Ignore an error. If `refit` fails here, it also failed in the check, which then used the
    // nodes of `original` unchanged.
    let _ = refit(&mut fitted);
    printed.spelling.members = fitted.spelling.members;
}

/// Returns the number of nodes in the whole cluster, before any reduction. The result is capped at
/// 255.
pub fn all_nodes(scenario: &Scenario) -> u8 {
    members(scenario)
        .map_or(scenario.cluster.nodes, |members| members.len().try_into().unwrap_or(u8::MAX))
}

/// Returns a warning such as `5 nodes do not stand for all 12`, if the reduced `scenario` omits a
/// node that could affect the verdict.
pub fn lack_of_nodes(scenario: &Scenario) -> Option<String> {
    let members = members(scenario)?;
    let (few, all) = (scenario.cluster.nodes, members.len());
    if with_enough(scenario, members).is_ok_and(|enough| enough == members) {
        return None;
    }
    Some(format!("{few} nodes do not stand for all {all}"))
}

/// Returns a sentence for the report that says which nodes of a large cluster were checked. Returns
/// `None` if the cluster was not reduced.
pub fn remark(scenario: &Scenario) -> Option<String> {
    let members = members(scenario)?;
    let (few, all) = (scenario.cluster.nodes, members.len());
    let mut text = format!("{few} of the {all} nodes stand for all with these faults");
    if lack_of_nodes(scenario).is_some() {
        text = format!("This is only for {few} nodes, which do not stand for all {all}");
    } else if !scenario.placement.zones.is_empty() {
        // The smaller ring may lack some placements (choices of a key's owners) that the whole ring
        // has. Say so only with zones. Without zones, the check itself counts the missing
        // placements.
        text += ", in the placements of their own ring";
    }
    if !kept(members).into_iter().eq(0..few.into()) {
        let names = listed(kept(members).iter().map(|node| format!("n{node}")), " and ");
        text += &format!(": your {names}");
    }
    Some(text + ".")
}

/// Translates the model's node numbers back to the user's. They differ in a reduced cluster,
/// because the model renumbers the kept nodes from 0.
pub struct NodeNumbers {
    /// The user's number for each node of the model. Empty if the cluster was not reduced.
    kept: Vec<usize>,
}

impl NodeNumbers {
    /// Builds the translation for `scenario`. If its cluster was not reduced, each node keeps its
    /// number.
    pub fn of(scenario: &Scenario) -> NodeNumbers {
        NodeNumbers { kept: members(scenario).map(kept).unwrap_or_default() }
    }

    /// The user's number for `node` of the model.
    pub fn number(&self, node: u64) -> u64 {
        self.kept.get(node as usize).map_or(node, |number| *number as u64)
    }

    /// Formats the nodes that are `down`, with the user's node numbers.
    pub fn down(&self, down: Down) -> String {
        if down.is_none() || down.unnamed() > 0 {
            return down.to_string();
        }
        listed(down.nodes().map(|node| format!("n{}", self.number(node))), " and ")
    }

    /// Returns a copy of `scenario` in which each request names its node by the user's number. Use
    /// the copy only for display, because those numbers may not exist in the reduced cluster.
    pub fn contacts(&self, scenario: &Scenario) -> Scenario {
        let mut written = scenario.clone();
        for step in written.clients.iter_mut().flatten() {
            step.contact = step.contact.map(|node| self.number(node.into()) as u8);
        }
        written
    }
}

/// Returns the nodes of the whole cluster that `scenario` was reduced from. Returns `None` if the
/// scenario was not reduced, or if its number of nodes was changed after the reduction.
fn members(scenario: &Scenario) -> Option<&[Member]> {
    let all = &scenario.spelling.members[..];
    (!all.is_empty() && kept(all).len() == scenario.cluster.nodes.into()).then_some(all)
}

fn kept(members: &[Member]) -> Vec<usize> {
    (0..).zip(members).filter(|it| it.1.is_kept).map(|it| it.0).collect()
}

/// Chooses which of `members` to keep, and renumbers the nodes of `scenario` to match. `before`
/// maps each current node number of `scenario` to its index in `members`.
fn fit(scenario: &mut Scenario, members: Vec<Member>, before: &[usize]) -> Result<(), Problem> {
    let sample_size = scenario.spelling.sample_size;
    let members = match (with_enough(scenario, &members), sample_size) {
        (Ok(enough), _) => enough,
        // With `[membership]`, keep the current nodes. An added node would not be one of the
        // initial members.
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
    scenario.faults.lost_zone =
        few.iter().position(|it| lost.is_some() && it.zone == lost).map(|it| it as u8);
    scenario.cluster.nodes = kept.len() as u8;
    scenario.placement.zones = few.iter().filter_map(|it| it.zone.clone()).collect();
    let down = Vec::from_iter((0..).zip(&few).filter(|it| it.1.is_down).map(|it| it.0));
    if !down.is_empty() {
        scenario.faults.down = Down::named(&down);
    }
    scenario.spelling.members = members;
    Ok(())
}

/// Returns a copy of `members` in which every node that can affect the verdict is marked as kept.
/// The error says why that would be too many nodes.
fn with_enough(scenario: &Scenario, members: &[Member]) -> Result<Vec<Member>, String> {
    if let Some(part) = obstacle(scenario) {
        return Err(format!("with {part} each node can matter"));
    }
    let mut members = members.to_vec();
    keep_enough(scenario, &mut members);
    let count = kept(&members).len();
    if count > scenario.spelling.sample_size.unwrap_or(MAX_NODES).into() {
        return Err(format!("{count} of them can matter"));
    }
    Ok(members)
}

/// Marks a sample of `size` members as kept. Members that are already kept come first. The rest are
/// taken from the zones in rotation, starting with the largest zone.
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
    let has_placements = scenario.tries_keys_anywhere() || !scenario.placement.zones.is_empty();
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
        (faults.disk_check, "disk checks"),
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

/// Marks enough members as kept to fill each role that the head of this file lists: owners,
/// fallbacks and contacts.
fn keep_enough(scenario: &Scenario, members: &mut [Member]) {
    let (n, f) = (usize::from(scenario.cluster.n), usize::from(scenario.f));
    let asks = |property| scenario.expect.iter().any(|it| it.0 == property);
    let probes = asks(Property::AvailableWrites) || asks(Property::AvailableReads);
    let has_zones = members[0].zone.is_some();
    let has_faults = !scenario.faults.budgets.is_none();
    let is_sloppy = scenario.asks_sloppily();
    let per_zone = owners_per_zone(scenario, members);
    let any_down = scenario.faults.down.unnamed();
    let named_down = most_owners(members, per_zone, true).min(n);
    // A check of availability takes `f` nodes (or zones) down. The nodes of `down` count towards
    // `f`, so the code below takes the maximum of the two numbers, not their sum.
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
        keep(members, per_zone + further, |it| it.zone == zone && it.is_down == is_down);
    }

    // Keep a non-owner for requests that may go to any node. With faults and strict quorums keep
    // two, because a fault can crash one of them, or put it on the wrong side of a partition.
    let has_free_contact = scenario.clients.iter().flatten().any(|it| it.contact.is_none());
    let others = usize::from(has_free_contact) * (1 + usize::from(has_faults && !is_sloppy));
    let running = match is_sloppy {
        true => n + fallbacks - named_down,
        false => most_owners(members, per_zone, false).min(n) + any_down,
    };
    keep(members, (running + others).max(f), |it| !it.is_down);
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
/// (if not). `per_zone` is the largest number of owners in one zone.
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
