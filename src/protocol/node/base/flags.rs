//! The flags that a node keeps on its disk. `recovery.rs` describes how they restrict the node.
//!
//! Flags have no record type of their own. Each flag is stored as if it were a rollback counter (a
//! *mark*, see `rollback.rs`), under a node id for which no real counter exists. That is either
//! this node's own id, or one of the two highest ids, which a configuration file must not use. Do
//! not store new kinds of data in this way: add a variant to [`RecordKey`] instead.

use super::Base;
use crate::ids::NodeId;
use crate::store::{Durability, Record, RecordKey, Store};

/// A fact about the node that survives a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// No member has confirmed this node's layout since the node lost its disk
    /// (`change/confirmation.rs`).
    Unconfirmed,
    /// This node may hold copies of keys that it no longer owns, and the new owners may not have
    /// fetched them. It must hand these copies off instead of dropping them
    /// (`change/leftovers.rs`).
    Unfetched,
    /// The cluster has run with `reap = "on"` at some time, so tombstones may have been removed.
    /// The flag stays set whatever the setting is now (`reaped.rs`).
    Reaped,
    /// The node has stopped cleanly, and has not started since. A snapshot of a running node's disk
    /// lacks this flag. So a node that restarts without the flag assumes that its disk may be such
    /// a snapshot, and may lack writes (`rollback.rs`).
    Stopped,
}

impl Flag {
    /// Returns the name of the record that stores this flag on `node`. The flag is set if the
    /// record exists.
    pub fn name(self, node: NodeId) -> RecordKey {
        match self {
            Flag::Unconfirmed => RecordKey::MarkOf(node),
            Flag::Unfetched => RecordKey::MarkFor(node),
            Flag::Reaped => RecordKey::MarkFor(NodeId(u64::MAX)),
            Flag::Stopped => RecordKey::MarkFor(NodeId(u64::MAX - 1)),
        }
    }

    pub(super) fn is_in(self, store: &dyn Store, node: NodeId) -> bool {
        store.get(&self.name(node)).is_some()
    }
}

/// The record that stores the version of the last layout for which this node has finished deleting
/// the copies that it no longer owns (the cleanup). A boolean would not be enough. An earlier
/// release does not know this record, and would leave it set during a later layout change.
const CLEANED: RecordKey = RecordKey::MarkOf(NodeId(u64::MAX));

impl Base {
    /// Whether this node has finished the cleanup of old copies after the last layout change
    /// (`change/leftovers.rs`).
    pub(crate) fn is_clean(&self) -> bool {
        self.store.get(&CLEANED) == Some(Record::Mark(self.rings.view.version))
    }

    pub(crate) fn set_clean(&mut self, is_clean: bool) {
        let record = is_clean.then_some(Record::Mark(self.rings.view.version));
        if self.store.get(&CLEANED) == record {
            return;
        }
        match record {
            Some(record) => self.store.put(CLEANED, record, Durability::Durable),
            None => self.store.remove(&CLEANED, Durability::Durable),
        }
    }

    pub(crate) fn is(&self, flag: Flag) -> bool {
        match flag {
            Flag::Unconfirmed => self.is_unconfirmed,
            Flag::Unfetched | Flag::Reaped | Flag::Stopped => flag.is_in(&self.store, self.id),
        }
    }

    pub(crate) fn set_flag(&mut self, flag: Flag, is_set: bool) {
        match is_set {
            _ if self.is(flag) == is_set => return,
            true => self.store.put(flag.name(self.id), Record::Mark(1), Durability::Durable),
            false => self.store.remove(&flag.name(self.id), Durability::Durable),
        }
        if flag == Flag::Unconfirmed {
            self.is_unconfirmed = is_set;
        }
    }
}
