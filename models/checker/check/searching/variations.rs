//! Tests each "holds" and "never" again in *variations* of its scenario: with other owners of the
//! key, with clocks that disagree, and with a put that arrives after its client has given up.
//!
//! Real clusters have all three, so a run that one of these searches finds becomes the verdict.
//! Only the user's file can exclude a variation. The main searches leave the variations out because
//! each one multiplies the states, and a late put also rules out the abstractions.
//!
//! A built-in scenario, which tests the protocol code, has a fourth variation: a delete in place of
//! its last put.

use super::follow_ups::{FollowUp, holding, original_of, scenario_asking_only};
use super::follow_ups::{spaces, states_for_verdicts};
use crate::check::assumptions::{assumes_equal_clocks, puts_that_may_be_late};
use crate::check::space::SearchSpace;
use crate::check::{Finding, Gap, Method, Report, Variation};
use crate::cluster_model::{begins_alike_anywhere, has_untried_placements, model_like};
use crate::scenario::{ClientOutcome, Fault, FaultCounts, Keys, Op, Property, Scenario};
use crate::scenario::{Versioning, revalidate};
use crate::trace::Trace;
use std::sync::Arc;

/// The least budget of states for the search with other owners, for all placements together. After
/// a larger check, the search gets as many states as that check has needed.
const PLACEMENT_STATES: u64 = 300_000;
/// The most states of the search with clocks that disagree.
const SKEW_STATES: u64 = 60_000;
/// The most states of each search for a run in which a put arrives after its client has given up.
const LATE_PUT_STATES: u64 = 60_000;
/// A built-in scenario is checked a second time, with a delete in place of its last put, only if
/// its first check has visited at most this many states.
const SMALL_STATES: u64 = 3_000;

impl FollowUp<'_> {
    /// Tries other owners, clocks that disagree and late puts on each verdict without a run.
    pub(crate) fn vary(&mut self, report: &mut Report) {
        for space in &spaces(report) {
            self.other_owners(report, space);
            self.skewed_clocks(report, space);
            self.late_puts(report, space);
        }
    }

    /// Replaces the scenario's last put by a delete, and checks again each property that holds.
    /// Without reaping and expiry, a delete is the put of a tombstone and must get the same
    /// verdicts.
    pub(crate) fn delete_in_place_of_put(&mut self, report: &mut Report) -> Option<()> {
        let space = &Arc::clone(&report.space);
        let mut scenario = asking_what_holds(report, space)?;
        let keeps_tombstones = !scenario.cluster.reap && !scenario.expiry.is_on();
        let is_small = states_for_verdicts(report, space) <= SMALL_STATES;
        if !keeps_tombstones || !is_small || scenario.has_cart() || !scenario.past.is_empty() {
            return None;
        }
        let puts = scenario.puts();
        let (client, index) = puts.last().map(|put| (put.client, put.index))?;
        let op = &mut scenario.clients[client][index].op;
        if *op != Op::Put {
            return None;
        }
        *op = Op::Delete;
        let changed = self.check_changed(report, space, ("delete", 2 * SMALL_STATES), &scenario)?;
        self.adopt_runs(Variation::Delete, &changed, report, space);
        Some(())
    }

    fn other_owners(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
        let mut scenario = asking_what_holds(report, space).filter(has_untried_placements)?;
        scenario.try_keys_anywhere();
        let budget = PLACEMENT_STATES.max(states_for_verdicts(report, space));
        let changed = self.check_changed(report, space, ("other-owners", budget), &scenario)?;
        self.adopt_runs(Variation::OtherOwners, &changed, report, space);
        // A check omits the placements in which the scenario's `[past]` or `setup` is impossible.
        // So the variation counts as covered only if no placement can be omitted for that reason.
        if begins_alike_anywhere(&scenario) {
            note_covered(Variation::OtherOwners, &changed, report, space);
        }
        Some(())
    }

    fn skewed_clocks(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
        let mut scenario = asking_what_holds(report, space).filter(assumes_equal_clocks)?;
        if scenario.faults.excludes_skew {
            return None;
        }
        scenario.faults.skewed_clocks = true;
        revalidate(&mut scenario).ok()?;
        let changed =
            self.check_changed(report, space, ("skewed-clocks", SKEW_STATES), &scenario)?;
        self.adopt_runs(Variation::SkewedClocks, &changed, report, space);
        note_covered(Variation::SkewedClocks, &changed, report, space);
        Some(())
    }

    /// Searches for runs in which a put arrives after its client has given up. A put is tried only
    /// if the scenario's own faults can leave it in doubt ("maybe applied").
    fn late_puts(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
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
        if scenario.faults.left(FaultCounts::default())[Fault::LostAnswer] > 0 {
            scenario.faults.late_puts = true;
            let changed = self.check_late(report, space, &scenario)?;
            note_covered(Variation::LatePut, &changed, report, space);
            return Some(());
        }
        let mut is_covered = true;
        for put in puts {
            let mut doubting = asking_what_holds(report, space)?;
            let request = format!("c{}.{}", put.0, put.1 + 1);
            let line = format!("{request} != stored, {request} != refused");
            doubting.set_outcomes([(ClientOutcome::parse(&line, &doubting).ok()?, true)]);
            doubting.expect.clear();
            let budget = ("put-in-doubt", LATE_PUT_STATES);
            let doubted = self.check_changed(report, space, budget, &doubting)?;
            let Some(run) = &doubted.findings[0].trace else {
                is_covered &= doubted.findings[0].status.has_no_run();
                continue;
            };
            let Some(late) = with_late_put(&asking_what_holds(report, space)?, put, run) else {
                is_covered = false;
                continue;
            };
            let changed = self.check_late(report, space, &late)?;
            is_covered &= changed.findings.iter().all(|finding| finding.status.has_no_run());
        }
        if is_covered {
            report.findings.iter_mut().for_each(|finding| {
                if Arc::ptr_eq(&finding.space, space) {
                    finding.covered.push(Variation::LatePut);
                }
            });
        }
        Some(())
    }

    fn check_late(
        &mut self,
        report: &mut Report,
        space: &Arc<SearchSpace>,
        scenario: &Scenario,
    ) -> Option<Report> {
        let changed =
            self.check_changed(report, space, ("late-puts", LATE_PUT_STATES), scenario)?;
        self.adopt_runs(Variation::LatePut, &changed, report, space);
        Some(changed)
    }

    /// Replaces each verdict in `report` for whose goal `changed` has found a run. `changed` is the
    /// report on the scenario with `variation`.
    fn adopt_runs(
        &self,
        variation: Variation,
        changed: &Report,
        report: &mut Report,
        space: &Arc<SearchSpace>,
    ) {
        for finding in &changed.findings {
            let Some(run) = &finding.trace else { continue };
            let Some(original) = original_of(finding, report, space) else { continue };
            // The trace keeps the varied scenario, because it replays only there. But it gets back
            // the properties and outcomes that the user asked for.
            let scenario = run.model.scenario().clone().asking_as(self.query.scenario);
            let model = model_like(&run.model, &scenario).expect("only the questions differ");
            let has_history = run.property == Some(Property::Linearizable);
            let model = if has_history { model.with_history() } else { model };
            let mut trace = Trace::new(&model, run.property, &run.actions_after_setup());
            trace.may_be_longer = run.may_be_longer;
            *original = Finding {
                expected: original.expected,
                method: Some(Method::Narrowed),
                variation: Some(variation),
                ..Finding::new(original.goal, space, original.goal.status(true), Some(trace))
            };
        }
    }
}

