//! Tests a generated scenario by seeded random runs. A run first takes random steps, including
//! faults. It then continues under fair scheduling, without faults, until it ends. Finally,
//! `available-*` is checked in the last state.
//!
//! Choosing actions uniformly would use up the fault budget in the first steps, and would never
//! delay anything for long. So a run has phases, as in swarm testing. Each phase slows down some
//! nodes, messages and kinds of action. About half of the faults hit the node that has just acted,
//! because that node has unfinished work.

use super::{Family, Rng};
use crate::check::Report;
use crate::clock::Instant;
use crate::cluster_model::hashed::{fingerprint, mixed};
use crate::cluster_model::{
    ClusterModel, Kind, MOST_STATES_AHEAD, Packed, PackedAction, PackedState, Violated,
};
use crate::scenario::{Property, Scenario};
use crate::search::{Agreement, Known, Limits, Marks, Space as _};

/// The number of runs for each scenario.
const RUNS: u64 = 4;

/// The maximum number of random steps in a run.
const LONGEST: usize = 400;

/// The result of the random runs of one scenario.
pub struct Sample {
    pub runs: u64,
    pub steps: u64,
    /// The first property that a run has refuted, with a shortened counterexample.
    pub refuted: Option<Report>,
}

impl Family {
    /// Generates the scenario for `seed` and tests it by random runs. Normally the model removes
    /// messages that can no longer have an effect (`cluster_model/reductions/pruning.rs`). Every fourth seed keeps those
    /// messages, to test that they really are harmless.
    pub fn sample(&self, seed: u64) -> Sample {
        let model = model_of(&self.scenario(seed));
        runs_of(&if seed % 4 == 3 { model.without_pruning() } else { model }, seed)
    }
}

/// Tests a scenario by random runs. The scenario must have no `setup` and no `[past]` table.
/// Generated scenarios never have them.
pub fn sample(scenario: &Scenario, seed: u64) -> Sample {
    runs_of(&model_of(scenario), seed)
}

fn model_of(scenario: &Scenario) -> ClusterModel {
    ClusterModel::new(scenario).expect("a generated scenario has no setup and no past")
}

fn runs_of(model: &ClusterModel, seed: u64) -> Sample {
    let (space, asked) = (model.packed(), Vec::from_iter(model.asked()));
    let mut sample = Sample { runs: 0, steps: 0, refuted: None };
    while sample.runs < RUNS && sample.refuted.is_none() {
        let mut run =
            Run { space: &space, asked: &asked, state: space.initial(), actions: Vec::new() };
        let rng = &mut Rng(fingerprint(&(seed, sample.runs)));
        let mut result = run.wander(rng).and_then(|()| run.settle());
        if sample.runs == 0 {
            result = result.and_then(|()| run.look_ahead());
        }
        sample.runs += 1;
        sample.steps += run.actions.len() as u64;
        let actions = run.actions.into_iter().map(|action| space.unpack_action(action));
        sample.refuted = result.err().map(|it| Report::of_run(model, it, actions.collect()));
    }
    sample
}

/// One random run. Its methods return the first violated property as an error.
struct Run<'a> {
    space: &'a Packed,
    asked: &'a [Property],
    state: PackedState,
    actions: Vec<PackedAction>,
}

impl Run<'_> {
    fn wander(&mut self, rng: &mut Rng) -> Result<(), Property> {
        let (faults_in, phases_in) = (rng.one_of(&[5, 12, 30]), rng.one_of(&[8, 25, 80]));
        let (run, mut phase, mut has_read) = (rng.0, rng.0, false);
        while self.actions.len() < LONGEST
            && !(has_read && self.space.agreement(&self.state) != Agreement::Apart)
        {
            if rng.below(phases_in) == 0 {
                phase = rng.0;
            }
            let (faults, others): (Vec<_>, Vec<_>) =
                self.space.actions(&self.state).into_iter().partition(|it| self.space.is_fault(it));
            let action = match !faults.is_empty() && rng.below(faults_in) == 0 {
                true => self.fault(faults, rng),
                false if others.is_empty() => break,
                false => rng.weighted(&others, |action| self.speed(action, run, phase)),
            };
            has_read |= action.kind == Kind::FinalRead;
            self.take(action)?;
        }
        Ok(())
    }

    /// Picks one of the possible fault actions. It first picks the kind of fault uniformly, so that
    /// a kind with many possible actions is not favoured.
    fn fault(&self, mut faults: Vec<PackedAction>, rng: &mut Rng) -> PackedAction {
        let mut kinds = Vec::from_iter(faults.iter().map(|action| action.kind));
        kinds.sort();
        kinds.dedup();
        let (kind, last) = (rng.one_of(&kinds), self.actions.last().map(|action| action.node));
        faults.retain(|action| action.kind == kind);
        let others = faults.len();
        rng.weighted(&faults, |action| if Some(action.node) == last { others } else { 1 })
    }

    /// Returns the weight with which a non-fault action is chosen: a lower weight delays the
    /// action. The weight is pseudo-random, and depends on the seeds `run` and `phase`.
    fn speed(&self, action: PackedAction, run: u64, phase: u64) -> usize {
        let by = |time: u64, name: u64, speeds: [usize; 4]| {
            speeds[(mixed([time, name]) >> 32) as usize % 4]
        };
        let (kind, node) = (action.kind as u64, u64::from(action.node) << 8);
        match action.kind {
            Kind::Deliver | Kind::Lose => {
                let message = self.space.hash_of_message(action);
                let time = if message.is_multiple_of(2) { run } else { phase };
                by(phase, node + 0xff, [1, 64, 64, 64]) * by(time, message, [1, 64, 64, 64])
            }
            Kind::Call | Kind::FinalRead | Kind::Order => {
                by(phase, kind, [32, 64, 128, 512]) * by(phase, node + kind, [1, 1, 2, 8])
            }
            Kind::Recover | Kind::Heal | Kind::MakeRoom => by(phase, kind, [4, 32, 256, 4096]),
            Kind::Exchange | Kind::Handoff | Kind::Retry | Kind::Flush => {
                by(run, kind, [1, 1, 32, 32]) * by(phase, node + kind, [1, 4, 16, 64])
            }
            _ => by(phase, node + kind, [16, 256, 1024, 4096]),
        }
    }

    fn settle(&mut self) -> Result<(), Property> {
        let (stem, (tail, is_lasso)) = (self.actions.len(), self.space.fair_steps(&self.state));
        tail.into_iter().try_for_each(|action| self.take(action))?;
        if is_lasso && self.asked.contains(&Property::Converges) {
            self.actions.truncate(stem);
            return Err(Property::Converges);
        }
        Ok(())
    }

    fn look_ahead(&self) -> Result<(), Property> {
        let (mut known, states) = (Known::default(), Some(MOST_STATES_AHEAD as u64));
        known.keep_to(Limits { states, ..Limits::default() }, Instant::now());
        self.none_of(self.space.violated_ahead(&self.state, self.asked, &mut known))
    }

    fn take(&mut self, action: PackedAction) -> Result<(), Property> {
        self.state = self.space.step(&self.state, &action, &mut Marks::default());
        self.actions.push(action);
        self.none_of(self.space.violated(&self.state))
    }

    fn none_of(&self, violated: Violated) -> Result<(), Property> {
        self.asked.iter().copied().find(|property| violated.has(*property)).map_or(Ok(()), Err)
    }
}
