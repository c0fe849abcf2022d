//! The simulator's bookkeeping besides the history: where hints are stored, when each key's last
//! write was acknowledged, and how often the disks have changed.

use crate::base::queue::Time;
use crate::parts::disk::Change;
use crate::parts::versions::number_of;
use dynamo_properties::history::Write;
use dynamo_protocol::ids::{NodeId, RequestId};
use std::collections::{BTreeMap, BTreeSet};

/// A hint, as (key, node that stores the hint, owner that it is meant for).
pub(crate) type HintName = (u32, u32, NodeId);

pub(crate) struct Ledger {
    /// All hints on all disks.
    pub(crate) hints: BTreeSet<HintName>,
    /// When the latest write of each key was acknowledged.
    pub(crate) acknowledged: Vec<Option<Time>>,
    /// When each write was acknowledged, by its key and its number.
    pub(crate) acknowledgements: BTreeMap<(u32, Write), Time>,
    /// For the gets that measure staleness: maps (get, node) to whether the node already had the
    /// new value when the get first reached it.
    pub(crate) fresh: BTreeMap<(RequestId, NodeId), bool>,
    /// The total number of changes on all disks so far.
    pub(crate) written: u64,
}

impl Ledger {
    pub(crate) fn new(keys: u32) -> Ledger {
        let (hints, acknowledgements, fresh) = Default::default();
        Ledger {
            hints,
            acknowledged: vec![None; keys as usize],
            acknowledgements,
            fresh,
            written: 0,
        }
    }

    /// Records a change on the disk of `node`. Returns false if the key's number is outside the
    /// workload's range of keys. Only a request that a test has corrupted (`runs/mutation.rs`) can
    /// have such a key.
    pub(crate) fn note(&mut self, node: u32, change: &Change) -> bool {
        self.written += 1;
        let Some(key) = number_of(&change.key) else { return true };
        if key as usize >= self.acknowledged.len() {
            return false;
        }
        if let Some(home) = change.home {
            match change.removed {
                None => self.hints.insert((key, node, home)),
                Some(_) => self.hints.remove(&(key, node, home)),
            };
        }
        true
    }

    pub(crate) fn hints_of(&self, key: u32) -> impl Iterator<Item = &HintName> {
        self.hints.range((key, 0, NodeId(0))..(key + 1, 0, NodeId(0)))
    }

    /// Returns the time at which a get's result, `returned`, became outdated. Writes are numbered
    /// in the order in which they began. The function finds the lowest-numbered acknowledged write
    /// of `key` that began after all writes in `returned`, and returns the time of its
    /// acknowledgement. Returns `None` if there is no such write.
    pub(crate) fn outdated_since(&self, key: u32, returned: &[Write]) -> Option<Time> {
        let next = returned.iter().max().map_or(0, |newest| newest + 1);
        self.acknowledgements.range((key, next)..(key + 1, 0)).next().map(|(_, time)| *time)
    }

    /// The keys that have an acknowledged write.
    pub(crate) fn written_keys(&self) -> impl Iterator<Item = u32> + '_ {
        (0..).zip(&self.acknowledged).filter(|(_, time)| time.is_some()).map(|(key, _)| key)
    }
}
