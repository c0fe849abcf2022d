//! The kinds of search, the plan for one search, and the [`Record`] of its results. The choice of
//! the next search and the verdicts depend on nothing but these records.
//!
//! In this file, a *run* is always a sequence of steps of a model. A *goal* is something that a
//! search tries to find, such as a violation of a property.

use super::goal::Goal;
use crate::cluster_model::RealPuts;
use crate::cluster_model::{Action, Bound, ClusterModel};
use crate::scenario::FaultCounts;
use crate::search::{Exploration, Stopped};
use std::time::Duration;

/// A kind of search, which is defined by the set of runs (sequences of steps) that it visits.
/// `checker/README.md` has the details. The order of the variants matters: if one row of the
/// schedule plans different searches for different goals, the earliest variant runs first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Search {
    /// All runs that the scenario allows.
    Full,
    /// All runs with at most this many delays. A delay is one deviation from the default order of
    /// events, such as a late message, or background work that starts before its turn.
    Delays(u8),
    /// Like `Delays`, but nodes also notice a silent peer by its missed heartbeats.
    Heartbeats(u8),
    /// All runs within a `Bound` that limits which delays may occur, but not their total number.
    Within(Bound),
    /// The coarse abstraction, which follows one request at a time. The parameter says which puts
    /// it follows message by message. It only guesses the results of the other puts.
    Coarse(RealPuts),
    /// The usual abstraction, which replaces background repair by merges of replicas at any time.
    Abstraction,
    /// All runs of the Stateright actors, and also those in which a background message (one that
    /// belongs to no client request) arrives many times. Some of these runs are impossible in the
    /// scenario.
    Repeating,
    /// Random walks. With `Some`, they use at most these faults. With `None`, they use all faults
    /// of the scenario, and missed heartbeats.
    Walks(Option<FaultCounts>),
    /// No new runs: this search replays the runs that were found for other goals.
    OtherRuns,
}

/// A search that the schedule (`schedule.rs`) has chosen, with its budget of states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Plan {
    pub(crate) search: Search,
    /// The most states that the search may visit. The steps of its probes (extra requests that test
    /// availability) count too. For random walks, this is the number of steps.
    pub(crate) budget: u64,
    /// Whether the search makes a "holds" stronger, by adding behaviour that the scenario leaves
    /// out, such as missed heartbeats. Such a search does not count towards the user's limit on
    /// states. A limit that fits the model therefore always gives a verdict.
    pub(crate) is_gap_search: bool,
    /// The name of the row in the table of `schedule.rs` that has asked for this search.
    pub(crate) row: &'static str,
}

/// The reason why a search has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The search has visited all its states.
    Complete,
    /// The search has stopped early, because it has found a run for each goal. If it searched an
    /// abstraction, those runs may be impossible in the real model.
    AllFound,
    /// The search has not started, because its abstraction does not apply to the scenario.
    Refused,
    /// The search has used up its budget of states. The check may repeat it later with a larger
    /// budget.
    Budget,
    /// The memory is full, and the search starts again on disk.
    MovesToDisk,
    /// One of the user's limits has stopped the search, such as the time limit or Ctrl-C.
    Limit(Stopped),
}

/// A sequence of steps of the real model that meets a goal, for example by violating a property.
pub(crate) struct Run {
    pub(crate) goal: Goal,
    pub(crate) model: ClusterModel,
    pub(crate) actions: Vec<Action>,
    /// How many faults of each kind the actions use.
    pub(crate) faults: FaultCounts,
}

impl Run {
    /// Creates a run from `actions`, and replays them on `model` to count their faults.
    pub(crate) fn new(goal: Goal, model: &ClusterModel, actions: Vec<Action>) -> Run {
        let mut state = model.initial();
        for action in &actions {
            state = model.step(&state, action);
        }
        Run { goal, model: model.clone(), actions, faults: state.spent }
    }
}

/// A counterexample of an abstraction. It may be impossible in the real model, so it refutes
/// nothing. It only makes the schedule give the random walks more steps to find a real run.
pub(crate) struct Candidate {
    pub(crate) goal: Goal,
    /// The faults that this counterexample uses. It is `None` for the coarse abstraction, which
    /// follows one request at a time. That abstraction guesses the results of the other requests,
    /// and so cannot tell which faults they need.
    pub(crate) faults: Option<FaultCounts>,
}

