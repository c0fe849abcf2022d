//! A history of any number of writes of many keys.
//!
//! Writes are numbered in the order in which they were called. A write *covers* itself and all
//! writes that it overwrote. Once it is acknowledged, the writes that it overwrote are *replaced*.
//!
//! The *frontier* of a key is the set of its acknowledged writes that are not replaced. A write
//! that covers the frontier covers every acknowledged write. So a check needs only the frontier,
//! which stays small however long the history is.

use alloc::{boxed::Box, collections::BTreeSet, vec, vec::Vec};

/// A put or a delete, by its number.
pub type Write = u32;

/// The history of the writes to all keys. Keys are identified by numbers that start at 0.
#[derive(Clone, Debug, Default)]
pub struct History {
    writes: Vec<Past>,
    keys: Vec<KeyHistory>,
    /// A logical clock. It counts acknowledgements and starts of reads, to order them.
    moment: u64,
}

#[derive(Clone, Debug, Default)]
struct Past {
    key: u32,
    /// The writes that this write's client had read before it wrote.
    read: Box<[Write]>,
    /// The logical time at which an acknowledged write replaced this write.
    replaced: Option<u64>,
    /// The number of stores and hints that hold this write.
    copies: u32,
    /// Whether this write was replaced, and later disappeared from the merge of all copies. If it
    /// reappears after that, it violates `no-resurrection`.
    is_gone: bool,
}

#[derive(Clone, Debug, Default)]
struct KeyHistory {
    frontier: Vec<Write>,
    /// The writes with at least one copy.
    held: Vec<Write>,
    /// The tombstones that were garbage-collected. No node stores them, but the writes that they
    /// deleted still count as overwritten and not as lost.
    reaped: Vec<Write>,
}

/// A snapshot of the acknowledged writes, taken when a read begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Begun {
    moment: u64,
    frontier: Vec<Write>,
}

impl History {
    pub fn new(keys: usize) -> History {
        History { keys: vec![KeyHistory::default(); keys], ..History::default() }
    }

    /// Records that a client starts a write, and returns the write's number. `read` lists the
    /// writes to `key` that the client had read. Those writes must already be recorded: otherwise
    /// [`History::covered_by`] is the only query that still gives correct results.
    pub fn call(&mut self, key: u32, read: &[Write]) -> Write {
        self.writes.push(Past { key, read: read.into(), ..Past::default() });
        self.writes.len() as Write - 1
    }

    /// Records that a write is acknowledged to its client. Marks all writes that it overwrote as
    /// replaced.
    pub fn acknowledge(&mut self, write: Write) {
        self.moment += 1;
        let key = self.writes[write as usize].key as usize;
        let mut open = self.writes[write as usize].read.to_vec();
        while let Some(older) = open.pop() {
            let past = &mut self.writes[older as usize];
            // Stop at a write that is already marked as replaced: the writes that it overwrote are
            // marked too.
            if past.replaced.is_none() {
                past.replaced = Some(self.moment);
                past.is_gone = past.copies == 0;
                open.extend(&past.read);
                self.keys[key].frontier.retain(|other| *other != older);
            }
        }
        if self.writes[write as usize].replaced.is_none() {
            self.keys[key].frontier.push(write);
        }
    }

    /// Treats all writes so far as unacknowledged. They may then be lost, and the writes that they
    /// overwrote may come back. Call this when the whole store is deliberately taken back in time.
    pub fn forget_acknowledgements(&mut self) {
        for key in &mut self.keys {
            key.frontier.clear();
        }
        for write in &mut self.writes {
            (write.replaced, write.is_gone) = (None, false);
        }
    }

    /// Records that a store or a hint has gained a copy of a write.
    pub fn hold(&mut self, write: Write) {
        let past = &mut self.writes[write as usize];
        past.copies += 1;
        if past.copies == 1 {
            self.keys[past.key as usize].held.push(write);
        }
    }

    /// Records that a store or a hint has lost its copy of a write.
    pub fn release(&mut self, write: Write) {
        let past = &mut self.writes[write as usize];
        past.copies -= 1;
        if past.copies == 0 {
            past.is_gone |= past.replaced.is_some();
            self.keys[past.key as usize].held.retain(|other| *other != write);
        }
    }

    /// Whether any node still stores a replaced write of this key. If not, the caller can skip
    /// [`History::merged`], which would find no resurrected write.
    pub fn holds_replaced(&self, key: u32) -> bool {
        let mut held = self.keys[key as usize].held.iter();
        held.any(|write| self.writes[*write as usize].replaced.is_some())
    }

