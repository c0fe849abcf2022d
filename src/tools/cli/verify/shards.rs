//! Splits work among several machines: `--shard` selects a share of the scenarios or
//! configurations, and `dynamo merge` combines the results.
//!
//! With `--shard`, each output line of `dynamo check --json` and `dynamo promises --json` records
//! its position in the whole job. `dynamo merge` can therefore report missing results, and reject
//! results from a different job.

use dynamo_models::check::Outcome;
use dynamo_simulator::Shard;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The position of one result within a job that is split into shards.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Part {
    /// A hash of the program's version and of all items of the job.
    pub(super) of: String,
    pub(super) place: u64,
    pub(super) count: u64,
    pub(super) shards: u64,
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

    pub(super) fn parse(line: &str) -> Option<(Part, Outcome, Value)> {
        let mut answer: Value = serde_json::from_str(line).ok()?;
        let part = Part::deserialize(answer.as_object_mut()?.remove("part")?).ok()?;
        let (outcome, _) = OUTCOMES.iter().find(|it| answer["outcome"] == it.1)?;
        let is_possible = part.place < part.count && part.count <= 1 << 24 && part.shards > 0;
        is_possible.then_some((part, *outcome, answer))
    }
}
