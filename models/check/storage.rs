//! Chooses where a breadth-first search keeps its states: in memory, in a checkpoint, or on disk.

use super::{CheckError, key};
use crate::clock::Instant;
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Property;
use crate::search::{Checkpoint, Exhaust, Exploration, Limits, Progress, Spill, Stopped, Threads};
use std::path::Path;

#[derive(Clone, Copy, Debug)]
pub(super) enum Storage<'a> {
    /// In memory. If memory runs out and a folder is given, the search restarts on disk in a new
    /// subfolder.
    Memory(Option<&'a Path>),
    /// In memory, with checkpoints in this folder.
    Kept(&'a Path),
    /// On disk, in this folder.
    Spilled(&'a Path),
}

impl Storage<'_> {
    /// Whether an exhaustive search can be resumed later.
    pub(super) fn continues(self) -> bool {
        !matches!(self, Storage::Memory(_))
    }

    /// Searches the whole model. If a pruned answer turns out to matter, searches again without
    /// pruning.
    pub(super) fn exhaust(
        self,
        model: &ClusterModel,
        asked: &[Property],
        every_way: bool,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Exploration<Action>, CheckError> {
        let (began, packed) = (Instant::now(), model.packed());
        let found = packed.unpacked(match self {
            Storage::Memory(_) => self.explore(&packed, asked, every_way, limits, report),
            Storage::Kept(folder) => packed.with_checkpoint(
                asked,
                limits,
                &Checkpoint::new(folder, &key(model, asked)),
                report,
            )?,
            Storage::Spilled(folder) => {
                packed.on_disk(asked, limits, &Spill::new(folder, &key(model, asked)), report)?
            }
        });
        let holds =
            !found.hit_limit() && (every_way || asked.iter().any(|it| found.trace(*it).is_none()));
        if !holds
            || !model.prunes()
            || packed.late_answers_are_idle((Threads::new(limits.threads), &|| true)).is_ok()
        {
            return Ok(found);
        }
        drop(packed);
        let limits =
            Limits { time: limits.time.map(|it| it.saturating_sub(began.elapsed())), ..limits };
        let unpruned = model.clone().without_pruning();
        let mut again =
            Storage::Memory(None).exhaust(&unpruned, asked, every_way, limits, report)?;
        let missed = found.refuted.into_iter().filter(|it| again.trace(it.0).is_none());
        again.refuted.extend(Vec::from_iter(missed));
        Ok(again)
    }

    /// Runs a search in memory, without checkpoints. If memory runs out, restarts the search on
    /// disk, provided that a folder is configured and `every_way` is false. If the search on disk
    /// also fails, returns the partial result from memory.
    pub(super) fn explore<S: Exhaust>(
        self,
        space: &S,
        asked: &[Property],
        every_way: bool,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<S::Action> {
        let began = Instant::now();
        let mut found = space.in_memory(asked, every_way, limits, report);
        let (Storage::Memory(Some(within)) | Storage::Spilled(within)) = self else { return found };
        if every_way || found.stopped != Some(Stopped::Memory) {
            return found;
        }
        let open: Vec<Property> =
            asked.iter().copied().filter(|it| found.trace(*it).is_none()).collect();
        let on_disk = tempfile::TempDir::with_prefix_in("dynamo-states-", within)
            .map_err(|error| error.to_string())
            .and_then(|folder| {
                let limits = Limits {
                    time: limits.time.map(|time| time.saturating_sub(began.elapsed())),
                    ..limits
                };
                space
                    .on_disk(&open, limits, &Spill::new(folder.path(), ""), report)
                    .map_err(|error| error.to_string())
            });
        match on_disk {
            // The search on disk hit a limit, and visited fewer states than the earlier search in
            // memory. Report the results from memory, because they cover more states.
            Ok(more) if more.hit_limit() && more.progress.unique < found.progress.unique => {
                Exploration { stopped: more.stopped, elapsed: began.elapsed(), ..found }
            }
            Ok(mut more) => {
                found.refuted.append(&mut more.refuted);
                Exploration { refuted: found.refuted, elapsed: began.elapsed(), ..more }
            }
            Err(error) => Exploration {
                unkept: Some(format!(
                    "The search could not continue in {}: {error}",
                    within.display()
                )),
                ..found
            },
        }
    }
}
