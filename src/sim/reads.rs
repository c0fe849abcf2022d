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

#[derive(Debug, Default)]
pub(super) struct Reads {
    /// Atomic, because the public `Stepped` is `Sync`.
    count: AtomicUsize,
    limit: usize,
    /// The count of the first step that exceeded its limit.
    pub(super) excess: Option<usize>,
}

impl Clone for Reads {
    fn clone(&self) -> Reads {
        Reads { count: self.count.load(Relaxed).into(), ..*self }
    }
}

impl Reads {
    pub(super) fn begin(&mut self, input: &Input) {
        use SameLayout::{Reap, ReapAsk};
        self.count = 0.into();
        self.limit = match input {
            Input::Timer(Timer::Reap)
            | Input::Peer { message: Message::SameLayout(ReapAsk { .. } | Reap { .. }), .. } => {
                MAX_READS_IN_VOTE
            }
            _ => MAX_READS,
        };
    }

    pub(super) fn of(&self, record: &Record) -> Record {
        self.count.fetch_add(matches!(record, Record::Object(_)).into(), Relaxed);
        record.clone()
    }

    pub(super) fn end(&mut self) {
        self.excess = self.excess.or(Some(self.count.load(Relaxed)).filter(|it| *it > self.limit));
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
