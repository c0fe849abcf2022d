//! A history of at most [`MAX_PUTS`] puts, stored as bit sets. The model checker keeps such a
//! history in every state, and copies, compares and hashes it.
//!
//! A delete counts as a put here.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{boxed::Box, vec, vec::Vec};
use core::fmt;
use core::hash::{Hash, Hasher};
use dynamo_protocol::ids::Value;

pub const MAX_PUTS: usize = 32;

/// A set of puts, by their numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Puts(pub u32);

impl Puts {
    #[inline]
    pub fn one(put: usize) -> Puts {
        Puts(1 << put)
    }

    #[inline]
    pub fn has(self, put: usize) -> bool {
        self.0 >> put & 1 == 1
    }

    #[inline]
    pub fn with(self, other: Puts) -> Puts {
        Puts(self.0 | other.0)
    }

    #[inline]
    pub fn without(self, other: Puts) -> Puts {
        Puts(self.0 & !other.0)
    }

    #[inline]
    pub fn shared(self, other: Puts) -> Puts {
        Puts(self.0 & other.0)
    }

    #[inline]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    #[inline]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    #[inline]
    pub fn iter(self) -> impl Iterator<Item = usize> {
        let mut left = self.0;
        core::iter::from_fn(move || {
            let least = left.trailing_zeros();
            left &= left.wrapping_sub(1);
            (least < u32::BITS).then_some(least as usize)
        })
    }
}

/// Prints the puts by their numbers, counted from 1, as in `v1 v3`. The empty set prints as
/// `nothing`.
impl fmt::Display for Puts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_empty() { "nothing" } else { "" })?;
        self.iter().enumerate().try_for_each(|(index, put)| {
            let gap = if index == 0 { "" } else { " " };
            write!(f, "{gap}v{}", put + 1)
        })
    }
}

/// The true history of a run, reduced to what the properties need. It is ghost state: the protocol
/// cannot see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ghost {
    /// For each put that was called: all puts that it overwrote, directly or through others.
    overwrote: [Puts; MAX_PUTS],
    pub called: Puts,
    pub acknowledged: Puts,
    /// The tombstones that were garbage-collected or have expired. No node stores them, but the
    /// puts that they deleted still count as overwritten and not as lost.
    pub reaped: Puts,
    /// The puts that must never reappear. An acknowledged put overwrote each of them, and each has
    /// been absent from all stores at some time. Used only to check `no-resurrection`.
    pub gone: Puts,
    /// The deleted values that a get returned after their tombstone was removed. Kept only for
    /// `no-resurrection`.
    pub revived: Puts,
    /// The puts that overwrote an acknowledged put which their client had not read. This happens
    /// under last-writer-wins. Used only to check `no-siblings`.
    pub uninformed: Puts,
    /// Every operation with its real-time order. Kept only for `linearizable`.
    pub history: Option<Vec<Operation>>,
    notes: Option<Box<Notes>>,
}

/// The optional part of a [`Ghost`], the true history of a run. It holds facts that only some
/// scenarios need, and is allocated on first use so that other states stay small.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Notes {
    /// The kind of failure of each failed operation. Recorded only if the scenario asks about an
    /// outcome that names a kind of failure.
    pub failures: BTreeMap<usize, Failure>,
    /// The puts that were refused, so that their clients were told that they have no effect.
    pub refused: Puts,
    /// The deletes that succeeded without a write, because their get had found nothing.
    pub needless: Puts,
    /// The gets that returned a value which no client has written. Recorded only while searching
    /// for a run with a given outcome.
    pub invented: BTreeSet<usize>,
    /// The value that each put of a shopping cart wrote. It must be recorded, because it depends on
    /// what the client had read before.
    pub carts: BTreeMap<usize, Value>,
    /// For each layout change so far, the layout version that the contacted node had when the
    /// operator planned the change. Recorded only if a step of the scenario waits for a change to
    /// finish.
    pub planned_on: Vec<u64>,
}

/// How a request has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Failure {
    Refused,
    TimedOut,
    Unanswered,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Operation {
    pub phase: Phase,
    /// The operations that had returned before this one was called, as a bit set of their numbers.
    pub after: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Phase {
    /// The operation was not called, was refused, or is a get without an answer. It places no
    /// constraint on the order of operations.
    #[default]
    Absent,
    /// A put without an answer: it may take effect now, later or never.
    Maybe,
    Stored,
    Returned(Puts),
}

/// The hash skips puts that have not started, because their entry in `overwrote` is always empty.
impl Hash for Ghost {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.called, self.acknowledged, self.reaped, self.gone).hash(hasher);
        (self.revived, self.uninformed).hash(hasher);
        self.called.iter().for_each(|put| self.overwrote[put].hash(hasher));
        self.history.hash(hasher);
        if let Some(notes) = &self.notes {
            notes.hash(hasher);
        }
    }
}

impl Ghost {
    pub fn new(operations: usize, with_history: bool) -> Ghost {
        let history = with_history.then(|| vec![Operation::default(); operations]);
        Ghost { history, ..Ghost::default() }
    }

    #[inline]
    pub fn notes(&self) -> Option<&Notes> {
        self.notes.as_deref()
    }

    #[inline]
    pub fn refused(&self) -> Puts {
        self.notes().map_or(Puts::default(), |notes| notes.refused)
    }

