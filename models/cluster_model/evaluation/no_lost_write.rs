//! Evaluates `no-lost-write` and `durable-f`. The first says that every acknowledged put survives
//! on the disks. The second says that it would still survive if the disks of any `f` nodes or zones
//! were lost.

use crate::rules::ClusterModel;
use crate::state::State;
use crate::state::summary::Disks;
use dynamo_properties::bounded_history::{Ghost, Puts};

impl ClusterModel {
    pub(super) fn no_lost_write(&self, disks: &Disks, ghost: &Ghost) -> bool {
        self.lost_by(disks, ghost, 0).is_empty()
    }

    pub(super) fn durable_f(&self, state: &State, disks: &Disks) -> bool {
        self.removals(state).all(|set| self.lost_by(disks, &state.run.ghost, set).is_empty())
    }

    /// Returns the acknowledged puts that would be lost if the disks in the bit set `removed`
    /// failed. The function merges the owners' copies and the hints on the remaining disks. A put
    /// survives if the merged data contains that put, or a put that replaced it. A put also counts
    /// as surviving if it was deleted and the tombstone was garbage-collected.
    pub fn lost(&self, state: &State, removed: u32) -> Puts {
        self.lost_by(&self.disks(state), &state.run.ghost, removed)
    }

    fn lost_by(&self, disks: &Disks, ghost: &Ghost, removed: u32) -> Puts {
        ghost.lost(self.held_by(disks, ghost, removed))
    }

    /// Returns the sets of disks whose loss `durable-f` must tolerate, as bit sets. Each set spans
    /// exactly `f` zones, or all zones if the cluster has fewer than `f`.
    pub fn removals(&self, state: &State) -> impl Iterator<Item = u32> {
        let (placement, sets) = (&self.scenario().placement, 1u32 << state.nodes.len());
        let f = u32::from(self.scenario().f).min(placement.zones_of(sets - 1));
        (0..sets).filter(move |&set| placement.zones_of(set) == f)
    }
}
