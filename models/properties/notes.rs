//! Extra records in the history of a run, such as the kind of each failure. Only some scenarios
//! need them.

use crate::bounded_history::{Ghost, Puts};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use dynamo_protocol::ids::Value;

/// How a request has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Failure {
    Refused,
    TimedOut,
    Unanswered,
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

impl Ghost {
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
}
