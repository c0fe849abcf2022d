//! Where the search of the full model keeps its states.

use super::record::Search;
use crate::check::{CheckError, key};
use crate::cluster_model::{Action, ClusterModel, Packed, PackedAction};
use crate::scenario::Property;
use crate::search::{Checkpoint, Exhaust, Exploration, Limits, Progress, Spill, Stopped};
use std::path::Path;

type OnProgress<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// Searches the full model with a team, depth-first, or with Stateright.
pub(crate) type OtherEngine<'a> = dyn FnMut(
        &ClusterModel,
        &[Property],
        Limits,
        OnProgress<'_>,
    ) -> Result<Exploration<Action>, CheckError>
    + 'a;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Storage<'a> {
    /// In memory. If that runs out, the search starts again in a new subfolder of this one.
    Memory(Option<&'a Path>),
    /// In memory, with checkpoints in this folder.
    Kept(&'a Path),
    /// On disk, in this folder.
    Spilled(&'a Path),
    OtherEngine,
}

impl<'a> Storage<'a> {
    pub(crate) fn is_saved(self) -> bool {
        matches!(self, Storage::Kept(_) | Storage::Spilled(_))
    }

    /// The folder to which `search` moves when the memory is full.
    pub(crate) fn overflow(self, search: Search) -> Option<&'a Path> {
        match (self, search) {
            (Storage::Memory(folder), Search::Full | Search::Abstraction) => folder,
            (Storage::Spilled(folder), Search::Abstraction) => Some(folder),
            _ => None,
        }
    }

    /// Continues the saved search. It is valid for one list of properties, so it checks all of them.
    pub(crate) fn resume(
        self,
        packed: &Packed,
        model: &ClusterModel,
        limits: Limits,
        report: OnProgress<'_>,
    ) -> Result<Exploration<PackedAction>, CheckError> {
        let asked = Vec::from_iter(model.asked());
        let key = key(model, &asked);
        Ok(match self {
            Storage::Kept(folder) => {
                packed.with_checkpoint(&asked, limits, &Checkpoint::new(folder, &key), report)?
            }
            Storage::Spilled(folder) => {
                packed.on_disk(&asked, limits, &Spill::new(folder, &key), report)?
            }
            _ => unreachable!("this search is not saved"),
        })
    }
}

/// Runs a search that is not saved: in memory, or in a temporary subfolder of `disk`.
pub(crate) fn explore<S: Exhaust>(
    (space, disk): (&S, Option<&Path>),
    asked: &[Property],
    every_way: bool,
    limits: Limits,
    report: OnProgress<'_>,
) -> Exploration<S::Action> {
    let Some(within) = disk else { return space.in_memory(asked, every_way, limits, report) };
    let mut on_disk = || -> Result<_, Box<dyn std::error::Error>> {
        let folder = tempfile::TempDir::with_prefix_in("dynamo-states-", within)?;
        Ok(space.on_disk(asked, limits, &Spill::new(folder.path(), ""), report)?)
    };
    on_disk().unwrap_or_else(|error| {
        let unkept =
            Some(format!("The search could not continue in {}: {error}", within.display()));
        Exploration { unkept, stopped: Some(Stopped::Memory), ..Exploration::empty() }
    })
}
