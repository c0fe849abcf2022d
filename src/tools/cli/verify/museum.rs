//! `dynamo museum`: shows known bugs of Dynamo-like databases, and that this protocol does not have
//! them.

use super::check::question::duration;
use super::columns::paragraph;
use super::findings::{Findings, Work};
use super::{heed_interruptions, interruptible, judged, say};
use crate::report::museum::{Record, key, legend, sheet};
use anyhow::{Context as _, bail};
use clap::Args;
use dynamo_models::analyses::museum::{CATALOGUE, LEFT_OUT, show};
use dynamo_models::scenario::Museum;
use dynamo_models::search::Limits;
use dynamo_models::trace::text;
use dynamo_protocol::policy::Policy;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// In a clone of the repository, the museum's bug scenarios are read from this folder. Elsewhere
/// the built-in copies are used.
const FOLDER: &str = "models/museum";

/// Show known bugs of stores like Dynamo, and that this protocol does not have them.
///
/// Each bug is shown in a small scenario with one wrong design decision. The check shows that a
/// property is violated with that decision, and holds without it.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 every bug shows and the protocol does not have it, 1 one differs, 2 inconclusive (a limit \
or Ctrl-C came first), 64 bad usage or input.

Examples:
  dynamo museum
  dynamo museum D1 --trace
  dynamo museum D1 --print > d1.toml")]
pub(crate) struct MuseumArgs {
    /// The ids of the bugs to show [default: all]
    #[arg(value_name = "BUG")]
    bugs: Vec<String>,
    /// Show the counterexamples step by step
    #[arg(long, conflicts_with_all = ["json", "markdown", "resume"])]
    trace: bool,
    /// Print the scenario of one bug as a file, and check nothing
    #[arg(long, conflicts_with_all = ["json", "markdown", "resume", "trace"])]
    print: bool,
    /// List the protections that a scenario's `[policy]` table can remove, and check nothing
    #[arg(long, exclusive = true)]
    policy: bool,
    /// Stop the search for one bug after this time, as in 30s, 5m or 1h
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,
    #[command(flatten)]
    findings: Findings,
}

/// Returns the text of `--policy`. It lists each value of each `[policy]` setting as a line that
/// the user can copy into a scenario file. Under an unsafe value, it names the known bugs that the
/// value injects.
fn choices() -> anyhow::Result<String> {
    let exhibits = asked(&[])?.worlds;
    let mut text =
        String::from("To remove a protection, copy one line into a scenario's [policy] table.\n");
    for &(decision, choices) in Policy::DECISIONS {
        text += &format!("\n{decision} = {:?}  # safe, the default\n", choices[0]);
        for &choice in &choices[1..] {
            text += &format!("{decision} = {choice:?}\n");
            for exhibit in &exhibits {
                if exhibit.broken.cluster.policy.unsafe_choices().any(|it| it == (decision, choice))
                {
                    text += &format!("  # {}: {}\n", exhibit.bug, exhibit.broken.title);
                }
            }
        }
    }
    Ok(
        text + "\nTo see a bug: dynamo museum D1 --trace. models/museum/README.md has the safe rules.\n"
    )
}

