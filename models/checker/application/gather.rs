//! Runs the searches that check an application, from the cheapest to the most expensive. A *goal*
//! is a run to look for, such as one that violates a condition. An *ending* is the clients'
//! requests and answers in one run. The *ideal store* is a store without nodes (`ideal_store/`).
//!
//! 1. Find runs of the ideal store that meet a goal, and repeat them on the real protocol code
//!    (`reenact.rs`).
//! 2. List all endings that could meet the remaining goals. If the theorems show that the cluster
//!    behaves like the ideal store, list only the endings of that store. A correct application
//!    then has none. Otherwise, assume that a get may return any put.
//! 3. Let the model checker decide whether each listed ending can happen (`search.rs`).
//! 4. If step 2 relied on the theorems, check the real protocol code on one key. The theorems
//!    alone are not enough, because they are about an abstract model.

use super::ApplicationError;
use super::endings::{Endings, FEW_REPLIES, Listing, SUCCESS, SearchScope, list, possible};
use super::points::Points;
use super::reenact::reenact;
use super::scripts::Setting;
use super::search::{Searches, queries};
use crate::check::Status;
use crate::guarantees::proved::theorems_for;
use crate::ideal_store::{Bounds, Rule};
use crate::scenario::cannot_fail;
use crate::scenario::{FaultCounts, MAX_STEPS, Property, Scenario, Versioning};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of requests of one client on the ideal store. A client that sends more is
/// probably polling in a loop.
const MAX_REQUESTS: usize = 100;
/// The budget of the long search that must show that a condition holds on the ideal store, as a
/// number of replies to try. This many replies take about a minute and a few gigabytes.
const MANY_REPLIES: usize = 40_000_000;
/// For each goal, such as the violation of one condition, one call of `reenact_endings` tries to
/// repeat at most this many runs of the ideal store on the real protocol code.
const MAX_REENACTMENTS: usize = 8;
/// The maximum number of failed requests in a run that `reenact.rs` tries to repeat on the real
/// protocol code. Runs with more failures are left to the model checker.
const MAX_REENACTED_FAILURES: usize = 2;

/// Client scripts for `check_one_key`. They test `regular` with a put that replaces another, and
/// with two concurrent puts. Their check is quick only without faults, and only if N is at most
/// `MAX_OWNERS_FOR_TWO_PUTS`.
const TWO_PUTS: &str =
    "[[client]]\nsteps = ['put k']\n[[client]]\nsteps = ['get k', 'put k', 'get k']";
const MAX_OWNERS_FOR_TWO_PUTS: usize = 3;
/// Client scripts for `check_one_key` that are small enough to test `regular` under the user's
/// faults.
const ONE_PUT: &str = "[[client]]\nsteps = ['put k']\n[[client]]\nsteps = ['get k']";
/// The state limit of each check in `check_one_key`. The checker usually decides these checks on an
/// abstraction of the model, which has far fewer states. If the protocol code has a bug, that may
/// be impossible, and a search of all runs without a limit would not end.
const MAX_STATES_ON_ONE_KEY: u64 = 5_000_000;

/// The assumption under which a `Listing` was made. A listing has the *endings* (the clients'
/// requests and answers in one run) that the model checker must examine. The assumption is the
/// reason why the endings that are not listed cannot happen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Basis {
    /// The listing assumes only that a get returns values that were put, which is true of any
    /// cluster.
    AnyStore,
    /// The listing assumes that the cluster behaves like the ideal store. The theorems show that,
    /// and the check of the protocol code on one key (`check_one_key`) agrees.
    IdealStore,
    /// As for `IdealStore`, but the check of the protocol code on one key hit a limit. So the
    /// assumption is not confirmed.
    Unchecked,
}

/// The result of the searches: the listed endings, with the bounds and the assumption (`basis`)
/// under which the list was made.
pub(super) struct Gathered {
    pub(super) listing: Listing,
    pub(super) bounds: Bounds,
    pub(super) basis: Basis,
    /// The goals that no store could make the clients meet, whatever it answers. A "holds" for such
    /// a condition is vacuous.
    pub(super) impossible: BTreeSet<usize>,
    /// The goals that could be met if a request failed. This is filled only for a scenario without
    /// faults, in which no request fails, so that the report can warn of this gap.
    pub(super) after_a_failure: BTreeSet<usize>,
}

pub(super) struct Gatherer<'a, 's> {
    pub(super) setting: &'a Setting,
    pub(super) points: Points<'a>,
    pub(super) searches: &'a mut Searches<'s>,
    /// The number of the user's conditions. A *goal* is a kind of run to look for, and is
    /// identified by a number. Goal `i` is a run that violates condition `i`, or satisfies it if it
    /// is a `sometimes`. The goal with the number `conditions` is a run in which the user's code
    /// panics.
    pub(super) conditions: usize,
    pub(super) max_failures: Option<usize>,
}

