//! `dynamo trace`: prints the shortest counterexample to a property, or the shortest run that
//! reaches a given protocol event (*mechanism*).

use super::check::progress::Meters;
use super::check::{DelaysArg, Encoding, EngineArgs, WithArg};
use super::colour::say_findings;
use super::{INCONCLUSIVE, heed_interruptions, interruptible, is_interrupted, say, write};
use anyhow::{Context as _, ensure};
use clap::{Args, ValueEnum};
use dynamo_models::check::{Check, Status, with_delays};
use dynamo_models::cluster_model::ModelError;
use dynamo_models::cluster_model::internal::in_some_placements;
use dynamo_models::scenario::{ClientOutcome, Fault, Mechanism, Property, Scenario};
use dynamo_models::search::{Limits, Progress};
use dynamo_models::trace::find::{counterexample_in, example_in};
use dynamo_models::trace::{self, Found, TraceFile, continuation, replay_on_core};
use dynamo_protocol::words::listed;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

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
reaches the mechanisms), 2 inconclusive (a limit or Ctrl-C came first), 64 bad usage or input.

For a cluster without a file: dynamo check --n 3 --r 1 --w 1 --property regular

Examples:
  dynamo trace disk-two-losses --format svg --output lost.svg
  dynamo trace hint --save hint.json            # a run that succeeds, for `dynamo replay hint.json`
  dynamo trace hint.json --from 3 --faults 1    # what can still go wrong there?")]
pub(crate) struct TraceArgs {
    /// The name of a built-in scenario, a scenario file, a trace file, or the id of a museum bug
    #[arg(value_name = "SCENARIO")]
    scenario: PathBuf,
    /// Replay the trace file up to this step, and show the shortest continuation that violates a
    /// property
    #[arg(long, value_name = "STEP")]
    from: Option<usize>,
    #[arg(help = faults_help())]
    #[arg(long, value_name = "N", requires = "from", value_parser = clap::value_parser!(u8).range(0..=4))]
    faults: Option<u8>,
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
    /// Stop the search after about this many states
    #[arg(long, value_name = "N")]
    max_states: Option<u64>,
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

fn faults_help() -> String {
    format!(
        "With --from: how many more faults may happen, of any kind. These only if the scenario has them: {} \
         [default: what the scenario still allows]",
        Fault::unusual()
    )
}

pub(crate) fn run(args: TraceArgs) -> anyhow::Result<ExitCode> {
    heed_interruptions()?;
    let is_saved = args.scenario.extension().is_some_and(|name| name == "json");
    if args.from.is_some() || is_saved {
        return args.of_saved_run();
    }
    let mut scenario = super::explore::scenario_or_bug(&args.scenario)?;
    args.with.apply(&mut scenario)?;
    args.bound.apply(&mut scenario)?;
    if !args.reaches.is_empty() {
        args.reaches.iter().try_for_each(|mechanism| mechanism.check(&scenario))?;
        return args.show(args.example(&scenario, &args.reaches)?);
    }
    EngineArgs::from(args.encoding).replaced([&scenario]).iter().for_each(|it| eprint!("{it}"));
    if let Some(text) = &args.outcome {
        scenario.set_outcomes([(ClientOutcome::parse(text, &scenario)?, true)]);
    }
    if args.outcome.is_some() || (scenario.expect.is_empty() && args.property.is_none()) {
        return args.show(args.run_with_outcome(&scenario)?);
    }
    match args.counterexample(&scenario, |limits, report| {
        counterexample_in(args.encoding.into(), &scenario, args.property, limits, report)
    })? {
        Found::Holds if args.property.is_none() && !scenario.outcomes().is_empty() => {
            args.show(args.run_with_outcome(&scenario)?)
        }
        Found::Holds if args.property.is_none() && !scenario.reaches.is_empty() => {
            args.show(args.run_that_succeeds(&scenario)?)
        }
        found => args.show(found),
    }
}

type Report<'a> = &'a mut dyn FnMut(&Progress) -> bool;

impl TraceArgs {
    fn of_saved_run(&self) -> anyhow::Result<ExitCode> {
        ensure!(self.reaches.is_empty(), "--reaches needs a scenario, not a trace file");
        let is_plain = self.outcome.is_none() && self.with.words().is_empty();
        ensure!(is_plain, "--outcome and --with need a scenario, not a trace file");
        ensure!(self.bound.delays.is_none(), "--delays needs a scenario, not a trace file");
        let run = replay_on_core(&read(&self.scenario)?)?;
        let Some(step) = self.from else { return self.show(Found::Trace(Box::new(run))) };
        let has_property = self.property.is_some() || !run.model.scenario().expect.is_empty();
        ensure!(has_property, "--from searches for violations, not for outcomes: add --property");
        let steps = run.steps.len();
        ensure!(step <= steps, "the run of {} has {steps} steps", self.scenario.display());
        self.show(self.counterexample(run.model.scenario(), |limits, report| {
            continuation(&run, step, self.property, self.faults, limits, report)
        })?)
    }

