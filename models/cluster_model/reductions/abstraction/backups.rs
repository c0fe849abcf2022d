//! Disks that are restored from a backup. In the real model, a flush takes a backup, and a crash
//! returns to the last one.
//!
//! **A restore is treated like a lost disk.** It undoes merges, so the steps that count on a node
//! to keep its data are not fused while a restore can follow. The node stays down until a step of
//! its own, because the time of the restart determines which sessions it refuses.
//!
//! **A backup is an ordinary step**, so it is tried after every choice of postponed merges
//! (`silent.rs`). The protocol code cannot see a backup, and no property reads it. So only the last
//! backup before a crash matters: each backup here reserves one crash for its node.

use super::{AbstractState, Abstraction};
use crate::Kind;
use crate::packed::PackedAction;
use dynamo_scenario::{Fault, FaultCounts};

impl Abstraction {
    pub(super) fn restores(&self) -> bool {
        self.model().scenario().faults.restored_disks
    }

    /// How many of `faults` can take stored data from a node.
    pub(super) fn amnesias(&self, faults: FaultCounts) -> u8 {
        faults[Fault::DiskLoss] + if self.restores() { faults[Fault::Crash] } else { 0 }
    }

    /// Reserves a crash for a backup, or uses the reservation in a crash. Returns `None` if the
    /// step would leave a backup that is never restored.
    pub(super) fn reserve(
        &self,
        state: &AbstractState,
        action: PackedAction,
    ) -> Option<AbstractState> {
        let (mut state, bit) = (state.clone(), 1 << action.node);
        let is_reserved = state.backed_up & bit != 0;
        let is_spare = u32::from(self.left(&state)[Fault::Crash]) > state.backed_up.count_ones();
        if action.kind == Kind::Flush {
            state.backed_up |= bit;
            return (is_spare && !is_reserved).then_some(state);
        }
        state.backed_up &= !bit;
        state.lossy = state.lossy.with_node(action.node);
        (is_spare || is_reserved).then_some(state)
    }
}
