//! Tests a generated scenario by seeded random runs. A run first takes random steps, including
//! faults. It then continues under fair scheduling, without faults, until it ends. Finally,
//! `available-*` is checked in the last state.
//!
//! Choosing actions uniformly would use up the fault budget in the first steps, and would never
//! delay anything for long. So a run has phases, as in swarm testing. Each phase slows down some
//! nodes, messages and kinds of action. About half of the faults hit the node that has just acted,
//! because that node has unfinished work.

use super::stalls::stalls_without;
use super::{Rng, guarantees};
use crate::check::Report;
use crate::clock::Instant;
use crate::cluster_model::hashed::{fingerprint, mixed};
use crate::cluster_model::{ClusterModel, Kind, MOST_STATES_AHEAD, Packed, PackedAction};
use crate::cluster_model::{auditing_steps, judging_only_refusals, model_like};
use crate::scenario::{Expectation, Property, Scenario};
use crate::search::{Goal, Known, Limits, Space as _, name, number};
use crate::trace::Trace;
use dynamo_engine::{Walk, weighted};

/// The number of runs for each scenario.
const RUNS: u64 = 4;

/// The maximum number of random steps in a run.
const LONGEST: usize = 500;

/// The result of the random runs of one scenario.
pub struct Sample {
    pub runs: u64,
    pub steps: u64,
    /// The first property that a run has refuted, with a shortened counterexample.
    pub refuted: Option<Report>,
}

impl Sample {
    pub(super) fn add(&mut self, model: &ClusterModel, walk: &Walk<Packed>) {
        self.runs += 1;
        self.steps += walk.actions.len() as u64;
        self.refuted = walk.refuted.first().map(|(property, run)| {
            let run = run.iter().map(|&action| walk.space.unpack_action(action));
            Report::of_run(model, name(*property), run.collect())
        });
    }
}

/// What the random runs of one generated scenario have found.
#[non_exhaustive]
pub struct Tested {
    pub sample: Sample,
    /// Set if a layout change got stuck, although it should have finished without a crashed member
    /// that an operator has declared down. The pair has the run that shows this, and the index of
    /// that member.
    pub stall: Option<(Trace, u8)>,
}

/// Tests a scenario from `features.rs` by random runs. The seed also varies the model.
///
/// Normally the model removes messages that can no longer have an effect
/// (`cluster_model/rules/pruning.rs`). Every fourth seed keeps those messages, to test that they
/// really are harmless. Two of every five seeds enable heartbeats, so that a node can suspect a
/// peer whose heartbeats are missing.
pub(super) fn of_generated(scenario: &Scenario, seed: u64) -> Tested {
    let mut model = auditing_steps(model_of(scenario));
    if seed % 4 == 3 {
        model = model.without_pruning();
    }
    if seed % 5 < 2 {
        model = model.with_heartbeats();
    }
    if guarantees::may_fail_without_fault(scenario) {
        model = judging_only_refusals(model);
    }
    runs_without(&model, seed, RUNS, guarantees::dispensable_member(scenario))
}

/// Tests a scenario by random runs. Panics if the model cannot run the scenario's `setup` or
/// `[past]`.
pub fn sample(scenario: &Scenario, seed: u64) -> Sample {
    runs_of(&model_of(scenario), seed, RUNS)
}

pub(super) fn model_of(scenario: &Scenario) -> ClusterModel {
    let model = ClusterModel::new(scenario).expect("the setup and the past can happen");
    if !model.watches_refinement() {
        return model;
    }
    // Add `refines` to the expected properties. A random run reports only violations of the
    // properties that its scenario lists.
    let mut asking = scenario.clone();
    asking.expect.push((Property::Refines, Some(Expectation::Holds)));
    model_like(&model, &asking).expect("only the properties differ")
}

pub(super) fn runs_of(model: &ClusterModel, seed: u64, runs: u64) -> Sample {
    runs_without(model, seed, runs, None).sample
}

/// Tests `model` by up to `runs` random runs, and stops at the first violation. If `dead` is set,
/// every run but the first keeps that member down once it has crashed, and tests that the layout
/// changes finish without it.
fn runs_without(model: &ClusterModel, seed: u64, runs: u64, dead: Option<u8>) -> Tested {
    let (space, asked) = (model.packed(), Vec::from_iter(model.asked().map(number)));
    let mut sample = Sample { runs: 0, steps: 0, refuted: None };
    while sample.runs < runs && sample.refuted.is_none() {
        let mut walk = Walk::new(&space, asked.clone());
        let dead = dead.filter(|_| sample.runs > 0);
        wander(&mut walk, &mut Rng(fingerprint(&(seed, sample.runs))), dead);
        if let Some(dead) = dead
            && stalls_without(&mut walk, dead)
        {
            sample.add(model, &walk);
            let run = walk.actions.iter().map(|action| space.unpack_action(*action));
            let run = Trace::new(model, None, &Vec::from_iter(run));
            return Tested { sample, stall: Some((run, dead)) };
        }
        if walk.refuted.is_empty() {
            settle(&mut walk);
        }
        if walk.refuted.is_empty() && sample.runs == 0 {
            let (mut known, states) = (Known::default(), Some(MOST_STATES_AHEAD as u64));
            known.keep_to(Limits { states, ..Limits::default() }, Instant::now());
            walk.look_ahead(&mut known);
        }
        sample.add(model, &walk);
    }
    Tested { sample, stall: None }
}

