//! Computes the *outcome* of a run, which is the list of answers that its clients have received.
//! Also detects the runs with the outcome that the search looks for (`Scenario::seeking`).

use crate::rules::ClusterModel;
use crate::state::State;
use crate::state::plan::set_of;
use dynamo_properties::bounded_history::Failure;
use dynamo_properties::bounded_history::Phase;
use dynamo_scenario::{ClientOutcome, Ending, NodeCondition, Property};
use dynamo_scenario::{contradicts, sought_line};

/// Returns `model` with an optimisation for finding an outcome. The search stops following a run as
/// soon as a client's answer contradicts the wanted outcome. This has no effect if reductions are
/// off.
pub fn dropping_hopeless(model: ClusterModel) -> ClusterModel {
    ClusterModel { drops_hopeless: model.has_history() && !model.is_unpruned, ..model }
}

/// Whether the search stops following a run at `state`, because [`dropping_hopeless`] is on and an
/// answer contradicts the wanted outcome.
pub fn is_dropped(model: &ClusterModel, state: &State) -> bool {
    model.drops_hopeless && model.is_hopeless(state)
}

impl ClusterModel {
    pub(crate) fn is_hopeless(&self, state: &State) -> bool {
        sought_line(self.scenario()).is_some_and(|line| contradicts(&self.outcome(state), line))
    }

    /// Whether the outcome that the search looks for also has a condition on the state of the
    /// nodes. If so, the outcome must be evaluated in every state, and the result cannot be cached.
    pub(crate) fn seeks_condition(&self) -> bool {
        !self.scenario().sought_conditions().is_empty()
    }

    /// Returns the result of each client request that has ended in `state`. The model must record
    /// the history of operations, or this function panics.
    pub fn outcome(&self, state: &State) -> ClientOutcome {
        let (plan, ghost) = (self.plan(), &state.run.ghost);
        let history = ghost.history.as_ref().expect("a model with history");
        let ending = |client, step| match (
            plan.put(client, step),
            history[plan.operation(client, step)].phase,
        ) {
            (Some(put), _) if ghost.succeeded().has(put) => Ending::Stored,
            (None, Phase::Returned(puts)) => {
                let values = set_of(puts.iter().filter(|put| !plan.is_delete(*put)));
                let operation = plan.operation(client, step);
                if ghost.notes().is_some_and(|it| it.invented.contains(&operation)) {
                    Ending::Invented(values, values != puts)
                } else if values.is_empty() {
                    Ending::None
                } else {
                    Ending::Values(values, values != puts)
                }
            }
            _ => {
                match ghost.notes().and_then(|it| it.failures.get(&plan.operation(client, step))) {
                    Some(Failure::Refused) => Ending::Refused,
                    Some(Failure::TimedOut) => Ending::TimedOut,
                    Some(Failure::Unanswered) => Ending::Unanswered,
                    None => Ending::Failed,
                }
            }
        };
        let mut outcome = ClientOutcome::default();
        for (client, script) in state.run.clients[..plan.clients()].iter().enumerate() {
            let steps = 0..usize::from(script.done);
            outcome.endings.extend(steps.map(|step| ((client, step), ending(client, step))));
        }
        outcome
    }

    pub(crate) fn judge_outcome(&self, state: &mut State) {
        if self.seeks_outcome() && self.has_history() {
            let is_sought = self.scenario().seeks(&self.outcome(state))
                && self.scenario().sought_conditions().iter().all(|it| state.meets(*it));
            state.violated.judge(Property::NotTheOutcome, !is_sought);
        }
    }
}

impl State {
    pub(crate) fn meets(&self, condition: NodeCondition) -> bool {
        condition.is_met(&Vec::from_iter(self.nodes.iter().filter_map(|host| Some(&**host.up()?))))
    }
}