/// The results and the cost of one search.
pub(crate) struct Record {
    /// The index of this search among all searches of the check.
    pub(crate) number: usize,
    pub(crate) plan: Plan,
    /// The goals that the search was looking for.
    pub(crate) asked: Vec<Goal>,
    pub(crate) end: End,
    /// The statistics of the search engine, such as the number of states.
    pub(crate) counts: Exploration<()>,
    /// The number of steps of the extra requests with which the search has tested availability.
    pub(crate) probes: u64,
    pub(crate) time: Duration,
    /// The real runs that the search has found for its goals, such as counterexamples.
    pub(crate) runs: Vec<Run>,
    /// If the search was on an abstraction: its counterexamples, which may be impossible.
    pub(crate) candidates: Vec<Candidate>,
    /// The goals for which this search is complete: it has examined all its runs, and none meets
    /// the goal, except those in `runs` and `candidates`.
    pub(crate) cleared: Vec<Goal>,
    /// The reason why an abstraction has not decided all goals. For example, the protocol code may
    /// break an assumption on which the abstraction relies.
    pub(crate) doubt: Option<String>,
    /// The goals for which this search has seen that a late or repeated message may matter. No
    /// search that prunes such messages may clear these goals afterwards.
    pub(crate) needs_unpruned: Vec<Goal>,
}

impl Search {
    /// Returns the name of this kind of search, as the output shows it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Search::Full => "full",
            Search::Coarse(_) => "coarse",
            Search::Abstraction => "abstraction",
            Search::Repeating => "repeating",
            Search::Delays(_) | Search::Heartbeats(_) | Search::Within(_) => "bounded",
            Search::Walks(_) => "walks",
            Search::OtherRuns => "other-runs",
        }
    }

    /// Returns the most delays (such as late messages) that a run of this search may have. Returns
    /// `None` if the search is neither `Delays` nor `Heartbeats`.
    pub(crate) fn delays(self) -> Option<u8> {
        match self {
            Search::Delays(delays) | Search::Heartbeats(delays) => Some(delays),
            _ => None,
        }
    }

    /// Returns the bound that selects the runs of a bounded search, and `None` for any other.
    pub(crate) fn bound(self) -> Option<Bound> {
        match self {
            Search::Within(bound) => Some(bound),
            _ => self.delays().map(Bound::Delays),
        }
    }

    pub(crate) fn is_abstract(self) -> bool {
        matches!(self, Search::Coarse(_) | Search::Abstraction)
    }

    pub(crate) fn is_random(self) -> bool {
        matches!(self, Search::Walks(_))
    }

    /// Whether the search includes missed heartbeats, which the scenario itself does not allow.
    pub(crate) fn adds_heartbeats(self) -> bool {
        matches!(self, Search::Heartbeats(_) | Search::Walks(None))
    }
}

impl Record {
    /// Creates the record of a search for `goals` that has not started. The search fills it in, and
    /// `end` stays `Refused` only if the search does not apply to the scenario.
    pub(crate) fn new(number: usize, plan: Plan, goals: Vec<Goal>) -> Record {
        Record {
            number,
            plan,
            asked: goals,
            end: End::Refused,
            counts: Exploration::empty(),
            probes: 0,
            time: Duration::ZERO,
            runs: Vec::new(),
            candidates: Vec::new(),
            cleared: Vec::new(),
            doubt: None,
            needs_unpruned: Vec::new(),
        }
    }

    /// Returns the number of distinct states that the search has visited.
    pub(crate) fn states(&self) -> u64 {
        self.counts.progress.unique
    }

    /// Returns the user's limit that has stopped the search, if one has.
    pub(crate) fn limit(&self) -> Option<Stopped> {
        if let End::Limit(limit) = self.end { Some(limit) } else { None }
    }

    /// Whether repeating the search with a larger budget of states would show nothing more about
    /// `goal`.
    pub(crate) fn has_finished(&self, goal: Goal) -> bool {
        // Only a counterexample of the coarse abstraction (one request at a time) has no count of
        // faults. After one such counterexample, that abstraction cannot rule out the goal.
        let is_coarse_counterexample =
            |candidate: &Candidate| candidate.goal == goal && candidate.faults.is_none();
        matches!(self.end, End::Complete | End::AllFound | End::Refused)
            || self.cleared.contains(&goal)
            || self.candidates.iter().any(is_coarse_counterexample)
    }
}
