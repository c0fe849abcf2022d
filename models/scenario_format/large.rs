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
use super::kept_nodes::{Member, keep_enough, kept, members};
use super::{Fault, MAX_NODES, NodeNumbers, Problem, Scenario, lists, stem};
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::DEFAULT_PARTITIONS;
use dynamo_protocol::words::listed;
use std::cmp::Reverse;
use std::collections::BTreeMap;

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

/// Like [`reduce`]. If too many nodes can matter, the result depends on `spelling.sample_size`.
/// With `None`, this function fails. Otherwise it keeps a sample, and so does any later `refit`.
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
    // A key's suffix, such as `~7`, selects one of `ring.lists`. New lists would change its owners.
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
    // A real cluster can be reduced with any weights and ring: its preference lists capture both.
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
