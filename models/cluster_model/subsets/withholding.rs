//! Random walks that keep a put away from some nodes, as a candidate of the coarse form does.
//!
//! A candidate cannot be replayed, because it guesses requests and hears gossip from the board. But it shows
//! which nodes must never get the put. These walks omit each delivery that would bring the put to such a
//! node, so its copy waits until a fault or a new view takes it. They only omit actions, so each walk is a
//! real run.

use super::narrowed::Narrowed;
use crate::packed::{PackedAction, PackedState};
use dynamo_engine::{self as engine, Goal, Known, Marks, Space, Spent};
use dynamo_judge::small::Puts;
use dynamo_scenario::Kind;

pub(crate) struct Withholding<'a> {
    pub(crate) runs: &'a Narrowed<'a>,
    /// For each node, the puts that it must not get.
    pub(crate) withheld: &'a [Puts],
}

impl Withholding<'_> {
    /// The result of the delivery decides, and not its message: a copy must be able to arrive at a node
    /// that drops it for its view.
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
