//! Selects where a search keeps its states: in memory, in a checkpoint, or on disk.

use super::record::Search;
use crate::check::{CheckError, key};
use crate::cluster_model::{Action, ClusterModel, Packed, PackedAction};
use crate::scenario::Property;
use crate::search::{Checkpoint, Exhaust, Exploration, Limits, Progress, Spill, Stopped};
use std::path::Path;

type OnProgress<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// A function that searches the full model in place of our breadth-first engine. It may use several
/// machines, a depth-first search, or Stateright's checker.
pub(crate) type OtherEngine<'a> = dyn FnMut(
        &ClusterModel,
        &[Property],
        Limits,
        OnProgress<'_>,
    ) -> Result<Exploration<Action>, CheckError>
    + 'a;

/// The place in which the search of the full model keeps its states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Storage<'a> {
    /// In memory. If the memory runs out and a folder is given, the search starts again on disk, in
    /// a new subfolder.
    Memory(Option<&'a Path>),
    /// In memory, with checkpoints in this folder.
    Kept(&'a Path),
    /// On disk, in this folder.
    Spilled(&'a Path),
    /// An [`OtherEngine`] runs the search, and keeps the states in its own way.
    OtherEngine,
}

impl<'a> Storage<'a> {
    /// Whether the search writes files from which a later command can resume it.
    pub(crate) fn is_saved(self) -> bool {
        matches!(self, Storage::Kept(_) | Storage::Spilled(_))
    }

    /// Returns the folder in which `search` starts again when the memory is full, if it can.
    pub(crate) fn overflow(self, search: Search) -> Option<&'a Path> {
        match (self, search) {
            (Storage::Memory(folder), Search::Full | Search::Abstraction) => folder,
            (Storage::Spilled(folder), Search::Abstraction) => Some(folder),
            _ => None,
        }
    }

    /// Continues the saved search, or begins it. The files are valid for only one list of
    /// properties, so the search always checks all properties of `model`.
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

/// Runs a search that cannot be resumed. It keeps its states in memory, or in a temporary subfolder
/// if `disk` is given.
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
