//! Searches for runs in which a put arrives after its client has given up (a *late put*).
//!
//! Puts may be late only if the scenario's own faults can leave them *in doubt*, so that they end
//! as "maybe applied". The model makes a put late through a lost answer. So the search takes the
//! faults that leave the puts in doubt out of the budgets, and allows one lost answer for each of
//! these puts in their place. No run therefore needs more faults than the scenario allows.
//!
//! Different faults can leave the same puts in doubt, and each choice leaves other faults for the
//! rest of the run. So each set of puts gets its own search for each choice, in each placement of
//! the keys. Single puts come first, because their searches are the smallest.

use super::follow_ups::{FollowUp, holding};
use super::variations::{asking_what_holds, note_covered};
use crate::check::assumptions::{can_fail_a_put, puts_that_may_be_late};
use crate::check::space::SearchSpace;
use crate::check::{Report, Status, Variation};
use crate::scenario::{ClientOutcome, Fault, FaultCounts, Faults, Keys, Op, Scenario, Versioning};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The most states of each search in this file.
const STATES: u64 = 60_000;
/// The most cases with several requests that a check tries. There is a case for each set of
/// requests, so their number can double with each further request.
const LARGER_CASES: usize = 64;

/// The index of a client, and the index of a request in that client's script.
type Request = (usize, usize);

/// A choice of the requests that get no answer, in one placement of the keys.
#[derive(Clone)]
struct Case<'a> {
    placement: &'a Scenario,
    /// The puts that may be late, in ascending order.
    puts: Vec<Request>,
    /// The gets that may lose their answers, in ascending order. Each uses one of the scenario's
    /// own lost answers.
    gets: Vec<Request>,
}

/// The ways in which the faults of a scenario can leave all puts of a case in doubt.
struct Doubts {
    /// Each entry has the faults of one run in which the puts end as "maybe applied".
    faults: Vec<FaultCounts>,
    /// Whether the searches have shown that the puts cannot end so with other or fewer faults.
    /// False if one of these searches has hit a limit.
    is_complete: bool,
}

/// The results of the searches with late puts so far.
#[derive(Default)]
struct LateSearches<'a> {
    reports: Vec<Report>,
    /// The cases that the scenario's faults allow, and to which no further request was added yet.
    extensible: VecDeque<Case<'a>>,
    /// Whether the scenario allows a run with late puts that none of the searches includes.
    omits_runs: bool,
    /// Whether a search has hit a limit.
    is_cut_short: bool,
}

