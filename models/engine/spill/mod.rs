//! A breadth-first search that keeps its data on disk. It is run by a team of workers: threads of
//! one process, or processes on many machines. It finds the same counts, verdicts and
//! counterexamples as the search in memory, whatever the number of workers.
//!
//! States themselves are never stored or sent. A state is represented by its *path*: the indexes of
//! the actions that first led to it. A *level* consists of all states at one depth, sorted by their
//! paths (`paths.rs`) and split into chunks. Each level is processed in three phases:
//!
//! 1. The workers divide the level's chunks among them. Each worker rebuilds the states of a chunk
//!    from their paths, and evaluates their properties. It sends each successor's fingerprint to
//!    the worker that owns that fingerprint, with a *ticket* that identifies the step
//!    (`forward.rs`).
//! 2. Each owner compares these fingerprints with those of all earlier levels, which it reads from
//!    its disk (delayed duplicate detection, `owner.rs`). For each new state, it sends back the
//!    ticket of the first step that leads to it.
//! 3. These tickets give the paths of the next level, which is split into equal chunks again.
//!
//! For liveness, each worker searches in memory for fair cycles near its states (`lasso.rs`).
//! Reachability repeats the same phases, level by level, until no more states are found to reach
//! the goal (`backward.rs`). Between two levels, the files form a checkpoint (`ledger.rs`).

mod backward;
mod folder;
mod forward;
mod ledger;
mod owner;
mod paths;
mod segments;
mod team;

pub use folder::Spill;
pub use team::Team;

use crate::clock::Instant;
use crate::known::Known;
use crate::property::{Property, PropertyKind};
use crate::{Exploration, Limits, Progress, Space, Stopped};
use folder::Folder;
use ledger::{Findings, Ledger, Phase};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use std::time::Duration;
use std::{io, thread};

/// The maximum number of workers. State fingerprints are divided into this many hash buckets, and
/// each worker needs at least one bucket.
pub const MOST_WORKERS: usize = owner::BUCKETS;

/// Why a search on disk failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SpillError {
    /// A file operation failed.
    #[error("cannot {what} {}: {error}", path.display())]
    Io {
        /// The operation, such as `read` or `write`.
        what: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The error from the operating system.
        error: io::Error,
    },
    /// This file is missing, or its checksum is wrong.
    #[error("{} is damaged or missing: remove the folders of all workers to start again", .0.display())]
    Damaged(PathBuf),
    /// Another search has locked this folder.
    #[error("another search uses {}: wait for it, or name another folder", .0.display())]
    Taken(PathBuf),
    /// The worker with this index lacks the checkpoint that the other workers have.
    #[error(
        "worker {0} does not have the checkpoint of the others: give it its folder again, or remove the folders of all"
    )]
    Missing(usize),
    /// A worker has exited, or its connection broke. The search can be resumed.
    #[error("a worker has exited, or its connection is lost")]
    Lost,
    /// The worker with this index runs a different search, or a different version of the program.
    #[error("worker {0} has another scenario or another version: give all the same command")]
    Stranger(usize),
    /// A state has more than 1,024 actions.
    #[error("a state has more than {} actions, too many for a search on disk", paths::MOST_ACTIONS)]
    TooManyActions,
}

/// Why the search could not finish a breadth-first level: it was stopped, or it failed.
enum Halt {
    Stopped(Stopped),
    Failed(SpillError),
}

impl From<SpillError> for Halt {
    fn from(error: SpillError) -> Halt {
        Halt::Failed(error)
    }
}

