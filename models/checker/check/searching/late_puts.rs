//! Searches for runs in which a put arrives after its client has given up (a *late put*).
//!
//! A put may be late only if the scenario's own faults can leave it *in doubt*, so that it ends as
//! "maybe applied". The model makes a put late through a lost answer. So a search takes the faults
//! that leave each put in doubt out of the budgets, and allows one lost answer of that put in their
//! place. A run that it finds needs no more faults than the scenario allows, and becomes the
//! verdict. Each choice of puts and faults is a *case* (`late_cases.rs`), and gets its own search
//! in each placement of the keys.
//!
//! These searches miss the runs in which one fault, such as a partition, makes a put late and also
//! affects another request. Further searches therefore keep such a fault in the budgets. They have
//! more runs than the scenario allows, so they can confirm a verdict but not refute it. If they
//! find a run, the verdict says that late puts were not fully checked.

use super::follow_ups::{FollowUp, holding};
use super::late_cases::{Allowance, Case, Request, can_last};
use super::variations::{asking_what_holds, note_covered};
use crate::check::assumptions::{can_fail_a_put, puts_that_may_be_late, sent_before_the_search};
use crate::check::space::SearchSpace;
use crate::check::{Report, Status, Variation};
use crate::scenario::{ClientOutcome, Fault, FaultCounts, Keys, Kind, Op, Scenario, Versioning};
use crate::trace::Trace;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The limit on states for each check in this file. A check's searches with missed heartbeats have
/// a limit of their own.
const STATES: u64 = 60_000;

/// The ways in which the faults of a scenario can leave one put in doubt.
struct Doubts {
    put: Request,
    /// Each entry has the faults of one run in which the put ends as "maybe applied".
    faults: Vec<FaultCounts>,
    /// Whether the searches have shown that the put cannot end so with other or fewer faults. False
    /// if one of these searches has hit a limit.
    is_complete: bool,
}

