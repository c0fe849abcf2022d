//! `dynamo admin replication`: changes N, R and W of a running cluster.

use super::Admin;
use super::change::planned_layout;
use anyhow::{Context, Result, bail};
use dynamo_protocol::membership::Step;
use dynamo_protocol::ring::{Layout, Member, Replication};
use dynamo_transport::status::{Digests, Members};
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Every owner fetches its keys from all other owners before gets use the new R. The files of the nodes keep
the N, R and W of the cluster's first start.

Examples:
  dynamo admin replication --n 5 --r 3 --w 3 && dynamo admin plan
  dynamo admin replication --n 3 --r 1 --w 3")]
pub(super) struct ReplicationArgs {
    /// Replicas of a key (the replication factor)
    #[arg(long)]
    n: u8,
    /// Replicas that a get waits for
    #[arg(long)]
    r: u8,
    /// Replicas that a put waits for
    #[arg(long)]
    w: u8,
}

impl Admin {
    pub(super) fn replicate(
        &self,
        ReplicationArgs { n, r, w }: ReplicationArgs,
    ) -> Result<ExitCode> {
        let (status, members) = self.asked(Digests::Layout)?;
        let planned = status.replication(&planned_layout(&members)?);
        let wanted = Replication { n, r, w };
        if planned.with_context(|| too_old(&members.me))? == wanted {
            bail!("the cluster or its plan has {wanted} already; see `dynamo admin status`");
        }
        self.stage(Step::Replication(wanted))
    }

    /// Returns the old and the new values of N, R and W; `None` if both layouts have the same
    /// values.
    pub(super) fn resize(
        &self,
        before: &Layout,
        after: &Layout,
    ) -> Result<Option<[Replication; 2]>> {
        let Some(new) = after.replication() else { return Ok(None) };
        let (status, members) = self.asked(Digests::Layout)?;
        let old = status.replication(before).with_context(|| too_old(&members.me))?;
        Ok((old != new).then_some([old, new]))
    }

    /// Refuses a plan that sets N, R and W if some member runs a release too old to decode that
    /// plan. Otherwise the layout change would wait for that member forever. The first time that a
    /// cluster changes N, R or W, the plan is also refused if a current member does not answer.
    pub(super) fn check_versions(&self, members: &Members, after: &Layout) -> Result<()> {
        if after.replication().is_none() {
            return Ok(());
        }
        let before = members.membership.current();
        let joiners = after.members().iter().filter(|member| !before.has(member.id));
        for member in before.members().iter().chain(joiners) {
            match self.examine_member_for(member, Digests::Layout)? {
                Some(status) if status.replication(after).is_none() => bail!(too_old(member)),
                None if before.replication().is_none() && before.has(member.id) => bail!(
                    "{} does not answer, and may be of a version that cannot change N, R or W; start it, or \
                     remove or replace it in a plan of its own",
                    member.name
                ),
                _ => {}
            }
        }
        Ok(())
    }
}

fn too_old(member: &Member) -> String {
    format!("{} runs a version that cannot change N, R or W; upgrade it first", member.name)
}
