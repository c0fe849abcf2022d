//! Reads the key `down` of `[faults]`, which gives a count, some nodes or a zone.

use super::down::KEY;
use super::limits::between;
use super::node_names::node_called;
use super::spelling::plain;
use super::table::Table;
use super::{Down, MAX_NODES, Placement, Problem, Scenario, ScenarioError, large};
use dynamo_protocol::names::unknown;

/// Marks the `named` nodes as down. If the cluster has more nodes than the search may have, this
/// also reduces it to a smaller cluster that represents it (see `large.rs`).
pub(crate) fn take_down(scenario: &mut Scenario, named: &[usize]) -> Result<(), Problem> {
    if scenario.cluster.nodes > scenario.spelling.sample_size.unwrap_or(MAX_NODES) {
        large::reduce_from(scenario, named)?;
    } else if !named.is_empty() {
        scenario.faults.down = Down::named(&Vec::from_iter(named.iter().map(|node| *node as u8)));
    }
    Down::check(scenario)
}

/// Returns the numbers of the nodes in the zone `name`, or else the number of the node with that
/// name. Only the first `members` nodes count.
pub(crate) fn nodes_called(
    placement: &Placement,
    members: usize,
    name: &str,
) -> Result<Vec<usize>, Problem> {
    let zones = placement.zones.get(..members).unwrap_or_default();
    let names = placement.ring.names.get(..members).unwrap_or_default();
    let has = |all: &[String]| all.iter().any(|known| known == name);
    if is_zone(placement, name) && (has(zones) || !has(names)) {
        return nodes_of_zone(zones, name);
    }
    match node_called(names, name)? {
        Some(node) => Ok(vec![node]),
        None if zones.is_empty() && !names.is_empty() => {
            Err(unknown("node", name, &Vec::from_iter(names.iter().map(String::as_str))))
        }
        None => nodes_of_zone(zones, name),
    }
}

/// Returns the numbers of the nodes in the zone `name`. `zones` gives the zone of each node. Unless
/// a zone has exactly that name, the comparison ignores differences such as upper and lower case.
fn nodes_of_zone(zones: &[String], name: &str) -> Result<Vec<usize>, Problem> {
    let mut known = Vec::from_iter(zones.iter().map(String::as_str).filter(|it| !it.is_empty()));
    known.sort_unstable();
    known.dedup();
    if known.contains(&name) {
        known = vec![name];
    }
    match Vec::from_iter(known.iter().filter(|it| plain(it) == plain(name)))[..] {
        [zone] => Ok((0..).zip(zones).filter(|it| it.1 == zone).map(|it| it.0).collect()),
        [] if known.is_empty() => Err(Problem::new(
            format!("down is `{name}`, but the nodes have no zones"),
            "give them zones, or write how many are down",
        )),
        [] => Err(unknown("zone", name, &known)),
        _ => Err(Problem::new(format!("several zones are spelled like `{name}`"), "rename one")),
    }
}

pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let (mut table, mut key, mut named) = (root.required_table("[cluster]")?, "nodes", Vec::new());
    if let Some(faults) = root.table("[faults]")? {
        let most = scenario.founders().min(MAX_NODES) - 1;
        let text = faults.get(KEY).and_then(|value| value.get_ref().as_str());
        let quoted_count = text.filter(|text| !is_name(&scenario.placement, text)).map(str::parse);
        if faults.get(KEY).is_some_and(|it| it.get_ref().is_integer()) {
            scenario.faults.down = Down::any(faults.bounded(KEY, 0, most)?.unwrap_or(0));
        } else if let Some(Ok(count)) = quoted_count {
            between(KEY, count, 0, most.into()).map_err(|it| faults.problem_with(KEY, it))?;
            scenario.faults.down = Down::any(count as u8);
        } else {
            named = read_names(&faults, scenario)?;
        }
        if scenario.cluster.nodes <= MAX_NODES {
            (table, key) = (faults, KEY);
        }
    }
    take_down(scenario, &named).map_err(|it| table.problem_with(key, it))
}

fn is_zone(placement: &Placement, name: &str) -> bool {
    placement.zones.iter().any(|zone| !zone.is_empty() && plain(zone) == plain(name))
}

/// Whether a zone or a node is called `name`. If so, the string `name` in `down` means that zone or
/// node, even if it looks like a number. Some providers call their zones 1, 2 and 3.
fn is_name(placement: &Placement, name: &str) -> bool {
    is_zone(placement, name) || node_called(&placement.ring.names, name) != Ok(None)
}

fn read_names(table: &Table<'_>, scenario: &Scenario) -> Result<Vec<usize>, ScenarioError> {
    let fail = |problem| table.problem_with(KEY, problem);
    let help =
        "write how many, as in `down = 2`, or which, as in `down = [0, 2]` or `down = \"east\"`";
    let placement = &scenario.placement;
    let members = match &scenario.membership {
        Some(membership) => membership.founders.into(),
        None => large::unreduced_count(scenario),
    };
    if let Some(name) = table.get(KEY).and_then(|value| value.get_ref().as_str()) {
        return nodes_called(placement, members, name).map_err(fail);
    }
    let mut named = Vec::new();
    for item in table.array(KEY, help)? {
        let name = item.get_ref().as_str();
        let number = item.get_ref().as_integer().map(|it| it.as_str());
        let node_name = name.filter(|name| !is_name(placement, name)).map(plain);
        let number = number.or(node_name.as_deref().map(super::steps::node_number));
        let nodes = match (number.and_then(|it| it.parse().ok()), name) {
            (Some(node), _) => {
                between("a node of down", node, 0, members as i64 - 1).map_err(fail)?;
                vec![node as usize]
            }
            (None, Some(name)) => nodes_called(placement, members, name).map_err(fail)?,
            (None, None) => return Err(fail(Problem::new("an item of down is not a node", help))),
        };
        if let Some(node) = nodes.iter().find(|it| named.contains(*it)) {
            let name = placement.member(*node as u64).name;
            return Err(fail(Problem::new(format!("down names {name} twice"), "name it once")));
        }
        named.extend(nodes);
    }
    Ok(named)
}
