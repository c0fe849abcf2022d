//! `dynamo trace`: prints the shortest counterexample to a property, or the shortest run that
//! reaches a given protocol event (*mechanism*).

use super::check::progress::Meters;
use super::check::question::{self, ClusterFlags, FaultFlags, Question, duration};
use super::check::{DelaysArg, Encoding, WithArg};
use super::colour::say_findings;
use super::columns::paragraph;
use super::effort::Effort;
use super::{INCONCLUSIVE, heed_interruptions, is_interrupted, say, write};
use anyhow::{Context as _, ensure};
use clap::{Args, ValueEnum};
use dynamo_models::check::Status;
use dynamo_models::check::{Finder, caveats};
use dynamo_models::cluster_model::ModelError;
use dynamo_models::scenario::remarks;
use dynamo_models::scenario::{ClientOutcome, Fault, Mechanism, Property, Scenario};
use dynamo_models::search::Progress;
use dynamo_models::trace::json::DIGESTS_NOT_COMPARED;
use dynamo_models::trace::{self, Found, Mismatch, Trace, TraceFile, replay_with};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Show the shortest run that violates a property or reaches a mechanism.
///
/// For each action, the output shows what a client, a node or a fault does, what changes on disk,
/// and which property becomes false. In a large scenario a shorter run may exist, and the command
/// says so.
///
/// A mechanism is a protocol event, such as the delivery of a hint. If no property is refuted, the
/// command shows the shortest run that uses the mechanisms in the scenario's `reaches` list. With
/// --property it shows nothing but counterexamples.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 a run was printed, 1 there is none within the scenario's bounds (the property holds, or no run \
reaches the mechanisms), 2 inconclusive (a limit or Ctrl-C came first, or today's core differs from \
the version that saved the trace), 64 bad usage or input.

Examples:
  dynamo trace --n 3 --r 1 --w 1 --format svg --output stale.svg
  dynamo trace hint --save hint.json            # a run that succeeds, for `dynamo replay hint.json`
  dynamo trace hint.json --from 3 --faults 1    # what can still go wrong there?")]
pub(crate) struct TraceArgs {
    /// The name of a built-in scenario, a scenario file, a trace file, or the id of a museum bug
    #[arg(value_name = "SCENARIO", required_unless_present_any = ["n", "config"])]
    scenario: Option<PathBuf>,
    #[command(flatten)]
    cluster: ClusterFlags,
    /// Replay the trace file up to this step, and show the shortest continuation that violates a
    /// property
    #[arg(long, value_name = "STEP")]
    from: Option<usize>,
    #[arg(help = faults_help())]
    #[arg(long, value_name = "KIND=COUNT,...|N", value_parser = faults, requires_ifs = COUNTS.map(|count| (count, "from")))]
    faults: Option<TraceFaults>,
    /// The property to refute [default: the first property that the scenario expects to be refuted,
    /// or else the first that the search refutes]
    #[arg(long, value_name = "PROPERTY")]
    property: Option<Property>,
    /// Show the shortest run that reaches these protocol events, such as hint-delivered, instead of
    /// a counterexample
    #[arg(long, value_name = "MECHANISM,...", value_delimiter = ',', conflicts_with_all = ["property", "from"])]
    reaches: Vec<Mechanism>,
    /// How the cluster is modelled. The actor model is searched by Stateright's checker
    #[arg(long, value_enum, default_value_t, conflicts_with = "from")]
    encoding: Encoding,
    #[command(flatten)]
    bound: DelaysArg,
    #[command(flatten)]
    with: WithArg,
    /// Show the shortest run with these answers, as in 'c0.1 = stored, c1.1 = none' [default: the first
    /// possible line of the scenario's outcomes]
    #[arg(long, value_name = "ANSWERS", conflicts_with_all = ["property", "from", "reaches"])]
    outcome: Option<String>,
    /// Show each step of the setup and of gossip
    #[arg(long)]
    unfold: bool,
    /// The output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
    /// Also save the run in this file, for `dynamo replay`
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Time limit, such as 30s, 5m or 1h
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,
    #[command(flatten)]
    effort: Effort,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Numbered actions, for people
    Text,
    /// The trace file, for replays
    Json,
    /// A Mermaid sequence diagram
    Mermaid,
    /// A sequence diagram as a picture
    Svg,
    /// A log for ShiViz, with vector clocks
    Shiviz,
}

/// The value of `--faults`: either a number of further faults of any kind, for `--from`, or a
/// budget for each kind, such as `crashes=1`.
#[derive(Clone)]
enum TraceFaults {
    Further(u8),
    Budgets(Box<FaultFlags>),
}

/// The plain numbers that `--faults` accepts. Each of them requires `--from`.
const COUNTS: [&str; 5] = ["0", "1", "2", "3", "4"];

fn faults(text: &str) -> anyhow::Result<TraceFaults> {
    let Ok(count) = text.parse::<u8>() else {
        return Ok(TraceFaults::Budgets(Box::new(question::faults(text)?)));
    };
    ensure!(usize::from(count) < COUNTS.len(), "{count} is not in 0..=4");
    Ok(TraceFaults::Further(count))
}

fn faults_help() -> String {
    format!(
        "Budgets of faults, as in crashes=1. With --from: how many more faults may happen, of any kind. These only if the scenario has them: {} \
         [default: what the scenario still allows]",
        Fault::unusual()
    )
}

pub(crate) fn run(mut args: TraceArgs) -> anyhow::Result<ExitCode> {
    let question = args.take_question()?;
    heed_interruptions()?;
    let meters = Meters::new(1);
    let meter = meters.start("looking for a run");
    let progress = &mut |now: &Progress| meter.show(now);
    let mut finder = Finder::new(args.effort.limits(args.timeout), progress);
    (finder.encoding, finder.is_quick) = (args.encoding.into(), args.effort.quick);
    let is_saved = args.scenario.as_deref().is_some_and(crate::unused::is_trace);
    let found = if args.from.is_some() || is_saved {
        question.refuse_members("a saved run")?;
        args.of_saved_run(&question, &mut finder)?
    } else {
        args.of_scenario(&question, &mut finder)?
    };
    let is_counterexample = matches!(&found, Found::Trace(run) if run.property.is_some());
    let mut verdicts = if is_counterexample { Vec::new() } else { finder.conclusions() };
    meter.finish();
    drop(meters);
    verdicts.retain(|it| it.run.is_none());
    for verdict in &verdicts {
        eprintln!("{verdict}");
    }
    if verdicts.iter().any(|it| it.status != Status::Inconclusive) {
        eprintln!("This is within the scenario's bounds, which `dynamo check` lists.");
    }
    for caveat in caveats(&verdicts) {
        eprintln!("{}", paragraph("", &caveat));
    }
    // Print the remarks on easily misunderstood settings. If there are verdicts, their caveats
    // above have already included these remarks.
    if verdicts.is_empty()
        && let Found::Trace(run) = &found
    {
        remarks(run.model.scenario()).iter().for_each(|remark| eprintln!("{remark}"));
    }
    if verdicts.iter().any(|it| it.status == Status::Inconclusive && it.delays.is_none())
        && !is_saved
    {
        eprintln!("--delays 1 searches fewer runs, and ends sooner.");
    }
    args.show(found)
}

/// Searches for an example run that shows all mechanisms in the scenario's `reaches` list. If it
/// finds none, searches for a run that shows just one of them.
fn run_that_succeeds(finder: &mut Finder<'_>, scenario: &Scenario) -> Result<Found, ModelError> {
    let mut found = finder.example(scenario, &scenario.reaches)?;
    for &mechanism in &scenario.reaches {
        if matches!(found, Found::Trace(_)) || scenario.reaches.len() == 1 || is_interrupted() {
            break;
        }
        match finder.example(scenario, &[mechanism])? {
            // No run reaches this mechanism. Keep the earlier result, because it may be
            // inconclusive, and `Holds` would hide that.
            Found::Holds => {}
            other => found = other,
        }
    }
    Ok(found)
}

impl TraceArgs {
    /// Moves the flags that `dynamo trace` shares with `dynamo check` into a `Question`, so that
    /// both commands build their scenario in the same way.
    fn take_question(&mut self) -> anyhow::Result<Question> {
        let mut question = Question {
            flags: std::mem::take(&mut self.cluster),
            property: Vec::from_iter(self.property),
            bound: self.bound,
            with: std::mem::take(&mut self.with),
            ..Question::default()
        };
        if let Some(TraceFaults::Budgets(faults)) = self.faults.clone() {
            question.faults = Some(*faults);
        }
        if self.scenario.is_some() {
            question.aim_at_a_scenario()?;
        }
        Ok(question)
    }

    /// Loads the named scenario and applies the flags to it, or builds a scenario from the flags
    /// alone. Also returns a name for it, for use in error messages.
    fn input(&self, question: &Question) -> anyhow::Result<(Scenario, String)> {
        let Some(name) = &self.scenario else {
            return Ok((question.scenario()?.context("name a scenario")?, "the flags".into()));
        };
        let mut scenario = super::explore::scenario_or_bug(name, question)?;
        question.with.apply(&mut scenario)?;
        self.bound.apply(&mut scenario)?;
        let has_own_goal =
            self.property.is_some() || self.outcome.is_some() || !self.reaches.is_empty();
        question.with.leave_out(&mut scenario, !has_own_goal)?;
        Ok((scenario, name.display().to_string()))
    }

    fn of_scenario(&self, question: &Question, finder: &mut Finder<'_>) -> anyhow::Result<Found> {
        let (mut scenario, name) = self.input(question)?;
        self.reaches.iter().try_for_each(|mechanism| mechanism.check(&scenario))?;
        let found = if let Some(text) = &self.outcome {
            scenario.set_outcomes([(ClientOutcome::parse(text, &scenario)?, true)]);
            finder.outcome(&Scenario { expect: Vec::new(), ..scenario })
        } else if !self.reaches.is_empty() {
            finder.example(&scenario, &self.reaches)
        } else if self.property.is_some() {
            finder.counterexample(&scenario, self.property)
        } else {
            let has_example = scenario.outcomes.is_empty() && !scenario.reaches.is_empty();
            match finder.any(&scenario) {
                Ok(Found::Holds) if has_example => run_that_succeeds(finder, &scenario),
                found => found,
            }
        };
        found.context(name)
    }

    fn of_saved_run(&self, question: &Question, finder: &mut Finder<'_>) -> anyhow::Result<Found> {
        let file = self.scenario.as_ref().context("--from needs a trace file")?;
        ensure!(self.reaches.is_empty(), "--reaches needs a scenario, not a trace file");
        let is_plain = self.outcome.is_none() && question.with.is_empty();
        ensure!(
            is_plain,
            "settings, budgets, --outcome, --with and --without need a scenario, not a trace file"
        );
        ensure!(self.bound.delays.is_none(), "--delays needs a scenario, not a trace file");
        let run = replay_file(file)?;
        let Some(step) = self.from else { return Ok(Found::Trace(Box::new(run))) };
        let has_property = self.property.is_some() || !run.model.scenario().expect.is_empty();
        ensure!(has_property, "--from searches for violations, not for outcomes: add --property");
        let steps = run.steps.len();
        ensure!(step <= steps, "the run of {} has {steps} steps", file.display());
        let faults =
            if let Some(TraceFaults::Further(count)) = self.faults { Some(count) } else { None };
        let found = finder.continuation((&run, step), self.property, faults);
        found.with_context(|| file.display().to_string())
    }

    /// Prints and saves the run, if there is one. Returns the exit code.
    fn show(&self, found: Found) -> anyhow::Result<ExitCode> {
        let run = match found {
            Found::Trace(run) if self.unfold => run.unfolded(),
            Found::Trace(run) => *run,
            Found::Holds => return Ok(ExitCode::FAILURE),
            Found::Inconclusive => return Ok(INCONCLUSIVE.into()),
        };
        if run.may_be_longer {
            eprintln!("This run is from a part of the model: a shorter one may exist.");
        }
        if let Some(path) = &self.save {
            write(path, TraceFile::of(&run).to_json())?;
        }
        let text = match self.format {
            Format::Text => trace::text::text(&run),
            Format::Json => TraceFile::of(&run).to_json(),
            Format::Mermaid => trace::mermaid::mermaid(&run),
            Format::Svg => trace::svg::diagram(&run),
            Format::Shiviz => trace::shiviz::shiviz(&run),
        };
        match &self.output {
            Some(path) => write(path, &text)?,
            None if matches!(self.format, Format::Text) => say_findings(&text)?,
            None => say(text)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Handles the `result` of a subcommand that has opened a trace file. If another version or program
/// wrote the trace and this one cannot replay it, prints the steps stored in the file and returns exit
/// code 2. Returns any other result unchanged.
pub(super) fn or_stored_steps(result: anyhow::Result<ExitCode>) -> anyhow::Result<ExitCode> {
    let mismatch = result.as_ref().err().and_then(|error| error.downcast_ref::<Mismatch>());
    let Some((mismatch, stored_steps)) = mismatch.zip(mismatch.and_then(Mismatch::stored_steps))
    else {
        return result;
    };
    say(stored_steps)?;
    crate::tell(format_args!("These are only the stored steps: {mismatch}."));
    Ok(INCONCLUSIVE.into())
}

/// Reads a trace file, and replays it on the protocol of this program.
pub(super) fn replay_file(path: &Path) -> anyhow::Result<Trace> {
    let file = TraceFile::from_json(&super::read(path)?)
        .with_context(|| format!("{} is not a trace; write one with --save", path.display()))?;
    let run = replay_with(&file, &crate::program::protocol())?;
    if !file.has_comparable_digests() {
        eprintln!("{DIGESTS_NOT_COMPARED}");
    }
    Ok(run)
}
