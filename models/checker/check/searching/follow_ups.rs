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
use crate::check::{Deadline, Gap, Method, Report, Verdict};
use crate::clock::Instant;
use crate::cluster_model::internal::{
    Witnesses, begins_alike_anywhere, has_untried_placements, owners_in_words, premises_of,
};
use crate::cluster_model::{Demand, Unmet};
use crate::scenario::internal::{Down, revalidate, sought_line, try_keys_anywhere, widened};
use crate::scenario::{ClientOutcome, FaultMode, Property, Scenario, Sought, Switch, Versioning};
use crate::search::{Coverage, Limits, Progress};
use std::collections::{BTreeMap, BTreeSet};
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

/// The results of the searches of this file.
#[derive(Clone, Debug, Default)]
pub(crate) struct FollowUpResults {
    /// The events that should happen in some run of the scenario, but for which no run was found.
    /// Each comes with the choice of down nodes under which it is missing.
    pub(crate) unmet: Vec<(Down, Unmet)>,
    /// For each property that holds, its verdict if the key has other owners. The map omits a
    /// property if that is not known.
    pub(crate) elsewhere: BTreeMap<Property, Elsewhere>,
    /// For each property that holds: true if it also holds with clocks that disagree, and false if
    /// it is then refuted. The map omits a property if that is not known.
    pub(crate) with_skew: BTreeMap<Property, bool>,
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
    /// Executes all follow-up searches that apply, and adds their results to `report` and to its
    /// reports on outcomes.
    pub(crate) fn complete(&mut self, report: &mut Report) {
        self.witnesses(report);
        // The other searches check a changed scenario from its start. They do not apply if the
        // check continues a saved run, or if the caller does not report what a "holds" leaves out.
        let continues_saved_run = self.query.past.is_some();
        if !continues_saved_run && !self.query.is_brief {
            self.other_owners(report);
            self.skewed_clocks(report);
            self.late_puts(report);
            self.larger_answers(report);
        }
        // Each line of `[outcomes]` has its own report. Complete it if the outcome never happens,
        // and move its list of searches to the main report.
        for line in report.outcomes.iter_mut().filter(|line| line.finding.status.has_no_run()) {
            self.complete(&mut line.search.report);
            report.details.searches.append(&mut line.search.report.details.searches);
        }
    }

