//! Seeded random runs of a generated scenario. A run has three parts: random steps with faults, a fair run to its end, and
//! the search for `available-*` from there.
//!
//! Equal odds for all actions would spend the faults at once and delay nothing for long. So a run has phases, and in each
//! some nodes, links and kinds of action are slow, as in swarm testing.

use super::{Dice, Family};
use crate::check::Report;
use crate::explore::{Known, Limits, Space as _, fair_steps};
use crate::scenario::{Property, Scenario};
use crate::seal::fingerprint;
use crate::world::{Action, ClusterModel, Kind, MOST_STATES_AHEAD, State};

/// The runs of one scenario.
const RUNS: u64 = 4;

/// The most random steps of a run.
const LONGEST: usize = 400;

/// What the runs of one scenario have found.
pub struct Sample {
    pub runs: u64,
    pub steps: u64,
    /// The first property that a run has refuted, with a shortened counterexample.
    pub refuted: Option<Report>,
}

impl Family {
    /// Tries the scenario with this number. Every fourth also takes the steps that change nothing (`world/idle.rs`).
    pub fn sample(&self, seed: u64) -> Sample {
        let model = model_of(&self.scenario(seed));
        runs_of(&if seed % 4 == 3 { model.with_the_dead() } else { model }, seed)
    }
}

/// Tries a variant of a generated scenario.
pub fn sample(scenario: &Scenario, seed: u64) -> Sample {
    runs_of(&model_of(scenario), seed)
}

fn model_of(scenario: &Scenario) -> ClusterModel {
    ClusterModel::new(scenario).expect("a generated scenario has no setup and no past")
}

fn runs_of(model: &ClusterModel, seed: u64) -> Sample {
    let mut sample = Sample { runs: 0, steps: 0, refuted: None };
    while sample.runs < RUNS && sample.refuted.is_none() {
        let mut run = Run { model, state: model.initial(), actions: Vec::new() };
        let refuted = run.go(&mut Dice(fingerprint(&(seed, sample.runs)))).err();
        sample.runs += 1;
        sample.steps += run.actions.len() as u64;
        sample.refuted = refuted.map(|property| Report::of_run(model, property, run.actions));
    }
    sample
}

struct Run<'a> {
    model: &'a ClusterModel,
    state: State,
    actions: Vec<Action>,
}

impl Run<'_> {
    /// Ends with the first property that is false.
    fn go(&mut self, dice: &mut Dice) -> Result<(), Property> {
        let (faults_in, phases_in) = (dice.one_of(&[6, 15, 40]), dice.one_of(&[8, 25, 80]));
        let mut phase = dice.0;
        while self.actions.len() < LONGEST && !self.is_over() {
            if dice.below(phases_in) == 0 {
                phase = dice.0;
            }
            let (faults, others): (Vec<_>, Vec<_>) =
                self.model.actions(&self.state).into_iter().partition(Action::is_fault);
            let is_fault = !faults.is_empty() && dice.below(faults_in) == 0;
            let Some(action) =
                (if is_fault { fault(faults, dice) } else { step(others, phase, dice) })
            else {
                break;
            };
            self.take(action)?;
        }
        let (tail, is_lasso) = fair_steps(self.model, &self.state);
        let stem = self.actions.len();
        tail.into_iter().try_for_each(|action| self.take(action))?;
        let asked = Vec::from_iter(self.model.asked());
        if is_lasso && asked.contains(&Property::Converges) {
            self.actions.truncate(stem);
            return Err(Property::Converges);
        }
        let (mut known, states) = (Known::default(), Some(MOST_STATES_AHEAD as u64));
        known.keep_to(Limits { states, ..Limits::default() }, crate::clock::Instant::now());
        let open = if dice.below(4) == 0 { &asked[..] } else { &[] };
        let ahead = self.model.violated_ahead(&self.state, open, &mut known);
        asked.into_iter().find(|property| ahead.has(*property)).map_or(Ok(()), Err)
    }

    /// Whether the clients are done, and the replicas agree.
    fn is_over(&self) -> bool {
        let reader = &self.state.run.clients[self.model.plan().clients()];
        reader.done > 0 && self.model.disagreement(&self.state).is_none()
    }

    fn take(&mut self, action: Action) -> Result<(), Property> {
        self.state = self.model.step(&self.state, &action);
        self.actions.push(action);
        self.model.asked().find(|property| self.state.violated.has(*property)).map_or(Ok(()), Err)
    }
}

/// Each kind of fault is equally likely, however many actions it has.
fn fault(mut faults: Vec<Action>, dice: &mut Dice) -> Option<Action> {
    let mut kinds = Vec::from_iter(faults.iter().map(Kind::of));
    kinds.sort();
    kinds.dedup();
    let kind = dice.one_of(&kinds);
    faults.retain(|action| Kind::of(action) == kind);
    Some(faults.swap_remove(dice.below(faults.len())))
}

fn step(actions: Vec<Action>, phase: u64, dice: &mut Dice) -> Option<Action> {
    let speed = |what: &dyn Fn() -> u64, speeds: [usize; 4]| speeds[(what() % 4) as usize];
    let weight = |action: &Action| {
        let kind = Kind::of(action);
        let of_kind = |speeds| speed(&|| fingerprint(&(phase, kind as u8)), speeds);
        match action {
            Action::Deliver(sent) | Action::Lose(sent) => {
                let link = speed(&|| fingerprint(&(phase, sent.from, sent.to)), [1, 32, 32, 32]);
                link * speed(&|| fingerprint(&(phase, sent)), [1, 16, 16, 16])
            }
            Action::Call { .. } | Action::FinalRead { .. } => of_kind([4, 16, 64, 128]),
            Action::Recover(_) | Action::Heal | Action::MakeRoom(_) => of_kind([1, 4, 16, 256]),
            _ => of_kind([1, 16, 64, 256]),
        }
    };
    let weights = Vec::from_iter(actions.iter().map(weight));
    let mut left = dice.below(weights.iter().sum::<usize>().max(1));
    let is_chosen = |(_, weight): &(Action, usize)| {
        let (rest, is_it) = left.overflowing_sub(*weight);
        left = rest;
        is_it
    };
    actions.into_iter().zip(weights).find(is_chosen).map(|(action, _)| action)
}
