//! Counts the copies that one step of the core reads. A step that grows with the data stalls a real node.

use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::limits::{MAX_PAGE_RECORDS, MAX_VOTE};
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::Record;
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
pub(super) struct Reads {
    /// Atomic, because the public `Stepped` is `Sync`.
    count: AtomicUsize,
    limit: usize,
    bytes: AtomicUsize,
    largest: AtomicUsize,
    is_scan: bool,
    /// The count of the first step that exceeded its limit.
    pub(super) excess: Option<usize>,
}

impl Clone for Reads {
    fn clone(&self) -> Reads {
        let [count, bytes, largest] =
            [&self.count, &self.bytes, &self.largest].map(|it| it.load(Relaxed).into());
        Reads { count, bytes, largest, ..*self }
    }
}

impl Reads {
    pub(super) fn begin(&mut self, input: &Input) {
        use SameLayout::{Reap, ReapAsk, RefillAsk};
        (self.count, self.bytes, self.largest) = Default::default();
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

    pub(super) fn of(&self, record: &Record) -> Record {
        if let Record::Object(object) = record {
            self.count.fetch_add(1, Relaxed);
            self.bytes.fetch_add(object.value_bytes(), Relaxed);
            self.largest.fetch_max(object.value_bytes(), Relaxed);
        }
        record.clone()
    }

    pub(super) fn end(&mut self) {
        let count = self.count.load(Relaxed);
        let bytes = self.bytes.load(Relaxed).saturating_sub(MERGES * self.largest.load(Relaxed));
        if count > self.limit || (self.is_scan && bytes > MAX_BYTES) {
            self.excess.get_or_insert(count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_read_past_the_limit_is_an_excess() {
        let copy = Record::Object(dynamo_protocol::versions::Versioning::Dotted.empty_object());
        let mut reads = Reads::default();
        for (count, excess) in [(MAX_READS, None), (MAX_READS + 1, Some(MAX_READS + 1))] {
            reads.begin(&Input::Mark);
            (0..count).for_each(|_| _ = reads.of(&copy));
            reads.end();
            assert_eq!(reads.excess, excess);
        }
    }
}
