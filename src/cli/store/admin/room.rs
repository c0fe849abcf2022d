//! Full disks in a layout change. A full node fetches no data and takes no hints, so the change waits for it.

use super::Admin;
use crate::store::motion::traffic;
use anyhow::{Result, bail};
use dynamo_node::wire::status::{Digests, Members};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, Ring};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long to wait for one member, so that a dead one delays the command only a little.
const PATIENCE: Duration = Duration::from_millis(500);

impl Admin {
    /// Refuses a change in which a member with a full disk must fetch data, or take hints.
    pub(super) fn check_room(&self, before: &Layout, after: &Layout) -> Result<()> {
        match advice(&self.full_members(before, after)?) {
            Some(advice) => bail!("the change could not end, because {advice}"),
            None => Ok(()),
        }
    }

    /// The names of the members whose full disks can hold up the change that is under way.
    pub(super) fn full_in_change(&self, members: &Members) -> Result<Vec<String>> {
        members.membership.change().map_or(Ok(Vec::new()), |it| {
            self.full_members(members.membership.current(), &it.layout)
        })
    }

    fn full_members(&self, before: &Layout, after: &Layout) -> Result<Vec<String>> {
        let is_resize = before.replication() != after.replication();
        let (old, new) = (Ring::new(before), Ring::new(after));
        let mut takers =
            BTreeSet::from_iter(traffic(&old, &new, is_resize).fetches.keys().map(|(_, to)| *to));
        let handoffs = awaited_handoffs(&old, &new);
        let asked = &takers | &handoffs.iter().map(|(_, owner)| *owner).collect();
        let mut full = Vec::new();
        for member in after.members().iter().filter(|it| asked.contains(&it.id)) {
            let Ok(address) = crate::store::connect::address(&member.address) else { continue };
            let status =
                self.sealing.examine(address, Digests::Nothing, self.timeout.min(PATIENCE))?;
            let Some(status) = status else { continue };
            let owners = status.members.iter().flat_map(|its| its.hints.keys().copied());
            takers.extend(owners.filter(|owner| handoffs.contains(&(member.id, *owner))));
            full.extend(status.is_disk_full().then_some(member));
        }
        Ok(full
            .into_iter()
            .filter(|it| takers.contains(&it.id))
            .map(|it| it.name.clone())
            .collect())
    }
}

/// Returns the pairs of a node that gains a range, and an owner that keeps it. The change waits for
/// hints from the first to the second.
fn awaited_handoffs(old: &Ring, new: &Ring) -> BTreeSet<(NodeId, NodeId)> {
    let mut pairs = BTreeSet::new();
    for position in old.starts().chain(new.starts()) {
        let [before, after] = [old, new].map(|ring| ring.preference_list_at(position).primaries());
        let (stay, gain): (Vec<NodeId>, Vec<NodeId>) =
            after.iter().partition(|it| before.contains(it));
        pairs.extend(gain.iter().flat_map(|keeper| stay.iter().map(|owner| (*keeper, *owner))));
    }
    pairs
}

pub(super) fn advice(full: &[String]) -> Option<String> {
    (!full.is_empty()).then(|| {
        format!(
            "the disk is full on {}; free space there, delete keys, or restart with a lower reserve-mib",
            full.join(" ")
        )
    })
}
