//! The kinds of search, and the [`Record`] that each search leaves. The schedule and the verdicts
//! read nothing but these records.

use super::goal::Goal;
use crate::cluster_model::internal::RealPuts;
use crate::cluster_model::{Action, ClusterModel, Puts};
use crate::scenario::{FaultCounts, Property};
use crate::search::{Exploration, Stopped};
use std::time::Duration;

/// A kind of search, which is defined by the set of runs that it visits. `docs/search.md` has the
/// details.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Search {
    /// All runs that the scenario allows.
    Full,
    /// The abstraction that follows one request at a time. Its parameter says for which puts it
    /// runs the real code.
    Coarse(RealPuts),
    /// The abstraction that replaces background repair by merges at any time.
    Abstraction,
    /// The real runs that use the same contact nodes and faults as a [`Candidate`].
    Candidate(Property, Option<FaultCounts>),
    /// Random walks through real runs that are like a [`Candidate`].
    CandidateWalks(Property, Option<FaultCounts>),
    /// All runs with at most this many delays. A delay is a late message, or background work out of
    /// turn.
    Delays(u8),
    /// Like `Delays`, but nodes also notice a silent peer by its missed heartbeats.
    Heartbeats(u8),
    /// The runs of a layout change with one delay, fixed contact nodes and no faults.
    SmallChange,
    /// The runs in which requests between nodes may be late, but their responses arrive at once.
    Selected,
    /// Random walks through the runs of `Selected`.
    Walks,
    /// Walks in which the requests before the last put have ended without a fault.
    LastPutWalks,
    /// The runs in which one message at a time is late. They can show a cycle that never converges.
    Livelocks,
    /// The runs in which gossip comes in any order, for a race between two operators.
    Races,
    /// No new runs: this search replays the runs that were found for other goals.
    OtherRuns,
}

/// A search that the schedule asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Plan {
    pub(crate) search: Search,
    /// The most states and probes that the search may visit together. For random walks, it is the
    /// number of steps.
    pub(crate) budget: u64,
    /// Whether the search adds runs beyond the scenario, to make a "holds" stronger. Such a search
    /// does not count towards the user's limit on states. A limit that fits the model therefore
    /// always gives a verdict.
    pub(crate) is_gap_search: bool,
    /// The name of the row of the schedule that has asked for this search.
    pub(crate) row: &'static str,
}

/// The reason why a search has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The search has visited all its states.
    Complete,
    /// The search has stopped early, because it has a run or a candidate for each goal.
    AllFound,
    /// The search has not run, because its abstraction does not apply to the scenario.
    Refused,
    /// The search has used up its budget. A later round may try it again.
    Budget,
    /// The memory is full, and the search starts again on disk.
    MovesToDisk,
    /// One of the user's limits has stopped the search, such as the time limit or Ctrl-C.
    Limit(Stopped),
}

/// A real run that meets a goal, for example by violating a property.
pub(crate) struct Run {
    pub(crate) goal: Goal,
    pub(crate) model: ClusterModel,
    pub(crate) actions: Vec<Action>,
    pub(crate) faults: FaultCounts,
}

impl Run {
    pub(crate) fn new(goal: Goal, model: &ClusterModel, actions: Vec<Action>) -> Run {
        let faults = actions.iter().fold(model.initial(), |at, it| model.step(&at, it)).spent;
        Run { goal, model: model.clone(), actions, faults }
    }
}

/// A counterexample of an abstraction. The real model may have no such run, so it only guides the
/// search for one.
pub(crate) struct Candidate {
    pub(crate) goal: Goal,
    /// The main real action of each abstract step.
    pub(crate) outline: Vec<Action>,
    /// For each node, the puts that the node never gets in this candidate.
    pub(crate) withheld: Vec<Puts>,
    /// The faults that the candidate uses. It is `None` for the coarse abstraction, which guesses
    /// the results of some requests and so cannot tell which faults they need.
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
    pub(crate) runs: Vec<Run>,
    pub(crate) candidates: Vec<Candidate>,
    /// The goals that this search has examined in all its runs. It has found no run for them,
    /// except those in `runs` and `candidates`.
    pub(crate) cleared: Vec<Goal>,
    /// The reason why an abstraction has not decided all goals, such as a premise that is false.
    pub(crate) doubt: Option<String>,
}

impl Search {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Search::Full => "full",
            Search::Coarse(_) => "coarse",
            Search::Abstraction => "abstraction",
            Search::Candidate(..) => "candidate",
            Search::CandidateWalks(..) => "candidate-walks",
            Search::Delays(_) => "delays",
            Search::Heartbeats(_) => "heartbeats",
            Search::SmallChange => "small-change",
            Search::Selected => "selected",
            Search::Walks | Search::LastPutWalks => "walks",
            Search::Livelocks => "livelocks",
            Search::Races => "races",
            Search::OtherRuns => "other-runs",
        }
    }

    pub(crate) fn delays(self) -> Option<u8> {
        let (Search::Delays(delays) | Search::Heartbeats(delays)) = self else { return None };
        Some(delays)
    }

    pub(crate) fn is_abstract(self) -> bool {
        matches!(self, Search::Coarse(_) | Search::Abstraction)
    }

    pub(crate) fn is_random(self) -> bool {
        matches!(self, Search::CandidateWalks(..) | Search::Walks | Search::LastPutWalks)
    }

    /// Whether the search includes missed heartbeats, which the scenario itself does not allow.
    pub(crate) fn adds_heartbeats(self) -> bool {
        use Search::{CandidateWalks, Heartbeats, LastPutWalks, Selected, Walks};
        matches!(self, CandidateWalks(_, None) | Heartbeats(_) | Selected | Walks | LastPutWalks)
    }
}

impl Record {
    pub(crate) fn new(number: usize, plan: Plan, asked: Vec<Goal>) -> Record {
        Record {
            number,
            plan,
            asked,
            end: End::Refused,
            counts: Exploration::empty(),
            probes: 0,
            time: Duration::ZERO,
            runs: Vec::new(),
            candidates: Vec::new(),
            cleared: Vec::new(),
            doubt: None,
        }
    }

    pub(crate) fn states(&self) -> u64 {
        self.counts.progress.unique
    }

    pub(crate) fn limit(&self) -> Option<Stopped> {
        if let End::Limit(limit) = self.end { Some(limit) } else { None }
    }

    /// Whether a larger budget would show nothing more about `goal`.
    pub(crate) fn has_finished(&self, goal: Goal) -> bool {
        matches!(self.end, End::Complete | End::AllFound | End::Refused)
            || self.cleared.contains(&goal)
            || self.candidates.iter().any(|one| one.goal == goal && one.faults.is_none())
    }
}