    /// Searches for the shortest run that reaches all protocol events (mechanisms) that the
    /// scenario requires. If that search finds no run, tries each event alone, and returns the
    /// first run that it finds.
    fn run_that_succeeds(&self, scenario: &Scenario) -> anyhow::Result<Found> {
        let all = listed(&scenario.reaches, " and ");
        eprintln!("Searching a run that succeeds: the shortest that reaches {all}.");
        let mut found = self.example(scenario, &scenario.reaches)?;
        for &mechanism in &scenario.reaches {
            if matches!(found, Found::Trace(_)) || scenario.reaches.len() == 1 || is_interrupted() {
                break;
            }
            eprintln!("Searching a run to {mechanism} alone; --reaches names another mechanism.");
            match self.example(scenario, &[mechanism])? {
                // No run reaches this protocol event. Leave `found` unchanged: if an earlier search
                // was inconclusive, the overall result must stay inconclusive.
                Found::Holds => {}
                other => found = other,
            }
        }
        Ok(found)
    }

    /// Searches for the runs of the scenario's outcomes. One that is expected never to happen comes first.
    fn run_with_outcome(&self, scenario: &Scenario) -> anyhow::Result<Found> {
        let asked = Scenario { expect: Vec::new(), reaches: Vec::new(), ..scenario.clone() };
        let report = self.search("looking for an outcome", |limits, report| {
            Check::new(&asked).encoding(self.encoding.into()).limits(limits).progress(report).run()
        })?;
        let runs =
            report.outcomes().iter().filter_map(|it| Some((it.claim, it.finding.trace.clone()?)));
        if let Some((_, run)) = runs.min_by_key(|(claim, _)| claim.is_possible) {
            return Ok(Found::Trace(run.into()));
        }
        let what = Vec::from_iter(scenario.outcomes().iter().map(|it| &*it.name)).join(", or ");
        if report.outcomes().iter().any(|it| it.finding.status == Status::Inconclusive) {
            eprintln!("{what}: {ENDED_EARLY}");
            return Ok(Found::Inconclusive);
        }
        eprintln!("no run {} has {what}", bounds(scenario));
        Ok(Found::Holds)
    }

    /// Runs a search for a counterexample, and says so if it finds none.
    fn counterexample(
        &self,
        scenario: &Scenario,
        search: impl FnOnce(Limits, Report<'_>) -> Result<Found, ModelError>,
    ) -> anyhow::Result<Found> {
        let found = self.search("looking for a counterexample", search)?;
        let what = self.property.map_or("every property of the scenario".into(), |p| p.to_string());
        let bounds = bounds(scenario);
        match found {
            Found::Trace(_) => {}
            Found::Holds => eprintln!(
                "{what} holds {bounds}: no counterexample\n`dynamo check` says what the bounds leave out, and whether a verdict is empty."
            ),
            Found::Inconclusive => eprintln!("{what}: {ENDED_EARLY}"),
        }
        Ok(found)
    }

    /// Searches for a run that reaches all `mechanisms`, and says so if it finds none.
    fn example(&self, scenario: &Scenario, mechanisms: &[Mechanism]) -> anyhow::Result<Found> {
        let what = listed(mechanisms, " and ");
        let search = |limits, report: Report<'_>| {
            example_in(self.encoding.into(), scenario, mechanisms, limits, report)
        };
        let found = self.search("looking for an example", search)?;
        match found {
            Found::Trace(_) => {}
            Found::Holds => eprintln!("no run {} reaches {what}", bounds(scenario)),
            Found::Inconclusive => eprintln!("{what}: {ENDED_EARLY}"),
        }
        Ok(found)
    }

    /// Runs a search within the limits, and shows its progress under `name`.
    fn search<T, E: std::error::Error + Send + Sync + 'static>(
        &self,
        name: &str,
        search: impl FnOnce(Limits, Report<'_>) -> Result<T, E>,
    ) -> anyhow::Result<T> {
        let limits = Limits { states: self.max_states, ..interruptible() };
        let meters = Meters::new(1);
        let meter = meters.start(name);
        let found = search(limits, &mut |progress| meter.show(progress));
        meter.finish();
        found.with_context(|| self.scenario.display().to_string())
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

fn bounds(scenario: &Scenario) -> String {
    scenario.delays().map_or("within these bounds".into(), with_delays)
        + &in_some_placements(scenario)
}

const ENDED_EARLY: &str = "inconclusive, the search stopped before the bounds were exhausted";

pub(super) fn read(path: &Path) -> anyhow::Result<TraceFile> {
    let file = TraceFile::from_json(&super::read(path)?);
    file.with_context(|| format!("{} is not a trace; write one with --save", path.display()))
}