pub(crate) fn run(args: MuseumArgs) -> anyhow::Result<ExitCode> {
    if args.policy {
        say(choices()?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let asked = asked(&args.bugs)?;
    if args.print {
        anyhow::ensure!(
            asked.worlds.len() == 1 && asked.cases.is_empty(),
            "--print needs one bug that has a scenario, as in `dynamo museum D1 --print`"
        );
        say(asked.worlds[0].broken.to_toml())?;
        return Ok(ExitCode::SUCCESS);
    }
    heed_interruptions()?;
    let limits = Limits { time: args.timeout, ..interruptible() };
    let mut each = |record: &Record| {
        if args.trace { say(story(record)) } else { args.findings.say_one(record) }
    };
    let records = gather(&asked, limits, args.findings.resume.as_deref(), &mut each)?;
    match &records[..] {
        _ if args.trace => {}
        [one] if args.findings.is_for_people() && one.sentences().is_some() => say(about(one))?,
        _ => args.findings.say_all(&sheet(&records), &legend(&records))?,
    }
    let all = asked.bugs().count();
    if records.len() < all {
        eprintln!("interrupted: {} of {all} exhibits", records.len());
    }
    let is_different = |record: &Record| !record.is_as_catalogued() && !record.is_inconclusive();
    let is_whole = records.len() == all && records.iter().all(Record::is_as_catalogued);
    Ok(judged(records.iter().any(is_different), is_whole))
}

/// Describes one museum bug, and names the command that shows its counterexample.
fn about(record: &Record) -> String {
    let Record { bug, title, case, .. } = record;
    let sentences = paragraph("", &record.sentences().unwrap_or_default());
    let command = match case {
        Some(_) => String::new(),
        None => format!("See how: dynamo museum {bug} --trace\n"),
    };
    format!("{bug}: {title}\n\n{sentences}\n{command}")
}

fn story(record: &Record) -> String {
    if let Some(trace) = record.trace() {
        return text::text(&trace);
    }
    let why = match &record.case {
        Some(case) => case.as_str(),
        None if record.is_inconclusive() => "not found before the limit",
        None => "does not show",
    };
    format!("{}\n  {why}\n", record.title)
}

/// Returns the result of each museum bug in `asked`. A result comes from the file `resume` if it is
/// saved there, and otherwise from a search. Calls `each` as soon as a result is known.
pub(super) fn gather(
    asked: &Museum,
    limits: Limits,
    resume: Option<&Path>,
    each: &mut dyn FnMut(&Record) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Record>> {
    let mut work: Work<Record> = Work::open(resume, asked.worlds.len())?;
    let mut records = Vec::new();
    for exhibit in &asked.worlds {
        let (name, key) = (format!("{} {}", exhibit.bug, exhibit.safe.title), key(exhibit));
        let found = work.find(&name, &key, |report| {
            let shown = show(exhibit, limits, report);
            let shown = shown.with_context(|| format!("exhibit {}", exhibit.bug))?;
            Ok(Record::of(exhibit, &shown, key.clone()))
        })?;
        let Some(record) = found else { return Ok(records) };
        each(&record)?;
        records.push(record);
    }
    for exhibit in &asked.cases {
        let record = Record::of_cases(exhibit)?;
        each(&record)?;
        records.push(record);
    }
    records.sort_by_key(|record| place(&record.bug));
    Ok(records)
}

fn place(bug: &str) -> Option<usize> {
    CATALOGUE.iter().position(|(id, _)| *id == bug)
}

/// Returns the museum's entries for `bugs`, or all entries if `bugs` is empty.
pub(super) fn asked(bugs: &[String]) -> anyhow::Result<Museum> {
    let mut museum = if Path::new(FOLDER).is_dir() {
        Museum::load(FOLDER)?
    } else {
        dynamo_web::museum().clone()
    };
    museum.worlds.sort_by_key(|exhibit| place(&exhibit.bug));
    let is = |id: &str, bug: &String| id.eq_ignore_ascii_case(bug);
    if let Some(bug) = bugs.iter().find(|bug| !museum.bugs().any(|id| is(id, bug))) {
        let entry = |list: &[(&'static str, &'static str)]| {
            list.iter().find(|(id, _)| is(id, bug)).copied()
        };
        match entry(&CATALOGUE).zip(entry(&LEFT_OUT)) {
            Some(((id, name), (_, why))) => bail!("{id} ({name}) is not in the museum: {why}"),
            None => bail!("there is no bug {bug:?}; without a bug all are shown"),
        }
    }
    let is_asked = |id: &str| bugs.is_empty() || bugs.iter().any(|bug| is(id, bug));
    museum.worlds.retain(|exhibit| is_asked(&exhibit.bug));
    museum.cases.retain(|exhibit| is_asked(&exhibit.bug));
    Ok(museum)
}
