//! Runs the searches of an application, from the cheapest to the dearest.
//!
//! 1. Runs of the ideal store that meet a goal are repeated on the shipped nodes (`reenact.rs`).
//! 2. All endings that could meet the other goals are listed. If a theorem says that the cluster is an ideal
//!    store, these are the endings of that store, and a correct application has none. Otherwise a get may
//!    return any put.
//! 3. The checker decides each listed ending (`search.rs`).
//! 4. The theorem is about a model. So it counts only after a check of the shipped code on one key.

use super::ApplicationError;
use super::endings::{Endings, FEW_REPLIES, Listing, SUCCESS, Scope, list, possible};
use super::points::Points;
use super::reenact::reenact;
use super::scripts::Setting;
use super::search::{Searches, queries};
use crate::check::Status;
use crate::guarantees::proved::theorems_for;
use crate::ideal_store::{Bounds, Rule};
use crate::scenario::internal::{Down, is_calm};
use crate::scenario::{FaultCounts, Faults, MAX_STEPS, Property, Scenario, Versioning};
use std::collections::{BTreeMap, BTreeSet};

/// The most requests of one client on the ideal store. A client with more probably waits in a loop.
const MAX_REQUESTS: usize = 100;
/// The most replies for a "holds" on the ideal store. That takes about a minute and a few gigabytes.
const MANY_REPLIES: usize = 40_000_000;
/// The most endings of one goal that one search tries to repeat on the nodes.
const MAX_REENACTMENTS: usize = 8;
/// The most failed requests in a run that is repeated on the nodes. The checker takes the other runs.
const MAX_REENACTED_FAILURES: usize = 2;

/// These scripts test `regular` with a put that replaces another, and with two concurrent puts. Their check
/// is quick only without faults, and with at most `MAX_OWNERS_FOR_TWO_PUTS` owners.
const TWO_PUTS: &str =
    "[[client]]\nsteps = ['put k']\n[[client]]\nsteps = ['get k', 'put k', 'get k']";
const MAX_OWNERS_FOR_TWO_PUTS: usize = 3;
/// These scripts test `regular` under the user's faults.
const ONE_PUT: &str = "[[client]]\nsteps = ['put k']\n[[client]]\nsteps = ['get k']";
/// The most states of a check on one key. If the core is broken, the abstraction may not apply, and a search
/// of all runs would not end.
const MAX_STATES_ON_ONE_KEY: u64 = 5_000_000;

/// Why the endings that a listing leaves out cannot happen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Basis {
    /// In any cluster, a get returns only values that were put.
    AnyStore,
    /// The cluster is an ideal store, by the theorems and by the check on one key.
    IdealStore,
    /// The theorems apply, but a limit has stopped the check on one key.
    Unchecked,
}

/// The listed endings, and what limits the list.
pub(super) struct Gathered {
    pub(super) listing: Listing,
    pub(super) bounds: Bounds,
    pub(super) basis: Basis,
    /// The goals that no answers at all can meet.
    pub(super) impossible: BTreeSet<usize>,
    /// In a scenario without faults, the goals that a failed request could meet.
    pub(super) after_a_failure: BTreeSet<usize>,
}

pub(super) struct Gatherer<'a, 's> {
    pub(super) setting: &'a Setting,
    pub(super) points: Points<'a>,
    pub(super) searches: &'a mut Searches<'s>,
    /// The number of conditions, which is also the goal of a panic.
    pub(super) conditions: usize,
    pub(super) max_failures: Option<usize>,
}

/// Whether the theorems `regular` and `exact_siblings` apply to the cluster and its faults.
pub(super) fn is_ideal(scenario: &Scenario) -> bool {
    scenario.setup.is_empty() && theorems_for(scenario, Property::Regular).is_some()
}

