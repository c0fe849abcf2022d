//! Presents the actor model to our own search engine as a state space. The space adds two things:
//! user-defined properties, and fairness under a bound on delays (as
//! `cluster_model/subsets/bounded/` defines it).

use crate::model::ActorCluster;
use crate::properties::UserProperty;
use crate::state::ActorState;
use dynamo_cluster_model::PackedAction;
use dynamo_cluster_model::search::{Duty, Goal, Known, Marks, Space};
use dynamo_cluster_model::{DelayBound, Delayed};
use dynamo_engine::{Property, Violated};

pub(super) struct ActorSpace<'a> {
    pub(super) actors: &'a ActorCluster,
    /// The user-defined properties. If there are any, the search checks them instead of the
    /// scenario's properties, and identifies each by its index here. A liveness property
    /// (`eventually`) must be the only entry. A run then ends as soon as its condition is true.
    pub(super) own: &'a [UserProperty],
    pub(super) checks_convergence: bool,
}

#[derive(Clone)]
pub(super) struct Move {
    pub(super) action: PackedAction,
    is_beyond: bool,
}

impl ActorSpace<'_> {
    fn bound<'s>(&self, state: &'s ActorState) -> Option<(&DelayBound, &'s Delayed)> {
        self.actors.bound.as_ref().zip(state.delayed.as_deref())
    }

    /// Whether the condition of the user's liveness property (`eventually`) is true in `state`.
    /// Returns `None` if the search has no such property.
    fn has_arrived(&self, state: &ActorState) -> Option<bool> {
        let awaited = self.own.first().filter(|own| own.is_liveness)?;
        Some(awaited.is_true(&self.actors.cluster, state))
    }

    fn unfinished<'s>(&self, state: &'s Option<ActorState>) -> Option<&'s ActorState> {
        state.as_ref().filter(|state| self.has_arrived(state) != Some(true))
    }
}

impl Space for ActorSpace<'_> {
    /// `None` is a sink state without actions. Every action that exceeds the bound on delays leads
    /// to it.
    type State = Option<ActorState>;
    type Action = Move;

    fn initial(&self) -> Self::State {
        Some(self.actors.initial())
    }

    fn actions(&self, state: &Self::State) -> Vec<Move> {
        let Some(state) = self.unfinished(state) else { return Vec::new() };
        let bound = self.bound(state).filter(|_| self.checks_convergence);
        let beyond = bound.into_iter().flat_map(|(bound, at)| bound.beyond(at));
        let to_move = |is_beyond| move |action| Move { action, is_beyond };
        let within = self.actors.actions(state).into_iter().map(to_move(false));
        within.chain(beyond.map(to_move(true))).collect()
    }

    fn step(&self, state: &Self::State, next: &Move, marks: &mut Marks) -> Self::State {
        state
            .as_ref()
            .filter(|_| !next.is_beyond)
            .map(|state| self.actors.step(state, &next.action, marks))
    }

    fn violated(&self, state: &Self::State) -> Violated {
        let Some(state) = state else { return Violated::default() };
        if self.own.is_empty() {
            return self.actors.violated(state);
        }
        let is_found = |own: &UserProperty| {
            !own.is_liveness && own.is_true(&self.actors.cluster, state) == own.is_goal
        };
        Violated((0..).zip(self.own).map(|(index, own)| u64::from(is_found(own)) << index).sum())
    }

    fn violated_ahead(
        &self,
        state: &Self::State,
        open: &[Property],
        known: &mut Known,
    ) -> Violated {
        let is_forced = |state| self.bound(state).is_some_and(|(bound, at)| bound.is_forced(at));
        let probed = state.as_ref().filter(|state| self.own.is_empty() && !is_forced(state));
        probed.map(|state| self.actors.violated_ahead(state, open, known)).unwrap_or_default()
    }

    fn wanted(&self) -> Marks {
        if self.own.is_empty() { self.actors.wanted() } else { Marks::default() }
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.actors.is_broken(marks)
    }

    fn is_fault(&self, next: &Move) -> bool {
        next.is_beyond || self.actors.is_fault(&next.action)
    }

    fn duty(&self, state: &Self::State, next: &Move) -> Option<Duty> {
        self.actors.duty(state.as_ref()?, &next.action)
    }

    fn held_back(&self, state: &Self::State) -> Vec<Duty> {
        self.unfinished(state).map_or(Vec::new(), |state| self.actors.held_back(state))
    }

    fn kind(&self, next: &Move) -> u8 {
        self.actors.kind(&next.action)
    }

    fn bytes(&self) -> u64 {
        self.actors.bytes()
    }

    fn goal(&self, state: &Self::State) -> Goal {
        let Some(state) = state else { return Goal::Vacuous };
        match self.has_arrived(state) {
            Some(true) => Goal::Met,
            Some(false) => Goal::Missed,
            None => self.actors.goal(state),
        }
    }
}
