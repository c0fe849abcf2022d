//! `dynamo merge`: combines the results of a job that ran in shards (`shards.rs`).

use super::shards::Part;
use super::{check, judged, promises, say, simulate};
use anyhow::{Context as _, ensure};
use clap::Args;
use dynamo_models::check::Outcome;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitCode;

/// Combine the shards of a simulation, a check or a table of guarantees that ran on several
/// machines.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 all is as expected, 1 a property was violated or a verdict is not as expected, 2 a shard is missing \
or inconclusive, 64 bad usage or input.

Examples:
  for i in 0 1; do dynamo simulate --runs 20 --shard $i/2 --json > shard-$i.json; done
  for i in 0 1; do dynamo check --shard $i/2 --json > shard-$i.json; done
  dynamo merge shard-0.json shard-1.json")]
pub(crate) struct MergeArgs {
    /// Files with the output of `dynamo simulate`, `check` or `promises`, each run with --shard and
    /// --json
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Print JSON: one object for a simulation, otherwise one for each answer
    #[arg(long)]
    json: bool,
}

/// Whether `line` is part of a shard's results. Blank lines, warnings and status reports such as
/// `[3 s] ...` are not. They can appear in the input, because the log of a Kubernetes pod mixes
/// standard error with standard output.
fn is_output(line: &str) -> bool {
    let stamp = line.strip_prefix('[').and_then(|rest| rest.split_once(" s]"));
    !line.trim().is_empty()
        && !line.starts_with("warning: ")
        && stamp.is_none_or(|(seconds, _)| seconds.parse::<u64>().is_err())
}

pub(super) fn run(args: MergeArgs) -> anyhow::Result<ExitCode> {
    let texts = args.files.iter().map(|file| super::read(file));
    let texts = texts.collect::<anyhow::Result<Vec<String>>>()?;
    let is_answer = |line: &str| line.contains("\"scenario\":") || line.contains("\"promises\":[");
    if !texts.iter().flat_map(|text| text.lines().find(|line| is_output(line))).any(is_answer) {
        let output =
            |text: &String| text.split_inclusive('\n').filter(|line| is_output(line)).collect();
        let texts: Vec<String> = texts.iter().map(output).collect();
        return simulate::merge(&args.files, &texts, args.json);
    }
    let (mut answers, mut whole) = (BTreeMap::<u64, (Outcome, Value)>::new(), None::<Part>);
    for (file, text) in args.files.iter().map(|file| file.display()).zip(&texts) {
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| is_output(line)) {
            let (part, outcome, answer) = Part::parse(line).with_context(|| {
                format!("line {number} of {file} is cut off, or no output of --shard with --json")
            })?;
            let first = whole.get_or_insert_with(|| part.clone());
            ensure!(
                (&first.of, first.count) == (&part.of, part.count),
                "{file} has other scenarios or configurations than the files before it, or is of another version"
            );
            // If a shard ran twice, an item has two results. Prefer a conclusive result to an
            // inconclusive one. If both are conclusive, keep the worse outcome, so that no failure
            // is hidden.
            let weight = |outcome| (outcome != Outcome::Inconclusive, outcome);
            if answers.get(&part.place).is_none_or(|(old, _)| weight(*old) < weight(outcome)) {
                answers.insert(part.place, (outcome, answer));
            }
        }
    }
    let Part { count, shards, .. } = whole.context("the files have no answer")?;
    let missing = (0..count).filter(|place| !answers.contains_key(place));
    let missing: BTreeSet<u64> = missing.map(|place| place % shards).collect();
    let worst = answers.values().map(|(outcome, _)| *outcome).max();
    let answers: Vec<Value> = answers.into_values().map(|(_, answer)| answer).collect();
    if !missing.is_empty() {
        let again: Vec<String> = missing.iter().map(|it| format!("{it}/{shards}")).collect();
        let (left, again) = (count - answers.len() as u64, again.join(", "));
        let text =
            format!("INCOMPLETE: {left} of {count} answers are missing; run --shard {again}.");
        if args.json { crate::tell(text) } else { say(text + "\n\n")? }
    }
    match args.json {
        true => answers.iter().try_for_each(|answer| say(format_args!("{answer}\n")))?,
        false if answers[0].get("scenario").is_some() => {
            say(check::merged(&answers, missing.is_empty()))?
        }
        false => say(promises::table(&answers))?,
    }
    let is_whole = missing.is_empty() && worst == Some(Outcome::AsExpected);
    Ok(judged(worst == Some(Outcome::Different), is_whole))
}
