//! Collects what the check of a step needs to know about one key. Several models read this, so it
//! is computed once.

use super::CoreStep;
use super::horizons::Horizons;
use super::sides::Side;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::inspect::Layouts;
use dynamo_protocol::ring::{Position, Ring};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Object;

/// The key for which a step is checked.
pub(super) struct Subject<'a> {
    pub(super) key: &'a Key,
    pub(super) horizons: Horizons,
    position: Position,
    /// For each node that [`CoreStep::homes`] returns, the name of the record that holds its copy,
    /// and the content of that record before the step.
    stored: Vec<(NodeId, RecordKey, Option<Record>)>,
    writes: &'a [(RecordKey, Option<Record>)],
}

impl<'a> Subject<'a> {
    pub(super) fn new(
        step: &CoreStep<'a>,
        path: &[Layouts],
        key: &'a Key,
        horizons: Horizons,
    ) -> Subject<'a> {
        let position = Position::of(&key.0);
        let mut stored = Vec::new();
        for home in step.homes(path, position) {
            let name = step.name_of_copy(home, key);
            let record = step.record(Side::Before, &name);
            stored.push((home, name, record));
        }
        Subject { key, horizons, position, stored, writes: step.writes }
    }

    /// Returns the owners of the key in `ring`.
    pub(super) fn owners<'r>(&self, ring: &'r Ring) -> &'r [NodeId] {
        ring.preference_list_at(self.position).primaries()
    }

    /// Returns each node on whose behalf the step may read or write the key, with the copy that is
    /// stored for that node before or after the step.
    pub(super) fn copies(&self, side: Side) -> impl Iterator<Item = (NodeId, Option<&Object>)> {
        self.stored.iter().map(move |(home, name, before)| {
            match side.written(self.writes, name).unwrap_or(before) {
                Some(Record::Object(object)) => (*home, Some(object)),
                _ => (*home, None),
            }
        })
    }
}
