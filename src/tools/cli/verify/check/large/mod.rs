//! `--spill` and `--workers`: searches that store their states on disk. Such a search is shared
//! among threads, or among processes on many machines.

#[cfg(feature = "workers")]
mod team;

use super::progress::Meters;
use super::setups::StuckSetup;
use super::{CheckArgs, Interim, OnReport, status};
use crate::report::suite::{Checked, Named};
use crate::verify::INCONCLUSIVE;
use crate::{BAD_USAGE, say_error, tell};
use anyhow::Context as _;
use clap::Args;
use dynamo_models::check::{Check, CheckError, Report, SearchFolder};
use dynamo_models::search::{MOST_WORKERS, SpillError, Stopped, Team};
use std::io::ErrorKind::StorageFull;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(Args, Default)]
#[group(id = "Large", multiple = true, conflicts_with_all = ["checkpoint", "encoding", "engine", "jobs"])]
pub(super) struct Large {
    /// Keep the visited states on disk, in this folder. Run the same command again to resume
    #[arg(long, visible_alias = "resume", value_name = "FOLDER")]
    pub(super) spill: Option<PathBuf>,
    /// Split each search among N processes on this machine, or among the workers listed in
    /// HOSTFILE, one `HOST[:PORT]` per line. Needs a build with `--features workers`
    #[arg(long, value_name = "N|HOSTFILE", value_parser = Workers::parse, conflicts_with = "threads")]
    workers: Option<Workers>,
    /// The number of this worker's line in HOSTFILE, counted from 0. Worker 0 prints the result
    #[arg(long, value_name = "I", requires = "workers")]
    worker: Option<usize>,
    /// A file of `dynamo secrets`, the same for all workers. They need one unless all are on loopback
    #[arg(long, value_name = "FILE", requires = "worker")]
    secrets: Option<PathBuf>,
}

#[derive(Clone)]
#[allow(dead_code, reason = "only the module `team` reads the path")]
enum Workers {
    Here(usize),
    Listed(PathBuf),
}

impl Workers {
    fn parse(text: &str) -> Result<Workers, String> {
        match text.parse() {
            Ok(count @ 1..=MOST_WORKERS) => Ok(Workers::Here(count)),
            Ok(_) => Err(format!("use 1 to {MOST_WORKERS} workers")),
            Err(_) => Ok(Workers::Listed(text.into())),
        }
    }
}

impl Large {
    pub(super) fn is_asked(&self) -> bool {
        self.spill.is_some() || self.workers.is_some()
    }

    /// Returns the number of worker processes that share this machine's memory. For workers from a
    /// host file it returns 1, because this process does not know where they run.
    pub(super) fn processes_here(&self) -> u64 {
        if let Some(Workers::Here(count)) = self.workers { count as u64 } else { 1 }
    }

    /// Whether this process is a worker that prints no result. Only worker 0 prints the result.
    pub(super) fn is_silent(&self) -> bool {
        self.worker.is_some_and(|index| index > 0)
    }

    /// Handles the error of a search, and chooses the exit code. A lost worker, a full disk or
    /// Ctrl-C makes the result inconclusive. Any other error counts as bad input. Only worker 0
    /// prints JSON, so the other workers print their errors on standard error.
    pub(super) fn failed(&self, error: anyhow::Error, json: bool) -> anyhow::Result<ExitCode> {
        let again = match &self.spill {
            Some(_) => "the same command continues the search",
            None => "with --spill FOLDER the same command would continue",
        };
        let is_child = matches!(self.workers, Some(Workers::Here(_))) && self.is_silent();
        let (code, text) = match error.downcast_ref() {
            Some(CheckError::Spill(SpillError::Lost)) if is_child => return Ok(INCONCLUSIVE.into()),
            Some(CheckError::Spill(SpillError::Lost)) => {
                (INCONCLUSIVE, format!("{error:#}; unless that worker names an error, {again}"))
            }
            Some(CheckError::Spill(SpillError::Io { error: why, .. }))
                if why.kind() == StorageFull =>
            {
                (INCONCLUSIVE, format!("{error:#}; after you have made room, {again}"))
            }
            _ if self.is_asked() && super::is_interrupted() => (INCONCLUSIVE, format!("{error:#}")),
            _ if self.is_silent() => (BAD_USAGE, format!("{error:#}")),
            _ => return Err(error),
        };
        match self.worker.filter(|_| self.is_silent()) {
            Some(index) => tell(format_args!("worker {index}: {text}")),
            None if json => say_error(&anyhow::anyhow!(text))?,
            None => tell(format_args!("inconclusive: {text}")),
        }
        Ok(code.into())
    }

    /// Checks the scenarios one at a time. All workers share the search of each scenario.
    pub(super) fn check_all<'a>(
        &self,
        scenarios: &'a [Named],
        args: &CheckArgs,
        interim: &Interim,
        tell: &mut OnReport,
    ) -> anyhow::Result<Vec<Checked<'a>>> {
        let temporary;
        let folder = match &self.spill {
            Some(folder) => folder,
            None => {
                temporary = SearchFolder::new_in(&super::engine::overflow_folder())
                    .context("cannot make a temporary folder: name one with --spill")?;
                temporary.path()
            }
        };
        let mut check = |mut team: Option<&mut dyn Team>| {
            let meters =
                if self.is_silent() { Meters::none() } else { Meters::new(scenarios.len()) };
            let mut reports = Vec::new();
            for (index, named) in scenarios.iter().enumerate() {
                let meter = meters.start(&named.name);
                let mut check = args.configure(Check::new(&named.scenario)).on_disk(folder);
                if let Some(team) = &mut team {
                    check = check.team(*team);
                }
                let check = args.for_suite(args.with_effort(check), named, scenarios.len());
                let check = check.progress(|progress| meter.show(progress));
                let which = (named, scenarios.len());
                let report = status::during(check, Check::run, args, which, &meters, interim);
                meter.finish();
                if let Err(error) = &report
                    && let Some(stuck) = StuckSetup::behind(error, args, named)
                {
                    interim.stuck.lock().expect("no thread panics here").insert(index, stuck);
                    if args.fail_fast {
                        break;
                    }
                    continue;
                }
                let report: Report = report.with_context(|| named.name.clone())?;
                meters.hidden(|| tell(named, &report))?;
                // Decide from the report whether Ctrl-C stopped the search. All workers have the
                // same report, but the signal may not have reached all of them yet.
                let is_last = report.passes().any(|it| it.stopped == Some(Stopped::Interrupted));
                reports.push((named, report));
                if is_last {
                    break;
                }
            }
            Ok(reports)
        };
        match &self.workers {
            None => check(None),
            Some(workers) => {
                let limit = args.timeout.map(|each| each.saturating_mul(scenarios.len() as u32));
                self.in_team(workers, folder, limit, |team| check(Some(team)))
            }
        }
    }
}

#[cfg(not(feature = "workers"))]
impl Large {
    fn in_team<T>(
        &self,
        _: &Workers,
        _: &std::path::Path,
        _: Option<std::time::Duration>,
        _: impl FnOnce(&mut dyn Team) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        anyhow::bail!(
            "this build has no --workers: build with `cargo build --release --features workers`, or use \
             --spill FOLDER, which takes all cores of this machine"
        )
    }
}
