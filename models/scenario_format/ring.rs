//! The table `[ring]`, which gives a scenario the ring of a real cluster.
//!
//! A ring depends on the names, weights and order of its members, and the order of their ids breaks
//! ties. With all of these, the model has the same owners for each key as the real nodes.
//!
//! A large cluster is checked on a few of its nodes, whose own ring would differ from the real one.
//! Such a scenario states the real preference lists instead, which `lists.rs` selects.

use super::lists::MAX_LISTS;
use super::print::quoted;
use super::table::{Located, Table};
use super::{MAX_NODES, Placement, Problem, Scenario, ScenarioError, stem};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{Layout, LayoutError, MAX_NAME_BYTES, Member, Ring, Strategy};

pub(super) const KEYS: &[&str] = &["names", "ids", "lists", "omitted"];

/// The `[ring]` table of a scenario. It is empty if the checker may choose the ring.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RealRing {
    /// The name of each node, in the order of the members in the cluster's first layout.
    pub names: Vec<String>,
    /// The id of each node in the real cluster; empty if the ids ascend.
    pub ids: Vec<u64>,
    /// The only preference lists that the key can have, each with all nodes. A key without a suffix
    /// such as `~7` gets the first list. If there are no lists, `names` determines the ring.
    pub lists: Vec<Vec<u8>>,
    /// A lower bound on the number of placements that the real ring has, and this scenario lacks.
    pub omitted: usize,
}

impl RealRing {
    pub(super) fn new(names: Vec<String>, ids: Vec<u64>) -> RealRing {
        let ascends = ids.is_sorted_by(|before, after| before < after);
        RealRing { names, ids: if ascends { Vec::new() } else { ids }, ..RealRing::default() }
    }

    /// Parses `[ring]` for a cluster of `nodes` nodes. The table may be absent.
    pub(super) fn read(root: &Table<'_>, nodes: u8) -> Result<RealRing, ScenarioError> {
        let Some(table) = root.table("[ring]")? else { return Ok(RealRing::default()) };
        table.only(KEYS)?;
        let fail = |key, message: &str, help: &str| {
            Err(table.problem_with(key, Problem::new(message, help)))
        };
        let mut names = Vec::new();
        for value in table.array("names", "write `names = [\"a\", \"b\"]`")? {
            let name = root.source.text("a name", value)?.to_owned();
            if !(1..=MAX_NAME_BYTES).contains(&name.len()) || names.contains(&name) {
                let help = format!("give each node its own name of 1 to {MAX_NAME_BYTES} bytes");
                return fail("names", &format!("a node cannot be called {name:?}"), &help);
            }
            names.push(name);
        }
        if names.len() != usize::from(nodes) {
            let message = format!("names has {} values for {nodes} nodes", names.len());
            return fail("names", &message, "give one for each node");
        }
        let ids = numbers(table.array("ids", "write `ids = [2, 1]`")?);
        let Some(ids) = ids.filter(|ids| ids.is_empty() || ids.len() == names.len()) else {
            return fail("ids", "ids is not a number for each node", "write it as in `[2, 1]`");
        };
        let mut ring = RealRing::new(names, ids);
        let help = format!("write up to {MAX_LISTS} lists of all nodes, as in `[[0, 1], [1, 0]]`");
        for value in table.array("lists", &help)? {
            match preference_list(value, nodes) {
                Some(list) if ring.lists.len() < MAX_LISTS => ring.lists.push(list),
                _ => return fail("lists", "lists cannot be used", &help),
            }
        }
        let Ok(omitted) = u16::try_from(table.integer("omitted")?.unwrap_or(0)) else {
            return fail("omitted", "omitted is not a count", "write 0 to 65535");
        };
        Ok(RealRing { omitted: omitted.into(), ..ring })
    }

    /// The lines of `[ring]`, each with its comment.
    pub(super) fn lines(&self) -> Vec<(String, &'static str)> {
        let mut lines = Vec::new();
        if !self.names.is_empty() {
            let names = Vec::from_iter(self.names.iter().map(|name| quoted(name))).join(", ");
            lines.push((format!("names = [{names}]"), "of the nodes 0, 1, ..."));
        }
        if !self.ids.is_empty() {
            lines.push((format!("ids = {:?}", self.ids), "their order breaks ties on the ring"));
        }
        if !self.lists.is_empty() {
            lines.push((format!("lists = {:?}", self.lists), ""));
        }
        if self.omitted > 0 {
            lines.push((format!("omitted = {}", self.omitted), "placements of the whole cluster"));
        }
        lines
    }
}

