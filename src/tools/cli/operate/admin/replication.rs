//! `dynamo admin replication`: changes N, R and W of a running cluster.

use super::Admin;
use super::change::planned_layout;
use anyhow::{Result, bail};
use dynamo_protocol::membership::Step;
use dynamo_protocol::ring::{Layout, Replication};
use dynamo_transport::status::Digests;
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
        if planned == Some(wanted) {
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
        let old = self.asked(Digests::Layout)?.0.replication(before);
        Ok(old.filter(|old| *old != new).map(|old| [old, new]))
    }
}