impl Gatherer<'_, '_> {
    pub(super) fn gather(&mut self) -> Result<Gathered, ApplicationError> {
        let scenario = &self.setting.scenario;
        self.reenact_endings(0)?;
        if is_ideal(scenario)
            && let Some(gathered) = self.on_ideal_store()?
        {
            return Ok(gathered);
        }
        let bounds = self.widest(MAX_STEPS);
        let (listing, bounds) = self.list_within(self.any_answers(), bounds, FEW_REPLIES)?;
        self.decide(&listing)?;
        let mut impossible = self.open_goals();
        impossible.retain(|goal| !listing.meeting.contains_key(goal));
        let (basis, after_a_failure) = (Basis::AnyStore, BTreeSet::new());
        Ok(Gathered { listing, bounds, basis, impossible, after_a_failure })
    }

    /// Returns `None` if the shipped code is not an ideal store, although the theorems apply.
    fn on_ideal_store(&mut self) -> Result<Option<Gathered>, ApplicationError> {
        let has_no_fault = is_calm(&self.setting.scenario.faults);
        let mut widest = self.widest(MAX_REQUESTS);
        if has_no_fault {
            widest.failures = Some(0);
        }
        // If each condition has its run, only a panic is left to find.
        let replies = if self.open_goals().is_empty() { FEW_REPLIES } else { MANY_REPLIES };
        let (mut listing, bounds) = self.list_within(Rule::Exact, widest, replies)?;
        if !has_no_fault && listing.meeting.keys().any(|goal| *goal != SUCCESS) {
            for failures in 1..=MAX_REENACTED_FAILURES.min(self.max_failures.unwrap_or(usize::MAX))
            {
                self.reenact_endings(failures)?;
            }
        }
        self.decide(&listing)?;
        let (mut open, mut basis) = (self.open_goals(), Basis::IdealStore);
        let panic = self.conditions;
        if listing.meeting.contains_key(&panic) && !self.searches.found().contains(&panic) {
            open.insert(panic);
        }
        if !open.is_empty() {
            match self.check_one_key()? {
                Status::Holds => {}
                Status::Refuted => {
                    self.forget_cleared_endings();
                    return Ok(None);
                }
                _ => basis = Basis::Unchecked,
            }
        }
        let mut after_a_failure = BTreeSet::new();
        if has_no_fault {
            // The check on one key has shown that no request fails, so the bound has left nothing out.
            listing.lacks_failures = false;
            after_a_failure = self.possible(Rule::Exact, &open)?;
        }
        let impossible = &open - &self.possible(Rule::AnyPuts, &open)?;
        Ok(Some(Gathered { listing, bounds, basis, impossible, after_a_failure }))
    }

    /// The listing for any store has the cleared endings again, and must not count them twice.
    fn forget_cleared_endings(&mut self) {
        self.searches.evidence.retain(|_, evidence| evidence.run.is_some());
    }

    /// The conditions that have no run. Without a condition, the only goal is a panic.
    fn open_goals(&self) -> BTreeSet<usize> {
        &BTreeSet::from_iter(0..self.conditions.max(1)) - &self.searches.found()
    }

    fn widest(&self, requests: usize) -> Bounds {
        Bounds { requests, failures: self.max_failures, has_instant_gets: false }
    }

    fn any_answers(&self) -> Rule {
        match self.setting.scenario.cluster.versioning {
            Versioning::LastWriterWins => Rule::AnyOnePut,
            _ => Rule::AnyPuts,
        }
    }

    /// Tries to repeat some runs of the ideal store on the nodes, for each goal and for a success.
    fn reenact_endings(&mut self, failures: usize) -> Result<(), ApplicationError> {
        // Under last-writer-wins, the first endings usually fit too: they have no siblings.
        let bounds =
            Bounds { requests: MAX_REQUESTS, failures: Some(failures), has_instant_gets: true };
        let scope = Scope { rule: Rule::Exact, bounds, replies: FEW_REPLIES };
        let (mut endings, mut tries) = (Endings::new(&self.points, scope), BTreeMap::new());
        let mut found = self.searches.found();
        while !(self.open_goals().is_empty() && found.contains(&SUCCESS))
            && let Some(mut ending) =
                endings.next(&mut self.points, &mut |replies| self.searches.watch(replies))?
        {
            ending.goals.extend((ending.is_complete && failures == 0).then_some(SUCCESS));
            let mut is_wanted = false;
            for goal in ending.goals.iter().filter(|goal| !found.contains(goal)) {
                let count: &mut usize = tries.entry(*goal).or_default();
                *count += 1;
                is_wanted |= *count <= MAX_REENACTMENTS;
            }
            if !is_wanted || self.searches.watch(endings.search.replies).is_some() {
                continue;
            }
            let logs = self.points.logs(&ending.points);
            if let Some(run) = reenact(self.setting, &logs, &endings.search.order) {
                self.searches.add_run(&ending.goals, &run, &logs);
                found = self.searches.found();
            }
        }
        Ok(())
    }

