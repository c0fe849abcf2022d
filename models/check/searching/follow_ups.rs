//! Short searches that run after the verdicts are known. They never change a verdict, but may add a
//! remark to it:
//!
//! - Does each fault and mechanism of the scenario happen in some run? If not, a "holds" is empty.
//! - Does the verdict change if the key has other owners, if clocks disagree, or if a put arrives late?
//! - If an outcome never happens, does it happen with further siblings in the answers?
//!
//! Each of these searches has a small budget within the user's limits, and is listed in the report.
//! As in any check, their gap searches count towards no limit.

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
use crate::search::{Limits, Progress};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The other placements are tried only after a check of at most this many states.
const CHEAP_STATES: u64 = 50_000;
/// The budget of the search with other owners, for all placements together.
const PLACEMENT_STATES: u64 = 300_000;
const SKEW_STATES: u64 = 60_000;
const LATE_PUT_STATES: u64 = 60_000;
const LARGER_STATES: u64 = 100_000;
/// The time for witnesses after a check's deadline. Most take milliseconds.
const GRACE: Duration = Duration::from_millis(300);

/// What the verdict would be in the placements that the scenario does not try.
#[derive(Clone, Debug)]
pub(crate) enum Elsewhere {
    /// The verdict is the same in all of them.
    Same,
    /// A run meets the goal if the key has the owners that this text names.
    Opposite(String),
}

/// The results of the searches of this file.
#[derive(Clone, Debug, Default)]
pub(crate) struct FollowUpResults {
    /// The events that should happen in some run of the scenario, but for which no run was found.
    /// Each comes with the choice of down nodes under which it is missing.
    pub(crate) unmet: Vec<(Down, Unmet)>,
    pub(crate) elsewhere: BTreeMap<Property, Elsewhere>,
    /// For each goal without a run: true if it has none with skewed clocks either, and false if it
    /// has one. The map omits a goal if that is not known.
    pub(crate) with_skew: BTreeMap<Property, bool>,
    /// Whether an outcome without a run has one if a put arrives late.
    pub(crate) needs_late_put: bool,
    /// For an outcome that never happens: answers that do happen, and differ from it only by
    /// further siblings.
    pub(crate) larger: Option<ClientOutcome>,
}

/// Runs the searches of this file for a finished query.
pub(crate) struct FollowUp<'a> {
    pub(crate) query: &'a Query<'a>,
    /// Whether to try other owners, skewed clocks and late puts.
    pub(crate) varies_scenario: bool,
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
}

