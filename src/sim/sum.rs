//! The file format of a sweep's results: setup, seeds and outcome. `dynamo merge` combines the
//! files of the shards of one sweep.

use super::outcome::{Outcome, Violation};
use super::refinement::{Deviation, Refinement};
use super::setup::{Property, Setup};
use super::sweep::{Seeds, Shard};
use anyhow::{Result, bail, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The number of the file format.
pub const FORMAT: u32 = 2;

/// The results of a sweep, or of some of its shards.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Sum {
    /// Always [`FORMAT`].
    pub format: u32,
    /// What was simulated.
    pub setup: Setup,
    /// The first seed of the whole sweep.
    pub seed: u64,
    /// The number of seeds of the whole sweep.
    pub runs: u64,
    /// Number of shards of the whole sweep.
    pub of: u64,
    /// The shards that these results include.
    pub shards: BTreeSet<u64>,
    /// Whether every shard in `shards` ran to its end.
    pub is_complete: bool,
    /// The sum of the results of all runs in these shards.
    pub outcome: Outcome,
    /// The comparison of the nodes' steps with the proved model, if the sweep made one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refinement: Option<Refinement>,
}

impl Sum {
    /// The results of one shard.
    pub fn new(setup: Setup, seeds: Seeds, outcome: Outcome, is_complete: bool) -> Sum {
        let Seeds { seed, runs, shard: Shard { index, of } } = seeds;
        let (shards, refinement) = ([index].into(), None);
        Sum { format: FORMAT, setup, seed, runs, of, shards, is_complete, outcome, refinement }
    }

    /// Checks the format and the seeds, after the file was read.
    pub fn check(&self) -> Result<()> {
        let format = self.format;
        ensure!(
            format == FORMAT,
            "its format is {format}, but this version reads {FORMAT}; use the version that wrote it"
        );
        Seeds { seed: self.seed, runs: self.runs, shard: Shard::WHOLE }.check()
    }

    /// Adds the results of other shards of the same sweep. Fails if `other` belongs to a different
    /// sweep, or contains a shard that is already included.
    pub fn merge(&mut self, other: &Sum) -> Result<()> {
        ensure!(self.setup == other.setup, "it has another setup; merge only files of one sweep");
        let sweep = |sum: &Sum| (sum.seed, sum.runs, sum.of);
        ensure!(
            sweep(self) == sweep(other),
            "it has other seeds, or another number of shards; merge only files of one sweep"
        );
        if let Some(shard) = self.shards.intersection(&other.shards).next() {
            bail!("shard {shard}/{} is there twice", self.of);
        }
        let checked = |sum: &Sum| sum.refinement.as_ref().map(|it| it.checked);
        ensure!(
            checked(self) == checked(other),
            "it was run with another --refine; merge only files of one sweep"
        );
        if let (Some(mine), Some(theirs)) = (&mut self.refinement, &other.refinement) {
            mine.steps.merge(theirs.steps.clone());
        }
        self.shards.extend(&other.shards);
        self.is_complete &= other.is_complete;
        self.outcome.merge(&other.outcome);
        Ok(())
    }

    /// The shards that are not included.
    pub fn missing(&self) -> impl Iterator<Item = u64> {
        (0..self.of).filter(|shard| !self.shards.contains(shard))
    }

    /// Whether the results cover every seed of the sweep.
    pub fn is_whole(&self) -> bool {
        self.is_complete && self.missing().next().is_none()
    }

    /// The first checked step that the proved model forbids.
    pub fn deviation(&self) -> Option<&Deviation> {
        self.refinement.as_ref()?.steps.first_deviation.as_ref()
    }

    /// Violations of properties that must hold, in the order of [`Property`].
    pub fn wrongs(&self) -> impl Iterator<Item = (Property, &Violation)> {
        let must =
            self.outcome.violations.iter().filter(|(property, _)| self.setup.must_hold(**property));
        must.map(|(property, violation)| (*property, violation))
    }
}
