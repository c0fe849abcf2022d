//! Splits work among several machines: `--shard` selects a share of the scenarios or
//! configurations, and `dynamo merge` combines the results.
//!
//! With `--shard`, each output line of `dynamo check --json` and `dynamo promises --json` records
//! its position in the whole job. `dynamo merge` can therefore report missing results, and reject
//! results from a different job.

use super::{check, judged, promises, say, simulate};
use anyhow::{Context as _, ensure};
use clap::Args;
use dynamo_models::check::Outcome;
use dynamo_sim::Shard;
use serde::{Deserialize, Serialize};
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

/// The position of one result within a job that is split into shards.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Part {
    /// A hash of the program's version and of all items of the job.
    of: String,
    place: u64,
    count: u64,
    shards: u64,
}

/// Returns the items that belong to `shard` (every n-th item), each with its position in the whole
/// job. Without a shard, returns all items without positions.
///
/// `name` describes an item as text, and the hash of all these texts identifies the job. So each
/// text must include everything that the item's result depends on.
pub(super) fn share<T>(
    all: Vec<T>,
    shard: Option<Shard>,
    name: impl Fn(&T) -> String,
) -> Vec<(Option<Part>, T)> {
    let Some(shard) = shard else { return all.into_iter().map(|it| (None, it)).collect() };
    let names: Vec<String> = all.iter().map(name).collect();
    let of = blake3::hash(format!("{} {names:?}", dynamo_models::SOURCES).as_bytes()).to_hex();
    let (count, shards) = (all.len() as u64, shard.of);
    let mine = (0..).zip(all).filter(|(place, _)| place % shards == shard.index);
    mine.map(|(place, it)| (Some(Part { of: of[..16].into(), place, count, shards }), it)).collect()
}

const OUTCOMES: [(Outcome, &str); 3] = [
    (Outcome::AsExpected, "as-expected"),
    (Outcome::Inconclusive, "inconclusive"),
    (Outcome::Different, "different"),
];

impl Part {
    /// Adds the fields that `dynamo merge` needs to a result.
    pub(super) fn mark(&self, answer: &mut Value, outcome: Outcome) {
        answer["part"] = serde_json::json!(self);
        answer["outcome"] = OUTCOMES.iter().find(|it| it.0 == outcome).map(|it| it.1).into();
    }

    fn parse(line: &str) -> Option<(Part, Outcome, Value)> {
        let mut answer: Value = serde_json::from_str(line).ok()?;
        let part = Part::deserialize(answer.as_object_mut()?.remove("part")?).ok()?;
        let (outcome, _) = OUTCOMES.iter().find(|it| answer["outcome"] == it.1)?;
        let is_possible = part.place < part.count && part.count <= 1 << 24 && part.shards > 0;
        is_possible.then_some((part, *outcome, answer))
    }
}

pub(super) fn merge(args: MergeArgs) -> anyhow::Result<ExitCode> {
    let texts = args.files.iter().map(|file| super::read(file));
    let texts = texts.collect::<anyhow::Result<Vec<String>>>()?;
    let is_answer = |line: &str| line.contains("\"scenario\":") || line.contains("\"promises\":[");
    if !texts.iter().flat_map(|text| text.lines().next()).any(is_answer) {
        return simulate::merge(&args.files, &texts, args.json);
    }
    let (mut answers, mut whole) = (BTreeMap::<u64, (Outcome, Value)>::new(), None::<Part>);
    for (file, text) in args.files.iter().map(|file| file.display()).zip(&texts) {
        for (number, line) in (1..).zip(text.lines()).filter(|(_, it)| !it.trim().is_empty()) {
            let (part, outcome, answer) = Part::parse(line).with_context(|| {
                format!("line {number} of {file} is cut off, or no output of --shard with --json")
            })?;
            ensure!(
                whole.get_or_insert_with(|| part.clone()).of == part.of,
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
