//! Derives the verdicts of an application from its searches.
//!
//! A condition holds only if the listing has left out no ending, except by the user's own bound, and if a
//! check has cleared each listed ending that violates it.

use super::endings::{Listing, SUCCESS};
use super::gather::{Basis, Gathered, Gatherer};
use super::logs::Logs;
use super::points::Points;
use super::program::Program;
use super::requests::lines_of_ending;
use super::scripts::Setting;
use super::search::{Evidence, Searches, confirm, queries};
use super::{ApplicationError, NO_PANIC, Plan};
use crate::check::conclusions::combined::{Condition, Open};
use crate::check::{CheckError, Deadline, Report};
use crate::cluster_model::ClusterModel;
use crate::cluster_model::internal::refuting;
use crate::cluster_model::numbers::counted;
use crate::ideal_store::Bounds;
use crate::scenario::internal::{Down, is_calm};
use crate::scenario::{Fault, FaultCounts, FaultMode, Scenario, Versioning};
use crate::search::{Exploration, Stopped};
use crate::trace::Trace;
use std::collections::{BTreeMap, BTreeSet};

const ON_IDEAL_STORE: &str = "on a regular store with siblings: the theorems `regular` and `exact_siblings` \
    show that the model of this cluster is one, and a check of the code on one key agrees";

const CANNOT_FAIL: &str = "no answers at all could violate it: perhaps its pattern misses a client, or the \
    clients share state outside the store";

pub(super) fn check(mut plan: Plan<'_>, program: &dyn Program) -> Result<Report, ApplicationError> {
    let (setting, max_failures) = (&plan.setting, plan.max_failures);
    let deadline = Deadline::start(plan.limits);
    let (evidence, counts) = (BTreeMap::new(), Exploration::empty());
    let mut searches = Searches { deadline, progress: &mut plan.progress, evidence, counts };
    let has_siblings = setting.scenario.cluster.versioning != Versioning::LastWriterWins;
    let points = Points::new(program, &setting.stages, has_siblings)?;
    let conditions = plan.conditions.len();
    let mut gatherer =
        Gatherer { setting, points, searches: &mut searches, conditions, max_failures };
    let mut gathered = gatherer.gather()?;
    let longest = gatherer.points.longest();
    let successes = gathered.listing.meeting.remove(&SUCCESS).unwrap_or_default();

    let limit = deadline.met().or(searches.counts.stopped).unwrap_or(Stopped::States);
    let extent = Extent::of(&gathered.listing, gathered.bounds, max_failures);
    let mut goals = Vec::from_iter(plan.conditions.iter().copied().enumerate());
    let may_panic = gathered.listing.meeting.contains_key(&conditions)
        || searches.found().contains(&conditions);
    if goals.is_empty() || may_panic {
        goals.push((conditions, (NO_PANIC, false)));
    }
    let mut verdicts = Verdicts { setting, gathered, extent, limit, longest, is_limited: false };
    let mut all = Vec::new();
    for (goal, (name, is_wanted)) in goals {
        let evidence = searches.evidence.remove(&goal).unwrap_or_default();
        all.push(verdicts.condition(program, (goal, name, is_wanted), evidence)?);
    }

    let mut start = all.iter().find_map(|one| Some(one.run.as_ref()?.trace.model.clone()));
    // After a limit, only a condition that holds is worth a further search.
    let needs_witness = |one: &Condition| {
        one.run.is_none() && !one.is_wanted && (one.open.is_none() || !verdicts.is_limited)
    };
    if all.iter().any(needs_witness) {
        match verdicts.witness(&mut searches, successes)? {
            Ok(Some(run)) => _ = start.get_or_insert(confirm(program, None, run)?.trace.model),
            Ok(None) => {}
            Err(why) => all.iter_mut().for_each(|one| one.empty = Some(why.into())),
        }
    }
    let start = start.map_or_else(|| ClusterModel::new(&setting.scenario), Ok);
    let counts = Exploration { stopped: verdicts.is_limited.then_some(limit), ..searches.counts };
    let (clients, requests) =
        (counted(setting.stages.len(), "client"), counted(longest, "request"));
    let clients = format!("{clients} with up to {requests} each");
    Ok(Report::combining(&start.map_err(CheckError::from)?, all, counts, clients))
}

struct Verdicts<'a> {
    setting: &'a Setting,
    gathered: Gathered,
    extent: Extent,
    /// The limit that has stopped a search, if one has.
    limit: Stopped,
    /// The most requests of one client.
    longest: usize,
    /// Whether that limit has left a condition open.
    is_limited: bool,
}

/// A run without a failed request, or else the reason for which a "holds" is empty. The run is `None` if
/// nothing is known of such runs, or if they are too long for the model.
type Witness = Result<Option<(Trace, Logs)>, &'static str>;

