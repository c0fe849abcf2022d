//! Random walks through the model, which find long counterexamples fast. Each walk is a real run,
//! so it can refute a property, but never show that one holds.
//!
//! Uniform choices would rarely delay a message for long, and would spend the faults on the first
//! request. So each walk first draws its own random biases, its *temper*:
//!
//! - which messages are slow: single ones, those to some nodes, or those on some links;
//! - a factor for the weight of each kind of action (its *eagerness*);
//! - how many requests end before the first fault.

use crate::model::query::names;
use crate::packed::{Packed, PackedAction, PackedState};
use crate::state::hashed::fingerprint;
use crate::state::{Action, Violated};
use dynamo_engine::{self as engine, KINDS, Known, Marks, Space};
use dynamo_engine::{cut_off_within, fair_run, weighted};
use dynamo_scenario::{Fault, FaultCounts, Kind, Property};

/// The state limit for the nested search that tests whether the replicas can still agree. If that
/// search hits the limit, no violation of `can-converge` is reported.
pub const MOST_STATES_AHEAD: usize = 20_000;

const LONGEST_WALK: u64 = 300;
/// With all clients finished and the network empty, each step ends the walk with odds of 1 in this.
const PATIENCE: u64 = 8;

/// The weight of a message that is not slow.
const PROMPT: u64 = 1 << 20;
/// The weight of a slow message.
const SLOW: u64 = 16;
/// The base weight of an action that ends a fault or repairs its damage. A walk multiplies
/// `REPAIR`, `FAULT` and `ORDINARY` by a random factor for each kind of action (`eagerness`).
const REPAIR: u64 = 1;
/// The base weight of a fault.
const FAULT: u64 = 128;
/// The base weight of any other action, such as a request or a timeout.
const ORDINARY: u64 = 512;

/// The model `whole`, with the probabilities of its actions.
pub struct Walker<'a> {
    pub whole: &'a Packed,
    /// If set, a walk spends at most these faults.
    pub faults: Option<FaultCounts>,
    /// Walkers with different seeds take different walks.
    pub seed: u64,
}

/// The choices that stay the same during one walk. Each is computed from this seed when needed.
#[derive(Clone, Copy)]
struct Temper(u64);

impl Temper {
    /// Draws a number below `count` for `topic`.
    fn draws(self, topic: impl std::hash::Hash, count: u64) -> u64 {
        fingerprint(&(self.0, topic)) % count
    }

    /// Draws the factor for the weight of `kind`: one of the first `levels` powers of 8.
    fn eagerness(self, kind: Kind, levels: u64) -> u64 {
        8_u64.pow(self.draws(("eagerness", kind as u8), levels) as u32)
    }

    /// Returns how many requests end before the first fault. It is 0 in half of the walks.
    fn calm_requests(self) -> u64 {
        self.draws("calm", 8).saturating_sub(3)
    }
}