    /// The writes whose clients were told of a success.
    pub fn succeeded(&self) -> Puts {
        self.notes().map_or(self.acknowledged, |notes| notes.needless.with(self.acknowledged))
    }

    /// Records that `delete` has succeeded without a write.
    pub fn note_needless(&mut self, delete: usize) {
        let notes = self.notes_mut();
        notes.needless = notes.needless.with(Puts::one(delete));
    }

    pub fn notes_mut(&mut self) -> &mut Notes {
        self.notes.get_or_insert_default()
    }

    /// Records the call of `put`. `read` is the set of puts that its client had read.
    #[inline]
    pub fn call(&mut self, put: usize, read: Puts) {
        self.overwrote[put] = self.covered_by(read);
        self.called = self.called.with(Puts::one(put));
    }

    #[inline]
    pub fn overwrote(&self, put: usize) -> Puts {
        self.overwrote[put]
    }

    #[inline]
    pub fn overwritten_by(&self, set: Puts) -> Puts {
        set.iter().fold(Puts::default(), |all, member| all.with(self.overwrote[member]))
    }

    #[inline]
    pub fn covered_by(&self, set: Puts) -> Puts {
        set.with(self.overwritten_by(set))
    }

    /// Whether some member of `set` overwrote another. If so, they are not true siblings.
    #[inline]
    pub fn has_order_within(&self, set: Puts) -> bool {
        set.iter().any(|member| !self.overwrote[member].shared(set).is_empty())
    }

    /// Returns the size of the largest subset of `puts` in which no put overwrote another.
    pub fn most_concurrent(&self, puts: Puts) -> usize {
        let called = puts.shared(self.called);
        let Some(put) = called.iter().next() else { return 0 };
        let others = called.without(Puts::one(put));
        let is_ordered =
            |other: &usize| self.has_order_within(Puts::one(put).with(Puts::one(*other)));
        let ordered =
            others.iter().filter(is_ordered).map(Puts::one).fold(Puts::default(), Puts::with);
        let with_it = 1 + self.most_concurrent(others.without(ordered));
        // If `put` is concurrent with all other puts, some largest set contains it. So there is no
        // need to also search without `put`.
        if ordered.is_empty() { with_it } else { with_it.max(self.most_concurrent(others)) }
    }

    /// Returns the acknowledged members of `puts` that conflict with another acknowledged put. Two
    /// puts conflict if neither client had read the other's put.
    pub fn rivals(&self, puts: Puts) -> Puts {
        let stored = puts.shared(self.acknowledged);
        let has_rival = |&put: &usize| {
            let mut unseen = stored.without(self.covered_by(Puts::one(put))).iter();
            self.uninformed.has(put) || unseen.any(|other| !self.overwrote[other].has(put))
        };
        stored.iter().filter(has_rival).map(Puts::one).fold(Puts::default(), Puts::with)
    }

    /// Returns the members of `puts` that are missing from `held`. A put is not missing if it was
    /// overwritten by a put in `held` or by a garbage-collected tombstone.
    #[inline]
    pub fn uncovered(&self, held: Puts, puts: Puts) -> Puts {
        puts.without(self.covered_by(held.with(self.reaped)))
    }

    /// Whether a get's result, `returned`, contains each of `puts` or a put that overwrote it. A
    /// put may be missing if it was deleted and the tombstone has been garbage-collected. Even
    /// then, the result must not contain an older value that the missing put had overwritten.
    #[inline]
    pub fn covers(&self, returned: Puts, puts: Puts) -> bool {
        let missing = puts.without(self.covered_by(returned));
        self.uncovered(returned, puts).is_empty()
            && returned.without(self.reaped).shared(self.overwritten_by(missing)).is_empty()
    }

    /// Returns the acknowledged puts that are lost. `held` is the set of puts that the stores hold.
    #[inline]
    pub fn lost(&self, held: Puts) -> Puts {
        self.uncovered(held, self.acknowledged)
    }

    /// Whether a get's result, `returned`, is regular. `acknowledged` holds the puts that were
    /// acknowledged before the get began. The result must contain each of these puts or a put that
    /// overwrote it. It must not contain a put that one of them overwrote.
    #[inline]
    pub fn is_regular(&self, returned: Puts, acknowledged: Puts) -> bool {
        self.uncovered(returned, acknowledged).is_empty()
            && returned.shared(self.overwritten_by(acknowledged)).is_empty()
    }

    /// Returns the new value of [`Ghost::gone`], the puts that must never reappear. It adds each
    /// put that an acknowledged put has overwritten and that is no longer in `held`, the puts in
    /// the stores. If `held` contains a put that was already in `gone`, that put has been
    /// resurrected.
    #[inline]
    pub fn gone_from(&self, held: Puts) -> Puts {
        self.gone.with(self.overwritten_by(self.acknowledged).without(held))
    }

    pub fn begin(&mut self, operation: usize, phase: Phase) {
        if let Some(history) = &mut self.history {
            let returned = |o: &Operation| matches!(o.phase, Phase::Stored | Phase::Returned(_));
            let after = (0..history.len())
                .filter(|&other| returned(&history[other]))
                .fold(0, |set, other| set | 1 << other);
            history[operation] = Operation { phase, after };
        }
    }

    pub fn end(&mut self, operation: usize, phase: Phase) {
        if let Some(history) = &mut self.history {
            history[operation].phase = phase;
            if phase == Phase::Absent {
                history[operation].after = 0;
            }
        }
    }
}
