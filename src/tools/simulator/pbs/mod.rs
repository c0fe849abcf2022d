//! Probabilistically bounded staleness (Bailis et al., PVLDB 5(8), 2012; CACM 57(8), 2014): how
//! likely is a stale read if R + W <= N, and how old is its result?
//!
//! [`closed`] contains the formulas. [`Study::run`] simulates the WARS model, in which one write
//! and one read race over N replicas. The model is named after its four message delays: write,
//! acknowledgement, read and response.
//!
//! The model has no failures, read repair, handoff or anti-entropy. Its replicas are independent
//! and alike, and its coordinators are not replicas. So it overestimates the staleness of a store
//! that repairs copies, and says nothing about failures.
//!
//! In the source, `trial.rs` simulates one write and one read. `histogram.rs` and `interval.rs` sum
//! up many trials.

pub mod closed;
mod histogram;
mod interval;
mod trial;

pub use dynamo_latency::{Delay, Legs};
pub use histogram::Histogram;
pub use interval::{CONFIDENCE, Proportion, Quantile, wilson};

use crate::base::threads::spread;
use anyhow::{Result, bail, ensure};
use std::num::NonZeroUsize;
use trial::Trials;

/// The maximum number of replicas (N) in a [`Study`].
pub const MAX_N: usize = 100;

/// The maximum number of trials in a [`Study`]. Running this many trials takes hours.
pub(crate) const MAX_SAMPLES: u64 = 100_000_000_000;

/// The maximum number of points in time at which a study reports consistency.
pub(crate) const MAX_TIMES: usize = 1000;

/// Trials run in blocks of this size. Each block has its own stream of random numbers, so the
/// result does not depend on which thread runs the block.
pub(crate) const BLOCK: u64 = 1 << 16;

/// A quorum configuration. There are N replicas. A read waits for R of them, and a write waits for
/// W.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Quorum {
    /// Number of replicas.
    pub n: usize,
    /// Size of a read quorum.
    pub r: usize,
    /// Size of a write quorum.
    pub w: usize,
}

impl Quorum {
    /// Fails unless R and W are between 1 and N, and N is at most [`MAX_N`].
    pub fn new(n: usize, r: usize, w: usize) -> Result<Quorum> {
        ensure!((1..=MAX_N).contains(&n), "N is {n}; use 1 to {MAX_N}");
        for (name, size) in [("R", r), ("W", w)] {
            ensure!((1..=n).contains(&size), "{name} is {size}, but N is {n}; use 1 to {n}");
        }
        Ok(Quorum { n, r, w })
    }

    /// Whether every read quorum shares a replica with every write quorum.
    pub fn is_strict(self) -> bool {
        self.r + self.w > self.n
    }
}

/// The parameters of a Monte Carlo estimate of staleness: message delays, quorum sizes, and the
/// number of trials.
#[derive(Clone, Debug)]
pub struct Study {
    legs: Legs,
    quorum: Quorum,
    times: Vec<f64>,
    samples: u64,
    seed: u64,
}

impl Study {
    /// Creates a study with `samples` trials. It estimates the probability that a read is
    /// consistent at each of `times`. These times are in milliseconds after the write's
    /// acknowledgement.
    pub fn new(
        legs: Legs,
        quorum: Quorum,
        times: Vec<f64>,
        samples: u64,
        seed: u64,
    ) -> Result<Study> {
        if let Some(time) = times.iter().find(|time| !(time.is_finite() && **time >= 0.0)) {
            bail!("t is {time}; use milliseconds, 0 or more");
        }
        ensure!(times.len() <= MAX_TIMES, "{} times; use at most {MAX_TIMES}", times.len());
        let is_possible = (1..=MAX_SAMPLES).contains(&samples);
        ensure!(is_possible, "{samples} samples; use 1 to {MAX_SAMPLES}");
        Ok(Study { legs, quorum, times, samples, seed })
    }