fn numbers(values: &[Located<'_>]) -> Option<Vec<u64>> {
    let number = |value: &Located<'_>| {
        let integer = value.get_ref().as_integer()?;
        u64::from_str_radix(integer.as_str(), integer.radix()).ok()
    };
    values.iter().map(number).collect()
}

/// Reads a list that has each of the `nodes` nodes once.
fn preference_list(value: &Located<'_>, nodes: u8) -> Option<Vec<u8>> {
    let list = numbers(value.get_ref().as_array()?)?;
    let has_all = (0..nodes.into()).all(|node| list.contains(&node));
    let is_whole = nodes <= MAX_NODES && list.len() == usize::from(nodes) && has_all;
    is_whole.then(|| list.iter().map(|node| *node as u8).collect())
}

/// Fails if `scenario` has `lists` together with a part that needs a whole ring.
pub(super) fn check(root: &Table<'_>, scenario: &Scenario) -> Result<(), ScenarioError> {
    if scenario.placement.ring.lists.is_empty() || scenario.can_have_lists() {
        return Ok(());
    }
    let message = "lists is only for one key without [membership]";
    Err(root.problem_with("ring", Problem::new(message, "remove it from [ring]")))
}

impl Placement {
    /// Returns the first `count` members of the real cluster, with their real ids.
    pub(super) fn founders(&self, count: usize) -> Vec<Member> {
        let member = |node: usize| Member {
            id: NodeId(self.ring.ids.get(node).copied().unwrap_or(node as u64)),
            ..self.member(node as u64)
        };
        (0..count).map(member).collect()
    }
}

impl Scenario {
    pub(super) fn can_have_lists(&self) -> bool {
        self.keys().len() == 1 && self.membership.is_none()
    }

    /// Returns the layout that `[ring]` describes, or `None` if the scenario has no such table.
    pub fn real_layout(&self) -> Option<Result<Layout, LayoutError>> {
        if !self.placement.is_real() {
            return None;
        }
        if !self.placement.ring.lists.is_empty() {
            return Some(self.layout_of_lists());
        }
        let founders = self.placement.founders(self.founders().into());
        Some(Layout::numbered_in_order(self.cluster.strategy, self.cluster.n, founders))
    }

    /// Builds a layout with one partition for each entry of each list. A walk from the first
    /// partition of a list meets the nodes in the order of that list.
    fn layout_of_lists(&self) -> Result<Layout, LayoutError> {
        let entries = self.placement.ring.lists.iter().flatten();
        let mut owners = Vec::from_iter(entries.map(|node| NodeId((*node).into())));
        let partitions = owners.len() as u32;
        let strategy = match self.cluster.strategy {
            Strategy::EvenZones { .. } => Strategy::EvenZones { partitions },
            _ => Strategy::EqualPartitions { partitions },
        };
        let nodes = 0..u64::from(self.cluster.nodes);
        let members = Vec::from_iter(nodes.map(|node| self.placement.member(node)));
        let layout =
            |owners| Layout::with_owners(strategy, self.cluster.n, members.clone(), owners);
        let own_range = Ring::new(&layout(owners.clone())?).range_of(&self.unmoved_key());
        owners.rotate_right(own_range.0 as usize);
        layout(owners)
    }

    /// The first key, without the suffix that moves it to another placement.
    pub(super) fn unmoved_key(&self) -> Key {
        stem(self.keys()[0]).into()
    }

    /// Whether the checker may place the key in `range`. `[ring] lists` lie end to end, one range
    /// per entry. Only each list's first range is allowed: the others mix the owners of two lists.
    pub fn allows_range(&self, ring: &Ring, range: u32) -> bool {
        let nodes = u32::from(self.cluster.nodes);
        self.placement.ring.lists.is_empty()
            || range % nodes == ring.range_of(&self.unmoved_key()).0 % nodes
    }
}
