//! The units in which a breadth-first search takes its waiting states.

use crate::space::Space;

/// The number of states in a *piece*. A batch of states is split into pieces, and each thread
/// processes one piece at a time. Pieces must not influence each other, or the results would depend
/// on thread scheduling.
pub(crate) const PIECE: usize = 32;

/// The number of states in a batch. The search computes the successors of a whole batch before it
/// assigns numbers to the new states.
pub(crate) const BATCH: usize = 1024;

/// The states that wait to be expanded (the frontier): the rest of the current breadth-first layer,
/// and the states found so far in the next layer.
pub(crate) struct Waiting<S: Space> {
    pub(crate) layer: Layer<S>,
    pub(crate) next: Layer<S>,
}

pub(super) type Layer<S> = Vec<(u32, <S as Space>::State)>;