impl Walker<'_> {
    fn weight(&self, temper: Temper, action: PackedAction, is_calm: bool) -> u64 {
        use Kind::{Deliver, Exchange, Handoff, Heal, LatePut, Lose, Recover, Retry};
        match action.kind {
            Deliver | Lose if self.is_slow(temper, action) => SLOW,
            Deliver | Lose => PROMPT,
            Exchange | Handoff | Retry | Recover | Heal => {
                REPAIR * temper.eagerness(action.kind, 5)
            }
            kind if kind.fault().is_none() && kind != LatePut => {
                ORDINARY * temper.eagerness(kind, 4)
            }
            _ if is_calm => 0,
            kind => FAULT * temper.eagerness(kind, 5),
        }
    }

    /// Whether the message of `action` is slow in this walk. Between an eighth and a half of the
    /// messages are slow. Responses can be slow in only a quarter of the walks.
    fn is_slow(&self, temper: Temper, action: PackedAction) -> bool {
        let sent = self.whole.envelope(action.number);
        if sent.message.is_answer() && temper.draws("responses", 4) > 0 {
            return false;
        }
        let lane = match temper.draws("lanes", 3) {
            0 => sent.short_hash(),
            1 => sent.to.0,
            _ => sent.from.0 << 8 | sent.to.0,
        };
        temper.draws(lane, 8) <= temper.draws("share", 4)
    }

    fn is_affordable(&self, state: &PackedState, action: PackedAction) -> bool {
        let Some(most) = self.faults else { return true };
        let spent = self.whole.parts.scenes[state.scene].spent;
        let fits = |(fault, times): (Fault, u8)| spent[fault] + times <= most[fault];
        if action.kind == Kind::LatePut
            && let Action::LatePut { through, .. } = &self.whole.parts.actions[action.number]
        {
            return through.iter().all(fits);
        }
        action.kind.fault().is_none_or(|fault| fits((fault, 1)))
    }

    /// Returns the number of requests that have ended, and whether these are all of the scenario's.
    fn ended_requests(&self, state: &PackedState) -> (u64, bool) {
        let (plan, run) = (self.whole.model.plan(), &self.whole.parts.scenes[state.scene].run);
        let (mut count, mut are_all) = (0, true);
        for client in 0..plan.clients() {
            let done = run.clients[client].done;
            count += u64::from(done);
            are_all &= plan.step(client, done.into()).is_none();
        }
        (count, are_all)
    }
}

impl Space for Walker<'_> {
    type State = PackedState;
    type Action = PackedAction;

    fn initial(&self) -> PackedState {
        self.whole.initial()
    }

    fn actions(&self, state: &PackedState) -> Vec<PackedAction> {
        let mut actions = self.whole.actions(state);
        actions.retain(|action| self.is_affordable(state, *action));
        actions
    }

    fn draw(&self, state: &PackedState, walk: u64, step: u64) -> Option<PackedAction> {
        let temper = Temper(fingerprint(&(self.seed, walk)));
        let (ended, have_all_ended) = self.ended_requests(state);
        let is_quiet = have_all_ended && state.network.is_empty();
        if step >= LONGEST_WALK || (is_quiet && temper.draws(("end", step), PATIENCE) == 0) {
            return None;
        }
        let is_calm = !have_all_ended && ended < temper.calm_requests();
        let actions = self.actions(state);
        // Actions of one kind split that kind's weight. Each delivery or loss gets the full weight.
        let mut rivals = [0; KINDS];
        for action in &actions {
            rivals[action.kind as usize] += 1;
        }
        (rivals[Kind::Deliver as usize], rivals[Kind::Lose as usize]) = (1, 1);
        let share = |action: &PackedAction| {
            self.weight(temper, *action, is_calm).div_ceil(rivals[action.kind as usize])
        };
        weighted(&actions, share, temper.draws(("step", step), u64::MAX))
    }

    fn step(&self, state: &PackedState, action: &PackedAction, marks: &mut Marks) -> PackedState {
        self.whole.step(state, action, marks)
    }

    fn violated(&self, state: &PackedState) -> engine::Violated {
        self.whole.violated(state)
    }

    /// Evaluates availability and convergence where a walk ends. Convergence is evaluated only if
    /// all clients have finished.
    fn violated_ahead(
        &self,
        state: &PackedState,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        let ahead = self.whole.violated_ahead(state, open, known);
        let (mut violated, open) = (Violated::default(), names(open));
        let has_ended = state.network.is_empty() && self.ended_requests(state).1;
        if open.contains(&Property::Converges) && has_ended {
            violated.judge(Property::Converges, fair_run(self.whole, state).is_none());
        }
        if open.contains(&Property::CanConverge) && has_ended {
            let is_cut_off = cut_off_within(self.whole, state, MOST_STATES_AHEAD).is_some();
            violated.judge(Property::CanConverge, !is_cut_off);
        }
        ahead.with(violated.into())
    }
}
