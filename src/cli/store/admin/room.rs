//! Asks the members whether full disks hold up a layout change.

use super::Admin;
use anyhow::{Result, bail};
use dynamo_node::wire::status::{Digests, Members};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::Layout;
use dynamo_shell::admin::room::{Statuses, full_in_change, full_in_plan};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long to wait for one member, so that a dead one delays the command only a little.
const PATIENCE: Duration = Duration::from_millis(500);

impl Admin {
    /// Refuses a change in which a member with a full disk must fetch data, or take hints.
    pub(super) fn check_room(&self, before: &Layout, after: &Layout) -> Result<()> {
        match advice(&self.names([before, after], |all| full_in_plan(before, after, all))?) {
            Some(advice) => bail!("the change could not end, because {advice}"),
            None => Ok(()),
        }
    }

    /// The names of the members whose full disks can hold up the change that is under way.
    pub(super) fn full_in_change(&self, members: &Members) -> Result<Vec<String>> {
        let known = &members.membership;
        let Some(change) = known.change() else { return Ok(Vec::new()) };
        self.names([known.current(), &change.layout], |all| full_in_change(known, all))
    }

    /// Asks the members of both `layouts`, and returns the names of those that `select` picks.
    fn names(
        &self,
        layouts: [&Layout; 2],
        select: impl Fn(&Statuses) -> Vec<NodeId>,
    ) -> Result<Vec<String>> {
        let members = layouts.into_iter().flat_map(Layout::members);
        let members = BTreeMap::from_iter(members.map(|it| (it.id, it)));
        let moved = self.asked(Digests::Layout)?.0.moved(self.node);
        let mut all = Statuses::new();
        for (id, member) in &members {
            let listed = crate::store::connect::address(&member.address).ok();
            let Some(address) = moved.get(id).copied().or(listed) else { continue };
            let status =
                self.sealing.examine(address, Digests::Nothing, self.timeout.min(PATIENCE))?;
            let status = status.filter(|it| it.members.as_ref().is_some_and(|it| it.me.id == *id));
            all.extend(status.map(|status| (*id, status)));
        }
        Ok(select(&all).iter().map(|id| members[id].name.clone()).collect())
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
