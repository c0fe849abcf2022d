//! `dynamo report`: the results of the checker and the simulator as tables.

use super::check::question::duration;
use super::check::{CheckArgs, Encoding, Interim, check_all};
use super::{cores, heed_interruptions, interruptible, is_interrupted, museum};
use crate::experiments::{self, Lab};
use crate::report::museum::Record;
use crate::report::suite::FOLDER;
use crate::report::{self, actors, commit, coverage, machine, verdicts, write};
use anyhow::Context as _;
use clap::{Args, ValueEnum};
use dynamo_models::search::Limits;
use indicatif::ProgressBar;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Write the results of the checker and the simulator as tables.
///
/// The folder gets a Markdown file for each part. `dynamo web` shows the results that are in the
/// repository, and plays every counterexample.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 everything is written, 2 a limit or Ctrl-C came first, 64 bad usage or input.

Examples:
  dynamo report --out /tmp/reports
  dynamo report museum --out /tmp/reports")]
pub(crate) struct ReportArgs {
    /// The parts of the report to write [default: all]
    #[arg(value_enum, value_name = "PART")]
    parts: Vec<PartName>,
    /// The folder to write to
    #[arg(long, value_name = "FOLDER")]
    out: PathBuf,
    /// Save the results of the `museum` part (known bugs) in this folder, and reuse results that
    /// are already there
    #[arg(long, value_name = "FOLDER")]
    resume: Option<PathBuf>,
    /// The scenarios of the suite: a folder, or one file
    #[arg(long, value_name = "FOLDER|FILE", default_value = FOLDER)]
    scenarios: PathBuf,
    /// Stop the search of a scenario after about this many states
    #[arg(long, value_name = "N")]
    max_states: Option<u64>,
    /// Stop the search of a scenario after this time, as in 30s, 5m or 1h
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum PartName {
    /// Known bugs of stores like Dynamo
    Museum,
    /// The verdicts of all scenarios
    Suite,
    /// How often each kind of action occurs in the scenarios
    Coverage,
    /// A comparison of Stateright's actor model with this project's cluster model
    Actors,
    /// The figures of earlier papers and reports, reproduced by simulation
    Seeds,
}

pub(crate) fn run(args: ReportArgs) -> anyhow::Result<ExitCode> {
    heed_interruptions()?;
    for folder in [Some(&args.out), args.resume.as_ref()].into_iter().flatten() {
        let failed = || format!("cannot make {}", folder.display());
        std::fs::create_dir_all(folder).with_context(failed)?;
    }
    let is_whole = checked(&args)?;
    if args.has(PartName::Seeds) {
        earlier_work(&args.out)?;
    }
    if is_interrupted() {
        eprintln!("interrupted: not everything is written");
    }
    Ok(if is_whole && !is_interrupted() { ExitCode::SUCCESS } else { 2.into() })
}

/// Runs the report parts that need the model checker, and writes their files, unless Ctrl-C comes
/// first. Returns false if a limit stopped the search of a scenario or of a museum bug.
fn checked(args: &ReportArgs) -> anyhow::Result<bool> {
    let started = Instant::now();
    let limits = Limits { states: args.max_states, time: args.timeout, ..interruptible() };
    let checks = CheckArgs::of(args.scenarios.clone(), limits);
    let scenarios =
        if [PartName::Suite, PartName::Coverage, PartName::Actors].iter().any(|it| args.has(*it)) {
            checks.scenarios()?
        } else {
            Vec::new()
        };
    let reports = check_all(&scenarios, &checks, &Interim::default(), &mut |_, _| Ok(()))?;
    let mut is_whole = reports.iter().all(|(_, report)| report.limited_by().is_none());
    let mut pages = Vec::new();
    if args.has(PartName::Suite) {
        pages.push(("suite.md", verdicts::page(&args.scenarios, &reports)));
    }
    if args.has(PartName::Coverage) {
        pages.push(("coverage.md", coverage::page(&reports)));
    }
    if args.has(PartName::Actors) {
        let time = args.timeout.unwrap_or(actors::TIME);
        let checks = CheckArgs::of(args.scenarios.clone(), Limits { time: Some(time), ..limits });
        let as_actors = check_all(
            &scenarios,
            &checks.encoded(Encoding::Actor),
            &Interim::default(),
            &mut |_, _| Ok(()),
        )?;
        pages.push(("actors.md", actors::page(&as_actors, &reports, time)));
    }
    if args.has(PartName::Museum) && !is_interrupted() {
        let kept = args.resume.as_ref().map(|folder| folder.join("museum.jsonl"));
        let exhibits = museum::asked(&[])?;
        let records = museum::gather(&exhibits, limits, kept.as_deref(), &mut |_| Ok(()))?;
        is_whole &= !records.iter().any(Record::is_inconclusive);
        pages.push(("museum.md", report::museum::page(&records)));
    }
    let made = made(started);
    for (file, page) in pages.iter().filter(|_| !is_interrupted()) {
        write(&args.out, file, &page.replace("{made}", &made))?;
    }
    Ok(is_whole)
}

/// Reproduces the figures of earlier papers by simulation, and writes them as a report page. Writes
/// nothing if Ctrl-C stops the simulation.
fn earlier_work(folder: &Path) -> anyhow::Result<()> {
    let started = Instant::now();
    let spinner = ProgressBar::new_spinner();
    let goes_on = |what: &str| {
        spinner.set_message(what.to_owned());
        spinner.tick();
        !is_interrupted()
    };
    let figures = experiments::figures(&Lab::new(cores(), &goes_on));
    spinner.finish_and_clear();
    match figures {
        Err(_) if is_interrupted() => Ok(()),
        figures => experiments::put_down(&figures?, folder, &made(started)),
    }
}

/// Returns the report's footer, which names the command, the commit, the machine and the run time.
fn made(started: Instant) -> String {
    let commit = commit().map_or(String::new(), |commit| format!(" Commit {commit}."));
    let (seconds, version) = (started.elapsed().as_secs(), env!("CARGO_PKG_VERSION"));
    format!(
        "Made by `dynamo report` of version {version}.{commit} Machine: {}. {seconds} s.",
        machine()
    )
}

impl ReportArgs {
    fn has(&self, part: PartName) -> bool {
        self.parts.is_empty() || self.parts.contains(&part)
    }
}
