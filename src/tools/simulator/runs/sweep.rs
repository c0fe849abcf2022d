//! Runs many seeds, on all cores of a machine and on many machines.

use crate::base::threads::spread;
use crate::file::setup::Simulation;
use crate::results::outcome::Outcome;
use crate::results::refinement::{Refine, Refinement};
use crate::results::seeds::Seeds;
use crate::world::Prepared;
use anyhow::Result;
use dynamo_proofs::refinement::Tally;
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, Ordering};

impl Simulation {
    /// Runs all seeds of the shard and adds up their results. The sum does not depend on the number
    /// of threads, nor on `checked`, which says how many steps are compared with the proved model.
    /// After each run, `goes_on` receives the number of finished runs, and can stop the sweep by
    /// returning false. Returns the sums so far, and whether they are complete.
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

/// Like [`Simulation::sweep`], but can also stop in the middle of a run. Once `interrupted` is set,
/// runs whose clients are still sending requests are abandoned, and do not count in the result.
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
