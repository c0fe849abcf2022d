//! The subcommands that need the Cargo feature `verify`: checker, museum, simulator, reports, and
//! tests of real nodes.

mod audit;
mod check;
mod colour;
mod columns;
mod effort;
mod explore;
mod findings;
mod incident;
mod measure;
mod members;
mod merge;
mod museum;
mod pbs;
mod promises;
mod prove;
mod refinement;
mod replay;
mod report;
mod scenarios;
mod shards;
mod simulate;
mod theorems;
mod torture;
mod trace;
mod web;

use super::{INTERRUPTED, heed_interruptions, is_interrupted};
use super::{fail, say, tell, write};
use crate::settings::SettingFlags;
use clap::Subcommand;
use dynamo_models::search::{Limits, ProcessMemory};
use std::num::NonZeroUsize;
use std::path::Path;
use std::process::ExitCode;

/// Subcommands that search for counterexamples or run simulations.
#[derive(Subcommand)]
#[allow(clippy::large_enum_variant)] // There is one in a process.
pub(super) enum Ask {
    Check(Box<check::CheckArgs>),
    Explore(explore::ExploreArgs),
    Promises(promises::PromisesArgs),
    Trace(trace::TraceArgs),
    Web(web::WebArgs),
    Theorems(theorems::TheoremsArgs),
    Prove(prove::ProveArgs),
    Museum(museum::MuseumArgs),
    Report(report::ReportArgs),
    Pbs(pbs::PbsArgs),
    Simulate(simulate::SimulateArgs),
    Merge(merge::MergeArgs),
}

impl Ask {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self {
            Ask::Web(args) => web::run(args),
            Ask::Check(args) => check::run(*args),
            Ask::Promises(args) => promises::run(args),
            Ask::Prove(args) => prove::run(args),
            Ask::Trace(args) => trace::or_stored_steps(trace::run(args)),
            Ask::Explore(args) => trace::or_stored_steps(explore::run(args)),
            Ask::Theorems(args) => theorems::run(args),
            Ask::Museum(args) => museum::run(args),
            Ask::Report(args) => report::run(args),
            Ask::Pbs(args) => pbs::run(args),
            Ask::Simulate(args) => simulate::run(args),
            Ask::Merge(args) => merge::run(args),
        }
    }
}

/// Subcommands that test real node processes.
#[derive(Subcommand)]
pub(super) enum Test {
    Replay(replay::ReplayArgs),
    Torture(torture::TortureArgs),
    Measure(measure::MeasureArgs),
    Audit(audit::AuditArgs),
    /// Run a node that `dynamo replay` controls one step at a time
    #[command(hide = true)]
    SteppedNode,
}

impl Test {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self {
            Test::Replay(args) => replay::run(args),
            Test::Torture(args) => torture::run(args),
            Test::Measure(args) => measure::run(args),
            Test::Audit(args) => audit::run(args),
            Test::SteppedNode => {
                dynamo_testbed::replay::process::run(crate::program::protocol())?;
                Ok(ExitCode::SUCCESS)
            }
        }
    }
}

/// The exit code of an inconclusive check: a limit or Ctrl-C stopped it, or a part could not be
/// checked.
const INCONCLUSIVE: u8 = 2;

/// Returns the exit code of a check: 1 if it found a violation, otherwise 2 if it is incomplete,
/// otherwise 0.
fn judged(is_wrong: bool, is_whole: bool) -> ExitCode {
    match (is_wrong, is_whole) {
        (true, _) => ExitCode::FAILURE,
        (false, false) => INCONCLUSIVE.into(),
        (false, true) => ExitCode::SUCCESS,
    }
}

/// Returns limits that stop a search when the user presses Ctrl-C, or when it reaches the default
/// memory limit.
fn interruptible() -> Limits {
    let process = ProcessMemory::by_default();
    Limits { stop: Some(&INTERRUPTED), process, ..Limits::default() }
}

fn cores() -> NonZeroUsize {
    std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN)
}

/// The maximum size of a trace file or result file that a command reads, in bytes.
const MAX_TEXT_BYTES: u64 = 256 << 20;

fn read(file: &Path) -> anyhow::Result<String> {
    dynamo_text_files::read(file, MAX_TEXT_BYTES)
}

impl SettingFlags {
    fn keys(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.0.keys().copied()
    }

    /// Formats the flags that the user gave, each preceded by a space.
    fn words(&self) -> String {
        self.0.iter().map(|(key, value)| format!(" --{key} {value}")).collect()
    }
}
