//! Decides whether a history is linearizable: whether its operations fit one order that respects
//! real time.
//!
//! The sequential specification of a key is a set of writes. A put replaces the writes that its
//! client had read; under last-writer-wins it replaces all. A get returns the set. Each key is
//! checked separately, because linearizability is a local property (Herlihy and Wing, 1990).

use crate::bounded_history::{Ghost, Operation, Phase, Puts};
use alloc::{collections::BTreeSet, vec::Vec};

pub struct Judge<'a> {
    pub ghost: &'a Ghost,
    /// Maps an operation's index in the history to its index among the puts; `None` if the
    /// operation is not a put.
    pub put_of: &'a dyn Fn(usize) -> Option<usize>,
    pub of_key: &'a dyn Fn(usize) -> bool,
    /// Whether a put replaces all values of its key (last-writer-wins).
    pub register: bool,
}

impl Judge<'_> {
    pub fn is_linearizable(&self) -> bool {
        let Some(history) = &self.ghost.history else { return true };
        let present = |o: &usize| history[*o].phase != Phase::Absent && (self.of_key)(*o);
        let operations: Vec<usize> = (0..history.len()).filter(present).collect();
        self.search(history, &operations, 0, Puts::default(), &mut BTreeSet::new())
    }

    /// Searches the possible orders depth-first. `done` is the set of operations already placed.
    fn search(
        &self,
        history: &[Operation],
        operations: &[usize],
        done: u64,
        set: Puts,
        dead_ends: &mut BTreeSet<(u64, Puts)>,
    ) -> bool {
        let left = || operations.iter().copied().filter(|o| done >> o & 1 == 0);
        if left().all(|o| history[o].phase == Phase::Maybe) {
            return true;
        }
        if !dead_ends.insert((done, set)) {
            return false;
        }
        let here = operations.iter().fold(0, |all, o| all | 1 << o);
        left().any(|o| {
            let in_time = history[o].after & here & !done == 0;
            let next = self.apply(o, history[o].phase, set);
            in_time
                && next.is_some_and(|next| {
                    self.search(history, operations, done | 1 << o, next, dead_ends)
                })
        })
    }

    /// Applies an operation to `set`, the key's current writes, and returns the new set. Returns
    /// `None` if the operation is a get whose result differs from `set`.
    fn apply(&self, operation: usize, phase: Phase, set: Puts) -> Option<Puts> {
        match (phase, (self.put_of)(operation)) {
            // Ignore tombstones that were garbage-collected: a get may or may not return them.
            (Phase::Returned(returned), _) => {
                let [returned, shown] = [returned, set].map(|set| set.without(self.ghost.reaped));
                (returned == shown).then_some(set)
            }
            (_, Some(put)) if self.register => Some(Puts::one(put)),
            (_, Some(put)) => Some(set.without(self.ghost.overwrote(put)).with(Puts::one(put))),
            (_, None) => Some(set),
        }
    }
}
