//! Runs many seeds, on all cores of a machine and on many machines.

use super::outcome::Outcome;
use super::refinement::{Refine, Refinement};
use super::setup::Setup;
use super::simulation::Simulation;
use super::world::Prepared;
use anyhow::{Result, ensure};
use dynamo_proofs::refinement::Tally;
use std::num::NonZeroUsize;
use std::str::FromStr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The maximum number of runs (seeds) in one simulation.
pub const MAX_RUNS: u64 = 1_000_000_000;

/// The range of seeds to simulate, and the part of that range (the shard) that this process runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seeds {
    /// The first seed.
    pub seed: u64,
    /// Number of seeds in all shards together.
    pub runs: u64,
    /// The part of the seeds that this process runs.
    pub shard: Shard,
}

/// One of several equal parts of a range of seeds. Different machines can simulate different parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The number of this shard, from 0.
    pub index: u64,
    /// Number of shards.
    pub of: u64,
}

impl Shard {
    /// The shard that contains all seeds, for a simulation that is not split.
    pub const WHOLE: Shard = Shard { index: 0, of: 1 };
}

/// Parses `INDEX/COUNT`, as on the command line. For example, four shards are `0/4` to `3/4`.
impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let parts = text.split_once('/');
        let shard = parts.and_then(|(index, of)| {
            Some(Shard { index: index.parse().ok()?, of: of.parse().ok()? })
        });
        let fits = shard.filter(|shard| shard.index < shard.of);
        fits.ok_or_else(|| format!("{text:?} is not a shard; use 0/4 to 3/4 for four shards"))
    }
}

impl Seeds {
    /// Checks that the number of runs is allowed, and that the last seed fits into 64 bits.
    pub fn check(self) -> Result<()> {
        ensure!((1..=MAX_RUNS).contains(&self.runs), "{} runs; use 1 to {MAX_RUNS}", self.runs);
        ensure!(
            self.seed.checked_add(self.runs).is_some(),
            "there are no {} seeds from {} on; use a lower --seed",
            self.runs,
            self.seed
        );
        Ok(())
    }

    /// Returns the seeds of this shard. If there are `n` shards, each shard gets every `n`-th seed.
    pub fn here(self) -> impl Iterator<Item = u64> {
        let Seeds { seed, runs, shard } = self;
        (seed.saturating_add(shard.index)..seed + runs)
            .step_by(usize::try_from(shard.of).unwrap_or(usize::MAX))
    }
}

/// Runs all seeds of the shard and adds up their results. The sum does not depend on the number of
/// threads. After each run, `goes_on` receives the number of finished runs, and can stop the sweep
/// by returning false. Returns the sum so far, and whether it is complete.
pub fn sweep(
    setup: &Setup,
    seeds: Seeds,
    threads: NonZeroUsize,
    goes_on: &(dyn Fn(u64) -> bool + Sync),
) -> Result<(Outcome, bool)> {
    let (outcome, _, is_complete) = sweep_refining(setup, seeds, Refine::Off, threads, goes_on)?;
    Ok((outcome, is_complete))
}

/// Like [`sweep`], but also compares the nodes' steps with the proved model. The comparison does
/// not change the [`Outcome`].
pub fn sweep_refining(
    setup: &Setup,
    seeds: Seeds,
    checked: Refine,
    threads: NonZeroUsize,
    goes_on: &(dyn Fn(u64) -> bool + Sync),
) -> Result<(Outcome, Refinement, bool)> {
    Simulation::from(setup.clone()).sweep(seeds, checked, threads, goes_on)
}

impl Simulation {
    /// Like [`sweep_refining`], for a cluster that may change.
    pub fn sweep(
        &self,
        seeds: Seeds,
        checked: Refine,
        threads: NonZeroUsize,
        goes_on: &(dyn Fn(u64) -> bool + Sync),
    ) -> Result<(Outcome, Refinement, bool)> {
        sweep_until(self, seeds, checked, threads, goes_on, &AtomicBool::new(false))
    }
}

/// Like [`Simulation::sweep`]. Once `interrupted` is set, it drops the runs whose load has not ended.
pub fn sweep_until(
    simulation: &Simulation,
    seeds: Seeds,
    checked: Refine,
    threads: NonZeroUsize,
    goes_on: &(dyn Fn(u64) -> bool + Sync),
    interrupted: &AtomicBool,
) -> Result<(Outcome, Refinement, bool)> {
    let prepared = Prepared::new(simulation)?;
    let goes_on = &|done| goes_on(done) && !interrupted.load(Ordering::Relaxed);
    let add = |whole: &mut (Outcome, Tally<_>), part: (Outcome, Tally<_>)| {
        whole.0.merge(&part.0);
        whole.1.merge(part.1);
    };
    let work = |part: &mut _, seed| {
        let steps = checked.steps_of(seed - seeds.seed);
        let Some(run) = prepared.run_unless(seed, steps, interrupted) else { return 0 };
        add(part, run);
        1
    };
    let ((outcome, steps), is_complete) =
        spread(seeds.here(), threads, Default::default, work, add, goes_on);
    Ok((outcome, Refinement { checked, steps }, is_complete))
}

/// Spreads jobs over threads. Each thread builds its own partial result, and `add` merges these
/// results. `work` runs one job and returns the amount of work done. `goes_on` receives the total
/// amount so far, and stops all threads by returning false. Returns the merged result, and whether
/// all jobs are done.
pub(crate) fn spread<J: Send, P: Send>(
    jobs: impl Iterator<Item = J> + Send,
    threads: NonZeroUsize,
    begin: impl Fn() -> P + Sync,
    work: impl Fn(&mut P, J) -> u64 + Sync,
    add: impl Fn(&mut P, P) + Sync,
    goes_on: &(dyn Fn(u64) -> bool + Sync),
) -> (P, bool) {
    let most = jobs.size_hint().1.unwrap_or(usize::MAX);
    let (jobs, done, stopped) = (Mutex::new(jobs), AtomicU64::new(0), AtomicBool::new(false));
    let whole = Mutex::new(begin());
    let next = || jobs.lock().expect("no thread panics with it").next();
    let run = || {
        let mut part = begin();
        while !stopped.load(Ordering::Relaxed)
            && let Some(job) = next()
        {
            let more = work(&mut part, job);
            if !goes_on(done.fetch_add(more, Ordering::Relaxed) + more) {
                stopped.store(true, Ordering::Relaxed);
            }
        }
        add(&mut whole.lock().expect("no thread panics with it"), part);
    };
    std::thread::scope(|scope| {
        (1..threads.get().min(most)).for_each(|_| _ = scope.spawn(run));
        run();
    });
    (whole.into_inner().expect("no thread panics with it"), !stopped.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_disjoint_and_leave_nothing_out() {
        let shards = ["0/3", "1/3", "2/3"].map(|text| text.parse().unwrap());
        let mut all: Vec<u64> =
            shards.into_iter().flat_map(|shard| Seeds { seed: 5, runs: 8, shard }.here()).collect();
        all.sort_unstable();
        assert_eq!(all, (5..13).collect::<Vec<_>>());
        let far = Seeds { seed: 0, runs: 2, shard: Shard { index: 5, of: 9 } };
        assert_eq!(far.here().count(), 0);
        for wrong in ["", "3", "3/3", "-1/3", "0/0", "1/x"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
