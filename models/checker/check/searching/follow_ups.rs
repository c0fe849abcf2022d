//! Short searches that follow once the verdicts are known. They never change a verdict, but may add
//! a remark to it:
//!
//! - Does each fault and mechanism of the scenario happen in some run? If not, a "holds" is empty
//!   (vacuously true).
//! - Does the verdict change if the key has other owners, if clocks disagree, or if a put arrives
//!   late?
//! - If an outcome never happens, does it happen with further siblings in the answers?
//!
//! Each of these searches has a small budget of states within the user's limits, and is listed in
//! the report. As in any check, the limit on states does not apply to their gap searches, which add
//! missed heartbeats and a restarted node's check of its disk.

use super::summary::Searched;
use crate::check::assumptions::{assumes_equal_clocks, assumes_no_late_put};
use crate::check::planning::budgets::GROWTH;
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::Query;
use crate::check::space::SearchSpace;
use crate::check::{Deadline, Finding, Gap, Method, Report};
use crate::clock::Instant;
use crate::cluster_model::Demand;
use crate::cluster_model::{Witnesses, begins_alike_anywhere, has_untried_placements, premises_of};
use crate::scenario::{ClientOutcome, FaultSwitch, Property, Scenario, Sought, Switch, Versioning};
use crate::scenario::{revalidate, sought_line, widened};
use crate::search::{Coverage, Limits, Marks, Progress};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Other owners of the key are tried only after a check of at most this many states.
const CHEAP_STATES: u64 = 50_000;
/// The most states of the search with other owners of the key, for all placements together.
const PLACEMENT_STATES: u64 = 300_000;
/// The most states of the search with clocks that disagree.
const SKEW_STATES: u64 = 60_000;
/// The most states of the search with a put that arrives after its client has given up.
const LATE_PUT_STATES: u64 = 60_000;
/// The most states of the search for an outcome with further siblings in its answers.
const LARGER_STATES: u64 = 100_000;
/// The search for witnesses (example runs that show that a verdict is not vacuous) gets this much
/// time even if the check's deadline has passed. Most witnesses are found within milliseconds.
const GRACE: Duration = Duration::from_millis(300);
/// The line of `[outcomes]` in a scenario that this file has changed. It keeps at most one line.
const ONLY_LINE: Sought = Sought::Line(0);

/// What the verdict would be in the placements of the key that the scenario does not try.
#[derive(Clone, Debug)]
pub(crate) enum Elsewhere {
    /// The verdict is the same in all other placements.
    Same,
    /// The property is violated, or the outcome happens, if the key has the owners that this text
    /// names.
    Opposite(String),
}

/// What the searches of this file have shown about one verdict that has no run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variations {
    /// The verdict if the key has other owners, if that is known.
    pub(crate) elsewhere: Option<Elsewhere>,
    /// Whether the verdict stays the same with clocks that disagree, if that is known.
    pub(crate) holds_with_skew: Option<bool>,
    /// Whether an outcome that never happens in the scenario does happen if a put arrives after its
    /// client has given up.
    pub(crate) needs_late_put: bool,
    /// For an outcome that never happens: answers that do happen, and differ from the outcome only
    /// by further siblings.
    pub(crate) larger: Option<ClientOutcome>,
}

/// Executes the follow-up searches, which add remarks to the verdicts of a finished check.
pub(crate) struct FollowUp<'a> {
    /// The finished check, with the records of its searches.
    pub(crate) query: &'a Query<'a>,
    /// Whether to try other owners of the key, clocks that disagree, and late puts.
    pub(crate) varies_scenario: bool,
    /// Receives the counts so far, and returns false to interrupt a search.
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
}