    /// Lists all endings if it can. Otherwise each fault may fail one request, and the clients are cut until
    /// the list fits.
    fn list_within(
        &mut self,
        rule: Rule,
        mut bounds: Bounds,
        mut replies: usize,
    ) -> Result<(Listing, Bounds), ApplicationError> {
        let (faults, found) = (&self.setting.scenario.faults, self.searches.found());
        loop {
            let watch = &mut |replies| self.searches.watch(replies);
            if let Some(listing) =
                list(&mut self.points, Scope { rule, bounds, replies }, &found, watch)?
            {
                self.searches.counts.progress.generated += listing.replies as u64;
                return Ok((listing, bounds));
            }
            if bounds.failures.is_none() {
                let budgets = faults.left(FaultCounts::default()).total();
                let has_down = !Down::of(faults).is_none();
                let most = budgets.min(faults.total.unwrap_or(u8::MAX));
                bounds.failures = Some(usize::from(most) + usize::from(has_down));
            } else {
                // No verdict can hold any more, so a short search is enough. Without requests, it always fits.
                (bounds.requests, replies) = (MAX_STEPS.min(bounds.requests - 1), FEW_REPLIES);
            }
        }
    }

    fn decide(&mut self, listing: &Listing) -> Result<(), ApplicationError> {
        let mut meeting = listing.meeting.clone();
        let found = self.searches.found();
        meeting.retain(|goal, _| *goal != SUCCESS && !found.contains(goal));
        self.searches.decide(&mut queries(self.setting, &meeting, self.searches.deadline)?)
    }

    /// Returns the members of `goals` that some ending under `rule` may meet, with any failures.
    fn possible(
        &mut self,
        rule: Rule,
        goals: &BTreeSet<usize>,
    ) -> Result<BTreeSet<usize>, ApplicationError> {
        let scope = Scope { rule, bounds: self.widest(MAX_REQUESTS), replies: FEW_REPLIES };
        possible(&mut self.points, scope, goals, &mut |replies| self.searches.watch(replies))
    }

    /// Checks on one key that the shipped code has the properties of the ideal store. Returns the first
    /// verdict that is not "holds".
    fn check_one_key(&mut self) -> Result<Status, ApplicationError> {
        let mut scenarios = vec![self.setting.with_scripts(ONE_PUT)?];
        if usize::from(self.setting.scenario.cluster.n) <= MAX_OWNERS_FOR_TWO_PUTS {
            let faults = Faults::default();
            scenarios.push(Scenario { faults, ..self.setting.with_scripts(TWO_PUTS)? });
        }
        let users_limit = self.searches.deadline.limits.states.unwrap_or(u64::MAX);
        let states = Some(users_limit.min(MAX_STATES_ON_ONE_KEY));
        for mut scenario in scenarios {
            scenario.expect = vec![(Property::Regular, None), (Property::NoFalseConcurrency, None)];
            if is_calm(&scenario.faults) {
                scenario.expect.push((Property::NoFalseFailure, None));
            }
            let Some(report) = self.searches.check(&scenario, states)? else {
                return Ok(Status::Inconclusive);
            };
            for status in [Status::Refuted, Status::Inconclusive] {
                if report.findings().any(|finding| finding.status == status) {
                    return Ok(status);
                }
            }
        }
        Ok(Status::Holds)
    }
}
