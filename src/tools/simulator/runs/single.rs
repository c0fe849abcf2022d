//! Simulates a single run for one seed: first the load and the faults, then the final checks.

use crate::base::queue::Time;
use crate::file::setup::{Property, Simulation};
use crate::results::outcome::Outcome;
use crate::results::refinement::{Deviation, Refine, Refinement};
use crate::world::backlog::WorkTimes;
use crate::world::{Prepared, World};
use anyhow::Result;
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::policy::Policy;
use std::sync::atomic::{AtomicBool, Ordering};

impl Simulation {
    /// Simulates one run. The same simulation and seed give the same outcome.
    pub fn run(&self, seed: u64) -> Result<Outcome> {
        Ok(Prepared::new(self)?.run(seed))
    }

    /// Simulates one run with a variant of the protocol, such as a known bug from the museum.
    pub fn run_with_policy(&self, seed: u64, policy: Policy) -> Result<Outcome> {
        Ok(Prepared::new(self)?.with_policy(policy).run(seed))
    }

    /// Like [`Simulation::run_with_policy`], but also compares each step of a node with the proved
    /// model.
    pub fn run_refining(&self, seed: u64, policy: Policy) -> Result<(Outcome, Refinement)> {
        let prepared = Prepared::new(self)?.with_policy(policy);
        let (outcome, steps) = prepared.run_refining(seed, u64::MAX);
        Ok((outcome, Refinement { checked: Refine::All, steps }))
    }
}

impl Prepared {
    pub(crate) fn run(&self, seed: u64) -> Outcome {
        self.run_refining(seed, 0).0
    }

    /// Simulates a run, and compares its first `steps` steps with the proved model.
    pub(crate) fn run_refining(&self, seed: u64, steps: u64) -> (Outcome, Tally<Deviation>) {
        self.run_unless(seed, steps, &AtomicBool::new(false)).expect("nothing interrupts the run")
    }

    /// Like [`Prepared::run_refining`], but can be interrupted. Returns `None` if the flag
    /// `interrupted` is set while the clients are still sending their requests.
    pub(crate) fn run_unless(
        &self,
        seed: u64,
        steps: u64,
        interrupted: &AtomicBool,
    ) -> Option<(Outcome, Tally<Deviation>)> {
        let world = World::refining(self, seed, steps);
        #[cfg(unix)]
        if world.sockets.is_some() {
            return crate::runs::library::run(world, interrupted);
        }
        let mut control = None;
        if world.workload.writers.is_some() {
            control = Some(World::new(self, seed).run_faults(interrupted)?.work_off(None));
        }
        Some(world.run_faults(interrupted)?.run(control))
    }
}

impl World {
    /// Simulates the first phase of a run, in which clients send requests and faults happen. Ends
    /// all faults after that phase. Returns `None` if `interrupted` is set meanwhile.
    fn run_faults(mut self, interrupted: &AtomicBool) -> Option<World> {
        let begin = self.now;
        let end = Time(begin.0 + self.setup.load.duration_ms * 1_000_000);
        while !self.has_ended && self.step(end) {
            if interrupted.load(Ordering::Relaxed) {
                return None;
            }
        }
        self.end_load(begin, end);
        Some(self)
    }

    /// Simulates the rest of the run after the last fault, and returns the run's results.
    ///
    /// `control` is `Some` if the clients keep writing in this phase (a steady load). It holds the
    /// times that background work took in a reference run, from which the time limits for this run
    /// are derived (see `world/backlog.rs`).
    fn run(mut self, control: Option<Result<WorkTimes, String>>) -> (Outcome, Tally<Deviation>) {
        let mended = self.now;
        if let Some(control) = control {
            if let Err(what) = control.and_then(|times| self.work_off(Some(&times))) {
                self.judge.wrong(Property::Converges, self.now, what);
            }
            self.workload.writers = None;
            self.outcome.load_ns += self.now.0 - mended.0;
        }
        if let Err(what) = self.end(mended) {
            self.judge.wrong(Property::Converges, self.now, what);
        }
        self.finish()
    }
}
