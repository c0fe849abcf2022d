//! The progress and the result of a search.

use crate::{Coverage, Marks, Property};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Why a search stopped before it had visited all states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stopped {
    /// The search hit [`Limits::states`](crate::Limits::states).
    States,
    /// One nested search ([`crate::Space::violated_ahead`]) alone exceeded the state limit.
    StatesAhead,
    /// The search hit a memory limit.
    Memory,
    /// The search hit [`Limits::time`](crate::Limits::time).
    Time,
    /// The progress callback or [`Limits::stop`](crate::Limits::stop) stopped the search.
    Interrupted,
    /// Every property is refuted, so nothing is left to decide. This is not a limit.
    AllRefuted,
    /// A step violated an assumption of the model ([`crate::Space::is_broken`]). The state space
    /// may then be infinite.
    BrokenPremise,
}

impl Stopped {
    /// The reason as a phrase for messages.
    pub const fn reason(self) -> &'static str {
        match self {
            Stopped::States => "the limit of states",
            Stopped::StatesAhead => "the limit of states, in a search ahead of a single one",
            Stopped::Memory => "the limit of memory",
            Stopped::Time => "the limit of time",
            Stopped::Interrupted => "an interruption",
            Stopped::AllRefuted => "every property asked is refuted",
            Stopped::BrokenPremise => "a broken premise of the model",
        }
    }
}

/// The counts of a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Unique states visited.
    pub unique: u64,
    /// States generated, repetitions included.
    pub generated: u64,
    /// Unique states not yet expanded.
    pub queue: u64,
    /// The depth of the layer being expanded.
    pub depth: u32,
    /// The estimated memory in use, in bytes.
    pub memory_bytes: u64,
    /// The part of `memory_bytes` that holds the visited states: fingerprints and parents.
    pub visited_bytes: u64,
    /// The number of unique goal states. Counted only for liveness and reachability.
    pub agreed: u64,
    /// The number of goal states that meet the goal non-vacuously, that is, with `Goal::Met`.
    pub agreed_on_something: u64,
    /// The number of fingerprints that nested searches have cached in [`crate::Known`].
    pub known: u64,
    /// How many bits a state's fingerprint has beyond 64.
    pub extra_bits: u8,
    /// The bytes that the workers of a search on disk have sent to each other.
    pub exchanged_bytes: u64,
}

/// The result of a search. `A` is the type of actions, and `P` the type of properties.
#[derive(Clone, Debug)]
pub struct Exploration<A, P = Property> {
    /// The final counts.
    pub progress: Progress,
    /// Why the search stopped early; `None` if it exhausted the space.
    pub stopped: Option<Stopped>,
    /// The running time, including earlier runs that this one resumed.
    pub elapsed: Duration,
    /// A counterexample for each refuted property: the actions that lead to a violating state. A
    /// breadth-first search finds a shortest sequence. For liveness, the sequence is a lasso: a
    /// shortest path to a cycle, followed by one round of that cycle.
    pub refuted: Vec<(P, Vec<A>)>,
    /// The union of the coverage flags that the search's steps have set.
    pub marks: Marks,
    /// The step counts for each kind of action.
    pub coverage: Coverage,
    /// Why the final checkpoint could not be written, if checkpoints were requested.
    pub unkept: Option<String>,
}

impl Progress {
    /// Combines the counts of this search with those of a `later` search. State counts are added,
    /// but current values such as memory use come from `later`.
    #[must_use]
    pub fn and(&self, later: &Progress) -> Progress {
        Progress {
            unique: self.unique + later.unique,
            generated: self.generated + later.generated,
            depth: self.depth.max(later.depth),
            known: self.known + later.known,
            ..*later
        }
    }
}

impl<A, P> Exploration<A, P> {
    /// The result of a search that has not started.
    pub fn empty() -> Self {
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

    /// An upper bound on the probability of a fingerprint collision, which would make the search
    /// skip a state. It covers the main search and the nested searches. For n fingerprints of 64
    /// bits the bound is n²/2⁶⁵.
    pub fn omission_odds(&self) -> f64 {
        let odds = |n: u64| n as f64 * n as f64 / 2f64.powi(65);
        let Progress { unique, known, extra_bits, .. } = self.progress;
        odds(unique) / 2f64.powi(extra_bits.into()) + odds(known)
    }

    /// The counterexample of a property, if it was refuted.
    pub fn trace(&self, property: P) -> Option<&[A]>
    where
        P: PartialEq,
    {
        self.refuted.iter().find(|(p, _)| *p == property).map(|(_, trace)| trace.as_slice())
    }

    /// Converts the actions of all counterexamples.
    pub fn map<B>(self, action: impl Fn(A) -> B) -> Exploration<B, P> {
        let Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept } = self;
        let trace =
            |(property, trace): (_, Vec<A>)| (property, trace.into_iter().map(&action).collect());
        let refuted = refuted.into_iter().map(trace).collect();
        Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept }
    }

    /// Converts the properties of all counterexamples.
    pub fn map_properties<Q>(self, name: impl Fn(P) -> Q) -> Exploration<A, Q> {
        let Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept } = self;
        let refuted =
            refuted.into_iter().map(|(property, trace)| (name(property), trace)).collect();
        Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept }
    }

    /// Whether a limit or an interruption ended the exploration early.
    pub fn hit_limit(&self) -> bool {
        !matches!(self.stopped, None | Some(Stopped::AllRefuted))
    }
}
