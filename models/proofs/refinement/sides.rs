//! Reads the disk of a real node as it was before a step, or as it is after the step.

use super::CoreStep;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{Incarnation, Object};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Side {
    Before,
    After,
}

impl CoreStep<'_> {
    pub(super) fn record(&self, side: Side, name: &RecordKey) -> Option<Record> {
        let written = self.writes.iter().rfind(|(other, _)| side == Side::After && other == name);
        written.map_or_else(|| (self.records)(name), |(_, record)| record.clone())
    }

    /// Returns the copy of `key` that the node stores for the owner `home`, before or after the
    /// step. This is the node's own replica if `home` is the node itself, and a hint otherwise.
    pub(super) fn stored(&self, side: Side, home: NodeId, key: &Key) -> Option<Object> {
        let name = match key.clone() {
            key if home == self.node.id() => RecordKey::Object(key),
            key => RecordKey::Hint { home, key },
        };
        let Record::Object(object) = self.record(side, &name)? else { return None };
        Some(object)
    }

    pub(super) fn incarnation(&self, side: Side) -> Option<Incarnation> {
        match self.record(side, &RecordKey::Identity) {
            Some(Record::Identity { incarnation, .. }) => Some(incarnation),
            _ => self.memory[side as usize].incarnation,
        }
    }
}
