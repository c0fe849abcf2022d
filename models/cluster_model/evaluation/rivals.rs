//! Evaluates `no-siblings`: whether two writes have succeeded without seeing each other.

use crate::rules::ClusterModel;
use crate::state::State;
use dynamo_properties::bounded_history::Puts;

impl ClusterModel {
    /// Finds the first key that violates `no-siblings`, and returns the conflicting puts of that
    /// key.
    pub(crate) fn rivals(&self, state: &State) -> Option<Puts> {
        let keys = 0..self.plan().keys().len();
        keys.map(|key| state.run.ghost.rivals(self.plan().puts_of(key))).find(|it| !it.is_empty())
    }
}
