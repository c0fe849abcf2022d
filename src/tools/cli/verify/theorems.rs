//! `dynamo theorems`: the smallest sets of faults that break each property, for many
//! configurations.

use super::check::question::duration;
use super::findings::{Findings, Work};
use super::{heed_interruptions, interruptible, is_interrupted, say};
use crate::report::theorems::{legend, sheet};
use anyhow::{Context as _, bail};
use clap::Args;
use dynamo_models::analyses::theorems::{Configuration, Effort, Gets, PROPERTIES, Row, required};
use dynamo_models::scenario::{Property, Switch};
use dynamo_models::search::Limits;
use dynamo_models::trace::text;
use std::process::ExitCode;
use std::time::Duration;

/// Show the smallest sets of faults that break each property, for many configurations.
///
/// Each property is checked in the smallest clusters that can break it: one client puts a key, and
/// a second client gets it twice, from any nodes. The whole table takes minutes. With --resume,
/// running the same command again continues an interrupted table.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 the table is complete, 2 a limit or Ctrl-C came first, 64 bad usage or input.

Examples:
  dynamo theorems 322-strict-async
  dynamo theorems 322-strict-off 322-sloppy-off --resume theorems.jsonl
  dynamo theorems 322-sloppy-off --trace regular")]
pub(crate) struct TheoremsArgs {
    /// The configurations to check. For example, 322-sloppy-async means N=3, R=2, W=2, sloppy
    /// quorums and asynchronous read repair [default: 311, 313, 322, 331 and 333, each strict and
    /// sloppy, with each kind of read repair]
    #[arg(value_name = "NRW-QUORUM-REPAIR")]
    configurations: Vec<Configuration>,
    /// The maximum number of faults in one run, counting all kinds together
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(0..=4))]
    faults: u8,
    /// Time limit for one search, such as 30s, 5m or 1h. If a search times out, the results of
    /// earlier searches with fewer faults are kept
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,
    /// Number of gets in each scenario. With 3, the search takes ten times as long. It then also
    /// finds every minimal set of faults that breaks a read under sloppy quorums
    #[arg(long, value_name = "2|3", default_value_t = Gets::Two)]
    gets: Gets,
    /// Search a simplified model of each large scenario. `off` takes longer, but always finds the
    /// shortest counterexamples
    #[arg(long, value_name = "on|off", default_value_t = Switch::On)]
    reductions: Switch,
    #[command(flatten)]
    findings: Findings,
    /// Show the counterexamples to one property step by step, one for each minimal set of faults
    #[arg(long, value_name = "PROPERTY", conflicts_with_all = ["json", "markdown"])]
    trace: Option<Property>,
    /// Print the scenarios as files, and check nothing
    #[arg(long, conflicts_with = "trace")]
    print: bool,
}

pub(crate) fn run(args: TheoremsArgs) -> anyhow::Result<ExitCode> {
    let asked = if args.configurations.is_empty() {
        required().collect()
    } else {
        args.configurations.clone()
    };
    if args.print {
        let worlds = asked.iter().flat_map(|one| one.worlds(args.faults, args.gets));
        worlds.into_iter().try_for_each(|world| say(format_args!("{}\n", world.to_toml())))?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(property) = args.trace
        && !PROPERTIES.contains(&property)
    {
        bail!(
            "the table does not speak of {property}; it has {}",
            PROPERTIES.map(Property::name).join(", ")
        );
    }
    heed_interruptions()?;
    let mut work: Work<Row> = Work::open(args.findings.resume.as_deref(), asked.len())?;
    let limits = Limits { time: args.timeout, ..interruptible() };
    let (most, gets, reductions) = (args.faults, args.gets, args.reductions);
    let question = Effort { most, gets, reductions, limits };
    let mut rows = Vec::new();
    for configuration in &asked {
        let (name, key) = (configuration.to_string(), configuration.key(&question));
        let found =
            work.find(&name, &key, |report| Ok(configuration.theorems(&question, report)?))?;
        let Some(row) = found else { break };
        match args.trace {
            Some(property) => say(story(&row, property, most)?)?,
            None => args.findings.say_one(&row)?,
        }
        rows.push(row);
    }
    drop(work);
    if args.trace.is_none() {
        args.findings.say_all(&sheet(&rows, most), &legend(&rows, &question))?;
    }
    let is_complete = rows.len() == asked.len() && rows.iter().all(Row::is_complete);
    if rows.len() < asked.len() {
        eprintln!("interrupted: {} of {} configurations", rows.len(), asked.len());
    }
    Ok(if is_complete { ExitCode::SUCCESS } else { 2.into() })
}

/// Formats the result for `property` in one configuration, followed by a counterexample for each
/// minimal set of faults that breaks it.
fn story(row: &Row, property: Property, faults: u8) -> anyhow::Result<String> {
    let configuration = &row.configuration;
    let theorem = row.theorem(property).context("the table has this property")?;
    let mut story = format!("{configuration} {property}: {}\n", theorem.cell(faults));
    for way in &theorem.ways {
        if is_interrupted() {
            break;
        }
        let faults = match way.faults() {
            none if none.total() == 0 => "no fault".into(),
            some => some.to_string(),
        };
        let title = &way.counterexample.scenario.title;
        let trace = way.trace().with_context(|| format!("{title}: it cannot be run again"))?;
        story +=
            &format!("\n{configuration} with {faults} breaks {property}\n\n{}", text::text(&trace));
    }
    Ok(story + "\n")
}