impl FollowUp<'_> {
    /// Executes all follow-up searches that apply, and adds their results to `report`.
    pub(crate) fn complete(&mut self, report: &mut Report) {
        // Each line of `[outcomes]` has its own space. It needs follow-ups if it never happens.
        let mut spaces = vec![Arc::clone(&report.space)];
        let never = report.outcomes().iter().filter(|line| line.status.has_no_run());
        spaces.extend(never.map(|line| Arc::clone(&line.space)));
        for space in &spaces {
            self.witnesses(report, space);
            // The other searches check a changed scenario from its start. They do not apply if the
            // check continues a saved run, or if the caller does not report what a "holds" leaves
            // out.
            if !space.has_past && !self.query.is_brief {
                self.other_owners(report, space);
                self.skewed_clocks(report, space);
                self.late_puts(report, space);
                self.larger_answers(report, space);
            }
        }
    }

    /// Looks for a *witness* of each event without which a "holds" would be vacuous. A witness is
    /// an example run in which the event happens. The events without one are noted in `space`.
    fn witnesses(&self, report: &mut Report, space: &Arc<SearchSpace>) {
        // Each choice is a set of nodes that are down from the start, and needs its own witnesses.
        let down_choices = space.placed.choices();
        let (mut coverage, mut marks) = (Coverage::default(), Marks::default());
        for pass in report.passes_in(space) {
            (coverage, marks) = (coverage.with(pass.coverage), marks.with(pass.marks));
        }
        let mut wanted = events_to_witness(space, (&coverage, marks), down_choices.len());
        for finding in holding(report, space) {
            wanted.extend(premises_of(space.model(), finding.goal.flag()));
        }
        let deadline = self.query.deadline;
        let began = Instant::now();
        let has_time_left = || deadline.met().is_none() || began.elapsed() < GRACE;
        let mut search = Witnesses::new(deadline.limits.states, &has_time_left);
        for record in self.query.records() {
            // A known counterexample may already contain a wanted event. If the scenario has a
            // bound on delays, only counterexamples from bounded searches are sure to keep to it.
            if self.query.scenario.search.delays.is_none() || record.plan.search.delays().is_some()
            {
                search.known.extend(record.runs.iter().map(|run| &run.actions[..]));
            }
        }
        // If an outcome was ruled out by a property (a lemma), the finding's method is that of the
        // property, and says nothing about the searches for the outcome.
        let has_searched_all_runs = holding(report, space)
            .any(|finding| finding.lemma.is_none() && finding.method == Some(Method::Exhaustive));
        let has_holds = report.holding().iter().any(|finding| finding.goal.has_flag());
        let (mut all_unmet, mut end) = (Vec::new(), "complete");
        for (down, models) in &down_choices {
            for mut unmet in search.unmet(models, wanted.clone()) {
                if !unmet.is_certain {
                    // The search for a run with this event has stopped at a limit. Such a search is
                    // slow, so it is not repeated for the other choices of down nodes.
                    wanted.remove(&unmet.demand);
                    end = "budget";
                }
                // The event is impossible if it needs a kind of step that no run at all contains.
                if has_searched_all_runs && steps_for(&coverage, unmet.demand) == Some(0) {
                    unmet.is_certain = true;
                }
                // If the time limit has cut the search short, a missing example run means little.
                // The event is then reported only if some property holds, because that verdict may
                // be vacuous.
                if unmet.is_certain || has_time_left() || has_holds {
                    all_unmet.push((*down, unmet));
                }
            }
        }
        space.unmet.set(all_unmet).expect("each space is completed once");
        list_search(report, "witnesses", search.states, end, began);
    }

    /// Checks the properties that hold again, with the key at each other place on the ring. It does
    /// so only if the check itself was cheap. Returns `None` if it has searched nothing.
    fn other_owners(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
        let may_try = self.varies_scenario && states_for_verdicts(report, space) <= CHEAP_STATES;
        // Skip the properties that hold only vacuously, because the reason for that may not apply
        // in another placement.
        let meaningful = holding(report, space).filter(|finding| finding.why_empty().is_none());
        let properties = Vec::from_iter(meaningful.map(|finding| finding.goal.flag()));
        if !may_try || properties.is_empty() || !has_untried_placements(space.scenario()) {
            return None;
        }
        let mut scenario = scenario_asking_only(space, &properties);
        scenario.try_keys_anywhere();
        // `whole` is the report for the whole ring.
        let whole =
            self.check_changed(report, space, ("other-owners", PLACEMENT_STATES), &scenario)?;
        // Whether that report has all placements. A check omits some if there are too many, or if
        // the scenario's `[past]` or `setup` is impossible in them.
        let has_all = whole.space.placed.missed == 0 && begins_alike_anywhere(&scenario);
        for changed in
            whole.findings.iter().filter(|changed| properties.contains(&changed.goal.flag()))
        {
            let original = original_of(changed, report, space)?;
            if let Some(run) = &changed.trace {
                original.variations.elsewhere =
                    Some(Elsewhere::Opposite(run.model.owners_in_words()));
            } else if has_all && holds_as_widely(changed, original) {
                original.variations.elsewhere = Some(Elsewhere::Same);
            }
        }
        Some(())
    }

    /// Checks the properties that hold again, with clocks that disagree. It does so only if clocks
    /// can decide between two writes. Returns `None` if it has searched nothing.
    fn skewed_clocks(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
        let properties = Vec::from_iter(holding(report, space).map(|finding| finding.goal.flag()));
        let relies_on_equal_clocks =
            !properties.is_empty() && assumes_equal_clocks(space.scenario());
        if !self.varies_scenario || !relies_on_equal_clocks {
            return None;
        }
        let mut scenario = scenario_asking_only(space, &properties);
        scenario.faults.skewed_clocks = true;
        revalidate(&mut scenario).ok()?;
        let skewed =
            self.check_changed(report, space, ("skewed-clocks", SKEW_STATES), &scenario)?;
        let has_all_placements = skewed.space.placed.missed == 0;
        for changed in &skewed.findings {
            let Some(original) = original_of(changed, report, space) else { continue };
            if changed.trace.is_some() {
                original.variations.holds_with_skew = Some(false);
            } else if has_all_placements && holds_as_widely(changed, original) {
                original.variations.holds_with_skew = Some(true);
            }
        }
        Some(())
    }

    /// If `space` is that of an outcome that never happens, looks for that outcome again, with one put
    /// that arrives after its client has given up. Returns `None` if it has no result.
    fn late_puts(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
        let original = space.scenario();
        let applies = self.varies_scenario
            && assumes_no_late_put(original)
            && sought_line(original).is_some();
        if !applies {
            return None;
        }
        let no_properties: &[Property] = &[];
        let mut scenario = scenario_asking_only(space, no_properties);
        FaultSwitch::LATE_PUTS.set(&mut scenario.faults, true);
        revalidate(&mut scenario).ok()?;
        let late = self.check_changed(report, space, ("late-puts", LATE_PUT_STATES), &scenario)?;
        let changed = &late.findings[0];
        original_of(changed, report, space)?.variations.needs_late_put = changed.trace.is_some();
        Some(())
    }

    /// If `space` is that of an outcome that never happens, looks for the same answers with further
    /// siblings. A user who asks for `v1` often also means `v1|v2`. Returns `None` if it finds no
    /// such answers.
    fn larger_answers(&mut self, report: &mut Report, space: &Arc<SearchSpace>) -> Option<()> {
        let mut scenario = space.scenario().clone();
        let line = sought_line(space.scenario())?;
        let keeps_siblings = scenario.cluster.versioning != Versioning::LastWriterWins;
        let can_have_siblings = keeps_siblings && scenario.puts().len() >= 2;
        // `widened` lets each get return further siblings. It changes nothing if the line gives no
        // get an exact set of values.
        if !can_have_siblings || widened(line) == *line {
            return None;
        }
        scenario.expect.clear();
        let is_expected_to_happen = true;
        scenario.set_outcomes([(widened(line), is_expected_to_happen)]);
        let wider =
            self.check_changed(report, space, ("larger-answers", LARGER_STATES), &scenario)?;
        let changed = &wider.findings[0];
        let mut answers = changed.trace.as_ref()?.outcome();
        // Show only the requests for which the user's line gives an exact answer.
        answers.endings.retain(|request, _| line.endings.contains_key(request));
        original_of(changed, report, space)?.variations.larger = Some(answers);
        Some(())
    }

    /// Checks the changed `scenario` within `budget` states, and lists that check in `report` under
    /// the name `kind`. `space` has the models of the original scenario. Returns the report of the
    /// new check, or `None` if no model can be built for the scenario.
    fn check_changed(
        &mut self,
        report: &mut Report,
        space: &Arc<SearchSpace>,
        (kind, budget): (&'static str, u64),
        scenario: &Scenario,
    ) -> Option<Report> {
        let limits_left = self.query.deadline.left();
        let began = Instant::now();
        // The user's limit on states also counts the states that the verdicts have needed.
        let max_states = match limits_left.states {
            Some(user_limit) => {
                budget.min(user_limit.saturating_sub(states_for_verdicts(report, space)))
            }
            None => budget,
        };
        let limits = Limits { states: Some(max_states), ..limits_left };
        let reductions = Switch::On;
        let mut placed = PlacedModels::of(scenario, report.model.variant(), reductions).ok()?;
        if !scenario.outcomes.is_empty() {
            placed = placed.seeking(ONLY_LINE).ok()?;
        }
        let mut query = Query::new(scenario, Deadline::start(limits));
        // A brief check skips the optional searches that cover all runs with missed heartbeats.
        // The new check needs them only to match an original verdict that covers these runs.
        query.is_brief = !flagged(report, space).any(|finding| finding.covers_heartbeats);
        query.ask([&placed], Property::ALL);
        // The limit on states does not apply to gap searches, which add missed heartbeats and a
        // restarted node's check of its disk. To keep this check short, the tasks divide a small
        // multiple of the limit between them, as the budget of states for a gap search.
        let states_per_task = GROWTH * max_states / query.tasks.len() as u64;
        for task in &mut query.tasks {
            task.gap_search_states = task.gap_search_states.min(states_per_task);
        }
        // The progress that the caller sees continues from the counts of the original check.
        let earlier_counts = report
            .passes_in(space)
            .iter()
            .fold(Progress::default(), |sum, search| sum.and(&search.progress));
        query.answer(&mut |now| (self.progress)(&earlier_counts.and(now)));
        let new_report = query.report(&placed, &[]).ok()?;
        let end = new_report.limited_by().unwrap_or("complete");
        list_search(report, kind, new_report.unique(), end, began);
        Some(new_report)
    }
}