    /// Looks for a *witness* of each event without which a "holds" would be vacuous. A witness is
    /// an example run in which the event happens. The events without one are added to `report`.
    fn witnesses(&self, report: &mut Report) {
        // Each choice is a set of nodes that are down from the start, and needs its own witnesses.
        let down_choices = report.placed.choices();
        let coverage = report.coverage();
        let mut wanted = events_to_witness(report, &coverage, down_choices.len());
        let deadline = self.query.deadline;
        let began = Instant::now();
        let has_time_left = || deadline.met().is_none() || began.elapsed() < GRACE;
        let mut search = Witnesses::new(deadline.limits.states, &has_time_left);
        for record in self.query.records() {
            // A known counterexample may already contain a wanted event. If the scenario has a
            // bound on delays, only counterexamples from bounded searches are sure to keep to it.
            if self.query.scenario.delays().is_none() || record.plan.search.delays().is_some() {
                search.known.extend(record.runs.iter().map(|run| &run.actions[..]));
            }
        }
        // If an outcome was ruled out by a property (a lemma), the method in the report is that of
        // the property, and says nothing about the searches for the outcome.
        let has_searched_all_runs = report.details.lemma.is_none()
            && holding_properties(report)
                .any(|property| report.method(property) == Some(Method::Exhaustive));
        let mut end = "complete";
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
                if unmet.is_certain || has_time_left() || report.holding().next().is_some() {
                    report.follow_ups.unmet.push((*down, unmet));
                }
            }
        }
        list_search(report, "witnesses", search.states, end, began);
    }

    /// Checks the properties that hold again, with the key at each other place on the ring. It does
    /// so only if the check itself was cheap. Returns `None` if it has searched nothing.
    fn other_owners(&mut self, report: &mut Report) -> Option<()> {
        let may_try = self.varies_scenario && states_for_verdicts(report) <= CHEAP_STATES;
        // Skip the properties that hold only vacuously, because the reason for that may not apply
        // in another placement.
        let is_meaningful = |property: &Property| report.why_empty(*property).is_none();
        let properties = Vec::from_iter(holding_properties(report).filter(is_meaningful));
        if !may_try || properties.is_empty() || !has_untried_placements(report.model.scenario()) {
            return None;
        }
        let mut scenario = scenario_asking_only(report, &properties);
        try_keys_anywhere(&mut scenario);
        // `whole` is the report for the whole ring.
        let (_, whole) = self.check_changed(report, "other-owners", &scenario, PLACEMENT_STATES)?;
        // Whether that report has all placements. A check omits some if there are too many, or if
        // the scenario's `[past]` or `setup` is impossible in them.
        let has_all = whole.placed.missed == 0 && begins_alike_anywhere(&scenario);
        for property in properties {
            let refuting = whole.details.refuting.iter().find(|(refuted, _)| *refuted == property);
            if let Some((_, model)) = refuting {
                let owners = owners_in_words(model);
                report.follow_ups.elsewhere.insert(property, Elsewhere::Opposite(owners));
            } else if has_all && holds_as_widely(&whole, report, property) {
                report.follow_ups.elsewhere.insert(property, Elsewhere::Same);
            }
        }
        Some(())
    }

    /// Checks the properties that hold again, with clocks that disagree. It does so only if clocks
    /// can decide between two writes. Returns `None` if it has searched nothing.
    fn skewed_clocks(&mut self, report: &mut Report) -> Option<()> {
        let properties = Vec::from_iter(holding_properties(report));
        let relies_on_equal_clocks =
            !properties.is_empty() && assumes_equal_clocks(report.model.scenario());
        if !self.varies_scenario || !relies_on_equal_clocks {
            return None;
        }
        let mut scenario = scenario_asking_only(report, &properties);
        scenario.faults.skewed_clocks = true;
        revalidate(&mut scenario).ok()?;
        let (_, skewed) = self.check_changed(report, "skewed-clocks", &scenario, SKEW_STATES)?;
        let has_all_placements = skewed.placed.missed == 0;
        for judgement in &skewed.judgements {
            let property = judgement.property;
            let is_refuted = matches!(judgement.verdict, Verdict::Refuted(_));
            let still_holds =
                !is_refuted && has_all_placements && holds_as_widely(&skewed, report, property);
            // If the short check has shown neither, the property gets no entry.
            if is_refuted || still_holds {
                report.follow_ups.with_skew.insert(property, still_holds);
            }
        }
        Some(())
    }

    /// If `report` is on an outcome that never happens, looks for that outcome again, with one put
    /// that arrives after its client has given up. Returns `None` if it has no result.
    fn late_puts(&mut self, report: &mut Report) -> Option<()> {
        let original = report.model.scenario();
        let applies = self.varies_scenario
            && assumes_no_late_put(original)
            && sought_line(original).is_some();
        if !applies {
            return None;
        }
        let no_properties: &[Property] = &[];
        let mut scenario = scenario_asking_only(report, no_properties);
        scenario.faults.turn_on(FaultMode::LatePuts);
        revalidate(&mut scenario).ok()?;
        let (query, late) = self.check_changed(report, "late-puts", &scenario, LATE_PUT_STATES)?;
        let (finding, _) = query.outcome(&late.placed, ONLY_LINE).ok()?;
        report.follow_ups.needs_late_put = finding.trace.is_some();
        Some(())
    }

    /// If `report` is on an outcome that never happens, looks for the same answers with further
    /// siblings. A user who asks for `v1` often also means `v1|v2`. Returns `None` if it finds no
    /// such answers.
    fn larger_answers(&mut self, report: &mut Report) -> Option<()> {
        let mut scenario = report.model.scenario().clone();
        let line = sought_line(&scenario)?;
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
        let (query, wider) =
            self.check_changed(report, "larger-answers", &scenario, LARGER_STATES)?;
        let (finding, _) = query.outcome(&wider.placed, ONLY_LINE).ok()?;
        let mut answers = finding.trace?.outcome();
        // Show only the requests for which the user's line gives an exact answer.
        answers.endings.retain(|request, _| line.endings.contains_key(request));
        report.follow_ups.larger = Some(answers);
        Some(())
    }

    /// Checks the changed `scenario` within `budget` states, and lists that check in `report` under
    /// the name `kind`. Returns the finished query and the report of the new check, or `None` if no
    /// model can be built for the scenario.
    fn check_changed<'s>(
        &mut self,
        report: &mut Report,
        kind: &'static str,
        scenario: &'s Scenario,
        budget: u64,
    ) -> Option<(Query<'s>, Report)> {
        let limits_left = self.query.deadline.left();
        let began = Instant::now();
        // The user's limit on states also counts the states that the verdicts have needed.
        let max_states = match limits_left.states {
            Some(user_limit) => budget.min(user_limit.saturating_sub(states_for_verdicts(report))),
            None => budget,
        };
        let limits = Limits { states: Some(max_states), ..limits_left };
        let reductions = Switch::On;
        let mut placed = PlacedModels::of(scenario, report.model.variant(), reductions).ok()?;
        if !scenario.outcomes().is_empty() {
            placed = placed.seeking(ONLY_LINE).ok()?;
        }
        let mut query = Query::new(scenario, Deadline::start(limits));
        // A brief check skips the optional searches that cover all runs with missed heartbeats.
        // The new check needs them only to match an original verdict that covers these runs.
        query.is_brief = report.details.with_all_heartbeats.is_empty();
        query.ask([&placed], Property::ALL);
        // The limit on states does not apply to gap searches, which add missed heartbeats and a
        // restarted node's check of its disk. To keep this check short, the tasks divide a small
        // multiple of the limit between them, as the budget of states for a gap search.
        let states_per_task = GROWTH * max_states / query.tasks.len() as u64;
        for task in &mut query.tasks {
            task.gap_search_states = task.gap_search_states.min(states_per_task);
        }
        // The progress that the caller sees continues from the counts of the original check.
        let earlier_counts =
            report.passes().fold(Progress::default(), |sum, search| sum.and(&search.progress));
        query.answer(&mut |now| (self.progress)(&earlier_counts.and(now)));
        let new_report = query.report(&placed);
        let end = new_report.limited_by().unwrap_or("complete");
        list_search(report, kind, new_report.unique(), end, began);
        Some((query, new_report))
    }
}

