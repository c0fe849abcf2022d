//! The file format for the results of a sweep, which is a simulation with many seeds. A sweep can
//! be split into parts (shards), and `dynamo merge` combines their files.

use crate::file::setup::{Property, Simulation};
use crate::results::outcome::{Outcome, Violation};
use crate::results::refinement::{Deviation, Refinement};
use crate::results::seeds::{Seeds, Shard};
use anyhow::{Result, bail, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The version of the file format.
pub const FORMAT: u32 = 2;

/// The results of a sweep (one simulation with many seeds), or of some of its parts (shards).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Sum {
    /// Always [`FORMAT`].
    pub format: u32,
    /// The setup that was simulated.
    pub setup: Simulation,
    /// The first seed of the whole simulation, over all shards.
    pub seed: u64,
    /// The number of runs of the whole simulation, over all shards. Each run has its own seed.
    pub runs: u64,
    /// The number of parts (shards) into which the simulation was split.
    pub of: u64,
    /// The shards that these results include.
    pub shards: BTreeSet<u64>,
    /// Whether every shard in `shards` ran to its end.
    pub is_complete: bool,
    /// The sum of the results of all runs in these shards.
    pub outcome: Outcome,
    /// The result of comparing the nodes' steps with the proved model. `None` if they were not
    /// compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refinement: Option<Refinement>,
}

impl Sum {
    /// The results of one shard.
    pub fn new(setup: Simulation, seeds: Seeds, outcome: Outcome, is_complete: bool) -> Sum {
        let Seeds { seed, runs, shard: Shard { index, of } } = seeds;
        let (shards, refinement) = ([index].into(), None);
        Sum { format: FORMAT, setup, seed, runs, of, shards, is_complete, outcome, refinement }
    }

    /// Validates the format version, the seeds and the counts. Call this after reading a file.
    pub fn check(&self) -> Result<()> {
        let format = self.format;
        ensure!(
            format == FORMAT,
            "its format is {format}, but this version reads {FORMAT}; use the version that wrote it"
        );
        Seeds { seed: self.seed, runs: self.runs, shard: Shard::WHOLE }.check()?;
        ensure!(
            self.has_possible_counts(),
            "its counts contradict each other; simulate its shards again"
        );
        Ok(())
    }

    fn has_possible_counts(&self) -> bool {
        let Outcome { runs, violations, staleness, probes, .. } = &self.outcome;
        if self.shards.last().is_none_or(|last| *last >= self.of) {
            return false;
        }
        let seeds: u64 = self
            .shards
            .iter()
            .map(|shard| self.runs.saturating_sub(*shard).div_ceil(self.of))
            .sum();
        (*runs == seeds || (*runs < seeds && !self.is_complete))
            && violations.values().all(|found| (1..=found.times.min(*runs)).contains(&found.runs))
            && staleness.stale.iter().zip(&staleness.gets).all(|(stale, gets)| stale <= gets)
            && probes.iter().all(|probe| probe.fresh <= probe.gets)
            && self.total() <= u128::from(u64::MAX)
    }

    /// Returns the sum of all counters that `merge` adds. If this sum fits into 64 bits, no single
    /// counter can overflow.
    fn total(&self) -> u128 {
        let all = &self.outcome;
        let mut counts = vec![all.runs, all.events, all.packets, all.requests];
        counts.extend([&all.settled_ms, &all.get_ms, &all.put_ms].map(|times| times.count()));
        counts.extend(all.siblings.0.iter().chain(&all.actors.0).chain(&all.fresh_copies.0));
        counts.extend(all.counts.values().chain(&all.staleness.gets));
        counts.extend(all.probes.iter().map(|probe| probe.gets));
        counts.extend(all.violations.values().map(|found| found.times));
        if let Some(Refinement { steps, .. }) = &self.refinement {
            counts.extend(steps.outside.values().chain([&steps.followed, &steps.deviated]));
        }
        counts.into_iter().map(u128::from).sum()
    }

    /// Adds the results of other parts (shards) of the same simulation. Fails if `other` belongs to
    /// a different simulation, or contains a shard that is already included.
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
        ensure!(
            self.total() + other.total() <= u128::from(u64::MAX),
            "the counts are too large to be true"
        );
        if let (Some(mine), Some(theirs)) = (&mut self.refinement, &other.refinement) {
            mine.steps.merge(theirs.steps.clone());
        }
        self.shards.extend(&other.shards);
        self.is_complete &= other.is_complete;
        self.outcome.merge(&other.outcome);
        Ok(())
    }

    /// Returns the numbers of the shards whose results are still missing.
    pub fn missing(&self) -> impl Iterator<Item = u64> {
        (0..self.of).filter(|shard| !self.shards.contains(shard))
    }

    /// Whether these results include the run of every seed.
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