    /// Records that merging all copies of a key gives the writes `all`. Returns the resurrected
    /// writes in `all`. A write is resurrected if it was replaced, was missing from an earlier
    /// merge, and is now back.
    pub fn merged(&mut self, key: u32, all: &[Write]) -> Vec<Write> {
        let mut back = Vec::new();
        for write in &self.keys[key as usize].held {
            let past = &mut self.writes[*write as usize];
            match all.contains(write) {
                true if past.is_gone => back.push(*write),
                true => {}
                false => past.is_gone |= past.replaced.is_some(),
            }
        }
        back
    }

    /// Records that a tombstone was garbage-collected (reaped).
    pub fn reap(&mut self, write: Write) {
        let reaped = &mut self.keys[self.writes[write as usize].key as usize].reaped;
        if !reaped.contains(&write) {
            reaped.push(write);
        }
    }

    /// The acknowledged writes of a key that no other acknowledged write has replaced.
    pub fn frontier(&self, key: u32) -> &[Write] {
        &self.keys[key as usize].frontier
    }

    /// Returns the key's lost writes. The candidates are the acknowledged writes that are not
    /// replaced (the frontier). A candidate is lost if no node stores it, and neither a stored
    /// write nor a garbage-collected tombstone overwrote it. Lost writes are removed from the
    /// frontier, so that each is reported once.
    pub fn take_lost(&mut self, key: u32) -> Vec<Write> {
        let held = &self.keys[key as usize].held;
        let lost = self.uncovered(key, held, self.frontier(key));
        self.keys[key as usize].frontier.retain(|write| !lost.contains(write));
        lost
    }

    pub fn begin(&mut self, key: u32) -> Begun {
        self.moment += 1;
        Begun { moment: self.moment, frontier: self.frontier(key).to_vec() }
    }

    /// Whether a read's result, `returned`, is regular. Consider the writes that were acknowledged
    /// before the read began. The result must contain each of them, or a write that overwrote it.
    /// The result must not contain a write that they had replaced.
    pub fn is_regular(&self, key: u32, begun: &Begun, returned: &[Write]) -> bool {
        let is_old = |write: &Write| {
            self.writes[*write as usize].replaced.is_some_and(|moment| moment < begun.moment)
        };
        !returned.iter().any(is_old) && self.covers(key, returned, &begun.frontier)
    }

    /// Whether the read result `returned` contains, for each write in `writes`, that write or one
    /// that overwrote it. A write may be missing if it was deleted and the tombstone has been
    /// garbage-collected. Even then, the result must not contain an older value that the missing
    /// write had overwritten.
    pub fn covers(&self, key: u32, returned: &[Write], writes: &[Write]) -> bool {
        let reaped = &self.keys[key as usize].reaped;
        let has_older = || {
            let floor = returned.iter().chain(writes).min().copied().unwrap_or(0);
            let covered = self.covered_from(floor, returned);
            let missing =
                Vec::from_iter(writes.iter().copied().filter(|write| !covered.contains(write)));
            let older = self.covered_from(floor, &missing);
            returned.iter().any(|write| older.contains(write) && !reaped.contains(write))
        };
        self.uncovered(key, returned, writes).is_empty() && (reaped.is_empty() || !has_older())
    }

    /// Whether one of these writes overwrote another. If so, they are not true siblings.
    pub fn has_order_within(&self, writes: &[Write]) -> bool {
        let Some(floor) = writes.iter().min() else { return false };
        writes.iter().any(|write| {
            let older = self.covered_from(*floor, &self.writes[*write as usize].read);
            writes.iter().any(|other| older.contains(other))
        })
    }

    /// Returns the members of `writes` that are missing from `from`. A write is not missing if it
    /// was overwritten by a write in `from` or by a garbage-collected tombstone.
    pub fn uncovered(&self, key: u32, from: &[Write], writes: &[Write]) -> Vec<Write> {
        if writes.iter().all(|write| from.contains(write)) {
            return vec![];
        }
        let floor = writes.iter().min().copied().unwrap_or(0);
        let reaped = &self.keys[key as usize].reaped;
        let covered = self.covered_from(floor, &[from, reaped].concat());
        writes.iter().filter(|write| !covered.contains(write)).copied().collect()
    }

    pub fn covered_by(&self, writes: &[Write]) -> BTreeSet<Write> {
        self.covered_from(0, writes)
    }

