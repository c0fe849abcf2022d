//! Checks whether a layout change can finish. It asks the members for their status, because a full
//! disk or a dead node can block the change.

use super::Admin;
use anyhow::{Result, bail};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::inspect::suffice;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::ring::{Layout, Replication, Ring};
use dynamo_protocol::settings::Settings;
use dynamo_server::admin::room::{Statuses, full_in_change, full_in_plan};
use dynamo_transport::status::{Digests, Members, Status};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// How long to wait for one member, so that a dead one delays the command only a little.
const PATIENCE: Duration = Duration::from_millis(500);

impl Admin {
    /// Fails if the change from the membership `known` to the layout `after` could get stuck. That
    /// is the case if a member with a full disk would have to fetch data or accept hints. Unless
    /// `is_forced` is true, it also fails if so many nodes do not answer that the change could
    /// neither finish nor be aborted.
    pub(super) fn check_can_end(
        &self,
        known: &Membership,
        after: &Layout,
        is_forced: bool,
    ) -> Result<()> {
        let layouts = [known.current(), after];
        let all = self.statuses(layouts, self.timeout.min(PATIENCE))?;
        if let Some(advice) = advice(&names(layouts, full_in_plan(layouts[0], after, &all))) {
            bail!("the change could not end, because {advice}");
        }
        let quorums = self.asked(Digests::Layout)?.0.replication(layouts[0]);
        let Some(Replication { n, r, w }) = quorums.filter(|_| !is_forced) else { return Ok(()) };
        let proposed = known.propose(after.clone());
        let needed = |all: &Statuses| {
            let silent = proposed.members().map(|it| it.id).filter(|it| !all.contains_key(it));
            let (members, joiners): (Vec<_>, Vec<_>) = silent.partition(|it| layouts[0].has(*it));
            let without = members.iter().fold(proposed.clone(), |it, node| it.declare_down(*node));
            // If a member does not answer, the change cannot be aborted, because an abort needs
            // every member. So it must be able to finish with the silent members declared down. A
            // silent joining node prevents that, because it cannot be declared down yet.
            let can_end = joiners.is_empty()
                && suffice(&Settings::new(n, r, w), &without, &Ring::new(layouts[0]));
            (!can_end && !members.is_empty())
                .then(|| names(layouts, [members, joiners].concat()).join(" "))
        };
        if needed(&all).is_some()
            && let Some(silent) = needed(&self.statuses(layouts, self.timeout)?)
        {
            bail!(
                "the change could neither end nor be aborted: there is no answer from {silent}, and with R={r} \
                 W={w} `dynamo admin down` cannot skip that much; start {silent} again, on an empty \
                 data folder if need be, or add --force"
            );
        }
        Ok(())
    }

    /// The names of the members whose full disks can hold up the change that is under way.
    pub(super) fn full_in_change(&self, members: &Members) -> Result<Vec<String>> {
        let known = &members.membership;
        let Some(change) = known.change() else { return Ok(Vec::new()) };
        let layouts = [known.current(), &change.layout];
        Ok(names(
            layouts,
            full_in_change(known, &self.statuses(layouts, self.timeout.min(PATIENCE))?),
        ))
    }

    /// Fetches the status of every member of the two `layouts`, and waits up to `patience` for each
    /// answer. The result omits members that do not answer.
    fn statuses(&self, layouts: [&Layout; 2], patience: Duration) -> Result<Statuses> {
        let members = layouts.into_iter().flat_map(Layout::members);
        let members = BTreeMap::from_iter(members.map(|it| (it.id, it)));
        let (status, known) = self.asked(Digests::Layout)?;
        let moved = status.moved(self.node);
        let mut all = Statuses::new();
        for (id, member) in &members {
            // If a member has moved, do not try its old address from the current layout. This
            // cluster may have been restored from a backup, and a node of the original cluster may
            // still answer there with the same ids.
            let is_old = layouts[0]
                .members()
                .iter()
                .any(|it| (it.id, &it.address) == (*id, &member.address));
            let listed = member.address.parse().ok().filter(|it: &SocketAddr| it.port() != 0);
            let listed = listed.filter(|_| !is_old || !moved.contains_key(id));
            let is_it = |it: &Status| super::is_of(it, known.membership.cluster(), *id);
            for address in moved.get(id).copied().into_iter().chain(listed) {
                if let Some(status) =
                    self.sealing.examine(address, Digests::Nothing, patience)?.filter(is_it)
                {
                    all.insert(*id, status);
                    break;
                }
            }
        }
        Ok(all)
    }
}

fn names(layouts: [&Layout; 2], nodes: Vec<NodeId>) -> Vec<String> {
    let member = |id| layouts.into_iter().flat_map(Layout::members).find(|it| it.id == id);
    nodes.into_iter().filter_map(member).map(|it| it.name.clone()).collect()
}

pub(super) fn advice(full: &[String]) -> Option<String> {
    (!full.is_empty()).then(|| {
        format!(
            "the disk is full on {}; free space there, delete keys, or restart with a lower reserve-mib (if its log says so, the node lacks memory instead)",
            full.join(" ")
        )
    })
}
