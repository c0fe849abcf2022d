//! Deprecated methods from earlier releases, which call their replacements. For items that were
//! removed entirely, `docs/upgrade.md` lists the replacements.

use crate::config::{Config, ReadRepair};
use crate::ids::{Key, NodeId};
use crate::merkle::{Hash, Subject};
use crate::message::Message;
use crate::quorum::Tally;
use crate::ring::{RangeId, Ring, Strategy};
use crate::versions::{Actor, Dotted, Epoch, Incarnation, Object, VectorClock, VersionVector};
use alloc::vec::Vec;

#[doc(hidden)]
impl Config {
    #[deprecated(note = "use `settings().n`")]
    pub fn n(&self) -> u8 {
        self.settings().n
    }

    #[deprecated(note = "use `settings().r`")]
    pub fn r(&self) -> u8 {
        self.settings().r
    }

    #[deprecated(note = "use `settings().w`")]
    pub fn w(&self) -> u8 {
        self.settings().w
    }

    #[deprecated(note = "use `settings().read_repair`")]
    pub fn read_repair(&self) -> ReadRepair {
        self.settings().read_repair
    }

    #[deprecated(note = "compute N-R+1 from `settings()`")]
    pub fn confirmations(&self) -> u8 {
        1 + self.settings().n - self.settings().r
    }
}

#[doc(hidden)]
impl Hash {
    #[deprecated(note = "this hash re-creates a known bug; use `of_object`")]
    pub fn of_arrival(key: &Key, before: Option<&Object>, object: &Object) -> Hash {
        Hash::of(&Subject::Arrival(key, before, object))
    }

    #[deprecated(note = "this hash re-creates a known bug; use `of_object`")]
    pub fn of_clocks(key: &Key, object: &Object) -> Hash {
        Hash::of(&Subject::Clocks(key, object.context()))
    }
}

#[doc(hidden)]
impl Message {
    #[deprecated(note = "use `is_answer` and `objects`")]
    pub fn is_write(&self) -> bool {
        !self.is_answer() && self.objects().next().is_some()
    }
}

#[doc(hidden)]
impl Tally {
    #[deprecated(note = "use `accepted`")]
    pub fn has_accepted(&self, node: NodeId) -> bool {
        self.accepted().any(|accepted| accepted == node)
    }
}

#[doc(hidden)]
impl Ring {
    /// The ranges that `node` owns, ascending. Earlier versions returned a slice.
    #[deprecated(note = "filter `ranges`")]
    pub fn ranges_of(&self, node: NodeId) -> Vec<RangeId> {
        let owned = (0..).zip(self.ranges()).filter(|(_, (_, list))| list.contains_primary(node));
        owned.map(|(range, _)| RangeId(range)).collect()
    }
}

#[doc(hidden)]
impl Strategy {
    #[deprecated(note = "use `sizes`")]
    pub fn tokens(self) -> Option<u32> {
        self.sizes().0
    }

    #[deprecated(note = "use `sizes`")]
    pub fn partitions(self) -> Option<u32> {
        self.sizes().1
    }
}

#[doc(hidden)]
impl Actor {
    #[deprecated(note = "build an `Actor` with incarnation 0 and epoch 0")]
    pub fn of_all_time(node: NodeId) -> Actor {
        Actor { node, incarnation: Incarnation(0), epoch: Epoch(0) }
    }
}

#[doc(hidden)]
impl Dotted {
    #[deprecated(note = "use `Object::context`")]
    pub fn seen(&self) -> &VersionVector {
        &self.seen
    }
}

#[doc(hidden)]
impl VectorClock {
    #[deprecated(note = "use `len`")]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

#[doc(hidden)]
impl VersionVector {
    #[deprecated(note = "use `ranges`")]
    pub fn is_empty(&self) -> bool {
        self.ranges().is_empty()
    }
}