/// Runs the search on disk in this process, with one worker on each thread.
pub(crate) fn explore_in_threads<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    spill: &Spill,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, SpillError> {
    let mut teams = team::threads(crate::Threads::new(limits.threads).size().min(MOST_WORKERS));
    let mut first = teams.remove(0);
    thread::scope(|scope| {
        let work = |mut team| {
            scope.spawn(move || {
                explore_in_team(space, asked, limits, spill, &mut team, &mut |_| true).err()
            })
        };
        let others: Vec<_> = teams.into_iter().map(work).collect();
        let found = explore_in_team(space, asked, limits, spill, &mut first, report);
        drop(first);
        let errors = others.into_iter().filter_map(|other| {
            other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        // Report the root cause: when one worker fails, the others only see `Lost`.
        errors.filter(|error| !matches!(error, SpillError::Lost)).last().map_or(found, Err)
    })
}

/// Runs one worker of a distributed search. The worker reaches the others through `team`.
pub(crate) fn explore_in_team<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    spill: &Spill,
    team: &mut dyn Team,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, SpillError> {
    let began = Instant::now();
    let folder = Folder::open(spill, team.index(), team.size())?;
    let progress = Progress::default();
    let mut worker = Worker { team, folder, limits, began, report, progress, sent_bytes: 0 };
    let mut ledger = worker.resume(spill, asked)?;
    let mut known = Known::default();
    known.keep_to(limits, began);
    let mut explorer = forward::Explorer::new(space, known);
    let (earlier, mut kept) = (ledger.elapsed, began);
    // Collect violations in a copy. A violation from an unfinished breadth-first level is reported,
    // but must not enter the checkpoint.
    let mut findings = ledger.findings.clone();
    let stopped = loop {
        worker.progress = ledger.progress(space.bytes());
        let level = match ledger.phase {
            Phase::Start => explorer.start(&mut worker, &mut ledger),
            Phase::Forward => explorer.level(&mut worker, &mut ledger, &mut findings),
            Phase::Backward(sweep) => backward::level(space, &mut worker, &mut ledger, sweep),
            Phase::Done { is_exhausted } => break (!is_exhausted).then_some(Stopped::AllRefuted),
        };
        let stopped = match level {
            Ok(()) => None,
            Err(Halt::Stopped(stopped)) => Some(stopped),
            Err(Halt::Failed(error)) => return Err(error),
        };
        if stopped.is_none() {
            ledger.levels += 1;
            findings.clone_from(&ledger.findings);
        }
        let is_last = stopped.is_some() || matches!(ledger.phase, Phase::Done { .. });
        if worker.gather(&(is_last || kept.elapsed() >= spill.sizes.pause))?.contains(&true) {
            ledger.elapsed = earlier + began.elapsed();
            worker.keep(&mut ledger)?;
            kept = Instant::now();
        }
        if stopped.is_some() {
            break stopped;
        }
    };
    Ok(exploration(space, &ledger, findings, stopped, earlier + began.elapsed()))
}

fn exploration<S: Space>(
    space: &S,
    ledger: &Ledger,
    findings: Findings,
    stopped: Option<Stopped>,
    elapsed: Duration,
) -> Exploration<S::Action> {
    let trace = |(property, path): (Property, paths::Path)| {
        let (mut actions, last) = paths::actions(space, &path);
        if property.kind == PropertyKind::Liveness {
            actions.extend(crate::lasso::cycle_at(space, &last));
        }
        (property, actions)
    };
    Exploration {
        progress: ledger.progress(space.bytes()),
        stopped,
        elapsed,
        refuted: findings.refuted.into_iter().map(trace).collect(),
        marks: ledger.counts.marks,
        coverage: ledger.counts.coverage,
        unkept: None,
    }
}

/// One worker of a search on disk, with its files and its connection to the other workers.
struct Worker<'a> {
    team: &'a mut dyn Team,
    folder: Folder,
    limits: Limits,
    began: Instant,
    report: &'a mut dyn FnMut(&Progress) -> bool,
    progress: Progress,
    /// The bytes sent to other workers since the last checkpoint.
    sent_bytes: u64,
}

impl Worker<'_> {
    fn exchange(&mut self, parcels: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>, SpillError> {
        let all: usize = parcels.iter().map(Vec::len).sum();
        self.sent_bytes += (all - parcels[self.team.index()].len()) as u64;
        self.team.exchange(parcels)
    }

    /// Sends `values[i]` to worker `i`, and returns the value that each worker has sent to this
    /// one.
    fn swap<T: Serialize, U: DeserializeOwned>(
        &mut self,
        values: &[T],
    ) -> Result<Vec<U>, SpillError> {
        let parcels = self.exchange(values.iter().map(segments::encode).collect())?.into_iter();
        let decode = |(worker, parcel): (usize, Vec<u8>)| {
            postcard::from_bytes(&parcel).map_err(|_| SpillError::Stranger(worker))
        };
        parcels.enumerate().map(decode).collect()
    }

    /// Sends `mine` to all workers, and returns every worker's value, by worker index.
    fn gather<T: Serialize + DeserializeOwned>(&mut self, mine: &T) -> Result<Vec<T>, SpillError> {
        self.swap(&vec![mine; self.team.size()])
    }

    /// Checks whether the search has hit its time or memory limit, or was interrupted. If any
    /// worker must stop, all workers stop. The state limit is not checked here.
    fn heed_limits(&mut self) -> Result<(), Halt> {
        self.heed(Limits { states: None, ..self.limits })
    }

    fn heed(&mut self, limits: Limits) -> Result<(), Halt> {
        let met = limits.met(&self.progress, 0, self.began.elapsed());
        let met = met.or_else(|| (!(self.report)(&self.progress)).then_some(Stopped::Interrupted));
        self.gather(&met)?
            .into_iter()
            .flatten()
            .next()
            .map_or(Ok(()), |met| Err(Halt::Stopped(met)))
    }

    /// Loads the newest checkpoint that all workers have, or starts a new search.
    ///
    /// Every worker writes its first checkpoint when a search starts. If a worker has none while
    /// others have saved progress, that worker has lost its folder. This function then fails,
    /// because a new search would discard the progress.
    fn resume(&mut self, spill: &Spill, asked: &[Property]) -> Result<Ledger, SpillError> {
        let all = self.gather(&(spill.key.clone(), self.folder.checkpoints()?))?;
        if let Some(stranger) = all.iter().position(|(key, _)| *key != spill.key) {
            return Err(SpillError::Stranger(stranger));
        }
        let is_everywhere = |levels: &&u32| all.iter().all(|(_, theirs)| theirs.contains(levels));
        let Some(&newest) = all[0].1.iter().filter(is_everywhere).max() else {
            let newest = |worker: &usize| all[*worker].1.iter().max();
            if (0..all.len()).any(|worker| newest(&worker) > Some(&0)) {
                return Err(SpillError::Missing((0..all.len()).min_by_key(newest).unwrap_or(0)));
            }
            let mut ledger = Ledger::new(asked);
            return self.keep(&mut ledger).map(|()| ledger);
        };
        let ledger = self.folder.load(newest, asked)?;
        // Wait until every worker has read its checkpoint, before any worker removes files.
        self.gather(&())?;
        self.folder.keep_only(&ledger)?;
        Ok(ledger)
    }

    /// Writes a checkpoint. The previous one stays until all workers have the new one.
    fn keep(&mut self, ledger: &mut Ledger) -> Result<(), SpillError> {
        let sent = std::mem::take(&mut self.sent_bytes);
        ledger.exchanged_bytes += self.gather(&sent)?.into_iter().sum::<u64>();
        self.folder.save(ledger)?;
        self.gather(&())?;
        self.folder.keep_only(ledger)
    }
}
