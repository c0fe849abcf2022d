//! Selects where a search keeps its states: in memory, in a checkpoint, or on disk. Also starts or
//! resumes a search with the chosen storage.

use super::record::Search;
use super::search_folder::SearchFolder;
use crate::check::{CheckError, key};
use crate::cluster_model::{Action, ClusterModel, Packed, PackedAction};
use crate::scenario::Property;
use crate::search::{Checkpoint, Exhaust, Exploration, Limits, Progress, Spill, Stopped};
use std::path::Path;

/// A callback that receives the counts of a search so far, and returns false to stop the search.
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

    /// Returns the folder in which `search` starts again on disk when the memory is full. Returns
    /// `None` if there is no such folder, or if this kind of search cannot move to disk.
    pub(crate) fn overflow(self, search: Search) -> Option<&'a Path> {
        match (self, search) {
            (Storage::Memory(folder), Search::Full | Search::Abstraction) => folder,
            // The full model is on disk from the start here, so only the abstraction can move.
            (Storage::Spilled(folder), Search::Abstraction) => Some(folder),
            _ => None,
        }
    }

    /// Continues the saved search, or begins it. The files are valid for only one list of
    /// properties, so the search always checks all properties of `model`.
    ///
    /// Panics unless the storage is `Kept` or `Spilled`.
    pub(crate) fn resume(
        self,
        packed: &Packed,
        model: &ClusterModel,
        limits: Limits,
        report: OnProgress<'_>,
    ) -> Result<Exploration<PackedAction>, CheckError> {
        let properties = Vec::from_iter(model.asked());
        // The key identifies this search, so that it never resumes from the files of another one.
        let search_key = key(model, &properties);
        let exploration = match self {
            Storage::Kept(folder) => {
                let checkpoint = Checkpoint::new(folder, &search_key);
                packed.with_checkpoint(&properties, limits, &checkpoint, report)?
            }
            Storage::Spilled(folder) => {
                let spill = Spill::new(folder, &search_key);
                packed.on_disk(&properties, limits, &spill, report)?
            }
            _ => unreachable!("this search is not saved"),
        };
        Ok(exploration)
    }
}

/// Searches `space` for violations of `properties`. The search cannot be resumed. It keeps its
/// states in memory, or in a temporary subfolder of `disk` if that is given.
///
/// With `every_way`, a search in memory goes on after the first counterexample, to find one for
/// each minimal set of faults. A search on disk ignores `every_way`.
pub(crate) fn explore<S: Exhaust>(
    (space, disk): (&S, Option<&Path>),
    properties: &[Property],
    every_way: bool,
    limits: Limits,
    report: OnProgress<'_>,
) -> Exploration<S::Action> {
    let Some(parent_folder) = disk else {
        return space.in_memory(properties, every_way, limits, report);
    };
    let mut search_on_disk = || -> Result<_, Box<dyn std::error::Error>> {
        let folder = SearchFolder::new_in(parent_folder)?;
        // No later search reads these files, so they need no key that identifies the search.
        let no_key = "";
        Ok(space.on_disk(properties, limits, &Spill::new(folder.path(), no_key), report)?)
    };
    // The search has moved to disk because the memory was full. So if the disk fails too, report
    // that the limit on memory has stopped the search.
    search_on_disk().unwrap_or_else(|error| {
        let message =
            format!("The search could not continue in {}: {error}", parent_folder.display());
        Exploration {
            unkept: Some(message),
            stopped: Some(Stopped::Memory),
            ..Exploration::empty()
        }
    })
}
