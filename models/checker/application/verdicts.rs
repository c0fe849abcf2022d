//! Derives the verdicts of an application from its searches.
//!
//! An *ending* is the clients' requests and answers in one run. A condition holds only if the list
//! of endings is complete (within the user's own `max_failures`), and the model checker has ruled
//! out each listed ending that violates the condition.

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
use crate::cluster_model::numbers::counted;
use crate::ideal_store::Bounds;
use crate::scenario::is_calm;
use crate::scenario::{Fault, Scenario, Versioning};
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
    // An `always` condition without a counterexample needs a witness: a run in which all clients
    // succeed, which shows that the verdict is not vacuous. If a limit was already hit, search for
    // one only on behalf of a condition that holds.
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
    /// The limit to name in the report if a search was stopped early.
    limit: Stopped,
    /// The largest number of requests that one client has sent in any run.
    longest: usize,
    /// Whether `limit` has left some condition undecided.
    is_limited: bool,
}

/// The result of searching for a run in which no request fails. `Ok(Some(_))` is such a run. `Err`
/// says why none was found, which makes a "holds" vacuous. `Ok(None)` means that nothing is known
/// about such runs, or that they are too long for the model.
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
                shown.trace = shown.trace.refuting(name, false);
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

    /// Returns why `goal`, such as the violation of a condition, cannot be declared impossible
    /// although no run was found for it. Returns `None` if it can. `endings` has the clients'
    /// requests and answers that would meet the goal. `cleared` is the number of these that the
    /// checker has ruled out. The result has the cause, a clause on how far the searches came, and
    /// possibly an ending that could not be ruled out.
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
            return None;
        };
        self.is_limited = true;
        Some(((reason, far), None))
    }

    fn witness(
        &self,
        searches: &mut Searches<'_>,
        successes: BTreeSet<Logs>,
    ) -> Result<Witness, ApplicationError> {
        let (all, listing) = (successes.len(), &self.gathered.listing);
        let is_listed = !listing.is_cut && listing.stopped.is_none();
        let are_too_long = all > 0 && !successes.iter().any(Logs::fits_a_scenario);
        let has_down = !self.setting.scenario.faults.down.is_none();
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

/// Lists the failures that real clients can see and this scenario's model lacks, if they could lead
/// to one of `endings`. Each entry has a description, and the fault that the user can add to the
/// scenario to model such a failure.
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

/// The bounds that have cut the search on the ideal store short: the number of requests of each
/// client, and the number of failed requests in a run. A bound is `None` if it left out no run.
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

    /// Describes the bounds as the end of a sentence, such as ` with up to 1 failed request`.
    /// Returns an empty string if no bound applied.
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
