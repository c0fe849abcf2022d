//! The deprecated module `explore`. Its search functions take the deprecated trait `Space`, and
//! forward to [`dynamo_engine::Search`].
//!
//! `space.rs` defines that trait, and `adapter.rs` translates between it and the engine's trait.

mod adapter;
mod space;

pub use crate::search::{
    Checkpoint, CheckpointError, Coverage, Duty, Exploration, KINDS, Known, Limits, MOST_WORKERS,
    Marks, ProcessMemory, Progress, Spill, SpillError, Stopped, Taken, Team, Threads,
};
pub(super) use adapter::Adapter;
pub use space::{Agreement, Space};

use crate::scenario::Property;
use crate::search;

#[deprecated(note = "use `search::Threads`")]
pub type Crew = Threads;

#[deprecated(note = "use `dynamo_engine::Search::breadth_first`")]
pub fn explore<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    search::of(&Adapter(space), asked, limits, report).breadth_first()
}

#[deprecated(note = "use `dynamo_engine::Search::minimal_faults`")]
pub fn explore_frontier<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    search::of(&Adapter(space), asked, limits, report).minimal_faults()
}

/// Searches depth-first. This search cannot check `converges` or `can-converge`, so `asked` must
/// not contain them.
#[deprecated(note = "use `dynamo_engine::Search::depth_first`")]
pub fn explore_depth_first<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    search::of(&Adapter(space), asked, limits, report).without_graph().depth_first()
}

#[deprecated(note = "use `dynamo_engine::Search::with_checkpoint`")]
pub fn explore_kept<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    checkpoint: &Checkpoint,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, CheckpointError> {
    search::of(&Adapter(space), asked, limits, report).with_checkpoint(checkpoint)
}

#[deprecated(note = "use `dynamo_engine::Search::on_disk`")]
pub fn explore_spilled<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    spill: &Spill,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, SpillError> {
    search::of(&Adapter(space), asked, limits, report).on_disk(spill)
}

#[deprecated(note = "use `dynamo_engine::Search::in_team`")]
pub fn explore_in_team<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    spill: &Spill,
    team: &mut dyn Team,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, SpillError> {
    search::of(&Adapter(space), asked, limits, report).in_team(spill, team)
}

#[deprecated(note = "use `dynamo_engine::cut_off_within`")]
pub fn cut_off<S: Space>(space: &S, state: &S::State) -> Option<usize> {
    search::cut_off_within(&Adapter(space), state, usize::MAX)
}

#[deprecated(note = "use `dynamo_engine::stem`")]
pub fn stem<S: Space>(space: &S, states: &[&S::State], actions: &[&S::Action]) -> Option<usize> {
    search::stem(&Adapter(space), states, actions)
}