/// Extends `walk` by random steps. Stops when the replicas agree after the final read, when a
/// property is violated, or when the run has `LONGEST` steps. The node `dead` does not restart.
fn wander(walk: &mut Walk<Packed>, rng: &mut Rng, dead: Option<u8>) {
    let (faults_in, phases_in) = (rng.one_of(&[5, 12, 30]), rng.one_of(&[8, 25, 80]));
    let (run, mut phase, mut has_read) = (rng.0, rng.0, false);
    walk.follow(|Walk { space, state, actions, refuted, .. }| {
        has_read |= actions.last().is_some_and(|it| it.kind == Kind::FinalRead);
        let has_ended = has_read && space.goal(state) != Goal::Missed;
        if has_ended || actions.len() >= LONGEST || !refuted.is_empty() {
            return None;
        }
        if rng.below(phases_in) == 0 {
            phase = rng.0;
        }
        let (faults, mut others): (Vec<_>, Vec<_>) =
            space.actions(state).into_iter().partition(|it| space.is_fault(it));
        others.retain(|action| action.kind != Kind::Recover || Some(action.node) != dead);
        if !faults.is_empty() && rng.below(faults_in) == 0 {
            fault(faults, actions.last().map(|it| it.node), rng)
        } else {
            weighted(&others, |&action| speed(space, action, run, phase), rng.draw())
        }
    });
}

/// Continues the run under fair scheduling, without faults. If it enters a cycle in which the
/// replicas never agree, the steps before this continuation are recorded as a counterexample to
/// `converges`.
pub(super) fn settle(walk: &mut Walk<Packed>) {
    let (stem, (tail, is_lasso)) = (walk.actions.len(), walk.space.fair_steps(&walk.state));
    let (mut tail, converges) = (tail.into_iter(), number(Property::Converges));
    walk.follow(|walk| tail.next().filter(|_| walk.refuted.is_empty()));
    if is_lasso && walk.refuted.is_empty() && walk.open.contains(&converges) {
        walk.actions.truncate(stem);
        walk.refuted.push((converges, walk.actions.clone()));
    }
}

/// Picks one of the possible fault actions. It first picks the kind of fault uniformly, so that a
/// kind with many possible actions is not favoured. `last` is the node that has just acted.
fn fault(mut faults: Vec<PackedAction>, last: Option<u8>, rng: &mut Rng) -> Option<PackedAction> {
    let mut kinds = Vec::from_iter(faults.iter().map(|action| action.kind));
    kinds.sort();
    kinds.dedup();
    let kind = rng.one_of(&kinds);
    faults.retain(|action| action.kind == kind);
    let others = faults.len() as u64;
    weighted(&faults, |action| if Some(action.node) == last { others } else { 1 }, rng.draw())
}

/// Returns the weight with which a non-fault action is chosen: a lower weight delays the
/// action. The weight is pseudo-random, and depends on the seeds `run` and `phase`.
fn speed(space: &Packed, action: PackedAction, run: u64, phase: u64) -> u64 {
    let by =
        |time: u64, name: u64, speeds: [u64; 4]| speeds[(mixed([time, name]) >> 32) as usize % 4];
    let (kind, node) = (action.kind as u64, u64::from(action.node) << 8);
    match action.kind {
        Kind::Deliver | Kind::Lose => {
            let message = space.hash_of_message(action);
            let time = if message.is_multiple_of(2) { run } else { phase };
            by(phase, node + 0xff, [1, 64, 64, 64]) * by(time, message, [1, 64, 64, 64])
        }
        Kind::Call | Kind::FinalRead | Kind::Order => {
            by(phase, kind, [32, 64, 128, 512]) * by(phase, node + kind, [1, 1, 2, 8])
        }
        Kind::Recover | Kind::Heal | Kind::MakeRoom => by(phase, kind, [4, 32, 256, 4096]),
        // In a quarter of the runs, each of these kinds of background work gets the lowest weight,
        // so that it can stay undone during a whole layout change.
        Kind::Exchange | Kind::Handoff | Kind::Retry | Kind::Flush => {
            1 + by(run, kind, [0, 1, 32, 32]) * by(phase, node + kind, [1, 4, 16, 64])
        }
        _ => by(phase, node + kind, [16, 256, 1024, 4096]),
    }
}
