//! The cluster model with a bound on delays. `moves.rs` says what a delay is.
//!
//! The bound only omits actions, so each run is a run of the full model. Unlike a limit on depth,
//! it lets a run go on to the end of a layout change. A search that ends shows that no run *within
//! the bound* violates a property, and nothing more.
//!
//! Fairness is that of the full model. A duty that the bound forbids leads to one extra state,
//! *beyond* the bound, so a cycle that starves this duty is not taken for a fair one.

mod moves;

use crate::packed::cache::{Caches, spread};
use crate::packed::{Packed, PackedAction, PackedState};
use crate::search::{self, Duty, Exploration, Goal, Known, Limits, Marks, Progress, Space, Spent};
use crate::{Action, Violated};
use dynamo_engine as engine;
use dynamo_scenario::Property;
use smallvec::SmallVec;

/// The most forced steps that are joined into one. Nodes may answer each other for ever.
const MOST_FORCED: usize = 64;

/// The runs that a bounded search covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
#[non_exhaustive]
pub enum Bound {
    /// At most this many delays in the whole run.
    Delays(u8),
    /// Any number of late messages, but at most this many at a time. Background rounds come in any
    /// order, so layouts can race.
    Late(u8),
    /// Like `Late`, but rounds always take turns. This finds a livelock with a delay in each lap.
    LateInTurns(u8),
}

/// The properties that one bounded search checks together, from the cheapest to the dearest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
#[non_exhaustive]
pub enum Class {
    /// A state with only one move, that of a message, is checked but not stored.
    Safety,
    Convergence,
    Availability,
}

impl Class {
    pub fn of(property: Property) -> Class {
        match (property.is_about_convergence(), property.is_about_continuations()) {
            (true, _) => Class::Convergence,
            (false, true) => Class::Availability,
            (false, false) => Class::Safety,
        }
    }
}

#[derive(Clone, Copy)]
#[doc(hidden)]
#[non_exhaustive]
pub struct Bounded<'a> {
    whole: &'a Packed,
    bound: Bound,
    /// With `None`, each move is one action within the bound.
    class: Option<Class>,
}

#[derive(Clone, Debug, Default, Hash)]
#[doc(hidden)]
#[non_exhaustive]
pub struct BoundedState {
    pub state: PackedState,
    /// The numbers of the messages in flight whose delay is paid for.
    late: SmallVec<[u32; 4]>,
    delays: u8,
    /// The properties that only the forced steps on the way here have violated.
    passed: Violated,
    is_beyond: bool,
}

#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
#[non_exhaustive]
pub struct BoundedAction {
    pub action: PackedAction,
    /// The action overtakes this many messages, from the front of the network.
    overtakes: usize,
    /// The delays that the action takes; `None` if the bound forbids it.
    cost: Option<u8>,
}