    /// Runs all trials. The result does not depend on the number of threads or the machine.
    /// `goes_on` is called from time to time with the number of finished trials. If it returns
    /// false, the study stops and the result is `None`.
    pub fn run(
        &self,
        threads: NonZeroUsize,
        goes_on: &(dyn Fn(u64) -> bool + Sync),
    ) -> Option<Outcome> {
        let begin = || (Trials::new(&self.legs, self.quorum), Outcome::empty(self));
        let work = |(trials, part): &mut (Trials<'_>, Outcome), block: u64| {
            let size = BLOCK.min(self.samples - block * BLOCK);
            trials.run(self.seed, block, size, part);
            size
        };
        let blocks = 0..self.samples.div_ceil(BLOCK);
        // All results are counts, so their sum does not depend on the order of the threads.
        let add = |(_, whole): &mut (_, Outcome), (_, part): (_, Outcome)| whole.add(&part);
        let ((_, whole), is_complete) = spread(blocks, threads, begin, work, add, goes_on);
        is_complete.then_some(whole)
    }
}

/// The results of a [`Study`].
#[derive(Clone, Debug, PartialEq)]
pub struct Outcome {
    samples: u64,
    /// Pairs (t, count). `count` is the number of trials in which a read is consistent t ms after
    /// the write's acknowledgement.
    fresh: Vec<(f64, u64)>,
    /// Latency of reads, in milliseconds.
    pub read: Histogram,
    /// Latency of writes, in milliseconds.
    pub write: Histogram,
    /// How long after the write's acknowledgement reads become consistent, in milliseconds. Each
    /// trial adds one value, which is 0 if its reads are always consistent. The PBS paper calls the
    /// quantiles of this histogram the t-visibility.
    pub visibility: Histogram,
}

impl Outcome {
    fn empty(study: &Study) -> Outcome {
        Outcome {
            samples: 0,
            fresh: study.times.iter().map(|time| (*time, 0)).collect(),
            read: Histogram::default(),
            write: Histogram::default(),
            visibility: Histogram::default(),
        }
    }

    fn add(&mut self, other: &Outcome) {
        self.samples += other.samples;
        for ((_, mine), (_, theirs)) in self.fresh.iter_mut().zip(&other.fresh) {
            *mine += theirs;
        }
        self.read.add(&other.read);
        self.write.add(&other.write);
        self.visibility.add(&other.visibility);
    }

    /// Records a batch of trials. Each trial has a read latency, a write latency, and a threshold:
    /// the time after the acknowledgement at which reads become consistent. All are in
    /// milliseconds.
    fn record(&mut self, read: &[f64], write: &[f64], thresholds: &[f64]) {
        self.samples += thresholds.len() as u64;
        for (time, fresh) in &mut self.fresh {
            *fresh += thresholds.iter().filter(|threshold| *threshold <= time).count() as u64;
        }
        read.iter().for_each(|latency| self.read.record(*latency));
        write.iter().for_each(|latency| self.write.record(*latency));
        thresholds.iter().for_each(|threshold| self.visibility.record(*threshold));
    }

    /// Returns points `(t, p)`, where `p` is the probability that a read `t` ms after the write is
    /// consistent. The points reach up to `end` ms, and are at least `end` / 1000 apart.
    pub fn curve(&self, end: f64) -> Vec<(f64, f64)> {
        let mut points: Vec<(f64, f64)> = vec![];
        for (t, p) in self.visibility.cumulative().take_while(|(t, _)| *t <= end) {
            if points.last().is_none_or(|(last, _)| t - last > end / 1000.0) {
                points.push((t, p));
            }
        }
        points
    }

    /// Returns each time of the study, in the given order, with the probability that a read at that
    /// time is consistent.
    pub fn consistent(&self) -> impl Iterator<Item = (f64, Proportion)> {
        self.fresh.iter().map(|(time, fresh)| (*time, wilson(*fresh, self.samples)))
    }
}