impl FollowUp<'_> {
    /// Runs all searches that apply, and adds their results to `report` and to its reports on
    /// outcomes.
    pub(crate) fn complete(&mut self, report: &mut Report) {
        self.witnesses(report);
        if self.query.past.is_none() && !self.query.is_brief {
            self.other_owners(report);
            self.skewed_clocks(report);
            self.late_puts(report);
            self.larger_answers(report);
        }
        for line in report.outcomes.iter_mut().filter(|line| line.finding.status.has_no_run()) {
            self.complete(&mut line.search.report);
            report.details.searches.append(&mut line.search.report.details.searches);
        }
    }

    /// Looks for a *witness* of each event that a "holds" presupposes: a run in which that event
    /// happens. Such events are each kind of fault with a budget, and the premise of each property,
    /// such as a read after a write.
    fn witnesses(&self, report: &mut Report) {
        let choices = report.placed.choices();
        let coverage = Some(report.coverage()).filter(|counts| counts.all().steps > 0);
        let steps = |demand: Demand| Some(coverage?.of(demand.kind()? as u8).steps);
        // The main searches have already seen many of the events, so these need no witness. With
        // several choices of down nodes, the counts are sums and cannot show that for each choice.
        let mut wanted = BTreeSet::from_iter(Demand::of_scenario(&report.model));
        wanted.retain(|demand| match demand {
            _ if choices.len() > 1 => true,
            Demand::Fault(_) => steps(*demand) <= Some(0),
            _ => report.reached().all(|reached| Some(reached) != demand.mechanism()),
        });
        wanted.extend(holding(report).flat_map(|property| premises_of(&report.model, property)));
        let (deadline, began) = (self.query.deadline, Instant::now());
        let goes_on = || deadline.met().is_none() || began.elapsed() < GRACE;
        let mut search = Witnesses::new(deadline.limits.states, &goes_on);
        for record in self.query.records() {
            // The counterexamples that are already known can serve as witnesses. If the scenario
            // has a bound on delays, only those from bounded searches are sure to keep to it.
            if self.query.scenario.delays().is_none() || record.plan.search.delays().is_some() {
                search.known.extend(record.runs.iter().map(|run| &run.actions[..]));
            }
        }
        let is_whole = report.details.lemma.is_none()
            && holding(report).any(|one| report.method(one) == Some(Method::Exhaustive));
        let mut end = "complete";
        for (down, models) in &choices {
            for mut unmet in search.unmet(models, wanted.clone()) {
                if !unmet.is_certain {
                    // The search for this witness has run out of budget. That is slow, so it is not
                    // repeated for the other choices of down nodes.
                    wanted.remove(&unmet.demand);
                    end = "budget";
                }
                unmet.is_certain |= is_whole && steps(unmet.demand) == Some(0);
                // If the time limit has cut the search short, a missing witness means little. It is
                // then reported only if some property holds, because it may make that verdict
                // empty.
                if unmet.is_certain || goes_on() || report.holding().next().is_some() {
                    report.follow_ups.unmet.push((*down, unmet));
                }
            }
        }
        note(report, "witnesses", search.states, end, began);
    }

    /// Checks the properties that hold again, with the key at each other place on the ring. It does
    /// so only if the check itself was cheap.
    fn other_owners(&mut self, report: &mut Report) -> Option<()> {
        let is_cheap = self.varies_scenario && states_for_verdicts(report) <= CHEAP_STATES;
        // Skip empty verdicts. The reason why one is empty may not apply in another placement.
        let asked = Vec::from_iter(holding(report).filter(|one| report.why_empty(*one).is_none()));
        if !is_cheap || asked.is_empty() || !has_untried_placements(report.model.scenario()) {
            return None;
        }
        let mut scenario = asking(report, &asked);
        try_keys_anywhere(&mut scenario);
        let (_, whole) = self.ask(report, "other-owners", &scenario, PLACEMENT_STATES)?;
        let has_all = whole.placed.missed == 0 && begins_alike_anywhere(&scenario);
        for property in asked {
            if let Some((_, model)) = whole.details.refuting.iter().find(|one| one.0 == property) {
                report
                    .follow_ups
                    .elsewhere
                    .insert(property, Elsewhere::Opposite(owners_in_words(model)));
            } else if has_all && holds_as_widely(&whole, report, property) {
                report.follow_ups.elsewhere.insert(property, Elsewhere::Same);
            }
        }
        Some(())
    }

    /// Checks the properties that hold again, with clocks that disagree, if clocks can decide
    /// between two writes.
    fn skewed_clocks(&mut self, report: &mut Report) -> Option<()> {
        let asked = Vec::from_iter(holding(report));
        let is_assumed = !asked.is_empty() && assumes_equal_clocks(report.model.scenario());
        if !self.varies_scenario || !is_assumed {
            return None;
        }
        let mut scenario = asking(report, &asked);
        scenario.faults.skewed_clocks = true;
        revalidate(&mut scenario).ok()?;
        let (_, skewed) = self.ask(report, "skewed-clocks", &scenario, SKEW_STATES)?;
        for one in &skewed.judgements {
            if let Verdict::Refuted(_) = one.verdict {
                report.follow_ups.with_skew.insert(one.property, false);
            } else if skewed.placed.missed == 0 && holds_as_widely(&skewed, report, one.property) {
                report.follow_ups.with_skew.insert(one.property, true);
            }
        }
        Some(())
    }

    /// Looks for an outcome that "never" happens, with one put that arrives after its client has given up.
    fn late_puts(&mut self, report: &mut Report) -> Option<()> {
        let scenario = report.model.scenario();
        if !self.varies_scenario
            || !assumes_no_late_put(scenario)
            || sought_line(scenario).is_none()
        {
            return None;
        }
        let mut scenario = asking(report, &[]);
        scenario.faults.turn_on(FaultMode::LatePuts);
        revalidate(&mut scenario).ok()?;
        let (query, late) = self.ask(report, "late-puts", &scenario, LATE_PUT_STATES)?;
        let (finding, _) = query.outcome(&late.placed, Sought::Line(0)).ok()?;
        report.follow_ups.needs_late_put = finding.trace.is_some();
        Some(())
    }

    /// If an outcome never happens, looks for the same answers with further siblings. A user who
    /// asks for `v1` often also means `v1|v2`.
    fn larger_answers(&mut self, report: &mut Report) -> Option<()> {
        let mut scenario = report.model.scenario().clone();
        let line = sought_line(&scenario)?;
        let is_register = scenario.cluster.versioning == Versioning::LastWriterWins;
        if is_register || scenario.puts().len() < 2 || widened(line) == *line {
            return None;
        }
        scenario.expect.clear();
        scenario.set_outcomes([(widened(line), true)]);
        let (query, wider) = self.ask(report, "larger-answers", &scenario, LARGER_STATES)?;
        let mut answers = query.outcome(&wider.placed, Sought::Line(0)).ok()?.0.trace?.outcome();
        answers.endings.retain(|request, _| line.endings.contains_key(request));
        report.follow_ups.larger = Some(answers);
        Some(())
    }

    /// Checks the changed `scenario` within `budget` states, and lists that check in `report` under
    /// the name `kind`. Returns `None` if the scenario has no model.
    fn ask<'s>(
        &mut self,
        report: &mut Report,
        kind: &'static str,
        scenario: &'s Scenario,
        budget: u64,
    ) -> Option<(Query<'s>, Report)> {
        let (left, began) = (self.query.deadline.left(), Instant::now());
        let most =
            left.states.map_or(budget, |all| all.saturating_sub(states_for_verdicts(report)));
        let limits = Limits { states: Some(most.min(budget)), ..left };
        let mut placed = PlacedModels::of(scenario, report.model.variant(), Switch::On).ok()?;
        if !scenario.outcomes().is_empty() {
            placed = placed.seeking(Sought::Line(0)).ok()?;
        }
        let mut query = Query::new(scenario, Deadline::start(limits));
        query.is_brief = report.details.with_all_heartbeats.is_empty();
        query.ask([&placed], Property::ALL);
        // Gap searches count towards no limit. So each placement gets only a share of a budget for
        // them, or this short check could take long.
        let share = GROWTH * most.min(budget) / query.tasks.len() as u64;
        query
            .tasks
            .iter_mut()
            .for_each(|task| task.gap_search_states = task.gap_search_states.min(share));
        let before =
            report.passes().fold(Progress::default(), |sum, group| sum.and(&group.progress));
        query.answer(&mut |now| (self.progress)(&before.and(now)));
        let answer = query.report(&placed);
        note(report, kind, answer.unique(), answer.limited_by().unwrap_or("complete"), began);
        Some((query, answer))
    }
}