impl<'a> Bounded<'a> {
    pub fn new(whole: &'a Packed, bound: Bound) -> Bounded<'a> {
        Bounded { whole, bound, class: None }
    }

    /// Searches breadth-first for violations of `asked`, which must be of one [`Class`]. A run that
    /// refutes `can-converge` is only a candidate: the replicas may agree beyond the bound.
    pub fn search(
        self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<Action> {
        self.search_for(asked, false, limits, report)
    }

    /// With `every_way`, a property gets a run for each minimal set of faults.
    pub fn search_for(
        self,
        asked: &[Property],
        every_way: bool,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<Action> {
        let space = Bounded { class: asked.first().copied().map(Class::of), ..self };
        assert!(asked.iter().all(|it| Some(Class::of(*it)) == space.class), "one class at a time");
        // The bound can starve a duty, so that a stuck cluster has no fair run within it. The search
        // for `can-converge` finds such a state, and a fair run of the full model goes on from there.
        let both = [Property::Converges, Property::CanConverge];
        let asked = if space.class == Some(Class::Convergence) { &both } else { asked };
        let search = search::of(&space, asked, limits, report);
        let mut done = if every_way { search.minimal_faults() } else { search.breadth_first() };
        if space.class == Some(Class::Safety) {
            done.refuted.iter_mut().for_each(|(it, run)| *run = self.single_steps(run, *it));
        }
        self.whole.unpacked(done.map(|it| it.action))
    }

    /// Adds the forced steps to `run`, and ends it at the first violation of `property`.
    fn single_steps(&self, run: &[BoundedAction], property: Property) -> Vec<BoundedAction> {
        let (mut at, mut steps) = (self.initial(), Vec::new());
        for &chosen in run {
            let mut next = Some(chosen);
            for _ in 0..=MOST_FORCED {
                let Some(step) = next else { break };
                at = self.step(&at, &step, &mut Marks::default());
                steps.push(step);
                if self.violated(&at).has(search::number(property)) {
                    return steps;
                }
                next = self.forced(&at);
            }
        }
        steps
    }

    /// Takes `next`, and in a search for safety also the forced steps after it.
    fn go(
        &self,
        caches: &mut Caches,
        [after, spare]: &mut [BoundedState; 2],
        (at, next): (&BoundedState, BoundedAction),
        marks: &mut Marks,
    ) {
        self.take(caches, after, (at, next), marks);
        let mut passed = Violated::default();
        for _ in (0..MOST_FORCED).take_while(|_| self.class == Some(Class::Safety)) {
            let Some(next) = self.forced(after) else { break };
            passed = passed.with(self.false_in(caches, after));
            self.take(caches, spare, (after, next), marks);
            std::mem::swap(after, spare);
        }
        after.passed = match passed == Violated::default() {
            true => passed,
            false => passed.without(self.false_in(caches, after)),
        };
    }

    fn false_in(&self, caches: &mut Caches, at: &BoundedState) -> Violated {
        at.state.violated.with(self.whole.false_of_stores(caches, &at.state))
    }
}

impl Space for Bounded<'_> {
    type State = BoundedState;
    type Action = BoundedAction;

    /// The messages that a setup leaves in flight are late at no cost.
    fn initial(&self) -> BoundedState {
        let state = self.whole.initial();
        let late = state.network.iter().filter(|_| self.counts_delays()).map(|it| it.number);
        BoundedState { late: late.collect(), state, ..BoundedState::default() }
    }

    fn fingerprint(&self, at: &BoundedState) -> u128 {
        if at.is_beyond {
            return 0;
        }
        let late = at.late.iter().map(|&number| self.whole.parts.envelopes[number].hash);
        let rest = u128::from(at.passed.0) << 8 | u128::from(at.delays);
        at.state.fingerprint().wrapping_add(spread(late.fold(spread(rest), u128::wrapping_add)))
    }

    fn actions(&self, at: &BoundedState) -> Vec<BoundedAction> {
        self.moves(&mut self.whole.caches.mine(), at)
    }

    fn step(&self, at: &BoundedState, next: &BoundedAction, marks: &mut Marks) -> BoundedState {
        let mut states = Default::default();
        self.go(&mut self.whole.caches.mine(), &mut states, (at, *next), marks);
        let [after, _] = states;
        after
    }

    fn successors(
        &self,
        at: &BoundedState,
        marks: &mut Marks,
        meet: &mut impl FnMut(&BoundedAction, &mut BoundedState),
    ) {
        let (caches, mut states) = (&mut *self.whole.caches.mine(), Default::default());
        for next in self.moves(caches, at) {
            self.go(caches, &mut states, (at, next), marks);
            meet(&next, &mut states[0]);
        }
    }

    fn violated(&self, at: &BoundedState) -> engine::Violated {
        match self.class {
            Some(Class::Convergence | Class::Availability) => engine::Violated::default(),
            _ => self.false_in(&mut self.whole.caches.mine(), at).with(at.passed).into(),
        }
    }

    fn violated_ahead(
        &self,
        at: &BoundedState,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.whole.violated_ahead(&at.state, open, known)
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.whole.is_broken(marks)
    }

    /// A step beyond the bound is no way to agreement, so `can-converge` must not count it.
    fn is_fault(&self, next: &BoundedAction) -> bool {
        next.cost.is_none() || self.whole.is_fault(&next.action)
    }

    fn duty(&self, at: &BoundedState, next: &BoundedAction) -> Option<Duty> {
        self.whole.duty(&at.state, &next.action)
    }

    fn held_back(&self, at: &BoundedState) -> Vec<Duty> {
        if at.is_beyond { Vec::new() } else { self.whole.held_back(&at.state) }
    }

    fn goal(&self, at: &BoundedState) -> Goal {
        if at.is_beyond { Goal::Vacuous } else { self.whole.goal(&at.state) }
    }

    fn kind(&self, next: &BoundedAction) -> u8 {
        self.whole.kind(&next.action)
    }

    fn bytes(&self) -> u64 {
        self.whole.bytes()
    }

    fn spent(&self, at: &BoundedState) -> Spent {
        self.whole.spent(&at.state)
    }
}
