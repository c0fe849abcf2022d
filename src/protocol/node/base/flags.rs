//! The durable flags of a node. `recovery.rs` says what follows from them.
//!
//! [`RecordKey`] is released and cannot grow. So each flag is stored as a rollback counter that
//! nothing else uses: of the node for itself, or for an id that no node's file can have.

use super::Base;
use crate::ids::NodeId;
use crate::policy::Flaw;
use crate::store::{Durability, Record, RecordKey, Store};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
#[non_exhaustive]
pub enum Flag {
    /// No member has confirmed this node's layout since the node lost its disk
    /// (`change/confirmation.rs`).
    Unconfirmed,
    /// This node may hold copies that their new owners have not fetched (`change/leftovers.rs`).
    Unfetched,
    /// The cluster has run with `reap = "on"`, whatever the setting is now (`reaped.rs`).
    Reaped,
}

impl Flag {
    /// The record that exists while the flag is set at `node`.
    pub fn name(self, node: NodeId) -> RecordKey {
        match self {
            Flag::Unconfirmed => RecordKey::MarkOf(node),
            Flag::Unfetched => RecordKey::MarkFor(node),
            Flag::Reaped => RecordKey::MarkFor(NodeId(u64::MAX)),
        }
    }

    pub(super) fn is_in(self, store: &dyn Store, node: NodeId) -> bool {
        store.get(&self.name(node)).is_some()
    }
}

/// The version of the layout whose cleanup has ended. A mere flag would become wrong if an earlier
/// release took the disk through a change.
const CLEANED: RecordKey = RecordKey::MarkOf(NodeId(u64::MAX));

impl Base {
    /// Whether the cleanup after the last change has ended (`change/leftovers.rs`).
    pub(crate) fn is_clean(&self) -> bool {
        !self.policy().has_flaw(Flaw::CleanupRepeated)
            && self.store.get(&CLEANED) == Some(Record::Mark(self.rings.view.version))
    }

    pub(crate) fn set_clean(&mut self, is_clean: bool) {
        let record = is_clean.then_some(Record::Mark(self.rings.view.version));
        if self.policy().has_flaw(Flaw::CleanupRepeated) || self.store.get(&CLEANED) == record {
            return;
        }
        match record {
            Some(record) => self.store.put(CLEANED, record, Durability::Durable),
            None => self.store.remove(&CLEANED, Durability::Durable),
        }
    }

    pub(super) fn is(&self, flag: Flag) -> bool {
        match flag {
            Flag::Unconfirmed => self.is_unconfirmed,
            Flag::Unfetched | Flag::Reaped => flag.is_in(&self.store, self.id),
        }
    }

    pub(super) fn set_flag(&mut self, flag: Flag, is_set: bool) {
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