/// Returns a copy of the scenario of `space` that checks only the properties that hold, or only the
/// outcome that never happens. Returns `None` if `space` has no such verdict.
fn asking_what_holds(report: &Report, space: &Arc<SearchSpace>) -> Option<Scenario> {
    let properties = Vec::from_iter(holding(report, space).map(|finding| finding.goal.flag()));
    (!properties.is_empty()).then(|| scenario_asking_only(space, &properties))
}

/// Returns a copy of `scenario` in which `put` may arrive after its client has given up. In `run`,
/// some faults leave the client in doubt whether this put was applied. The copy subtracts these
/// faults from its budgets and allows one lost answer instead, so that the late put does not come
/// on top of all the scenario's faults.
///
/// Returns `None` if the scenario's faults must last until the clients have finished, because in
/// the copy the subtracted faults would end with the put.
fn with_late_put(scenario: &Scenario, put: (usize, usize), run: &Trace) -> Option<Scenario> {
    if scenario.faults.lasting {
        return None;
    }
    // Keep the owners of the keys and the down nodes as they are in `run`, because the put may end
    // as "maybe applied" only with these owners and down nodes.
    let placed = run.model.scenario();
    let mut late = Scenario { clients: placed.clients.clone(), ..scenario.clone() };
    late.search.keys = Some(Keys::Pinned);
    late.faults.down = placed.faults.down.chosen();
    let (in_setup, in_all) = (run.model.initial().spent, run.before(run.steps.len()).spent);
    let faults = &mut late.faults;
    for &fault in Fault::ALL {
        let spent = (in_all[fault] - in_setup[fault]).min(faults[fault]);
        faults.budgets[fault] -= spent;
        faults.total = faults.total.map(|total| total - spent);
    }
    faults.budgets[Fault::LostAnswer] = 1;
    faults.total = faults.total.map(|total| total + 1);
    faults.late_puts = true;
    Some(Scenario { only_late_put: Some(put), ..late })
}

/// Records in `covered` which verdicts of `report` are still true with `variation`, such as skewed
/// clocks. `changed` is the report on the scenario with that variation. It confirms a verdict only
/// if it has omitted no placement of the keys, has ruled out the same goal, and has searched missed
/// heartbeats at least as far as the original check.
fn note_covered(
    variation: Variation,
    changed: &Report,
    report: &mut Report,
    space: &Arc<SearchSpace>,
) {
    if changed.space.placed.missed > 0 {
        return;
    }
    // The pairs are compared from the left: to cover all runs with missed heartbeats beats any
    // bound on delays, and a higher bound beats a lower one.
    let reach = |finding: &Finding| (finding.covers_heartbeats, finding.delays_in(Gap::Heartbeats));
    for finding in changed.findings.iter().filter(|finding| finding.status.has_no_run()) {
        if let Some(original) = original_of(finding, report, space)
            && reach(finding) >= reach(original)
        {
            original.covered.push(variation);
        }
    }
}
