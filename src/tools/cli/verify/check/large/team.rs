//! Connects this process to the other worker processes of a distributed search.

use super::{Large, Workers};
use crate::{BAD_USAGE, is_interrupted, tell};
use anyhow::Context as _;
use dynamo_models::check::CheckError;
use dynamo_models::search::{SpillError, Team};
use dynamo_transport::encryption::{Role, Secrets};
use dynamo_workers::{Children, Hosts, WorkersKey};
use std::path::Path;
use std::time::{Duration, Instant};

impl Large {
    /// Returns the workers' key, which comes from all secrets in the file of `--secrets`.
    fn key(&self) -> anyhow::Result<Option<WorkersKey>> {
        let Some(file) = &self.secrets else { return Ok(None) };
        let secrets = Secrets::read(file)?;
        let all = secrets.of(Role::Member).chain(secrets.of(Role::Client));
        let lines = String::from_iter(all.map(|secret| secret.line()));
        Ok(Some(WorkersKey::of_secret(lines.as_bytes())))
    }

    pub(super) fn in_team<T>(
        &self,
        workers: &Workers,
        folder: &Path,
        time_limit: Option<Duration>,
        work: impl FnOnce(&mut dyn Team) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let (mut team, children) = match (workers, self.worker) {
            // Give the child processes this process's temporary folder. This process deletes it, so
            // even a killed child leaves no files behind.
            (Workers::Here(count), None) => {
                let spill = ["--spill".as_ref(), folder.as_os_str()];
                Children::start(*count, if self.spill.is_none() { &spill } else { &[] })?
            }
            (Workers::Here(_), Some(index)) => (Children::join(index)?, Children::default()),
            (Workers::Listed(file), index) => {
                let hosts = Hosts::read(file)?;
                let index =
                    index.context("say which line of the file this process is: --worker I")?;
                (hosts.join(index, self.key()?, &mut waiting())?, Children::default())
            }
        };
        let deadline = time_limit.and_then(|limit| Instant::now().checked_add(limit));
        team.set_deadline(deadline);
        let result = work(&mut team);
        let has_time = deadline.is_none_or(|deadline| Instant::now() < deadline);
        match &result {
            Ok(_) => team.finish(),
            // The connection to a worker was lost. Before the deadline, wait for the children to
            // learn whether one has failed. After the deadline, do not wait, because a frozen child
            // would never exit. Returning drops `children`, which kills them.
            Err(error)
                if has_time
                    && matches!(
                        error.downcast_ref(),
                        Some(CheckError::Spill(SpillError::Lost))
                    ) => {}
            Err(_) => return result,
        }
        let has_failed = children.wait().contains(&BAD_USAGE.into());
        anyhow::ensure!(!has_failed, "a worker has failed, and has said why");
        result
    }
}

/// Returns a callback for use while this worker waits for other workers. Every ten seconds it
/// prints which workers are missing. After Ctrl-C it returns an error.
fn waiting() -> impl FnMut(&str) -> anyhow::Result<()> {
    let mut told = Instant::now();
    move |whom| {
        anyhow::ensure!(!is_interrupted(), "interrupted while waiting for {whom}");
        if told.elapsed().as_secs() >= 10 {
            tell(format_args!("waiting for {whom}"));
            told = Instant::now();
        }
        Ok(())
    }
}
