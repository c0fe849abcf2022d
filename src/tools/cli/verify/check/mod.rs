//! `dynamo check`: explores scenarios and prints the verdicts.

mod advice;
mod answer;
pub(super) mod commands;
mod delays;
mod details;
mod engine;
mod generated;
mod interim;
mod json;
mod large;
mod limits;
mod outcomes;
mod pace;
mod parallel;
pub(super) mod progress;
pub(super) mod question;
mod refinement;
mod reservations;
mod saved_runs;
mod searches;
mod setups;
mod status;
mod storage;
mod summary;
mod surprises;
mod table;
mod why;

pub(super) use advice::WithArg;
pub(super) use delays::DelaysArg;
pub(super) use engine::{Encoding, EngineArgs};
pub(super) use interim::Interim;
pub(super) use json::merged;
pub(super) use parallel::check_all;

use super::colour::say_findings;
use super::effort::quick_time;
use super::shards;
use super::{cores, heed_interruptions, interruptible, is_interrupted, judged, say, scenarios};
use crate::report::coverage;
use crate::report::suite::{Checked, FOLDER, Named};
use anyhow::Context as _;
use clap::Args;
use dynamo_models::check::{Check, Outcome, Report, ReportPrinter};
use dynamo_models::scenario::{Scenario, Switch, Tier};
use dynamo_models::search::{Limits, ProcessMemory};
use dynamo_simulator::Shard;
use generated::Tried;
use large::Large;
use question::Question;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use surprises::Surprises;

/// Check whether a cluster's properties hold in every possible run.
///
/// Without arguments it checks the suite: small scenarios, most explored exhaustively. Then it
/// tests larger, generated scenarios with random runs; the name `generated` selects only these.
/// With --n, or with --config and a node's file, it checks a cluster of your own with two clients.
/// One client writes a key and reads it. The other reads the key twice, each time from a different
/// node. With --property no-lost-write, both clients write. A property either holds in every run
/// within the printed bounds, or is refuted by a counterexample.
///
/// The settings have the same defaults as in `dynamo cluster`. A property that --property names is
/// expected to hold. If neither a flag nor a file expects anything, no-lost-write and converges are.
#[derive(Args, Default)]
#[command(after_help = "\
Exit codes: 0 every verdict is as expected, 1 one is not, 2 inconclusive (a limit or Ctrl-C came \
first), 64 bad usage or input.

Examples:
  dynamo check --fail-fast
  dynamo check --n 3 --r 2 --w 2 --faults crashes=1 --quick
  dynamo check hints --table --encoding actor")]
pub(crate) struct CheckArgs {
    /// The scenarios to check: files, folders, or built-in scenarios and topics, given as NAME or
    /// TOPIC/NAME [default: the whole suite]
    #[arg(value_name = "SCENARIO")]
    paths: Vec<PathBuf>,
    /// List the topics of the suite, or the scenarios of one. A pipe gets all scenarios
    #[arg(long, value_name = "TOPIC", exclusive = true)]
    list: Option<Option<PathBuf>>,
    #[command(flatten)]
    question: Question,
    #[command(flatten)]
    search: EngineArgs,
    /// Use state-space reductions, and search a simplified model of each large scenario. `off`
    /// explores every run: it gives the same verdicts, but visits many more states [default: on]
    #[arg(long, value_name = "on|off")]
    reductions: Option<Switch>,
    /// Also count how often each kind of action was taken, and how many new states it led to
    #[arg(long)]
    coverage: bool,
    /// Also check the slow scenarios, which are marked `tier = "long"`
    #[arg(long)]
    all: bool,
    /// Seed for the generated scenarios. Each seed gives a different sample [default: 0]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Print every verdict in tables, then the summary
    #[arg(long, conflicts_with = "json")]
    table: bool,
    /// List all answers that the clients of one scenario can get, and check no property
    #[arg(long, conflicts_with_all = ["property", "table", "coverage", "engine", "encoding", "checkpoint", "spill", "shard"])]
    outcomes: bool,
    /// Also say what each verdict rests on, or what would prevent a run. This tries each single change
    /// of a setting or a protection, with a fixed effort, or with --max-states for each
    #[arg(long, conflicts_with_all = ["outcomes", "print", "engine", "reductions", "checkpoint", "spill", "shard"])]
    why: bool,
    /// Also print all parts and limits of a scenario, how each verdict was reached, and the tallies of --why
    #[arg(long)]
    verbose: bool,
    /// True if another subcommand, such as `dynamo audit`, runs this check. The output then must
    /// not suggest commands that add flags of `dynamo check` to the current command line.
    #[arg(skip)]
    is_for_another_verb: bool,
    /// Print one JSON object per scenario, each on its own line
    #[arg(long)]
    json: bool,
    /// Stop at the first unexpected verdict
    #[arg(long, conflicts_with_all = ["outcomes", "print", "why", "workers", "shard"])]
    fail_fast: bool,
    /// End after a fixed effort, or after 25 s unless --timeout or --max-states is given. Exits with 2 if anything is open.
    /// Without this flag, a large proof may go on for hours, and prints its status on standard error
    #[arg(long)]
    quick: bool,
    /// Stop the search of a scenario after about this many states
    #[arg(long, value_name = "N")]
    max_states: Option<u64>,
    /// Memory limit, such as 512MiB or 4GiB. At the limit the search continues on disk in ~/.cache/dynamo,
    /// and stops if that is not enough [default: three quarters of the available memory]
    #[arg(long, value_name = "SIZE", value_parser = question::bytes)]
    max_memory: Option<u64>,
    /// Time limit for each scenario, such as 30s, 5m or 1h
    #[arg(long, value_name = "TIME", value_parser = question::duration)]
    timeout: Option<Duration>,
    /// Save checkpoints of an in-memory search in this folder, once a minute and when it stops
    /// early. Run the same command again to resume
    #[arg(long, value_name = "FOLDER")]
    checkpoint: Option<PathBuf>,
    #[command(flatten)]
    large: Large,
    /// Check only shard I of N, counted from 0: the shards 0/4 to 3/4 together cover all scenarios.
    /// `dynamo merge` combines their --json output
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,
    /// Number of scenarios to check in parallel [default: one per thread]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZero<usize>>,
    /// Number of threads. The verdicts do not depend on it [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<NonZero<usize>>,
}