/// Returns the events for which an example run must be found, to show that no "holds" of `report`
/// is vacuous. Such events are each kind of fault that the scenario allows, and the precondition of
/// each property that holds, such as a read after a write.
///
/// `coverage` has the counts of steps of the check. `down_choices` is the number of ways to choose
/// the nodes that are down from the start.
fn events_to_witness(
    report: &Report,
    coverage: &Coverage,
    down_choices: usize,
) -> BTreeSet<Demand> {
    let was_seen = |event: Demand| match event {
        Demand::Fault(_) => steps_for(coverage, event).is_some_and(|steps| steps > 0),
        _ => report.reached().any(|mechanism| Some(mechanism) == event.mechanism()),
    };
    let mut events = BTreeSet::from_iter(Demand::of_scenario(&report.model));
    // An event that the searches for the verdicts have seen needs no further example. With several
    // choices of down nodes, the counts are sums and do not show that each choice has the event.
    if down_choices <= 1 {
        events.retain(|event| !was_seen(*event));
    }
    for property in holding_properties(report) {
        events.extend(premises_of(&report.model, property));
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

/// Returns the scenario of `report` with fewer things to check. If the report is on an outcome, the
/// result asks only for that outcome. Otherwise it asks only for `properties`.
fn scenario_asking_only(report: &Report, properties: &[Property]) -> Scenario {
    let mut scenario = report.model.scenario().clone();
    let outcome = sought_line(&scenario);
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

/// Whether `property` holds in the report `changed`, and that verdict covers at least the runs with
/// missed heartbeats that the verdict in `original` covers.
fn holds_as_widely(changed: &Report, original: &Report, property: Property) -> bool {
    // The pairs are compared from the left: to cover all runs with missed heartbeats beats any
    // bound on delays, and a higher bound beats a lower one.
    let heartbeat_coverage = |report: &Report| {
        let covers_all_runs = !report.leaves_open(Gap::Heartbeats, property);
        let delay_bound = report.delays_in(Gap::Heartbeats, property);
        (covers_all_runs, delay_bound)
    };
    changed.holds(property) && heartbeat_coverage(changed) >= heartbeat_coverage(original)
}

/// Returns the properties whose verdict in `report` is "holds".
fn holding_properties(report: &Report) -> impl Iterator<Item = Property> {
    let properties = report.judgements.iter().map(|judgement| judgement.property);
    properties.filter(|property| report.holds(*property))
}

/// Returns the number of states that the searches for the verdicts have visited.
fn states_for_verdicts(report: &Report) -> u64 {
    report.main.iter().chain(&report.history).map(|search| search.progress.unique).sum()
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
        report.details.searches.push(summary);
    }
}
