//! Counts the objects and record names that the core reads in one step, and detects a step that
//! reads too many. A step whose work grows with the amount of stored data would stall a real node.

use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::limits::{MAX_PAGE_RECORDS, MAX_VOTE};
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::{Record, RecordKey};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The maximum number of objects, and of record names, that one step may read. It is derived from
/// the longest legitimate scan, which builds one page for a node that fetches its missing data.
const MAX_READS: usize = 2 * MAX_PAGE_RECORDS;
/// The limit on reads for a step of a vote on removing tombstones. Such a step reads each key of
/// the vote a few times, and also the first hint for each owner.
const MAX_READS_IN_VOTE: usize = 16 * MAX_VOTE;

/// The maximum number of value bytes that one step may read for a refill page or for a batch of a
/// background scan. The largest object is exempt, up to `MERGES` times.
const MAX_BYTES: usize = 8 << 20;
/// How many reads of the largest object do not count towards `MAX_BYTES`. A cleanup may read one
/// object several times, because it merges that object into a hint for each owner.
const MERGES: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// The number of objects read in this step. The counters are atomics instead of `Cell`s,
    /// because the public type `Stepped` contains them and must stay `Sync`.
    copies: AtomicUsize,
    /// The number of record names read in this step. They are counted separately, because a scan
    /// could read all names without reading any object.
    names: AtomicUsize,
    limit: usize,
    bytes: AtomicUsize,
    largest: AtomicUsize,
    is_scan: bool,
    /// The number of reads of the first step that exceeded a limit; `None` if no step has.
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
