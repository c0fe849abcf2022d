//! Each search leaves one [`Record`]. The verdicts read nothing else.

use super::question::Goal;
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::{FaultCounts, Property};
use crate::search::{Exploration, Stopped};
use std::time::Duration;

/// A set of runs. `docs/search.md` describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Search {
    Full,
    Abstraction,
    /// The runs with the contacts and faults of a [`Candidate`].
    Candidate(Property, FaultCounts),
    CandidateWalks(FaultCounts),
    Delays(u8),
    Heartbeats(u8),
    Selected,
    Walks,
    Livelocks,
    Races,
    /// The runs that were found for other goals.
    OtherRuns,
}

/// A search that the schedule asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Plan {
    pub(super) search: Search,
    /// The most states and probes together; for random walks, the steps.
    pub(super) budget: u64,
    /// Whether only this kind of search is still missing for a "holds". It is outside the limit on
    /// states, so that a limit of the model's size gives a verdict.
    pub(super) is_owed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Complete,
    /// Each goal has a run or a candidate.
    AllFound,
    /// The abstraction does not apply.
    Refused,
    Budget,
    /// The memory is full, and the search starts again on disk.
    MovesToDisk,
    /// A limit of the caller.
    Limit(Stopped),
}

/// A run that meets a goal.
pub(super) struct Run {
    pub(super) goal: Goal,
    pub(super) model: ClusterModel,
    pub(super) actions: Vec<Action>,
    pub(super) faults: FaultCounts,
}

impl Run {
    pub(super) fn new(goal: Goal, model: &ClusterModel, actions: Vec<Action>) -> Run {
        let faults = actions.iter().fold(model.initial(), |at, it| model.step(&at, it)).spent;
        Run { goal, model: model.clone(), actions, faults }
    }
}

/// A counterexample of the abstraction. It may not be a real run.
pub(super) struct Candidate {
    pub(super) goal: Goal,
    pub(super) outline: Vec<Action>,
    pub(super) faults: FaultCounts,
}

pub(super) struct Record {
    /// The position among all searches of the check.
    pub(super) number: usize,
    pub(super) plan: Plan,
    pub(super) asked: Vec<Goal>,
    pub(super) end: End,
    /// The engine's counts, without its counterexamples.
    pub(super) counts: Exploration<()>,
    /// The steps that tested availability.
    pub(super) probes: u64,
    pub(super) time: Duration,
    pub(super) runs: Vec<Run>,
    pub(super) candidates: Vec<Candidate>,
    /// The goals for which this set has nothing beyond `runs` and `candidates`.
    pub(super) cleared: Vec<Goal>,
    /// Why the abstraction has not decided everything.
    pub(super) doubt: Option<String>,
}

impl Search {
    pub(super) fn name(self) -> &'static str {
        match self {
            Search::Full => "full",
            Search::Abstraction => "abstraction",
            Search::Candidate(..) => "candidate",
            Search::CandidateWalks(_) => "candidate-walks",
            Search::Delays(_) => "delays",
            Search::Heartbeats(_) => "heartbeats",
            Search::Selected => "selected",
            Search::Walks => "walks",
            Search::Livelocks => "livelocks",
            Search::Races => "races",
            Search::OtherRuns => "other-runs",
        }
    }

    pub(super) fn delays(self) -> Option<u8> {
        let (Search::Delays(delays) | Search::Heartbeats(delays)) = self else { return None };
        Some(delays)
    }

    pub(super) fn is_random(self) -> bool {
        matches!(self, Search::CandidateWalks(_) | Search::Walks)
    }

    pub(super) fn adds_heartbeats(self) -> bool {
        matches!(self, Search::Heartbeats(_) | Search::Selected | Search::Walks)
    }
}

impl Record {
    pub(super) fn new(number: usize, plan: Plan, asked: Vec<Goal>) -> Record {
        let (probes, time, runs, candidates, cleared, doubt) = Default::default();
        let (end, counts) = (End::Refused, Exploration::empty());
        Record { number, plan, asked, end, counts, probes, time, runs, candidates, cleared, doubt }
    }

    pub(super) fn states(&self) -> u64 {
        self.counts.progress.unique
    }

    pub(super) fn limit(&self) -> Option<Stopped> {
        if let End::Limit(limit) = self.end { Some(limit) } else { None }
    }

    /// Whether a larger budget would show nothing more about `goal`.
    pub(super) fn has_finished(&self, goal: Goal) -> bool {
        matches!(self.end, End::Complete | End::AllFound | End::Refused)
            || self.cleared.contains(&goal)
    }
}
