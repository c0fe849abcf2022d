//! Chooses the bounds of a listing, and derives the verdicts.
//!
//! A condition holds only if the listing has left out no ending, except by the user's own bound, and if a
//! check has cleared each ending that violates it.

use super::endings::{Bounds, Lister, Listing, Logs};
use super::program::Program;
use super::scripts::Setting;
use super::search::{Evidence, Searches, confirm, queries};
use super::{ApplicationError, NO_PANIC, Plan};
use crate::check::word::summed::Condition;
use crate::check::{CheckError, Deadline, Report};
use crate::cluster_model::ClusterModel;
use crate::cluster_model::internal::refuting;
use crate::cluster_model::numbers::counted;
use crate::scenario::internal::{Down, is_calm};
use crate::scenario::{Fault, FaultCounts, MAX_STEPS, Scenario, Versioning};
use crate::search::{Exploration, Stopped};
use crate::trace::Trace;
use std::collections::{BTreeMap, BTreeSet};

/// The goal of a run in which all clients return, and no request fails.
const SUCCESS: usize = usize::MAX;

pub(super) fn check(mut plan: Plan<'_>, program: &dyn Program) -> Result<Report, ApplicationError> {
    let deadline = Deadline::start(plan.limits);
    let (mut listing, bounds) = list(&plan, program)?;
    let extent = Extent::of(&listing, bounds, plan.max_failures);
    let (evidence, counts) = (BTreeMap::new(), Exploration::empty());
    let mut searches = Searches { deadline, progress: &mut plan.progress, evidence, counts };
    searches.decide(&mut queries(&plan.setting, &listing.meeting, deadline)?)?;
    let limit = deadline.met().or(searches.counts.stopped).unwrap_or(Stopped::States);

    let mut goals = Vec::from_iter(plan.conditions.iter().copied().enumerate());
    if goals.is_empty() || listing.meeting.contains_key(&goals.len()) {
        goals.push((goals.len(), (NO_PANIC, false)));
    }
    let (mut conditions, mut is_limited) = (Vec::new(), false);
    for (goal, (name, is_wanted)) in goals {
        let endings = listing.meeting.remove(&goal).unwrap_or_default();
        let Evidence { run, bases, cleared } = searches.evidence.remove(&goal).unwrap_or_default();
        let mut run = run.map(|run| confirm(program, Some(goal), run)).transpose()?;
        if !is_wanted {
            run = run.map(|(trace, results)| (refuting(trace, name, false), results));
        }
        let mut open = extent.open(is_wanted);
        if run.is_none() && cleared < endings.len() {
            let (all, reason) = (counted(endings.len(), "ending"), limit.reason());
            let far =
                format!("{cleared} of {all}{} were ruled out before {reason}", extent.scope());
            open = Some((reason, far));
            is_limited = true;
        }
        let gaps = gaps(&plan.setting.scenario, &endings);
        let (scope, empty) = (extent.scope(), None);
        conditions.push(Condition { name, is_wanted, run, bases, open, scope, empty, gaps });
    }

    let mut start =
        conditions.iter().find_map(|condition| Some(condition.run.as_ref()?.0.model.clone()));
    // After a limit, only a condition that holds is worth a further search.
    let needs_witness = |condition: &Condition| {
        condition.run.is_none() && !condition.is_wanted && (condition.open.is_none() || !is_limited)
    };
    if conditions.iter().any(needs_witness) {
        match witness(&mut searches, &plan.setting, listing.successes)? {
            Ok(run) => _ = start.get_or_insert(confirm(program, None, run)?.0.model),
            Err(why) => conditions.iter_mut().for_each(|it| it.empty = Some(why.into())),
        }
    }
    let start = start.map_or_else(|| ClusterModel::new(&plan.setting.scenario), Ok);
    let counts = Exploration { stopped: is_limited.then_some(limit), ..searches.counts };
    let (clients, requests) =
        (counted(plan.setting.stages.len(), "client"), counted(listing.longest, "request"));
    let clients = format!("{clients} with up to {requests} each");
    Ok(Report::summing(&start.map_err(CheckError::from)?, conditions, counts, clients))
}

