//! A model for random walks in which certain puts never reach certain nodes. It helps to find a
//! real run for a *candidate*: a possible counterexample from the coarse over-approximation
//! (`abstraction/coarse/`).
//!
//! A candidate cannot be replayed directly, because the coarse model guesses requests and does not
//! send gossip as real messages. But it shows which nodes must never get a put. This model omits
//! each delivery that would store the put on such a node. The message stays in flight until a fault
//! removes it, or until the node has another layout and drops it. Only actions are omitted, so each
//! walk is a real run.

use super::narrowed::Narrowed;
use crate::packed::{PackedAction, PackedState};
use dynamo_engine::{self as engine, Goal, Known, Marks, Space, Spent};
use dynamo_properties::bounded_history::Puts;
use dynamo_scenario::Kind;

pub(crate) struct Withholding<'a> {
    pub(crate) runs: &'a Narrowed<'a>,
    /// For each node, the puts that it must never store.
    pub(crate) withheld: &'a [Puts],
}

impl Withholding<'_> {
    /// Whether `action` is a delivery after which the receiver stores a put that is withheld from
    /// it. This tests the state after the delivery, and not the message's content. The delivery
    /// must stay possible if the node drops the message because it was sent under another layout.
    fn brings_withheld_put(&self, state: &PackedState, action: &PackedAction) -> bool {
        let node = usize::from(action.node);
        let withheld = self.withheld.get(node).copied().unwrap_or_default();
        if withheld.is_empty() || action.kind != Kind::Deliver {
            return false;
        }
        let (whole, after) = (self.runs.whole, self.step(state, action, &mut Marks::default()));
        let held = whole.model.puts_on(&whole.parts.hosts[after.hosts[node]].host);
        !held.shared(withheld).is_empty()
    }
}

impl Space for Withholding<'_> {
    type State = PackedState;
    type Action = PackedAction;

    fn initial(&self) -> PackedState {
        self.runs.initial()
    }

    fn actions(&self, state: &PackedState) -> Vec<PackedAction> {
        let mut actions = self.runs.actions(state);
        actions.retain(|action| !self.brings_withheld_put(state, action));
        actions
    }

    fn step(&self, state: &PackedState, action: &PackedAction, marks: &mut Marks) -> PackedState {
        self.runs.step(state, action, marks)
    }

    fn violated(&self, state: &PackedState) -> engine::Violated {
        self.runs.violated(state)
    }

    fn violated_ahead(
        &self,
        state: &PackedState,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.runs.violated_ahead(state, open, known)
    }

    fn goal(&self, state: &PackedState) -> Goal {
        self.runs.goal(state)
    }

    fn kind(&self, action: &PackedAction) -> u8 {
        self.runs.kind(action)
    }

    fn spent(&self, state: &PackedState) -> Spent {
        self.runs.spent(state)
    }
}
