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

impl Side {
    /// Returns what the last of a step's `writes` has made of the record `name`. Returns `None` if
    /// the record is as it was before the step.
    pub(super) fn written<'a>(
        self,
        writes: &'a [(RecordKey, Option<Record>)],
        name: &RecordKey,
    ) -> Option<&'a Option<Record>> {
        let written = writes.iter().rfind(|(other, _)| self == Side::After && other == name);
        written.map(|(_, record)| record)
    }
}

impl CoreStep<'_> {
    pub(super) fn record(&self, side: Side, name: &RecordKey) -> Option<Record> {
        side.written(self.writes, name).map_or_else(|| (self.records)(name), Clone::clone)
    }

    /// Returns the name of the copy of `key` that the node stores for the owner `home`. This is the
    /// node's own replica if `home` is the node itself, and a hint otherwise.
    pub(super) fn name_of_copy(&self, home: NodeId, key: &Key) -> RecordKey {
        let key = key.clone();
        if home == self.node.id() { RecordKey::Object(key) } else { RecordKey::Hint { home, key } }
    }

    /// Returns the copy of `key` that the node stores for `home`, before or after the step.
    pub(super) fn stored(&self, side: Side, home: NodeId, key: &Key) -> Option<Object> {
        let name = self.name_of_copy(home, key);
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
