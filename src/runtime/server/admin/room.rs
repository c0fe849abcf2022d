//! Finds the members whose full disks would block a layout change. A node with a full disk fetches
//! no data and accepts no hints, so the change would wait for it.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::ring::{Layout, Ring};
use dynamo_transport::status::Status;
use std::collections::{BTreeMap, BTreeSet};

/// The status of each member that answers.
pub type Statuses = BTreeMap<NodeId, Status>;

/// Returns the members with a full disk that a change from the layout `before` to `after` would
/// wait for, because they would have to receive data.
pub fn full_in_plan(before: &Layout, after: &Layout, all: &Statuses) -> Vec<NodeId> {
    let is_resize = before.replication() != after.replication();
    let (old, new) = (Ring::new(before), Ring::new(after));
    let hints = |keeper: &NodeId| Some(&all.get(keeper)?.members.as_ref()?.hints);
    let keeps_hints =
        |keeper: &_, owner: &_| hints(keeper).is_some_and(|it| it.contains_key(owner));
    // A leaving node hands off all its hints, and may send some of them to every owner of the key.
    // So if it has hints, any owner may have to receive data.
    let leaver_has_hints = all.iter().any(|(node, its)| !after.has(*node) && its.hints > 0);
    let mut takers = BTreeSet::new();
    for position in old.starts().chain(new.starts()) {
        let [had, has] = [&old, &new].map(|ring| ring.preference_list_at(position).primaries());
        let (stay, gain): (Vec<NodeId>, Vec<NodeId>) = has.iter().partition(|it| had.contains(it));
        let takes = |owner: &NodeId| {
            (is_resize && had.len() > 1)
                || leaver_has_hints
                || gain.iter().any(|keeper| keeps_hints(keeper, owner))
        };
        takers.extend(stay.into_iter().filter(takes));
        takers.extend(gain);
    }
    full(all).filter(|node| takers.contains(node) || all[node].refilling).collect()
}

/// Returns the members with a full disk that can block the layout change in progress. That is every
/// such member that the change waits for, because any put can leave a hint for it.
pub fn full_in_change(known: &Membership, all: &Statuses) -> Vec<NodeId> {
    full(all).filter(|node| known.is_contested() || !known.down().contains(node)).collect()
}

fn full(all: &Statuses) -> impl Iterator<Item = NodeId> {
    all.iter().filter(|(_, status)| status.is_disk_full()).map(|(node, _)| *node)
}