/// Lists all endings if it can. Otherwise each fault may fail one request, and the clients are cut until the list fits.
fn list(plan: &Plan<'_>, program: &dyn Program) -> Result<(Listing, Bounds), ApplicationError> {
    let Setting { scenario, stages, .. } = &plan.setting;
    let has_siblings = scenario.cluster.versioning != Versioning::LastWriterWins;
    let mut lister = Lister { program, stages, has_siblings, known: Default::default() };
    let mut bounds = Bounds { requests: MAX_STEPS, failures: plan.max_failures };
    loop {
        if let Some(listing) = lister.list(bounds)? {
            return Ok((listing, bounds));
        }
        if bounds.failures.is_some() {
            // Four clients with one request each always fit.
            bounds.requests -= 1;
        } else {
            let budgets = scenario.faults.left(FaultCounts::default()).total();
            let faults = budgets.min(scenario.faults.total.unwrap_or(u8::MAX));
            let has_down = !Down::of(&scenario.faults).is_none();
            bounds.failures = Some(usize::from(faults) + usize::from(has_down));
        }
    }
}

/// The failures that only real clients have, if they could lead to one of `endings`. Each has a setting
/// with which the model has such a failure.
fn gaps(scenario: &Scenario, endings: &BTreeSet<Logs>) -> Vec<(&'static str, Fault)> {
    let mut gaps = Vec::new();
    if endings.iter().any(Logs::needs_true_refusal) {
        gaps.push(("a put that a busy or cut-off node refuses", Fault::FullDisk));
    }
    let has_fallbacks = scenario.asks_sloppily() && scenario.cluster.nodes > scenario.cluster.n;
    if has_fallbacks && !is_calm(&scenario.faults) && endings.iter().any(Logs::has_failed_get) {
        gaps.push(("a get that fails because only fallbacks have answered", Fault::LostAnswer));
    }
    gaps.retain(|(_, fault)| scenario.faults[*fault] == 0);
    gaps
}

/// A run without a failed request, or else the reason for which a "holds" is empty.
fn witness(
    searches: &mut Searches<'_>,
    setting: &Setting,
    successes: BTreeSet<Logs>,
) -> Result<Result<(Trace, Logs), &'static str>, ApplicationError> {
    let all = successes.len();
    let mut queries = queries(setting, &BTreeMap::from([(SUCCESS, successes)]), searches.deadline)?;
    searches.try_calm_runs(&queries)?;
    searches.look_briefly(&mut queries)?;
    let evidence = searches.evidence.remove(&SUCCESS).unwrap_or_default();
    Ok(evidence.run.ok_or(if evidence.cleared == all {
        "no run lets all clients succeed"
    } else {
        "an incomplete search has found no run in which all clients succeed"
    }))
}

/// The bounds that have left endings out of a listing.
struct Extent {
    requests: Option<usize>,
    failures: Option<usize>,
    is_users_own: bool,
}

impl Extent {
    fn of(listing: &Listing, bounds: Bounds, max_failures: Option<usize>) -> Extent {
        Extent {
            requests: listing.is_cut.then_some(bounds.requests),
            failures: bounds.failures.filter(|_| listing.lacks_failures),
            is_users_own: max_failures.is_some() && !listing.is_cut,
        }
    }

    /// Such as ` with up to 1 failed request`.
    fn scope(&self) -> String {
        let requests =
            self.requests.map(|most| format!("up to {} of each client", counted(most, "request")));
        let failures = self.failures.map(|most| match most {
            0 => "no failed request".into(),
            _ => format!("up to {}", counted(most, "failed request")),
        });
        match Vec::from_iter(requests.into_iter().chain(failures)).join(" and ").as_str() {
            "" => String::new(),
            bounds => format!(" with {bounds}"),
        }
    }

    fn open(&self, is_wanted: bool) -> Option<(&'static str, String)> {
        if self.is_users_own || (self.requests, self.failures) == (None, None) {
            return None;
        }
        let absence = if is_wanted { "not found" } else { "no violation" };
        let advice =
            if self.requests.is_none() { "; set your own bound with `max_failures`" } else { "" };
        Some(("the limit of requests", format!("{absence}{}{advice}", self.scope())))
    }
}