/// Returns the scenario of `report` with fewer questions. If the report is on an outcome, it asks
/// only that outcome. Otherwise it asks only the properties `asked`.
fn asking(report: &Report, asked: &[Property]) -> Scenario {
    let mut scenario = report.model.scenario().clone();
    let line = sought_line(&scenario);
    scenario.set_outcomes(line.map(|line| (line.clone(), true)));
    scenario.expect = asked.iter().filter(|_| line.is_none()).map(|one| (*one, None)).collect();
    scenario.reaches.clear();
    scenario
}

/// Whether `property` holds in the report `other`, and that verdict covers at least the runs with
/// missed heartbeats that the verdict in `own` covers.
fn holds_as_widely(other: &Report, own: &Report, property: Property) -> bool {
    let gap = Gap::Heartbeats;
    let extent = |of: &Report| (!of.leaves_open(gap, property), of.delays_in(gap, property));
    other.holds(property) && extent(other) >= extent(own)
}

fn holding(report: &Report) -> impl Iterator<Item = Property> {
    report.judgements.iter().map(|one| one.property).filter(|property| report.holds(*property))
}

/// Returns the number of states that the searches for the verdicts have visited.
fn states_for_verdicts(report: &Report) -> u64 {
    report.main.iter().chain(&report.history).map(|group| group.progress.unique).sum()
}

/// Adds a summary of one of these searches to the list in `report`, unless it has visited no state.
fn note(report: &mut Report, kind: &'static str, states: u64, end: &'static str, began: Instant) {
    let elapsed = began.elapsed();
    let record = Searched { kind, row: kind, states, end, elapsed, ..Searched::default() };
    report.details.searches.extend((states > 0).then_some(record));
}