impl FollowUp<'_> {
    /// Tries late puts on each verdict of `space` that has no run.
    pub(super) fn late_puts(
        &mut self,
        report: &mut Report,
        space: &Arc<SearchSpace>,
    ) -> Option<()> {
        let mut scenario = asking_what_holds(report, space)?;
        let puts = puts_that_may_be_late(space.scenario());
        // With dotted versions, a late put is just one more concurrent write, which every property
        // allows. A late put also cannot cause an outcome that a property (a lemma) rules out. That
        // argument uses the ideal store, a specification without nodes, whose runs already include
        // late puts.
        let is_harmless = scenario.cluster.versioning == Versioning::Dotted
            && holding(report, space).all(|one| one.line().is_none() || one.lemma.is_some());
        if puts.is_empty() || scenario.faults.excludes_late_puts || is_harmless {
            return None;
        }
        let mut searches =
            LateSearches { omits_runs: space.placed.missed > 0, ..Default::default() };
        // The scenario's own lost answers can make any of its puts late, so one search covers them.
        if lost_answers(space) > 0 {
            scenario.faults.late_puts = true;
            searches.add(self.check_late(report, space, &scenario)?);
        }
        for placement in distinct_placements(space) {
            for &put in &puts {
                let case = Case { placement, puts: vec![put], gets: Vec::new() };
                self.make_late(case, &mut searches, report, space)?;
            }
            // If a search was too large in this placement, it would be so in the others too. Go on
            // only while no put has been late at all, because a later placement may allow that.
            if searches.is_cut_short && !searches.reports.is_empty() {
                break;
            }
        }
        let mut tried = 0;
        while let Some(case) = searches.extensible.pop_front() {
            for larger in case.extensions(&puts, lost_answers(space)) {
                if searches.is_cut_short || tried == LARGER_CASES {
                    return None;
                }
                tried += 1;
                self.make_late(larger, &mut searches, report, space)?;
            }
        }
        if !searches.omits_runs && !searches.is_cut_short {
            note_covered(Variation::LatePut, &searches.reports, report, space);
        }
        Some(())
    }

    /// Searches the runs of `case`, and adds the results to `searches`. Returns `None` if no
    /// verdict is left to refute, or if the changed scenario has no model.
    fn make_late<'a>(
        &mut self,
        case: Case<'a>,
        searches: &mut LateSearches<'a>,
        report: &mut Report,
        space: &Arc<SearchSpace>,
    ) -> Option<()> {
        let for_gets = FaultCounts::from_iter([(Fault::LostAnswer, case.gets.len() as u8)]);
        let undecided = |report: &Report| {
            let scenario = pinned(asking_what_holds(report, space)?, case.placement);
            Some(without_faults(scenario, for_gets))
        };
        let scenario = undecided(report)?;
        let doubts = self.doubts(report, space, &scenario, &case.puts)?;
        searches.is_cut_short |= !doubts.is_complete;
        let mut is_allowed = false;
        for used in doubts.least(&scenario.faults) {
            // The search below takes the faults `used` out of the run. That is wrong for a lasting
            // fault, because the later requests must still meet it.
            if scenario.faults.lasting && has_lasting_kind(used) {
                searches.omits_runs = true;
                continue;
            }
            is_allowed = true;
            // The search with the scenario's own lost answers has included the runs in which each
            // late put uses one of them.
            if usize::from(used[Fault::LostAnswer]) < case.puts.len() {
                let late = case.added_to(without_faults(undecided(report)?, used), space);
                searches.add(self.check_late(report, space, &late)?);
            }
        }
        if is_allowed {
            searches.extensible.push_back(case);
        }
        Some(())
    }

    /// Finds the sets of faults with which all `puts` can end as "maybe applied" in one run of
    /// `scenario`. After each run that it finds, it searches again with fewer faults of each kind
    /// that this run uses.
    fn doubts(
        &mut self,
        report: &mut Report,
        space: &Arc<SearchSpace>,
        scenario: &Scenario,
        puts: &[Request],
    ) -> Option<Doubts> {
        let mut doubting = scenario.clone();
        let in_doubt = |(client, index): &Request| {
            let put = format!("c{client}.{}", index + 1);
            format!("{put} != stored, {put} != refused")
        };
        let line = Vec::from_iter(puts.iter().map(in_doubt)).join(", ");
        doubting.set_outcomes([(ClientOutcome::parse(&line, &doubting).ok()?, true)]);
        doubting.expect.clear();

        let mut doubts = Doubts { faults: Vec::new(), is_complete: true };
        let mut untried = vec![scenario.faults.budgets];
        let mut tried = BTreeSet::new();
        while let Some(budgets) = untried.pop() {
            doubting.faults.budgets = budgets;
            if !tried.insert(budgets) || !can_fail_a_put(&doubting) {
                continue;
            }
            let doubted = self.check_changed(report, space, ("put-in-doubt", STATES), &doubting)?;
            let Some(run) = &doubted.findings[0].trace else {
                doubts.is_complete &= doubted.findings[0].status.has_no_run();
                continue;
            };
            let (in_setup, in_all) = (run.model.initial().spent, run.before(run.steps.len()).spent);
            let mut used = FaultCounts::default();
            for &kind in Fault::ALL {
                // A run with missed heartbeats can have more suspicions than the budget allows.
                used[kind] = in_all[kind].min(budgets[kind]).saturating_sub(in_setup[kind]);
                if used[kind] > 0 {
                    let mut fewer = budgets;
                    fewer[kind] = in_setup[kind] + used[kind] - 1;
                    untried.push(fewer);
                }
            }
            doubts.faults.push(used);
        }
        Some(doubts)
    }

    /// Checks `scenario`, which has late puts. A run that this check finds becomes the verdict.
    fn check_late(
        &mut self,
        report: &mut Report,
        space: &Arc<SearchSpace>,
        scenario: &Scenario,
    ) -> Option<Report> {
        let changed = self.check_changed(report, space, ("late-puts", STATES), scenario)?;
        self.adopt_runs(Variation::LatePut, &changed, report, space);
        Some(changed)
    }
}

