//! The memory of a simulated node. It counts the bytes of its records as a real node does, and
//! refuses the same writes.

use dynamo_protocol::door::Input;
use dynamo_protocol::ids::Key;
use dynamo_protocol::store::RecordKey;
use dynamo_server::memory::{Budget, Counted, Headroom};

#[derive(Clone, Debug)]
pub(crate) struct CountedMemory {
    budget: Budget,
    counted: Counted,
    headroom: Headroom,
    /// Whether the node is handling an input, and has enough memory for that input's writes.
    fits: bool,
}

impl CountedMemory {
    /// A memory of `bytes` for a node that has the records `names`.
    pub(crate) fn new<'a>(bytes: u64, names: impl Iterator<Item = &'a RecordKey>) -> CountedMemory {
        let (budget, mut counted) = (Budget { bytes }, Counted::default());
        for name in names {
            counted.count(name, true);
        }
        let headroom = budget.headroom(counted, Headroom::AllWrites);
        CountedMemory { budget, counted, headroom, fits: false }
    }

    /// Counts a write of the record `name`, given whether it `existed` before and `exists` after.
    pub(crate) fn count(&mut self, name: &RecordKey, existed: bool, exists: bool) {
        if existed != exists {
            self.counted.count(name, exists);
        }
    }

    /// Decides whether the writes of `input` fit. `is_stored` says whether the node has a key.
    pub(crate) fn begins(&mut self, input: &Input, is_stored: impl Fn(&Key) -> bool) {
        self.headroom = self.budget.headroom(self.counted, self.headroom);
        self.fits = self.headroom.allows(input, is_stored);
    }

    pub(crate) fn ends(&mut self) {
        self.fits = false;
    }

    pub(crate) fn refuses(&self) -> bool {
        self.headroom != Headroom::AllWrites && !self.fits
    }
}
