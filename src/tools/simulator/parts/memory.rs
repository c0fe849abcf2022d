//! The memory of a simulated node. It counts the bytes of its records as a real node does, and
//! refuses the same writes.

use dynamo_protocol::door::Input;
use dynamo_protocol::ids::Key;
use dynamo_protocol::store::RecordKey;
use dynamo_server::memory::{Budget, Headroom, cost_of};

#[derive(Clone, Debug)]
pub(crate) struct CountedMemory {
    budget: Budget,
    counted: u64,
    headroom: Headroom,
    /// Whether the core is handling an input whose writes fit.
    fits: bool,
}

impl CountedMemory {
    /// A memory of `bytes` for a node that has the records `names`.
    pub(crate) fn new<'a>(bytes: u64, names: impl Iterator<Item = &'a RecordKey>) -> CountedMemory {
        let (budget, counted) = (Budget { bytes }, names.map(cost_of).sum());
        let headroom = budget.headroom(counted, Headroom::AllWrites);
        CountedMemory { budget, counted, headroom, fits: false }
    }

    /// Counts a write of the record `name`, which existed before or not, and exists now or not.
    pub(crate) fn count(&mut self, name: &RecordKey, existed: bool, exists: bool) {
        self.counted += cost_of(name) * u64::from(exists);
        self.counted -= cost_of(name) * u64::from(existed);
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
