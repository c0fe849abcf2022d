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
//! The nodes of a real cluster get the preference lists of its whole ring (`lists.rs`).
//!
//! If that needs too many nodes, a scenario file is refused. For the configuration file of a real
//! node, the checker instead uses a *sample* of the nodes, and each verdict says so.
//!
//! The reduction is not proved correct. `models/tests/cluster_model/large.rs` compares its verdicts with those of
//! whole clusters.

use super::down::Down;
use super::{Fault, MAX_NODES, NodeNumbers, Problem, Property, Scenario, lists, stem};
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::DEFAULT_PARTITIONS;
use dynamo_protocol::words::listed;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A node of the whole, unreduced cluster. `is_kept` says whether the smaller cluster includes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member {
    /// `None` if no node has a zone, and `""` if only this node has none.
    pub(super) zone: Option<String>,
    pub(super) is_down: bool,
    pub(super) is_contact: bool,
    is_kept: bool,
}

/// Replaces the cluster of `scenario` by a smaller cluster that stands for it. `down` lists the
/// nodes that the scenario names as down.
pub fn reduce(scenario: &mut Scenario, down: &[u8]) -> Result<(), Problem> {
    let down = Vec::from_iter(down.iter().copied().map(usize::from));
    reduce_from(scenario, &down)
}

/// The number of nodes of a scenario that is not reduced yet. A real cluster may have more than the
/// 255 that `cluster.nodes` can count.
pub(super) fn unreduced_count(scenario: &Scenario) -> usize {
    scenario.placement.ring.names.len().max(scenario.cluster.nodes.into())
}

/// Like [`reduce`]. If the scenario has a sample size, this function does not fail because too many
/// nodes can matter. It then keeps a sample, and so does any later `refit`.
pub(super) fn reduce_from(scenario: &mut Scenario, down: &[usize]) -> Result<(), Problem> {
    let nodes = Vec::from_iter(0..unreduced_count(scenario));
    if nodes.iter().all(|it| down.contains(it)) {
        return Err(Problem::new("down names every node", "leave one running"));
    }
    let member = |node: &usize| Member {
        zone: scenario.placement.zones.get(*node).cloned(),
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
    scenario.spelling.whole = scenario.placement.clone();
    fit(scenario, members, &nodes)
}

/// Repeats the reduction after `scenario` was changed, and adds any nodes that it now needs. Does
/// nothing if the scenario is not the reduced form of a larger cluster.
pub fn refit(scenario: &mut Scenario) -> Result<(), Problem> {
    let Some(members) = members(scenario) else { return Ok(()) };
    // The checker has moved this key to one of the lists, so other lists would give it other owners.
    let is_moved = scenario.keys().iter().any(|key| stem(key) != *key);
    if is_moved && !scenario.placement.ring.lists.is_empty() {
        return Ok(());
    }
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
    printed.spelling.whole = fitted.spelling.whole;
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
    } else if !scenario.placement.zones.is_empty() && !scenario.placement.is_real() {
        // The smaller ring may lack some placements (choices of a key's owners) that the whole ring
        // has. Say so only with zones. Without zones, the check itself counts the missing
        // placements.
        text += ", in the placements of their own ring";
    }
    if !kept(members).into_iter().eq(0..few.into()) {
        let numbers = NodeNumbers::of(scenario);
        let names = listed((0..few.into()).map(|node| numbers.name(node)), " and ");
        text += &format!(": your {names}");
    }
    Some(text + ".")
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
    let enough = with_enough(scenario, &members);
    let is_sample = enough.is_err();
    let members = match (enough, sample_size) {
        (Ok(enough), _) => enough,
        // With `[membership]`, keep the current nodes. An added node would not be one of the
        // initial members.
        (Err(_), Some(_)) if scenario.membership.is_some() => members,
        (Err(_), Some(size)) => with_sample(members, size),
        (Err(reason), None) => return Err(refusal(scenario, &members, &reason)),
    };
    if members.iter().any(|member| member.is_contact && !member.is_kept) {
        return Err(refusal(scenario, &members, "the steps name too many of them"));
    }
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
    scenario.placement = scenario.spelling.whole.only(&kept);
    let down = Vec::from_iter((0..).zip(&few).filter(|it| it.1.is_down).map(|it| it.0));
    if !down.is_empty() {
        scenario.faults.down = Down::named(&down);
    }
    if scenario.placement.is_real() {
        let (mut lists, mut omitted) = (Vec::new(), 0);
        if scenario.can_have_lists() {
            (lists, omitted) = lists::of_whole_ring(scenario, &members, &kept)?;
        }
        // In a sample, the nodes that are left out can matter, and so can their placements.
        scenario.placement.ring.omitted = omitted.max(is_sample.into());
        scenario.placement.ring.lists = lists;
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

/// Marks a sample of `size` members as kept. Contacts and members that are already kept come first.
/// The rest are taken from the zones in rotation, starting with the largest zone.
fn with_sample(mut members: Vec<Member>, size: u8) -> Vec<Member> {
    let (mut sizes, mut turns) = (BTreeMap::new(), Vec::new());
    for member in &members {
        let size = sizes.entry(&member.zone).or_insert(0);
        turns.push(*size);
        *size += 1;
    }
    let mut order = Vec::from_iter(0..members.len());
    order.sort_by_cached_key(|&node| {
        let Member { zone, is_kept, is_down, is_contact } = &members[node];
        (!is_contact, !is_kept, turns[node], !is_down, Reverse(sizes[zone]))
    });
    let contacts = members.iter().filter(|member| member.is_contact).count();
    for node in order.into_iter().take(contacts.clamp(size.into(), MAX_NODES.into())) {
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
    // The lists of a real cluster come from its whole ring, whatever its weights and partitions.
    let has_own_ring = !scenario.placement.is_real();
    let parts = [
        (keys.len() > 1, "several keys"),
        (scenario.pins_keys(), "a pinned key"),
        (scenario.membership.is_some(), "[membership]"),
        (!scenario.setup.is_empty(), "a setup"),
        (has_own_ring && !scenario.placement.weights.is_empty(), "weights"),
        (has_own_ring && has_placements && !has_many_lists, "this ring"),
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
    // The flag `--zones` cannot express every zone of a node's file.
    let is_plain = |letter: char| letter.is_alphanumeric() || "._-".contains(letter);
    let fits_flag = |zone: &String| !zone.is_empty() && zone.chars().all(is_plain);
    let has_flag =
        !zones.is_empty() && members.iter().flat_map(|member| &member.zone).all(fits_flag);
    flags += &if has_flag { format!(" --zones {zones}") } else { format!(" --nodes {nodes}") };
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
        // The ring takes each node without a zone for a zone of its own.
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