impl Case<'_> {
    /// Returns the cases that have one more request than this one: one of `puts`, or a get while
    /// the scenario has `lost_answers` to spare. Requests are added in a fixed order, puts before
    /// gets, so that no case arises twice.
    fn extensions(&self, puts: &[Request], lost_answers: u8) -> Vec<Self> {
        let mut cases = Vec::new();
        for (client, script) in self.placement.clients.iter().enumerate() {
            for (index, step) in script.iter().enumerate() {
                let request = (client, index);
                let mut case = self.clone();
                if puts.contains(&request) && self.gets.is_empty() {
                    case.puts.push(request);
                } else if step.op == Op::Get && self.gets.len() < lost_answers.into() {
                    case.gets.push(request);
                } else {
                    continue;
                }
                if is_ascending(&case.puts) && is_ascending(&case.gets) {
                    cases.push(case);
                }
            }
        }
        cases
    }

    /// Returns `scenario` with one lost answer for each request of this case, and none for other
    /// requests. The lost answers in the setup of `space` stay in the budget.
    fn added_to(&self, mut scenario: Scenario, space: &SearchSpace) -> Scenario {
        let count = (self.puts.len() + self.gets.len()) as u8;
        let faults = &mut scenario.faults;
        faults.budgets[Fault::LostAnswer] =
            space.model().initial().spent[Fault::LostAnswer] + count;
        faults.total = faults.total.map(|total| total + count);
        faults.late_puts = true;
        faults.only_unanswered = Some(self.puts.iter().chain(&self.gets).copied().collect());
        scenario
    }
}

fn is_ascending(requests: &[Request]) -> bool {
    requests.is_sorted_by(|earlier, later| earlier < later)
}

impl LateSearches<'_> {
    fn add(&mut self, report: Report) {
        let mut statuses = report.findings.iter().map(|finding| finding.status);
        self.is_cut_short |= statuses.any(|status| status == Status::Inconclusive);
        self.reports.push(report);
    }
}

impl Doubts {
    /// Returns the sets of faults that are worth a search with a late put. `allowed` has the
    /// scenario's budgets. A set is omitted if another set leaves at least as many faults of each
    /// kind for the rest of the run. If two sets leave the same faults, a set without crashes,
    /// partitions and disk faults is kept, because only such a set can be searched with `lasting`.
    fn least(mut self, allowed: &Faults) -> Vec<FaultCounts> {
        self.faults.sort_by_key(|used| (has_lasting_kind(*used), used.total()));
        let mut least: Vec<FaultCounts> = Vec::new();
        for used in self.faults {
            let is_better = |other: &FaultCounts| {
                other.total() <= used.total() && allowed.left(used).is_within(allowed.left(*other))
            };
            if !least.iter().any(is_better) {
                least.push(used);
            }
        }
        least
    }
}

/// Returns how many lost answers the scenario of `space` allows after its `setup`.
fn lost_answers(space: &SearchSpace) -> u8 {
    let (faults, in_setup) = (&space.scenario().faults, space.model().initial().spent);
    let in_total = faults.total.map_or(u8::MAX, |total| total.saturating_sub(in_setup.total()));
    faults.left(in_setup)[Fault::LostAnswer].min(in_total)
}

/// Whether `faults` has a kind that lasts until the clients have finished, if the scenario says
/// `lasting`.
fn has_lasting_kind(faults: FaultCounts) -> bool {
    use Fault::{Crash, DiskLoss, FullDisk, OneWayPartition, Partition};
    [Crash, DiskLoss, Partition, OneWayPartition, FullDisk].iter().any(|kind| faults[*kind] > 0)
}

/// Returns the scenarios of the models of `space` that differ in the owners of the keys or in the
/// down nodes. It omits those that differ only in their clocks, because each check tries all clocks.
fn distinct_placements(space: &SearchSpace) -> Vec<&Scenario> {
    let mut distinct: Vec<&Scenario> = Vec::new();
    for model in &space.placed.models {
        let scenario = model.scenario();
        let is_alike = |other: &&Scenario| {
            other.clients == scenario.clients
                && other.faults.down.chosen() == scenario.faults.down.chosen()
        };
        if !distinct.iter().any(is_alike) {
            distinct.push(scenario);
        }
    }
    distinct
}

/// Returns `scenario` with the owners of the keys and the down nodes of `placement`. A put may end
/// as "maybe applied" in only some placements.
fn pinned(mut scenario: Scenario, placement: &Scenario) -> Scenario {
    scenario.clients = placement.clients.clone();
    scenario.search.keys = Some(Keys::Pinned);
    scenario.faults.down = placement.faults.down.chosen();
    scenario
}

/// Returns `scenario` with the faults `used` taken out of its budgets.
fn without_faults(mut scenario: Scenario, used: FaultCounts) -> Scenario {
    let faults = &mut scenario.faults;
    for &kind in Fault::ALL {
        faults.budgets[kind] -= used[kind];
    }
    faults.total = faults.total.map(|total| total.saturating_sub(used.total()));
    scenario
}
