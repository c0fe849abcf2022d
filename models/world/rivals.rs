//! Evaluates `no-siblings`: whether two writes have succeeded without seeing each other.

use super::{ClusterModel, State};
use crate::scenario::Property;
use dynamo_judge::small::{Ghost, Puts};

impl ClusterModel {
    /// Records whether a put replaces more than its client has read. Last-writer-wins keeps no
    /// siblings, so only this record shows that two writes succeeded without seeing each other.
    pub(super) fn note_uninformed(
        &self,
        ghost: &mut Ghost,
        put: usize,
        read: Puts,
        replaced: Puts,
    ) {
        if self.asks(Property::NoSiblings) && !replaced.without(ghost.covered_by(read)).is_empty() {
            ghost.uninformed = ghost.uninformed.with(Puts::one(put));
        }
    }

    /// The puts that violate `no-siblings`, of the first key that has any.
    pub(crate) fn rivals(&self, state: &State) -> Option<Puts> {
        let keys = 0..self.plan().keys().len();
        keys.map(|key| state.run.ghost.rivals(self.plan().puts_of(key))).find(|it| !it.is_empty())
    }
}