pub(crate) fn run(mut args: CheckArgs) -> anyhow::Result<ExitCode> {
    if let Some(topic) = &args.list {
        say_findings(&scenarios::list(topic.as_deref())?)?;
        return Ok(ExitCode::SUCCESS);
    }
    if !args.paths.is_empty() {
        args.question.aim_at_a_scenario()?;
    }
    args.question.lists_outcomes = args.outcomes;
    args.refuse_what_an_engine_has_not()?;
    if args.question.print {
        args.paths = args.question.file_to_print(&args.paths)?;
        for Named { mut scenario, .. } in args.scenarios()? {
            scenario.ask_openly();
            say(scenario.to_toml())?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    heed_interruptions()?;
    if args.paths == [Path::new(generated::NAME)] && !args.paths[0].exists() {
        crate::program::refuse_variant("`check generated`")?;
        why::check_usage(&args, 0)?;
        return generated::alone(&args);
    }
    if args.outcomes { outcomes::list(&args) } else { judge(&args) }
}

/// A callback that receives each scenario's report as soon as its check ends.
type OnReport<'a> = dyn FnMut(&Named, &Report) -> anyhow::Result<()> + Send + 'a;

pub(super) fn judge(args: &CheckArgs) -> anyhow::Result<ExitCode> {
    let how = format!("{:?} {:?}", args.search, args.reductions.unwrap_or(Switch::On));
    let name = |named: &Named| format!("{} {} {how}", named.name, named.scenario.content_hash());
    let share = shards::share(args.scenarios()?, args.shard, name);
    let (parts, scenarios): (Vec<_>, Vec<_>) = share.into_iter().unzip();
    why::check_usage(args, scenarios.len())?;
    if scenarios.is_empty() {
        if !args.json {
            say("This shard has no scenario.\n")?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    let (started, is_silent) = (Instant::now(), args.large.is_silent());
    match args.search.replaced(scenarios.iter().map(|it| &it.scenario), args.verbose) {
        Some(line) if args.json => eprint!("{line}"),
        line => say(line.unwrap_or_default())?,
    }
    let mut surprises = Surprises::default();
    let interim = &Interim::default();
    let mut tell = |named: &Named, report: &Report| {
        if scenarios.len() > 1 && !args.json && !is_silent {
            say_findings(&surprises.add(args, named, report, interim))?;
        }
        if args.fail_fast && report.outcome() == Outcome::Different {
            crate::interrupt();
        }
        if !args.json || is_silent {
            return Ok(());
        }
        let mut line = json::of(&named.name, report, args.search.of(&named.scenario));
        if scenarios.len() == 1 && args.shard.is_none() && !args.large.is_asked() {
            line["smaller"] = json::smaller(report);
        }
        if args.why {
            line["why"] = why::json(args, named, report);
        }
        let index = scenarios.iter().position(|other| std::ptr::eq(other, named));
        if let Some(part) = index.and_then(|index| parts[index].as_ref()) {
            part.mark(&mut line, report.outcome());
        }
        say(format_args!("{line}\n"))
    };
    let reports = if args.large.is_asked() {
        args.large.check_all(&scenarios, args, interim, &mut tell)
    } else {
        check_all(&scenarios, args, interim, &mut tell)
    };
    let reports = match reports {
        Ok(reports) => reports,
        Err(error) => return args.large.failed(error, args.json),
    };
    let (tried, elapsed) = (generated::after_the_suite(args)?, started.elapsed());
    let stuck = std::mem::take(&mut *interim.stuck.lock().expect("no thread panics here"));
    let asked = scenarios.len() - stuck.len();
    if !args.json && !is_silent {
        let ending = surprises.ending(args);
        let has_failed = ending.is_some() || !stuck.is_empty();
        if asked > 0 && !(has_failed && args.fail_fast) {
            say(if stuck.is_empty() { "" } else { "The scenarios whose setup is possible:\n" })?;
            say_findings(&args.text(&reports, asked, elapsed, tried.as_ref()))?;
        }
        say_findings(&ending.unwrap_or_default())?;
        reports.iter().filter(|_| args.why).try_for_each(|it| why::print(args, it.0, &it.1))?;
    }
    setups::print(args, &stuck, &parts)?;
    args.tell_what_is_kept(&reports);
    if args.json && !is_silent && reports.len() < asked {
        let has_failed =
            !stuck.is_empty() || reports.iter().any(|one| one.1.outcome() == Outcome::Different);
        let cause = if args.fail_fast && has_failed { "--fail-fast" } else { "interrupted" };
        eprintln!("{cause}: {} of {} scenarios checked", reports.len(), scenarios.len());
    }
    Ok(if stuck.is_empty() { exit_code(&reports, asked, tried) } else { judged(true, false) })
}

fn exit_code(reports: &[Checked], asked: usize, tried: Option<Tried>) -> ExitCode {
    let worst = reports.iter().map(|(_, report)| report.outcome()).max();
    let is_whole = reports.len() == asked
        && reports
            .iter()
            .any(|(_, report)| report.properties().len() + report.outcomes().len() > 0)
        && tried.as_ref().is_none_or(|tried| tried.is_whole)
        && worst == Some(Outcome::AsExpected);
    let is_refuted = tried.is_some_and(|tried| tried.is_refuted());
    judged(worst == Some(Outcome::Different) || is_refuted, is_whole)
}

fn is_built_in(named: &Named) -> bool {
    named.file.iter().flat_map(|it| it.ancestors()).any(|it| it.ends_with(FOLDER))
}

impl CheckArgs {
    pub(super) fn of(path: PathBuf, limits: Limits) -> CheckArgs {
        let Limits { states: max_states, time: timeout, .. } = limits;
        CheckArgs {
            paths: vec![path],
            max_states,
            timeout,
            verbose: true,
            is_for_another_verb: true,
            ..CheckArgs::default()
        }
    }

    pub(super) fn encoded(mut self, encoding: Encoding) -> CheckArgs {
        self.search.encoding = encoding;
        self
    }

    fn printer<'a>(&'a self, report: &'a Report) -> ReportPrinter<'a> {
        let (added, named) = (self.question.with.additions(), &self.question.property);
        ReportPrinter { report, added, named }
    }

    fn with_effort<'a>(&self, check: Check<'a>) -> Check<'a> {
        if self.quick { check.quick() } else { check }
    }

    /// Adjusts `check` if `named` is a built-in scenario. The default scenarios test the protocol
    /// code and are small enough for the full model. So their checks spend more states on the full
    /// model before they turn to the abstraction, which replaces part of that code.
    fn for_suite<'a>(&self, mut check: Check<'a>, named: &Named, scenarios: usize) -> Check<'a> {
        if !is_built_in(named) {
            return check;
        }
        if named.scenario.tier == Tier::Default && !self.question.with.adds() {
            check = check.testing_the_protocol();
        }
        // Variations, such as skewed clocks or late puts, change no verdict of a built-in scenario,
        // as a test shows. To save time, try them only if the user asked for a single scenario.
        // Never try them in a shard: it may get a single scenario by chance, and must give the same
        // results as the unsharded check.
        check.with_variations(scenarios == 1 && self.shard.is_none())
    }

    /// Applies the command-line flags to `check`: whether it uses state-space reductions, its
    /// limits, and the folder for its checkpoints.
    fn configure<'a>(&self, check: Check<'a>) -> Check<'a> {
        let check =
            check.reductions(self.reductions.unwrap_or(Switch::On)).limits(self.limits(1, 1));
        match &self.checkpoint {
            Some(folder) => check.checkpoints(folder),
            None => check,
        }
    }

    /// Returns the limits for the search of one scenario. The search gets `1 / jobs` of the memory
    /// and `1 / sharing` of the threads.
    fn limits(&self, jobs: usize, sharing: usize) -> Limits {
        let threads = self.threads.unwrap_or_else(cores).get();
        Limits {
            states: self.max_states,
            process: self.memory().map(|memory| ProcessMemory { explorations: jobs, ..memory }),
            time: self.timeout.or(quick_time(self.quick, self.max_states)),
            threads: NonZero::new(threads.div_ceil(sharing)),
            ..interruptible()
        }
    }

    fn refuse_what_an_engine_has_not(&self) -> anyhow::Result<()> {
        let is_plain = (self.search.is_usual() || self.search.encoding == Encoding::Actor)
            && self.checkpoint.is_none()
            && !self.large.is_asked();
        anyhow::ensure!(
            is_plain || self.question.bound.delays.is_none(),
            "only the default search and the actors can bound the delays, in memory: use --delays \
             without --engine, --checkpoint, --spill and --workers"
        );
        anyhow::ensure!(
            self.search.is_usual() || self.checkpoint.is_none(),
            "only our breadth-first engine can go on with an exploration: use --checkpoint with \
             --engine dynamo and --encoding cluster"
        );
        anyhow::ensure!(
            !self.search.is_stateright() || !self.coverage,
            "Stateright does not report which steps found a new state: use --coverage with --engine \
             dynamo"
        );
        Ok(())
    }

    /// Formats the verdicts as text. `asked` is the number of scenarios that the user requested,
    /// and `elapsed` is the duration of the whole check.
    fn text(
        &self,
        reports: &[Checked],
        asked: usize,
        elapsed: Duration,
        tried: Option<&Tried>,
    ) -> String {
        let mut text = if self.table { table::text(reports) + "\n" } else { String::new() };
        text += &match reports {
            [checked] if asked == 1 => answer::text(self, checked, elapsed),
            _ => summary::text(self, reports, asked, elapsed, tried),
        };
        text.extend(self.about_memory(reports));
        if self.coverage {
            text += &coverage::text(reports);
            if reports.iter().any(|(_, report)| report.omits_repair()) {
                text += "These counts are of the whole model, as far as it was searched; --reductions off counts all.\n";
            }
        }
        text
    }

    pub(super) fn scenarios(&self) -> anyhow::Result<Vec<Named>> {
        if self.paths.is_empty()
            && let Some(scenario) = self.question.scenario()?
        {
            let name = scenario.title.clone();
            return Ok(vec![Named { name, file: None, scenario }]);
        }
        let mut scenarios = Vec::new();
        let default = [PathBuf::from(FOLDER)];
        let asked = if self.paths.is_empty() { &default[..] } else { &self.paths };
        for path in asked {
            let files = scenarios::files(path)?;
            let is_named = files.len() == 1;
            for file in files {
                let mut scenario = self.question.load(&file)?;
                if is_named || self.all || scenario.tier == Tier::Default {
                    let name = Scenario::name_of(&file);
                    self.question.narrow(&mut scenario).with_context(|| name.clone())?;
                    scenarios.push(Named { name, file: Some(file), scenario });
                }
            }
        }
        anyhow::ensure!(
            !scenarios.is_empty(),
            "no scenario to check; those with tier = \"long\" need --all"
        );
        Ok(scenarios)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quick_check_has_a_time_limit_unless_it_has_another_limit() {
        let time = |quick, timeout, max_states| {
            CheckArgs { quick, timeout, max_states, ..CheckArgs::default() }.limits(1, 1).time
        };
        assert_eq!(time(true, None, None), Some(Duration::from_secs(25)));
        assert_eq!(time(true, Some(Duration::MAX), None), Some(Duration::MAX));
        assert_eq!((time(true, None, Some(9)), time(false, None, None)), (None, None));
    }
}
