//! `dynamo trace`: the shortest counterexample of a property, in the format of your choice.

use super::check::progress::Meters;
use super::colour::say_findings;
use super::{INCONCLUSIVE, heed_interruptions, interruptible, say, scenarios, write};
use anyhow::{Context as _, ensure};
use clap::{Args, ValueEnum};
use dynamo_models::explore::Limits;
use dynamo_models::scenario::Property;
use dynamo_models::trace::{self, Found, TraceFile, continuation, counterexample, replay_on_core};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Show the shortest run that breaks a promise, step by step.
///
/// Each action says what a client, a node or a fault does, what changes on disk, and which promise is false
/// from then on. In a large scenario a shorter run may exist, and the command says so.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 a run was printed, 1 the promise holds within the scenario's bounds, 2 inconclusive (a \
limit or Ctrl-C came first), 64 bad usage or input.

For a cluster without a file: dynamo check --n 3 --r 1 --w 1 --property regular

Examples:
  dynamo trace disk-two-losses --format svg --output lost.svg
  dynamo trace hint-handoff-off --save hint.json        # for `dynamo replay hint.json`
  dynamo trace hint.json --from 3 --faults 1            # what can still go wrong there?")]
pub(crate) struct TraceArgs {
    /// A scenario of the default suite by its name, a scenario file, or a trace file
    #[arg(value_name = "SCENARIO")]
    scenario: PathBuf,
    /// Take the trace file up to this step, and show the shortest way on that breaks a promise
    #[arg(long, value_name = "STEP")]
    from: Option<usize>,
    /// With --from: how many more faults may happen, of any kind; full disks and repeated puts only if the
    /// scenario has them [default: what the scenario still allows]
    #[arg(long, value_name = "N", requires = "from", value_parser = clap::value_parser!(u8).range(0..=4))]
    faults: Option<u8>,
    /// The promise to break [default: the first that the scenario expects to be refuted, else the first
    /// that is]
    #[arg(long, value_name = "PROMISE")]
    property: Option<Property>,
    /// How to print it
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
    /// Save the run as a file for `dynamo replay`, too
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// End the search after about so many states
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

pub(crate) fn run(args: TraceArgs) -> anyhow::Result<ExitCode> {
    let limits = Limits { states: args.max_states, ..interruptible() };
    heed_interruptions()?;
    let meters = Meters::new(1);
    let meter = meters.start("looking for a counterexample");
    let found = match args.from {
        Some(step) => {
            let run = replay_on_core(&read(&args.scenario)?)?;
            let steps = run.steps.len();
            ensure!(step <= steps, "the run of {} has {steps} steps", args.scenario.display());
            continuation(&run, step, args.property, args.faults, limits, &mut |progress| {
                meter.show(progress)
            })
        }
        None if args.scenario.extension().is_some_and(|name| name == "json") => {
            Ok(Found::Trace(Box::new(replay_on_core(&read(&args.scenario)?)?)))
        }
        None => {
            let scenario = scenarios::load(&scenarios::file(&args.scenario)?)?;
            counterexample(&scenario, args.property, limits, &mut |progress| meter.show(progress))
        }
    };
    meter.finish();
    drop(meters);
    let what = args.property.map_or("every property".to_string(), |p| p.to_string());
    match found.with_context(|| args.scenario.display().to_string())? {
        Found::Trace(found) => {
            if found.may_be_longer {
                eprintln!("This run is from a part of the model: a shorter one may exist.");
            }
            if let Some(path) = &args.save {
                write(path, TraceFile::of(&found).to_json())?;
            }
            let text = match args.format {
                Format::Text => trace::text::text(&found),
                Format::Json => TraceFile::of(&found).to_json(),
                Format::Mermaid => trace::mermaid::mermaid(&found),
                Format::Svg => trace::svg::diagram(&found),
                Format::Shiviz => trace::shiviz::shiviz(&found),
            };
            match &args.output {
                Some(path) => write(path, &text)?,
                None if matches!(args.format, Format::Text) => say_findings(&text)?,
                None => say(text)?,
            }
            Ok(ExitCode::SUCCESS)
        }
        Found::Holds => {
            eprintln!("{what} holds within these bounds: no counterexample");
            Ok(ExitCode::FAILURE)
        }
        Found::Inconclusive => {
            eprintln!("{what}: inconclusive, the search ended before the bounds were exhausted");
            Ok(INCONCLUSIVE.into())
        }
    }
}

fn read(path: &Path) -> anyhow::Result<TraceFile> {
    let file = TraceFile::from_json(&super::read(path)?);
    file.with_context(|| format!("{} is no trace; write one with --save", path.display()))
}
