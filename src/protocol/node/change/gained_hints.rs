//! Hints of keys that this node gains in a layout change.
//!
//! Such a hint is one of the W copies of a put, and the copy that the node takes over from an old
//! owner may be another. So the change waits until the hint is at its owner. Otherwise one disk would
//! have both (museum bug E18). If that owner loses the key too, its successor fetches a copy instead.
//!
//! The node scans its hints once while data moves, and stops at each hint that it must wait for. It
//! gets no new ones meanwhile, because it already stores these keys as an owner.

use super::Change;
use super::leftovers::names;
use crate::door::{Delay, Timer};
use crate::ids::{Key, NodeId};
use crate::limits;
use crate::membership::Phase;
use crate::node::base::Base;
use crate::policy::Flaw;
use crate::store::RecordKey;

/// Whether [`Change::settling`] is the position of this scan.
pub(crate) fn are_awaited(base: &Base) -> bool {
    base.rings.view.phase == Phase::Moving
        && !base.is_leaving()
        && base.config.settings().handoff
        && !base.policy().has_flaw(Flaw::GainedHintKept)
}

fn is_awaited(base: &Base, name: &RecordKey) -> bool {
    let RecordKey::Hint { home, key } = name else { return false };
    let owners = base.rings.target().preference_list(key);
    owners.contains_primary(base.id)
        && owners.contains_primary(*home)
        && !base.rings.current.preference_list(key).contains_primary(base.id)
        && !base.rings.down.contains(home)
}

impl Change {
    /// Continues the scan up to the next awaited hint, or for one batch.
    pub(crate) fn pass_gained_hints(&mut self, base: &mut Base) {
        let Some(first) = self.settling.take_if(|_| are_awaited(base)) else { return };
        let batch = base.config.batch(limits::SETTLE_BATCH);
        let stops = |(index, name): &(usize, RecordKey)| *index == batch || is_awaited(base, name);
        self.settling = names(base, &first).enumerate().find(stops).map(|(_, name)| name);
        if self.settling.as_ref().is_some_and(|name| !is_awaited(base, name)) {
            base.set(Timer::Settle, Delay::Settle);
        }
    }

    /// Returns the key of the hint for `owner` that the scan has reached.
    pub(crate) fn awaited_hint(&self, base: &Base, owner: NodeId) -> Option<&Key> {
        match self.settling.as_ref().filter(|_| are_awaited(base))? {
            RecordKey::Hint { home, key } if *home == owner => Some(key),
            _ => None,
        }
    }
}