    /// Returns the writes in `from` and all writes that they overwrote, except those numbered below
    /// `floor`. A write can overwrite only earlier writes, so the search stops at `floor`.
    fn covered_from(&self, floor: Write, from: &[Write]) -> BTreeSet<Write> {
        let mut open = from.to_vec();
        let mut covered = BTreeSet::new();
        while let Some(write) = open.pop() {
            if write >= floor && covered.insert(write) {
                open.extend(&self.writes[write as usize].read);
            }
        }
        covered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: [Write; 0] = [];

    /// Builds a history of one key, in which every write is acknowledged at once. `reads[i]` lists
    /// the writes that the client of write i had read.
    fn history(reads: &[&[Write]]) -> History {
        let mut history = History::new(1);
        for read in reads {
            let write = history.call(0, read);
            history.acknowledge(write);
        }
        history
    }

    #[test]
    fn the_frontier_is_what_no_acknowledged_write_has_overwritten() {
        assert_eq!(history(&[&[], &[0], &[], &[1]]).frontier(0), [2, 3]);
        let mut history = history(&[&[]]);
        let (maybe, over_it) = (history.call(0, &[0]), history.call(0, &[1]));
        assert_eq!(history.frontier(0), [0], "who is not acknowledged replaces nothing");
        history.acknowledge(over_it);
        assert_eq!(history.frontier(0), [over_it], "but passes on what it had read");
        history.acknowledge(maybe);
        assert_eq!(history.frontier(0), [over_it], "and is replaced before it is acknowledged");
    }

    #[test]
    fn what_no_copy_covers_is_lost() {
        let mut history = history(&[&[], &[0], &[]]);
        assert_eq!(history.clone().take_lost(0), [1, 2]);
        [1, 2, 2].into_iter().for_each(|write| history.hold(write));
        assert_eq!(history.take_lost(0), NONE);
        history.release(2);
        assert_eq!(history.take_lost(0), NONE, "there is another copy");
        let maybe = history.call(0, &[2]);
        history.hold(maybe);
        history.release(2);
        assert_eq!(history.take_lost(0), NONE, "whatever has read it covers it");
        history.release(maybe);
        history.reap(maybe);
        assert_eq!(history.take_lost(0), NONE, "if only it was removed by rule");
        history.release(1);
        assert_eq!(history.take_lost(0), [1]);
        assert_eq!(history.take_lost(0), NONE, "it was named");
    }

    #[test]
    fn what_was_replaced_and_gone_must_not_return() {
        let mut history = history(&[&[]]);
        history.hold(0);
        history.release(0);
        history.hold(0);
        assert_eq!(history.merged(0, &[0]), NONE, "it was not replaced");
        let over = history.call(0, &[0]);
        history.hold(over);
        history.acknowledge(over);
        assert!(history.holds_replaced(0), "there still is a copy");
        assert_eq!(history.merged(0, &[0, over]), NONE, "which was never out of sight");
        assert_eq!(history.merged(0, &[over]), NONE);
        assert_eq!(history.merged(0, &[0]), [0]);
        history.release(0);
        assert!(!history.holds_replaced(0));
    }

    #[test]
    fn what_was_held_nowhere_when_it_was_replaced_must_not_return() {
        let mut history = history(&[&[], &[0]]);
        history.hold(1);
        history.hold(0);
        assert_eq!(history.merged(0, &[1]), NONE, "a late copy that another one covers");
        history.release(1);
        assert_eq!(history.merged(0, &[0]), [0]);
    }

    #[test]
    fn reads_are_judged_by_what_was_acknowledged_before_they_began() {
        let mut history = history(&[&[], &[0]]);
        let begun = history.begin(0);
        let during = history.call(0, &[1]);
        history.acknowledge(during);
        assert!(history.is_regular(0, &begun, &[1]), "it was the latest when the read began");
        assert!(history.is_regular(0, &begun, &[during]));
        assert!(!history.is_regular(0, &begun, &[0]));
        assert!(!history.is_regular(0, &begun, &[]));
        assert!(!history.is_regular(0, &begun, &[0, during]), "what was overwritten comes along");
        let begun = history.begin(0);
        assert!(!history.is_regular(0, &begun, &[1]));
    }

    #[test]
    fn a_removed_tombstone_excuses_no_value_that_it_replaced() {
        let mut history = history(&[&[], &[0], &[]]);
        assert!(!history.covers(0, &[], &[1]));
        history.reap(1);
        assert!(history.covers(0, &[], &[1]) && history.covers(0, &[2], &[1]));
        assert!(!history.covers(0, &[0], &[1]) && !history.covers(0, &[0, 2], &[0, 1]));
    }

    #[test]
    fn siblings_are_not_ordered() {
        let mut history = history(&[&[], &[0], &[1], &[]]);
        let maybe = history.call(0, &[2]);
        assert!(!history.has_order_within(&[2, 3]) && !history.has_order_within(&[]));
        assert!(history.has_order_within(&[0, 2]) && history.has_order_within(&[3, 1, maybe]));
    }
}
