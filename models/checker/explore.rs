//! The exploration engine. It explores every reachable state breadth-first, so the first violation found is a
//! shortest one. It can also search depth-first, in a fraction of the memory, or on disk and on many machines
//! (`spill.rs`).
//!
//! For each visited state the engine keeps a 64-bit fingerprint and the number of the state's parent, 18 to
//! 24 bytes with the hash table. It keeps whole states of the two newest layers only. To rebuild a trace, it
//! steps again from the initial state. Two states with the same fingerprint would be taken for one:
//! [`Exploration::omission_odds`] gives the probability, and tests compare the counts with an explorer that
//! keeps whole states.
//!
//! Most properties are judged at each state. `converges`, `can-converge` and `available-*` speak of continuations.
//! The first two are decided on a graph of steps, once the space is exhausted (`fairness.rs`, `continuations.rs`).
//! `available-*` is decided by a search from each state, which the space itself provides.

mod checkpoint;
mod continuations;
mod coverage;
mod crew;
mod depth;
mod expand;
mod fairness;
mod known;
mod lasso;
mod ledger;
mod limits;
mod memory;
mod resume;
mod search;
mod space;
mod spill;
mod visited;
mod walks;

pub use checkpoint::{Checkpoint, CheckpointError};
pub use continuations::cut_off;
pub(crate) use continuations::cut_off_within;
pub use coverage::{Coverage, KINDS, Taken};
pub use crew::Crew;
pub use depth::explore_depth_first;
pub use fairness::Duty;
pub use known::Known;
#[doc(hidden)]
pub use lasso::stem;
pub(crate) use lasso::{fair_run, fair_steps};
pub use limits::{Limits, ProcessMemory};
pub use space::{Agreement, Marks, Space};
pub use spill::{MOST_WORKERS, Spill, SpillError, Team, explore_in_team, explore_spilled};
pub(crate) use walks::explore_walks;

use crate::scenario::Property;
use search::Search;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Bytes of a whole state, on average. Used to estimate memory.
const STATE_BYTES: u64 = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stopped {
    States,
    /// A single search for `available-*` would have visited more configurations than the limit of states
    /// allows.
    StatesAhead,
    Memory,
    Time,
    Interrupted,
    /// Every property asked is refuted, so nothing is left to decide. Not a limit.
    AllRefuted,
    /// A step has broken a premise of the space, which may then have no end.
    BrokenPremise,
}

impl Stopped {
    pub const fn reason(self) -> &'static str {
        match self {
            Stopped::States => "the limit of states",
            Stopped::StatesAhead => "the limit of states, in a search ahead of a single one",
            Stopped::Memory => "the limit of memory",
            Stopped::Time => "the limit of time",
            Stopped::Interrupted => "an interruption",
            Stopped::AllRefuted => "every property asked is refuted",
            Stopped::BrokenPremise => "a violation of only-merges",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub unique: u64,
    /// States generated, repetitions included.
    pub generated: u64,
    /// Unique states not yet expanded.
    pub queue: u64,
    /// The layer being expanded.
    pub depth: u32,
    /// Memory taken, estimated, in bytes.
    pub memory_bytes: u64,
    /// The part of `memory_bytes` that holds the visited states: fingerprints and parents.
    pub visited_bytes: u64,
    /// Unique states at which the replicas agree; counted only for `converges` and `can-converge`.
    pub agreed: u64,
    /// The states among `agreed` at which something was written.
    pub agreed_on_something: u64,
    /// Configurations whose fingerprints the searches for `available-*` keep.
    pub known: u64,
    /// The bits of a state's fingerprint beyond 64.
    pub extra_bits: u8,
    /// The bytes that the workers of a search on disk have sent to each other.
    pub exchanged_bytes: u64,
}

#[derive(Clone, Debug)]
pub struct Exploration<A> {
    pub progress: Progress,
    pub stopped: Option<Stopped>,
    pub elapsed: Duration,
    /// For each refuted property, the actions that lead to a state that violates it. [`explore`] finds a
    /// shortest sequence. [`explore_frontier`] finds one sequence for each minimal set of faults, shortest
    /// first. For `converges` the sequence is a lasso: a shortest stem, and one round of the cycle.
    pub refuted: Vec<(Property, Vec<A>)>,
    pub marks: Marks,
    pub coverage: Coverage,
    /// Why the final state of the exploration is not in the checkpoint, if one was wanted.
    pub unkept: Option<String>,
}

impl Progress {
    /// The progress of an earlier search and a later one together.
    #[must_use]
    pub(crate) fn and(&self, later: &Progress) -> Progress {
        Progress {
            unique: self.unique + later.unique,
            generated: self.generated + later.generated,
            depth: self.depth.max(later.depth),
            known: self.known + later.known,
            ..*later
        }
    }
}

impl<A> Exploration<A> {
    /// An exploration that has not begun.
    pub(crate) fn empty() -> Exploration<A> {
        Exploration {
            progress: Progress::default(),
            stopped: Some(Stopped::States),
            elapsed: Duration::ZERO,
            refuted: Vec::new(),
            marks: Marks::default(),
            coverage: Coverage::default(),
            unkept: None,
        }
    }

    /// An upper bound on the probability that two different states had the same fingerprint, so that one was
    /// never expanded, or two configurations, so that one was never searched. The bound for each is n²/2⁶⁵
    /// for fingerprints of 64 bits.
    pub fn omission_odds(&self) -> f64 {
        let odds = |n: u64| n as f64 * n as f64 / 2f64.powi(65);
        let Progress { unique, known, extra_bits, .. } = self.progress;
        odds(unique) / 2f64.powi(extra_bits.into()) + odds(known)
    }

    pub fn trace(&self, property: Property) -> Option<&[A]> {
        self.refuted.iter().find(|(p, _)| *p == property).map(|(_, trace)| trace.as_slice())
    }

    /// The same exploration with other values for its actions.
    pub fn map<B>(self, action: impl Fn(A) -> B) -> Exploration<B> {
        let Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept } = self;
        let trace =
            |(property, trace): (_, Vec<A>)| (property, trace.into_iter().map(&action).collect());
        let refuted = refuted.into_iter().map(trace).collect();
        Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept }
    }

    /// Whether a limit or an interruption ended the exploration early.
    pub fn hit_limit(&self) -> bool {
        !matches!(self.stopped, None | Some(Stopped::AllRefuted))
    }
}

/// Explores the whole of `space` and finds, for each property, every minimal set of faults that is enough to
/// violate it. A property that is violated without any fault is not searched further.
pub fn explore_frontier<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    Search::new(space, asked, limits, report).with_frontier().explore()
}

/// Explores `space` and judges the properties `asked`. Calls `report` from time to time with the progress;
/// the exploration stops if `report` returns false.
pub fn explore<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    Search::new(space, asked, limits, report).explore()
}

/// Explores like [`explore`], and writes checkpoints from time to time and at the end. A later call continues
/// from the checkpoint and finds the same as one call without interruption. The limit of time counts for each
/// call, from the moment at which the frontier is rebuilt.
pub fn explore_kept<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    checkpoint: &Checkpoint,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Exploration<S::Action>, CheckpointError> {
    Ok(Search::new(space, asked, limits, report).kept_in(checkpoint)?.explore())
}
