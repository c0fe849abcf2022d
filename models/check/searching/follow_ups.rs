//! The short searches that follow the verdicts, and change only their words: for witnesses, for other
//! owners of the key, for skewed clocks, for late puts, and for larger answers. Each has a record, and a budget within the caller's limits.
//! As in any check, their extra searches count towards no limit, and the record omits those states.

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
/// The budget for all placements together.
const PLACEMENT_STATES: u64 = 300_000;
const SKEW_STATES: u64 = 60_000;
const LATE_PUT_STATES: u64 = 60_000;
const LARGER_STATES: u64 = 100_000;
/// The time for witnesses after a check's deadline. Most take milliseconds.
const GRACE: Duration = Duration::from_millis(300);

/// The verdict in the placements that the scenario does not try.
#[derive(Clone, Debug)]
pub(crate) enum Elsewhere {
    Same,
    /// With these owners, a run meets the goal.
    Opposite(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct FollowUpResults {
    /// The demands without a witness, each with the choice of `down` that lacks it.
    pub(crate) unmet: Vec<(Down, Unmet)>,
    pub(crate) elsewhere: BTreeMap<Property, Elsewhere>,
    /// Whether a goal still has no run with skewed clocks, if that is known.
    pub(crate) with_skew: BTreeMap<Property, bool>,
    /// Whether an outcome without a run has one if a put arrives late.
    pub(crate) needs_late_put: bool,
    /// Answers that differ from those of a "never" only by further siblings, and that do happen.
    pub(crate) larger: Option<ClientOutcome>,
}

pub(crate) struct FollowUp<'a> {
    pub(crate) query: &'a Query<'a>,
    /// Whether to try other owners, skewed clocks and late puts.
    pub(crate) varies_scenario: bool,
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
}

impl FollowUp<'_> {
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

    fn witnesses(&self, report: &mut Report) {
        let choices = report.placed.choices();
        let coverage = Some(report.coverage()).filter(|counts| counts.all().steps > 0);
        let steps = |demand: Demand| Some(coverage?.of(demand.kind()? as u8).steps);
        // The counts of the check are sums over all choices.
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
            // Any other run may exceed the scenario's bound.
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
                    // Such a search takes long, and one such choice is enough.
                    wanted.remove(&unmet.demand);
                    end = "budget";
                }
                unmet.is_certain |= is_whole && steps(unmet.demand) == Some(0);
                // After the deadline, a doubt is worth telling only beside a "holds".
                if unmet.is_certain || goes_on() || report.holding().next().is_some() {
                    report.follow_ups.unmet.push((*down, unmet));
                }
            }
        }
        note(report, "witnesses", search.states, end, began);
    }

    fn other_owners(&mut self, report: &mut Report) -> Option<()> {
        let is_cheap = self.varies_scenario && states_for_verdicts(report) <= CHEAP_STATES;
        // The reason for an empty verdict is that of one placement.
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

    /// Runs the loop on `scenario`, which has properties or one outcome.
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
        // No limit counts the extra searches, so the placements share a budget for them.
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

/// The scenario of `report` with only its outcome, or else with only the properties `asked`.
fn asking(report: &Report, asked: &[Property]) -> Scenario {
    let mut scenario = report.model.scenario().clone();
    let line = sought_line(&scenario);
    scenario.set_outcomes(line.map(|line| (line.clone(), true)));
    scenario.expect = asked.iter().filter(|_| line.is_none()).map(|one| (*one, None)).collect();
    scenario.reaches.clear();
    scenario
}

/// Whether `property` holds in `other`, with at least the missed heartbeats that `own` covers.
fn holds_as_widely(other: &Report, own: &Report, property: Property) -> bool {
    let gap = Gap::Heartbeats;
    let extent = |of: &Report| (!of.leaves_open(gap, property), of.delays_in(gap, property));
    other.holds(property) && extent(other) >= extent(own)
}

fn holding(report: &Report) -> impl Iterator<Item = Property> {
    report.judgements.iter().map(|one| one.property).filter(|property| report.holds(*property))
}

fn states_for_verdicts(report: &Report) -> u64 {
    report.main.iter().chain(&report.history).map(|group| group.progress.unique).sum()
}

fn note(report: &mut Report, kind: &'static str, states: u64, end: &'static str, began: Instant) {
    let elapsed = began.elapsed();
    let record = Searched { kind, row: kind, states, end, elapsed, ..Searched::default() };
    report.details.searches.extend((states > 0).then_some(record));
}
