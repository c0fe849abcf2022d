//! The progress and the result of a search.

use crate::{Coverage, Marks, Property};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Why a search stopped before it had visited all states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stopped {
    /// The search hit [`Limits::states`](crate::Limits::states).
    States,
    /// A nested search, which looks ahead from one state ([`crate::Space::violated_ahead`]),
    /// exceeded the state limit by itself.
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
    /// The number of states generated. A state counts each time that a step leads to it.
    pub generated: u64,
    /// The number of unique states whose successors are not computed yet.
    pub queue: u64,
    /// The depth of the breadth-first layer that the search is expanding.
    pub depth: u32,
    /// The estimated memory in use, in bytes.
    pub memory_bytes: u64,
    /// The part of `memory_bytes` that stores the fingerprints (hashes) and parents of visited
    /// states.
    pub visited_bytes: u64,
    /// The number of unique states that meet the goal, such as "all replicas agree". It is counted
    /// only if the search checks a liveness or reachability property.
    pub agreed: u64,
    /// Like `agreed`, but counts only the states with `Goal::Met`. It leaves out the states that
    /// meet the goal trivially, because nothing has happened yet.
    pub agreed_on_something: u64,
    /// The number of state fingerprints in [`crate::Known`]. That cache keeps the results of the
    /// nested searches, which start from single states of the main search.
    pub known: u64,
    /// How many bits a state's fingerprint (hash) has beyond the usual 64. Only the search on disk
    /// uses such extra bits.
    pub extra_bits: u8,
    /// The bytes that the workers of a search on disk have sent to each other.
    pub exchanged_bytes: u64,
}

/// The result of a search. `A` is the type of actions, and `P` the type of properties.
#[derive(Clone, Debug)]
pub struct Exploration<A, P = Property> {
    /// The final counts.
    pub progress: Progress,
    /// Why the search stopped early; `None` if it visited all states.
    pub stopped: Option<Stopped>,
    /// The running time, including earlier runs that this one resumed.
    pub elapsed: Duration,
    /// A counterexample for each refuted property: the actions that lead to a violating state. A
    /// breadth-first search finds a shortest sequence. For a liveness property, the sequence is a
    /// shortest path to a cycle, followed by one round of that cycle (a lasso).
    pub refuted: Vec<(P, Vec<A>)>,
    /// The parts of the model that the search has exercised: all coverage flags that any step has
    /// set.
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

    /// An upper bound on the probability that the search skipped a state, because two states had
    /// the same fingerprint (hash). The bound includes the nested searches. For n fingerprints of
    /// 64 bits it is n²/2⁶⁵.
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