/// Whether the cluster, under its faults, is proved to behave like the ideal store: a regular
/// register with siblings for each key. That is so if the scenario has no setup steps, and the
/// theorem `regular` applies to it. The other necessary theorem, `exact_siblings`, has no further
/// assumptions.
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
        // A goal that is missing from an incomplete listing may still be possible.
        let is_complete = listing.stopped.is_none() && !listing.is_cut && !listing.lacks_failures;
        impossible.retain(|goal| is_complete && !listing.meeting.contains_key(goal));
        let (basis, after_a_failure) = (Basis::AnyStore, BTreeSet::new());
        Ok(Gathered { listing, bounds, basis, impossible, after_a_failure })
    }

    /// Lists the endings (the clients' requests and answers in one run) that meet a goal on the
    /// ideal store, and lets the model checker decide which of them the cluster can produce. The
    /// list is complete only if the cluster behaves like the ideal store. Returns `None` if a check
    /// of the real protocol code refutes this assumption.
    fn on_ideal_store(&mut self) -> Result<Option<Gathered>, ApplicationError> {
        let has_no_failure = cannot_fail(&self.setting.scenario);
        let mut widest = self.widest(MAX_REQUESTS);
        if has_no_failure {
            widest.failures = Some(0);
        }
        // If a run was already found for every condition, only a panic is left to look for, and a
        // short search is enough.
        let replies = if self.open_goals().is_empty() { FEW_REPLIES } else { MANY_REPLIES };
        let (mut listing, bounds) = self.list_within(Rule::Exact, widest, replies)?;
        if !has_no_failure && listing.meeting.keys().any(|goal| *goal != SUCCESS) {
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
        if has_no_failure {
            // The listing above allowed no failed request. In a scenario without faults, no request
            // fails (`check_one_key` tests this as `no-false-failure`). So that bound has left out
            // no real run, and the listing need not report it as a gap.
            listing.lacks_failures = false;
            after_a_failure = self.possible(Rule::Exact, &open)?;
        }
        let impossible = &open - &self.possible(Rule::AnyPuts, &open)?;
        Ok(Some(Gathered { listing, bounds, basis, impossible, after_a_failure }))
    }

    /// Discards the record of which endings were ruled out, and keeps the runs that were found. The
    /// caller next lists the endings for an arbitrary store. That list contains the same endings
    /// again, and they must not be counted twice.
    fn forget_cleared_endings(&mut self) {
        self.searches.evidence.retain(|_, evidence| evidence.run.is_some());
    }

    /// Returns the goals of the conditions for which no run has been found yet. If the application
    /// has no conditions, the only goal is a panic, which then has the number 0.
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

    /// Searches the ideal store for runs with at most `failures` failed requests, and tries to
    /// repeat some of them on the real protocol code. It looks for one real run for each goal, and
    /// for one in which all clients succeed.
    fn reenact_endings(&mut self, failures: usize) -> Result<(), ApplicationError> {
        // `Rule::Exact` models a store with siblings, but is used for last-writer-wins too. The
        // first endings that the search finds usually have no siblings, so they fit both.
        let bounds =
            Bounds { requests: MAX_REQUESTS, failures: Some(failures), has_instant_gets: true };
        let scope = SearchScope { rule: Rule::Exact, bounds, replies: FEW_REPLIES };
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

    /// Lists all endings within `bounds`, and tightens the bounds while there are too many. It
    /// first allows only one failed request for each fault of the scenario. It then lowers the
    /// number of requests per client until the list fits. Returns the list and the final bounds.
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
                list(&mut self.points, SearchScope { rule, bounds, replies }, &found, watch)?
            {
                self.searches.counts.progress.generated += listing.replies as u64;
                return Ok((listing, bounds));
            }
            if bounds.failures.is_none() {
                let budgets = faults.left(FaultCounts::default()).total();
                let has_down = !faults.down.is_none();
                let most = budgets.min(faults.total.unwrap_or(u8::MAX));
                bounds.failures = Some(usize::from(most) + usize::from(has_down));
            } else {
                // The failures are bounded, and there are still too many runs. So allow each client
                // fewer requests. Once a client is cut off, the verdict cannot be "holds", so a
                // short search is enough. The loop ends, because a listing with zero requests
                // always fits.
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

    /// Returns those of `goals` that may be met if gets follow `rule`, and any request may fail (up
    /// to the user's `max_failures`).
    fn possible(
        &mut self,
        rule: Rule,
        goals: &BTreeSet<usize>,
    ) -> Result<BTreeSet<usize>, ApplicationError> {
        let scope = SearchScope { rule, bounds: self.widest(MAX_REQUESTS), replies: FEW_REPLIES };
        possible(&mut self.points, scope, goals, &mut |replies| self.searches.watch(replies))
    }

    /// Checks, with small scripts on one key, that the real protocol code has the properties of the
    /// ideal store. Returns the first verdict that is not "holds", or "holds" if there is none.
    fn check_one_key(&mut self) -> Result<Status, ApplicationError> {
        let mut scenarios = vec![self.setting.with_scripts(ONE_PUT)?];
        if usize::from(self.setting.scenario.cluster.n) <= MAX_OWNERS_FOR_TWO_PUTS {
            // The scenario with two puts drops the user's faults and `[search]` bounds. So it has
            // no faults, but its search has no bound on delays either.
            let (faults, search, spelling) = Default::default();
            let two_puts = self.setting.with_scripts(TWO_PUTS)?;
            scenarios.push(Scenario { faults, search, spelling, ..two_puts });
        }
        let users_limit = self.searches.deadline.limits.states.unwrap_or(u64::MAX);
        let states = Some(users_limit.min(MAX_STATES_ON_ONE_KEY));
        for mut scenario in scenarios {
            scenario.expect = vec![(Property::Regular, None), (Property::NoFalseConcurrency, None)];
            if cannot_fail(&scenario) {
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
