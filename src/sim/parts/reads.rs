//! Counts the copies and names that one step of the core reads. A step that grows with the data stalls a real node.

use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::limits::{MAX_PAGE_RECORDS, MAX_VOTE};
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::{Record, RecordKey};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The longest scan is that for a page of a refill.
const MAX_READS: usize = 2 * MAX_PAGE_RECORDS;
/// A vote reads each of its keys a few times, and the first hint of each owner.
const MAX_READS_IN_VOTE: usize = 16 * MAX_VOTE;

/// The values that a page or a batch of a scan may read, without the largest one.
const MAX_BYTES: usize = 8 << 20;
/// How often the largest one may be read, because it is merged into the hint of each owner.
const MERGES: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// Atomic, because the public `Stepped` is `Sync`.
    copies: AtomicUsize,
    /// A scan can read the names of all records, and none of the copies.
    names: AtomicUsize,
    limit: usize,
    bytes: AtomicUsize,
    largest: AtomicUsize,
    is_scan: bool,
    /// The count of the first step that exceeded its limit.
    pub(crate) excess: Option<usize>,
}

impl Clone for Reads {
    fn clone(&self) -> Reads {
        let counters = [&self.copies, &self.names, &self.bytes, &self.largest];
        let [copies, names, bytes, largest] = counters.map(|it| it.load(Relaxed).into());
        Reads { copies, names, bytes, largest, ..*self }
    }
}

impl Reads {
    pub(crate) fn begin(&mut self, input: &Input) {
        use SameLayout::{Reap, ReapAsk, RefillAsk};
        (self.copies, self.names, self.bytes, self.largest) = Default::default();
        self.is_scan = matches!(
            input,
            Input::Timer(Timer::Settle)
                | Input::Peer { message: Message::SameLayout(RefillAsk { .. }), .. }
        );
        self.limit = match input {
            Input::Timer(Timer::Reap)
            | Input::Peer { message: Message::SameLayout(ReapAsk { .. } | Reap { .. }), .. } => {
                MAX_READS_IN_VOTE
            }
            _ => MAX_READS,
        };
    }

    pub(crate) fn of(&self, record: &Record) -> Record {
        if let Record::Object(object) = record {
            self.copies.fetch_add(1, Relaxed);
            self.bytes.fetch_add(object.value_bytes(), Relaxed);
            self.largest.fetch_max(object.value_bytes(), Relaxed);
        }
        record.clone()
    }

    pub(crate) fn name(&self, name: &RecordKey) -> RecordKey {
        self.names.fetch_add(1, Relaxed);
        name.clone()
    }

    pub(crate) fn end(&mut self) {
        let count = self.copies.load(Relaxed).max(self.names.load(Relaxed));
        let bytes = self.bytes.load(Relaxed).saturating_sub(MERGES * self.largest.load(Relaxed));
        if count > self.limit || (self.is_scan && bytes > MAX_BYTES) {
            self.excess.get_or_insert(count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parts::disk::Disk;
    use dynamo_protocol::door::Effects;
    use dynamo_protocol::ids::{Key, NodeId};
    use dynamo_protocol::store::{Durability, Store};
    use dynamo_protocol::versions::Versioning;
    use std::ops::Bound::Unbounded;

    #[test]
    fn one_read_past_the_limit_is_an_excess() {
        let reads: [fn(&Disk); 3] = [
            |disk| _ = disk.next(None),
            |disk| _ = disk.skim(Unbounded),
            |disk| _ = disk.skim_old(Unbounded, NodeId(1)),
        ];
        for read in reads {
            let mut disk = Disk::new(false);
            let copy = Record::Object(Versioning::Dotted.empty_object());
            disk.put(RecordKey::Object(Key::from("k")), copy, Durability::Durable);
            for (count, excess) in [(MAX_READS, None), (MAX_READS + 1, Some(MAX_READS + 1))] {
                disk.begins(&Input::Mark);
                (0..count).for_each(|_| read(&disk));
                disk.ends(&Effects::default());
                assert_eq!(disk.reads.excess, excess);
            }
        }
    }
}
