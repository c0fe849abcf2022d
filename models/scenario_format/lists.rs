//! Translates the preference lists of a large real cluster to the few nodes that stand for it
//! (`large.rs`).
//!
//! Only the front of a list matters: the owners, and the fallbacks that a request can reach. Each
//! node of the front is replaced by a kept node with the same `Role`. Lists whose fronts have the
//! same roles count once. A list for which too few nodes are kept counts as omitted, so that no
//! verdict claims to cover all placements.

use super::kept_nodes::{Member, fallbacks_reached};
use super::{Problem, Property, Scenario};
use dynamo_protocol::ring::{Layout, PreferenceList, Ring};
use std::collections::BTreeSet;

/// What a scenario can tell about a node: its zone, whether it is down, and its index if a request
/// names it.
type Role<'a> = (Option<&'a String>, bool, Option<usize>);

/// The nodes of the whole cluster, and those that the model keeps.
struct Translation<'a> {
    scenario: &'a Scenario,
    members: &'a [Member],
    /// For each node of the model, its index in `members`.
    kept: &'a [usize],
    /// Whether a property, a fault or a consistency level depends on zones.
    counts_zones: bool,
}

/// Returns the distinct preference lists of the whole cluster's ring, as lists of the `kept` nodes.
/// Also returns the number of lists that these nodes cannot represent.
pub(super) fn of_whole_ring(
    scenario: &Scenario,
    members: &[Member],
    kept: &[usize],
) -> Result<(Vec<Vec<u8>>, usize), Problem> {
    let founders = scenario.spelling.whole.founders(members.len());
    let layout = Layout::numbered_in_order(scenario.cluster.strategy, scenario.cluster.n, founders)
        .map_err(|error| Problem::new("the nodes have no ring", error.to_string()))?;
    let ring = Ring::new(&layout);
    let asks_zones = scenario.expect.iter().any(|(property, _)| {
        use Property::{AvailableReads, AvailableWrites, DurableF};
        matches!(property, DurableF | AvailableWrites | AvailableReads)
    });
    let counts_zones = asks_zones || scenario.refers_to_zones();
    let translation = Translation { scenario, members, kept, counts_zones };

    let own = ring.preference_list(&scenario.unmoved_key());
    let (mut lists, mut known, mut lacking) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for list in [own].into_iter().chain(ring.ranges().map(|(_, list)| list)) {
        let front = translation.front(list);
        let roles = Vec::from_iter(front.iter().map(|node| translation.role(*node, counts_zones)));
        if known.contains(&roles) || lacking.len() > MAX_LISTS {
            continue;
        }
        match translation.kept_list(&front) {
            Some((list, is_whole)) if lists.len() < MAX_LISTS => {
                if is_whole {
                    lacking.remove(&roles);
                } else {
                    lacking.insert(roles.clone());
                }
                if !lists.contains(&list) {
                    lists.push(list);
                }
                known.insert(roles);
            }
            _ => _ = lacking.insert(roles),
        }
    }
    Ok((lists, lacking.len()))
}

impl<'a> Translation<'a> {
    fn role(&self, node: usize, has_zone: bool) -> Role<'a> {
        let member = &self.members[node];
        let zone = if has_zone { member.zone.as_ref() } else { None };
        (zone, member.is_down, member.is_contact.then_some(node))
    }

    /// Returns the owners of `list`, and the fallbacks that a request can reach.
    fn front(&self, list: PreferenceList<'_>) -> Vec<usize> {
        let mut front = Vec::from_iter(list.primaries().iter().map(|node| node.0 as usize));
        let owners_down = front.iter().filter(|node| self.members[**node].is_down).count();
        let mut left = fallbacks_reached(self.scenario, self.members, owners_down);
        // A request skips the fallbacks that are known to be down. Only after a fault can it choose
        // one of them.
        let mut may_choose_down = !self.scenario.faults.budgets.is_none();
        for node in list.fallbacks().map(|node| node.0 as usize) {
            if left == 0 {
                break;
            }
            if !self.members[node].is_down {
                front.push(node);
                left -= 1;
            } else if std::mem::take(&mut may_choose_down) {
                front.push(node);
            }
        }
        front
    }

    /// Returns a list of all kept nodes that begins like `front`, and whether it has all fallbacks
    /// of `front`. Returns `None` if an owner has no kept node that can replace it.
    fn kept_list(&self, front: &[usize]) -> Option<(Vec<u8>, bool)> {
        let (owners, fallbacks) = front.split_at(self.scenario.cluster.n.into());
        let mut free = self.kept.to_vec();
        // An owner always keeps its zone, because the model's ring spreads the owners over zones.
        let mut list = self.replaced(owners, true, &mut free);
        if list.len() < owners.len() {
            return None;
        }
        list.extend(self.replaced(fallbacks, self.counts_zones, &mut free));
        let is_whole = list.len() == front.len();
        free.sort_by_key(|node| self.members[*node].is_down);
        let number = |node: &usize| self.kept.partition_point(|other| other < node) as u8;
        Some((list.iter().chain(&free).map(number).collect(), is_whole))
    }

    /// For each of `nodes`, takes a node with the same role out of `free`, preferably the node
    /// itself. Returns the taken nodes, and stops at the first node that has no match.
    fn replaced(&self, nodes: &[usize], has_zone: bool, free: &mut Vec<usize>) -> Vec<usize> {
        let mut chosen = Vec::new();
        for &node in nodes {
            let is_alike = |other: &usize| self.role(*other, has_zone) == self.role(node, has_zone);
            let alike = free.iter().copied().filter(is_alike);
            let Some(best) = alike.min_by_key(|other| (*other != node, nodes.contains(other)))
            else {
                break;
            };
            free.retain(|other| *other != best);
            chosen.push(best);
        }
        chosen
    }
}

/// The maximum number of preference lists in `[ring]`.
pub(super) const MAX_LISTS: usize = 512;
