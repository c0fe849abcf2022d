//! Full disks in a layout change. A full node fetches no data, so the change waits for it.

use super::Admin;
use crate::store::motion::traffic;
use anyhow::{Result, bail};
use dynamo_node::wire::status::{Digests, Members};
use dynamo_protocol::ring::{Layout, Ring};
use std::time::Duration;

/// How long to wait for one member, so that a dead one delays the command only a little.
const PATIENCE: Duration = Duration::from_millis(500);

impl Admin {
    /// Refuses a change in which a member with a full disk must fetch data.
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
        let fetches = traffic(&Ring::new(before), &Ring::new(after), is_resize).fetches;
        let mut full = Vec::new();
        for member in after.members().iter().filter(|it| fetches.keys().any(|(_, to)| *to == it.id))
        {
            let Ok(address) = crate::store::connect::address(&member.address) else { continue };
            let status =
                self.sealing.examine(address, Digests::Nothing, self.timeout.min(PATIENCE))?;
            full.extend(status.filter(|it| it.is_disk_full()).map(|_| member.name.clone()));
        }
        Ok(full)
    }
}

pub(super) fn advice(full: &[String]) -> Option<String> {
    (!full.is_empty()).then(|| {
        format!(
            "the disk is full on {}; free space there, delete keys, or restart with a lower reserve-mib",
            full.join(" ")
        )
    })
}