/// Returns the events that the scenario of `space` asks for, such as each kind of fault, and for
/// which an example run must still be found.
///
/// `coverage` and `marks` have the steps and the mechanisms that the check has seen. `down_choices`
/// is the number of ways to choose the nodes that are down from the start.
fn events_to_witness(
    space: &SearchSpace,
    (coverage, marks): (&Coverage, Marks),
    down_choices: usize,
) -> BTreeSet<Demand> {
    let was_seen = |event: Demand| match event {
        Demand::Fault(_) => steps_for(coverage, event).is_some_and(|steps| steps > 0),
        _ => event.mechanism().is_some_and(|mechanism| marks.has(mechanism as u32)),
    };
    let mut events = BTreeSet::from_iter(Demand::of_scenario(space.model()));
    // An event that the searches for the verdicts have seen needs no further example. With several
    // choices of down nodes, the counts are sums and do not show that each choice has the event.
    if down_choices <= 1 {
        events.retain(|event| !was_seen(*event));
    }
    events
}

/// Returns how many steps `coverage` has of the kind that `event` needs. Returns `None` if no steps
/// at all were counted, or if the event needs no particular kind of step.
fn steps_for(coverage: &Coverage, event: Demand) -> Option<u64> {
    if coverage.all().steps == 0 {
        return None;
    }
    let kind = event.kind()?;
    Some(coverage.of(kind as u8).steps)
}