impl Verdicts<'_> {
    fn condition(
        &mut self,
        program: &dyn Program,
        (goal, name, is_wanted): (usize, &'static str, bool),
        Evidence { run, bases, cleared }: Evidence,
    ) -> Result<Condition, ApplicationError> {
        let (scope, open) = (self.extent.scope(), self.extent.open(is_wanted));
        let mut condition =
            Condition { name, is_wanted, bases, scope, open, ..Condition::default() };
        if let Some(run) = run {
            let mut shown = confirm(program, Some(goal), run)?;
            if !is_wanted {
                shown.trace = refuting(shown.trace, name, false);
            }
            return Ok(Condition { run: Some(shown), ..condition });
        }
        let endings = self.gathered.listing.meeting.remove(&goal).unwrap_or_default();
        if let Some((open, ending)) = self.doubt(goal, &endings, cleared) {
            condition.open = Some(open);
            condition.unconfirmed = ending.map(lines_of_ending).unwrap_or_default();
        }
        condition.gaps = gaps(&self.setting.scenario, &endings);
        if self.gathered.after_a_failure.contains(&goal) {
            condition.gaps.push(("a request that fails", Some(Fault::LostAnswer)));
        }
        if self.longest > 1 {
            condition.gaps.push(("a client that stops between two requests", None));
        }
        if self.gathered.basis == Basis::IdealStore {
            condition.basis = Some(ON_IDEAL_STORE);
        }
        if self.gathered.impossible.contains(&goal) && !is_wanted && name != NO_PANIC {
            condition.empty = Some(CANNOT_FAIL.into());
        }
        Ok(condition)
    }

    /// Returns why a goal without a run is still open: the cause, a clause on how far the searches came, and
    /// an ending that shows the doubt. The checker has `cleared` this many of the goal's `endings`.
    fn doubt<'e>(
        &mut self,
        goal: usize,
        endings: &'e BTreeSet<Logs>,
        cleared: usize,
    ) -> Option<(Open, Option<&'e Logs>)> {
        let (listing, reason) = (&self.gathered.listing, self.limit.reason());
        if let Some(long) = endings.iter().find(|logs| !logs.fits_a_scenario()) {
            let far = "these answers of a regular store decide it, but their run is too long to confirm on the nodes";
            return Some((("the limit of requests", far.into()), Some(long)));
        }
        let far = if cleared < endings.len() || listing.overfull.contains(&goal) {
            let all = counted(endings.len(), "ending");
            let more = if listing.overfull.contains(&goal) { "over " } else { "" };
            format!(
                "{cleared} of {more}{all}{} were ruled out before {reason}",
                self.extent.scope()
            )
        } else if listing.stopped.is_some() {
            format!("{reason} came before all endings were listed")
        } else if self.gathered.basis == Basis::Unchecked {
            format!(
                "no run of a regular store decides it, but {reason} came before the check of the code"
            )
        } else {
            let late = self.ending_with_late_put(endings)?;
            let far = "these answers decide it, and only a put that arrives after its client has given up can cause them; add late-puts = \"on\" in [faults]";
            return Some((("a gap of the model", far.into()), Some(late)));
        };
        self.is_limited = true;
        Some(((reason, far), None))
    }

    /// The model has late puts only on demand, unlike the ideal store and real nodes. Each fault may fail
    /// one request.
    fn ending_with_late_put<'e>(&self, endings: &'e BTreeSet<Logs>) -> Option<&'e Logs> {
        let faults = &self.setting.scenario.faults;
        if faults.has(FaultMode::LatePuts) {
            return None;
        }
        let budgets = faults.left(FaultCounts::default()).total();
        let most = usize::from(budgets) + usize::from(!Down::of(faults).is_none());
        let late =
            endings.iter().filter(|logs| logs.failures() <= most && logs.may_need_late_put());
        late.min_by_key(|logs| logs.failures()).filter(|_| self.gathered.basis == Basis::IdealStore)
    }

    fn witness(
        &self,
        searches: &mut Searches<'_>,
        successes: BTreeSet<Logs>,
    ) -> Result<Witness, ApplicationError> {
        let (all, listing) = (successes.len(), &self.gathered.listing);
        let is_listed = !listing.is_cut && listing.stopped.is_none();
        let are_too_long = all > 0 && !successes.iter().any(Logs::fits_a_scenario);
        let has_down = !Down::of(&self.setting.scenario.faults).is_none();
        let meeting = BTreeMap::from([(SUCCESS, successes)]);
        searches.look_briefly(&mut queries(self.setting, &meeting, searches.deadline)?)?;
        let evidence = searches.evidence.remove(&SUCCESS).unwrap_or_default();
        Ok(if evidence.run.is_some() || (all == 0 && !is_listed) || (are_too_long && !has_down) {
            Ok(evidence.run)
        } else if evidence.cleared == all && is_listed && !listing.overfull.contains(&SUCCESS) {
            Err("no run lets all clients succeed")
        } else {
            Err("an incomplete search has found no run in which all clients succeed")
        })
    }
}

/// The failures that only real clients have, if they could lead to one of `endings`. Each has a setting
/// with which the model has such a failure.
fn gaps(scenario: &Scenario, endings: &BTreeSet<Logs>) -> Vec<(&'static str, Option<Fault>)> {
    let mut gaps = Vec::new();
    if endings.iter().any(Logs::needs_true_refusal) {
        gaps.push(("a put that a busy or cut-off node refuses", Fault::FullDisk));
    }
    let has_fallbacks = scenario.asks_sloppily() && scenario.cluster.nodes > scenario.cluster.n;
    if has_fallbacks && !is_calm(&scenario.faults) && endings.iter().any(Logs::has_failed_get) {
        gaps.push(("a get that fails because only fallbacks have answered", Fault::LostAnswer));
    }
    gaps.retain(|(_, fault)| scenario.faults[*fault] == 0);
    gaps.into_iter().map(|(what, fault)| (what, Some(fault))).collect()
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

    fn open(&self, is_wanted: bool) -> Option<Open> {
        if self.is_users_own || (self.requests, self.failures) == (None, None) {
            return None;
        }
        let absence = if is_wanted { "not found" } else { "no violation" };
        let advice =
            if self.requests.is_none() { "; set your own bound with `max_failures`" } else { "" };
        Some(("the limit of requests", format!("{absence}{}{advice}", self.scope())))
    }
}
