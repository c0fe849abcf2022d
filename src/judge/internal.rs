//! For Dynamo's other crates. Nothing here is offered to users.

use crate::small::{Ghost, Puts};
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

/// The part of a [`Ghost`] that only some scenarios need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Notes {
    /// The failed operations, if an outcome names a kind of failure.
    pub failures: BTreeMap<usize, Failure>,
    /// The puts whose clients were told that they have no effect.
    pub refused: Puts,
    /// The gets that returned a value which no client has sent, if the search is for an outcome.
    pub invented: BTreeSet<usize>,
    /// The value of each put of a shopping cart. It depends on what the client had read.
    pub carts: BTreeMap<usize, Value>,
    /// For each change so far, the version of the layout on which it was planned, if a step waits for one.
    pub planned_on: Vec<u64>,
}

#[inline]
pub fn notes(ghost: &Ghost) -> Option<&Notes> {
    ghost.notes.as_deref()
}

#[inline]
pub fn refused(ghost: &Ghost) -> Puts {
    notes(ghost).map_or(Puts::default(), |it| it.refused)
}

pub fn notes_mut(ghost: &mut Ghost) -> &mut Notes {
    ghost.notes.get_or_insert_default()
}