/// Returns the scenario of `space` with fewer things to check. If the space is that of an outcome,
/// the result asks only for that outcome. Otherwise it asks only for `properties`.
fn scenario_asking_only(space: &SearchSpace, properties: &[Property]) -> Scenario {
    let mut scenario = space.scenario().clone();
    let outcome = sought_line(space.scenario());
    let is_expected_to_happen = true;
    scenario.set_outcomes(outcome.map(|line| (line.clone(), is_expected_to_happen)));
    scenario.expect.clear();
    if outcome.is_none() {
        let no_expected_verdict = None;
        scenario.expect.extend(properties.iter().map(|property| (*property, no_expected_verdict)));
    }
    scenario.reaches.clear();
    scenario
}

/// Whether the verdict `changed` has no run, and covers at least the runs with missed heartbeats
/// that the verdict `original` covers.
fn holds_as_widely(changed: &Finding, original: &Finding) -> bool {
    // The pairs are compared from the left: to cover all runs with missed heartbeats beats any
    // bound on delays, and a higher bound beats a lower one.
    let coverage =
        |finding: &Finding| (finding.covers_heartbeats, finding.delays_in(Gap::Heartbeats));
    changed.status.has_no_run() && coverage(changed) >= coverage(original)
}

/// Whether `finding` is about a built-in property or an outcome that was sought in `space`.
fn is_flagged_in(finding: &Finding, space: &Arc<SearchSpace>) -> bool {
    finding.goal.has_flag() && Arc::ptr_eq(&finding.space, space)
}

fn flagged<'r>(report: &'r Report, space: &Arc<SearchSpace>) -> impl Iterator<Item = &'r Finding> {
    report.findings.iter().filter(move |finding| is_flagged_in(finding, space))
}

/// Returns the built-in properties of `space` that hold, or its outcome if that never happens.
fn holding<'r>(report: &'r Report, space: &Arc<SearchSpace>) -> impl Iterator<Item = &'r Finding> {
    flagged(report, space).filter(|finding| finding.status.has_no_run())
}

/// Returns the finding of `report` in `space` that has the same goal as `changed`, which is from a
/// check of a changed scenario.
fn original_of<'r>(
    changed: &Finding,
    report: &'r mut Report,
    space: &Arc<SearchSpace>,
) -> Option<&'r mut Finding> {
    let mut own = report.findings.iter_mut().filter(|finding| is_flagged_in(finding, space));
    own.find(|finding| finding.goal.flag() == changed.goal.flag())
}

/// Returns the number of states that the searches for the verdicts of `space` have visited.
fn states_for_verdicts(report: &Report, space: &SearchSpace) -> u64 {
    let passes = match space.sought() {
        Some(_) => report.passes_in(space),
        None => report.main().into_iter().chain(report.history()).collect(),
    };
    passes.iter().map(|search| search.progress.unique).sum()
}

/// Adds a follow-up search to the list of searches in `report`, unless it has visited no state.
/// `kind` is the name of the search, and `end` says why it has ended.
fn list_search(
    report: &mut Report,
    kind: &'static str,
    states: u64,
    end: &'static str,
    began: Instant,
) {
    let elapsed = began.elapsed();
    if states > 0 {
        let summary = Searched { kind, row: kind, states, end, elapsed, ..Searched::default() };
        report.searches.push(summary);
    }
}
