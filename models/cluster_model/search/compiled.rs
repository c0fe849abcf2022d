//! The searches whose speed matters. A generic search is compiled in each crate that calls it. These
//! are not generic, so they are compiled once, and in one unit with the steps of the model.

use super::adapter::{Adapter, invariants, named};
use super::{
    Checkpoint, CheckpointError, Exploration, Limits, Progress, Space, Spill, SpillError, Team,
    explore, explore_frontier, explore_in_team, explore_kept, explore_spilled,
};
use crate::{Abstraction, Narrowed, Packed, PackedAction, PackedState};
use dynamo_engine::Search;
use dynamo_scenario::Property;

type Report<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// A space that a check exhausts.
#[doc(hidden)]
pub trait Exhaust: Space {
    /// [`explore_frontier`] if `every_way` is set, and otherwise [`explore`].
    fn in_memory(
        &self,
        asked: &[Property],
        every_way: bool,
        limits: Limits,
        report: Report<'_>,
    ) -> Exploration<Self::Action>;

    /// [`explore_spilled`].
    fn on_disk(
        &self,
        asked: &[Property],
        limits: Limits,
        spill: &Spill,
        report: Report<'_>,
    ) -> Result<Exploration<Self::Action>, SpillError>;
}

macro_rules! exhaust {
    ($($Space:ty),*) => {$(
        impl Exhaust for $Space {
            fn in_memory(
                &self, asked: &[Property], every_way: bool, limits: Limits, report: Report<'_>,
            ) -> Exploration<Self::Action> {
                let search = if every_way { explore_frontier } else { explore };
                search(self, asked, limits, report)
            }

            fn on_disk(
                &self, asked: &[Property], limits: Limits, spill: &Spill, report: Report<'_>,
            ) -> Result<Exploration<Self::Action>, SpillError> {
                explore_spilled(self, asked, limits, spill, report)
            }
        }
    )*};
}

exhaust!(Packed, Abstraction);

impl Packed {
    /// [`explore_kept`].
    pub fn with_checkpoint(
        &self,
        asked: &[Property],
        limits: Limits,
        checkpoint: &Checkpoint,
        report: Report<'_>,
    ) -> Result<Exploration<PackedAction>, CheckpointError> {
        explore_kept(self, asked, limits, checkpoint, report)
    }

    /// [`explore_in_team`].
    pub fn in_team(
        &self,
        asked: &[Property],
        limits: Limits,
        spill: &Spill,
        team: &mut dyn Team,
        report: Report<'_>,
    ) -> Result<Exploration<PackedAction>, SpillError> {
        explore_in_team(self, asked, limits, spill, team, report)
    }

    /// See [`dynamo_engine::fair_steps`].
    pub fn fair_steps(&self, start: &PackedState) -> (Vec<PackedAction>, bool) {
        dynamo_engine::fair_steps(&Adapter(self), start)
    }
}

impl Narrowed<'_> {
    /// Like [`Exhaust::in_memory`].
    pub fn in_memory(
        &self,
        asked: &[Property],
        every_way: bool,
        limits: Limits,
        report: Report<'_>,
    ) -> Exploration<PackedAction> {
        let search = if every_way { explore_frontier } else { explore };
        search(self, asked, limits, report)
    }

    /// Takes random walks with `steps` steps in total: [`Search::random_walks`]. Liveness and
    /// availability are evaluated only where a walk ends.
    pub fn walk(
        &self,
        asked: &[Property],
        steps: u64,
        limits: Limits,
        report: Report<'_>,
    ) -> Exploration<PackedAction> {
        let (space, asked) = (Adapter(self), invariants(asked));
        named(Search::space(&space, &asked).limits(limits).progress(report).random_walks(steps))
    }
}
