//! The searches of [`dynamo_engine`], specialised for Dynamo. This module's [`Space`] uses Dynamo's
//! properties, faults and replicas; `adapter.rs` translates them for the engine. Each function
//! forwards to a method of [`dynamo_engine::Search`].
//!
//! | property | for the engine |
//! |---|---|
//! | `converges` | liveness; the goal is that the replicas agree |
//! | `can-converge` | reachability of the same goal |
//! | `available-*` | an invariant that the space decides by a nested search from each state |
//! | all others | an invariant |

mod adapter;
mod compiled;
mod space;

pub use compiled::Exhaust;
pub use dynamo_engine::{
    Checkpoint, CheckpointError, Coverage, Duty, KINDS, Known, Limits, MOST_WORKERS, Marks,
    ProcessMemory, Progress, Spill, SpillError, Stopped, Taken, Team, Threads,
};
pub use space::{Agreement, Space};

use adapter::{Adapter, invariants, named, numbered};
use dynamo_engine::Search;
use dynamo_scenario::Property;

#[doc(hidden)]
#[allow(deprecated)]
pub use crate::compat::Crew;

/// The result of a search, with Dynamo's properties.
pub type Exploration<A> = dynamo_engine::Exploration<A, Property>;

/// Explores `space` breadth-first and checks the properties in `asked`, see
/// [`Search::breadth_first`]. Calls `report` from time to time with the progress, and stops if it
/// returns false.
#[doc(hidden)]
pub fn explore<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    let (space, asked) = (Adapter(space), numbered(asked));
    named(Search::space(&space, &asked).limits(limits).progress(report).breadth_first())
}

/// Finds every minimal set of faults that violates a property: [`Search::minimal_faults`].
#[doc(hidden)]
pub fn explore_frontier<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    let (space, asked) = (Adapter(space), numbered(asked));
    named(Search::space(&space, &asked).limits(limits).progress(report).minimal_faults())
}

/// Explores like [`explore`], and continues from a checkpoint: [`Search::with_checkpoint`].
#[doc(hidden)]
pub fn explore_kept<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    checkpoint: &Checkpoint,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, CheckpointError> {
    let (space, asked) = (Adapter(space), numbered(asked));
    let search = Search::space(&space, &asked).limits(limits).progress(report);
    search.with_checkpoint(checkpoint).map(named)
}

/// Explores like [`explore`], with the visited states on disk: [`Search::on_disk`].
#[doc(hidden)]
pub fn explore_spilled<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    spill: &Spill,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, SpillError> {
    let (space, asked) = (Adapter(space), numbered(asked));
    Search::space(&space, &asked).limits(limits).progress(report).on_disk(spill).map(named)
}

/// Runs one worker of a distributed [`explore_spilled`]: [`Search::in_team`].
#[doc(hidden)]
pub fn explore_in_team<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    spill: &Spill,
    team: &mut dyn Team,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, SpillError> {
    let (space, asked) = (Adapter(space), numbered(asked));
    Search::space(&space, &asked).limits(limits).progress(report).in_team(spill, team).map(named)
}

/// Explores on one thread, in a fraction of the memory: [`Search::depth_first`]. It cannot check
/// `converges` or `can-converge`, so `asked` must not contain them.
#[doc(hidden)]
pub fn explore_depth_first<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    let (space, asked) = (Adapter(space), invariants(asked));
    named(Search::space(&space, &asked).limits(limits).progress(report).depth_first())
}

/// Checks whether the replicas can still come to agree from `state`, without further faults.
/// Returns `None` if they can. Otherwise returns the number of states visited, including `state`.
#[doc(hidden)]
pub fn cut_off<S: Space>(space: &S, state: &S::State) -> Option<usize> {
    cut_off_within(space, state, usize::MAX)
}

/// Like [`cut_off`], but also `None` if the search would visit more than `most` states.
#[doc(hidden)]
pub fn cut_off_within<S: Space>(space: &S, state: &S::State, most: usize) -> Option<usize> {
    dynamo_engine::cut_off_within(&Adapter(space), state, most)
}

/// If the run is a lasso (a path followed by a cycle), returns the number of steps before the
/// cycle. See [`dynamo_engine::stem`].
#[doc(hidden)]
pub fn stem<S: Space>(space: &S, states: &[&S::State], actions: &[&S::Action]) -> Option<usize> {
    dynamo_engine::stem(&Adapter(space), states, actions)
}

/// See [`dynamo_engine::fair_run`].
#[doc(hidden)]
pub fn fair_run<S: Space>(space: &S, start: &S::State) -> Option<Vec<S::Action>> {
    dynamo_engine::fair_run(&Adapter(space), start)
}