/// The searches with late puts for the verdicts of one search space, and their results so far.
struct LateSearches<'a> {
    report: &'a mut Report,
    space: &'a Arc<SearchSpace>,
    results: Vec<Report>,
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
        // allows. An outcome needs no search either if it has a `lemma`: a property that holds and
        // rules the outcome out, even if puts are late.
        let is_harmless = scenario.cluster.versioning == Versioning::Dotted
            && holding(report, space).all(|one| one.line().is_none() || one.lemma.is_some());
        if puts.is_empty() || scenario.faults.excludes_late_puts || is_harmless {
            return None;
        }
        let mut searches = LateSearches { report, space, results: Vec::new(), is_cut_short: false };
        // The scenario's own lost answers can make any of its puts late, so one search covers them.
        if scenario.faults.left(space.model().initial().spent)[Fault::LostAnswer] > 0 {
            scenario.faults.late_puts = true;
            self.check_late(&mut searches, &scenario, |_| true)?;
        }
        // Single late puts come first, because their searches are the smallest.
        let mut in_doubt = Vec::new();
        for placement in distinct_placements(space) {
            let mut doubts = Vec::new();
            for &put in &puts {
                doubts.push(self.try_one_put(&mut searches, placement, put)?);
            }
            in_doubt.push((placement, doubts));
            // If a search was too large in this placement, it would be so in the others too. But
            // if no search with a late put has run yet, a later placement may allow the first one.
            if searches.is_cut_short && !searches.results.is_empty() {
                return None;
            }
        }
        for (placement, doubts) in &in_doubt {
            self.try_several_requests(&mut searches, placement, doubts)?;
        }
        for (placement, doubts) in &in_doubt {
            self.try_shared_faults(&mut searches, placement, doubts)?;
        }
        if space.placed.missed == 0 && !searches.is_cut_short {
            note_covered(Variation::LatePut, &searches.results, searches.report, space);
        }
        Some(())
    }

    /// Searches the runs of `placement` in which only `put` is late. Returns the ways to leave it in
    /// doubt. Like the next functions, it returns `None` to end all searches: either no verdict is
    /// left to refute, or the rest is too large.
    fn try_one_put(
        &mut self,
        searches: &mut LateSearches<'_>,
        placement: &Scenario,
        put: Request,
    ) -> Option<Doubts> {
        let doubts = self.doubts(searches, placement, put)?;
        searches.is_cut_short |= !doubts.is_complete;
        let choice = doubts.exclusive_cases(placement);
        for case in searches.allowance(placement).combine(&[choice])? {
            self.try_case(searches, placement, &case)?;
        }
        Some(doubts)
    }

    /// Searches the runs in which several requests stay unanswered, each through faults of its own.
    fn try_several_requests(
        &mut self,
        searches: &mut LateSearches<'_>,
        placement: &Scenario,
        doubts: &[Doubts],
    ) -> Option<()> {
        let mut choices = Vec::from_iter(doubts.iter().map(|one| one.exclusive_cases(placement)));
        choices.extend(unanswered_gets(placement));
        for case in searches.allowance(placement).combine(&choices)? {
            if searches.is_cut_short {
                return None;
            }
            if case.requests.len() > 1 {
                self.try_case(searches, placement, &case)?;
            }
        }
        Some(())
    }

    /// Searches the runs in which the fault that makes a put late may affect other requests too.
    fn try_shared_faults(
        &mut self,
        searches: &mut LateSearches<'_>,
        placement: &Scenario,
        doubts: &[Doubts],
    ) -> Option<()> {
        let mut choices = Vec::from_iter(doubts.iter().map(Doubts::sharing_cases));
        choices.extend(unanswered_gets(placement));
        for case in searches.allowance(placement).combine(&choices)? {
            if searches.is_cut_short {
                return None;
            }
            if !case.is_exact() {
                self.try_case(searches, placement, &case)?;
            }
        }
        Some(())
    }

    fn try_case(
        &mut self,
        searches: &mut LateSearches<'_>,
        placement: &Scenario,
        case: &Case,
    ) -> Option<()> {
        // The first search of all has included the runs with the scenario's own lost answers.
        if case.has_only_lost_answers() {
            return Some(());
        }
        let mut scenario = searches.undecided(placement)?;
        let sent = sent_before_the_search(placement);
        scenario.faults = searches.allowance(placement).for_search(case, &sent)?;
        let is_allowed = |run: &Trace| case.is_exact() && !outlives_the_setups_fault(run);
        self.check_late(searches, &scenario, is_allowed)
    }

    /// Finds the sets of faults with which `put` can end as "maybe applied" in `placement`. After
    /// each run that it finds, it searches again with fewer faults of each kind that this run uses.
    fn doubts(
        &mut self,
        searches: &mut LateSearches<'_>,
        placement: &Scenario,
        put: Request,
    ) -> Option<Doubts> {
        let mut doubting = searches.undecided(placement)?;
        let request = format!("c{}.{}", put.0, put.1 + 1);
        let line = format!("{request} != stored, {request} != refused");
        doubting.set_outcomes([(ClientOutcome::parse(&line, &doubting).ok()?, true)]);
        doubting.expect.clear();

        let mut doubts = Doubts { put, faults: Vec::new(), is_complete: true };
        let mut untried = vec![doubting.faults.budgets];
        let mut tried = BTreeSet::new();
        while let Some(budgets) = untried.pop() {
            doubting.faults.budgets = budgets;
            if !tried.insert(budgets) || !can_fail_a_put(&doubting) {
                continue;
            }
            let search = ("put-in-doubt", STATES);
            let doubted = self.check_changed(searches.report, searches.space, search, &doubting)?;
            let Some(run) = &doubted.findings[0].trace else {
                doubts.is_complete &= doubted.findings[0].status.has_no_run();
                continue;
            };
            let (in_setup, in_all) = (run.model.initial().spent, run.before(run.steps.len()).spent);
            let mut used = FaultCounts::default();
            for &kind in Fault::ALL {
                // A check also tries missed heartbeats, which add suspicions beyond the budget.
                // Those do not count as faults of the scenario.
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

    /// Checks `scenario`, which has late puts. The runs that it finds become the verdicts, if
    /// `is_allowed` says that the user's scenario allows them.
    fn check_late(
        &mut self,
        searches: &mut LateSearches<'_>,
        scenario: &Scenario,
        is_allowed: impl Fn(&Trace) -> bool,
    ) -> Option<()> {
        let search = ("late-puts", STATES);
        let changed = self.check_changed(searches.report, searches.space, search, scenario)?;
        if changed.findings.iter().filter_map(|finding| finding.trace.as_ref()).all(is_allowed) {
            self.adopt_runs(Variation::LatePut, &changed, searches.report, searches.space);
        }
        let mut statuses = changed.findings.iter().map(|finding| finding.status);
        searches.is_cut_short |= statuses.any(|status| status == Status::Inconclusive);
        searches.results.push(changed);
        Some(())
    }
}

impl LateSearches<'_> {
    /// Returns the scenario of `placement` that asks for the verdicts that still have no run.
    fn undecided(&self, placement: &Scenario) -> Option<Scenario> {
        Some(pinned(asking_what_holds(self.report, self.space)?, placement))
    }

    fn allowance(&self, placement: &Scenario) -> Allowance {
        let faults = pinned(self.space.scenario().clone(), placement).faults;
        Allowance { faults, in_setup: self.space.model().initial().spent }
    }
}

impl Doubts {
    /// Returns a case for each way in which the put can have its faults to itself. With `lasting`,
    /// that excludes a fault such as a crash, because the later requests must meet it too.
    fn exclusive_cases(&self, scenario: &Scenario) -> Vec<Case> {
        let mut cases = Vec::new();
        for &faults in &self.faults {
            if !scenario.faults.lasting || !faults.iter().any(|(kind, _)| can_last(kind)) {
                cases.push(Case::exclusive(self.put, faults));
            }
        }
        cases
    }

    fn sharing_cases(&self) -> Vec<Case> {
        self.faults.iter().map(|&faults| Case::sharing(self.put, faults)).collect()
    }
}

/// Whether `run` may have a put that is late after a fault of the setup has ended. Such a fault can
/// leave a put in doubt without using the budgets, but only while it goes on.
fn outlives_the_setups_fault(run: &Trace) -> bool {
    if run.model.initial().spent.is_none() {
        return false;
    }
    let mut has_fault_ended = false;
    for action in run.actions_after_setup() {
        match Kind::of(&action) {
            Kind::Recover | Kind::Heal | Kind::MakeRoom | Kind::Retry => has_fault_ended = true,
            Kind::LoseAnswer if has_fault_ended => return true,
            _ => {}
        }
    }
    false
}

/// Returns, for each get of `scenario`, the case in which it uses one of the scenario's own lost
/// answers.
fn unanswered_gets(scenario: &Scenario) -> Vec<Vec<Case>> {
    let lost_answer = FaultCounts::from_iter([(Fault::LostAnswer, 1)]);
    let mut choices = Vec::new();
    for (client, script) in scenario.clients.iter().enumerate() {
        for (index, step) in script.iter().enumerate() {
            if step.op == Op::Get {
                choices.push(vec![Case::exclusive((client, index), lost_answer)]);
            }
        }
    }
    choices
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
