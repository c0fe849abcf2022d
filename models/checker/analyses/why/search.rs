//! Checks the *neighbours* of a scenario: its variants with one change each. The checks run in
//! rounds with a growing state limit, so every neighbour gets a short check before any gets a long
//! one.

use super::idle::IdleChoices;
use super::neighbours::{remedies, risks, wrong_choices};
use super::{Reason, Reasons, open_choices};
use crate::check::Conclusion;
use crate::check::planning::budgets::{
    BOUND_SHARE, FIRST_BUDGET, GROWTH, QUICK_BUDGET, QUICK_EFFORT, SHORT_TRY_SHARE, effort,
};
use crate::check::{Check, Deadline, Report, Status};
use crate::cluster_model::Variant;
use crate::scenario::{Choice, Scenario};
use crate::search::{Limits, Progress};
use std::num::NonZero;
use std::sync::Arc;

pub(super) struct Search<'a> {
    report: &'a Report,
    goals: Vec<Reasons>,
    deadline: Deadline,
    progress: &'a mut dyn FnMut(&Progress) -> bool,
    is_stopped: bool,
    effort: u64,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        report: &'a Report,
        limits: Limits,
        progress: &'a mut dyn FnMut(&Progress) -> bool,
    ) -> Search<'a> {
        let findings = report.properties().iter().chain(report.outcomes());
        let verdicts = findings.map(|finding| report.conclusion(finding));
        let goals = verdicts.map(|it| untried(report.model.scenario(), it)).collect();
        let deadline = Deadline::start(limits);
        Search { report, goals, deadline, progress, is_stopped: false, effort: 0 }
    }

    pub(super) fn run(mut self, found: &mut dyn FnMut(&Reason)) -> Vec<Reasons> {
        let most = self.deadline.limits.states;
        let last = most.unwrap_or(QUICK_BUDGET);
        let choices = open_choices(&self.goals);
        self.skip_idle_choices(most.unwrap_or(FIRST_BUDGET));
        let mut states = FIRST_BUDGET.min(last);
        loop {
            for choice in &choices {
                if most.is_none() && states > FIRST_BUDGET && self.effort >= QUICK_EFFORT {
                    return self.goals;
                }
                self.try_choice(choice, states, found);
            }
            if states == last {
                return self.goals;
            }
            states = states.saturating_mul(GROWTH).min(last);
        }
    }

    fn skip_idle_choices(&mut self, states: u64) -> Option<()> {
        let scenario = self.report.model.scenario();
        let idle = Arc::new(IdleChoices::new(&self.report.model, &wrong_choices(scenario)));
        let watcher = idle.clone();
        let mut variant = Variant::new(move |node, input| watcher.handle(node, &input))
            .around(self.report.model.variant().protocol.clone());
        if self.report.model.variant().is_shipped() {
            variant = variant.only_watching();
        }
        // Use one thread, so that a search that stops at its limit always sees the same steps.
        // Otherwise the set of skipped choices could differ from run to run.
        let limits = Limits { threads: NonZero::new(1), ..self.limits(states) };
        let holds = |it: &Reasons| it.verdict.status.has_no_run();
        let asked = self.asking(scenario, holds)?;
        let mut check = Check::new(&asked).limits(limits);
        (check.variant, check.brief_states) = (variant, Some(states / BOUND_SHARE));
        let report = self.run_check(check)?;
        let idle = idle.all();
        for goal in &mut self.goals {
            goal.skipped = goal.unknown.extract_if(.., |it| idle.contains(it)).collect();
            goal.has_seen_all_steps = status_in(&report, goal).has_no_run();
        }
        Some(())
    }

    /// Checks the scenario with the change `choice` applied, with a limit of `states` states. It
    /// checks only the verdicts (`goals`) on which the effect of `choice` is still unknown, and
    /// records for each whether the change reverses it. Returns `None` if there is no such verdict,
    /// if the changed scenario cannot run, or if the search has to stop.
    fn try_choice(
        &mut self,
        choice: &Choice,
        states: u64,
        found: &mut dyn FnMut(&Reason),
    ) -> Option<()> {
        let scenario = self.report.model.scenario();
        let is_open = |it: &Reasons| it.unknown.contains(choice);
        let brief_states = Some(states / BOUND_SHARE);
        let brief = self.check_neighbour(choice, is_open, states, brief_states)?;
        // The check above (`brief`) gives only a small state limit to the extra searches, such as
        // the one that adds missed heartbeats. That is enough if it finds a run. But to claim that
        // the choice prevents the original run (is a remedy), check again with the limits of an
        // ordinary check.
        let is_remedy =
            |it: &Reasons| it.verdict.run.is_some() && status_in(&brief, it).has_no_run();
        let whole = self.check_neighbour(choice, is_remedy, states, None);
        for goal in self.goals.iter_mut().filter(|it| is_open(it)) {
            let report = if is_remedy(goal) { whole.as_ref()? } else { &brief };
            let caveats = match status_in(report, goal) {
                Status::Inconclusive => continue,
                status if status == goal.verdict.status => {
                    goal.same.push(choice.clone());
                    vec![newly_empty(report, goal)]
                }
                _ if only_empties(self.report, report, goal) => vec![newly_empty(report, goal)],
                _ => {
                    let verdict = verdict_on(report, &goal.goal)?;
                    let after = (report.model.scenario(), &verdict);
                    let reason = Reason::new(choice, (scenario, &goal.verdict), after);
                    found(&reason);
                    goal.found.push(reason);
                    let gaps = report.bounded_parts().filter(|_| verdict.run.is_none());
                    vec![verdict.about_siblings(), verdict.placement, gaps]
                }
            };
            for caveat in caveats.into_iter().flatten() {
                goal.caveats.entry(caveat).or_default().push(choice.clone());
            }
            goal.unknown.retain(|it| it != choice);
        }
        Some(())
    }

    fn check_neighbour(
        &mut self,
        choice: &Choice,
        wanted: impl Fn(&Reasons) -> bool,
        states: u64,
        brief_states: Option<u64>,
    ) -> Option<Report> {
        let model = &self.report.model;
        let neighbour = choice.applied_to(&self.asking(model.scenario(), wanted)?).ok()?;
        let mut check = Check::new(&neighbour).limits(self.limits(states));
        (check.variant, check.brief_states) = (model.variant().clone(), brief_states);
        // A check begins with a short attempt on the full model. That attempt rarely decides a
        // neighbour, but would take most of the time of a brief check. So give it fewer states.
        if brief_states.is_some() {
            check.short_try_share = GROWTH * SHORT_TRY_SHARE;
        }
        self.run_check(check)
    }

    /// Returns a copy of `scenario` that checks only the properties and outcomes for which `wanted`
    /// is true. Returns `None` if there are none.
    fn asking(&self, scenario: &Scenario, wanted: impl Fn(&Reasons) -> bool) -> Option<Scenario> {
        let goals = self.goals.iter().filter(|goal| wanted(goal));
        let verdicts = Vec::from_iter(goals.map(|goal| &goal.verdict));
        (!verdicts.is_empty()).then(|| asking_only(scenario, &verdicts))
    }

    fn limits(&self, states: u64) -> Limits {
        Limits { states: Some(states), ..self.deadline.left() }
    }

    /// Runs `check`, and adds the work to `self.effort`. Returns `None` if the deadline has passed,
    /// if the user has stopped the search, or if the scenario's setup steps cannot run.
    fn run_check<'b>(&'b mut self, check: Check<'b>) -> Option<Report> {
        if self.is_stopped || self.deadline.met().is_some() {
            return None;
        }
        let check = check.progress(|now| {
            self.is_stopped |= !(self.progress)(now);
            !self.is_stopped
        });
        let report = check.run().ok()?;
        self.effort += effort(report.searches().iter().map(|it| it.states + it.probes).sum());
        Some(report)
    }
}

fn asking_only(scenario: &Scenario, verdicts: &[&Conclusion]) -> Scenario {
    let expect = verdicts.iter().filter_map(|verdict| Some((verdict.property()?, None))).collect();
    let mut asked = Scenario { expect, reaches: Vec::new(), ..scenario.clone() };
    let is_asked = |name: &str| verdicts.iter().any(|verdict| verdict.name == name);
    let lines = scenario.outcomes.iter().filter(|line| is_asked(&line.name));
    asked.set_outcomes(lines.map(|line| (line.outcome.clone(), true)));
    asked
}

/// Creates the initial `Reasons` for `verdict`. All changes (choices) that `--why` will try start
/// in the list `unknown`. The list omits the changes that would make the scenario invalid for this
/// property or outcome.
fn untried(scenario: &Scenario, verdict: Conclusion) -> Reasons {
    let mut unknown = match verdict.status {
        Status::Inconclusive => Vec::new(),
        status if status.has_no_run() => risks(scenario),
        _ => remedies(scenario),
    };
    let asked = asking_only(scenario, &[&verdict]);
    unknown.retain(|choice| choice.applied_to(&asked).is_ok());
    let (goal, (found, same, caveats, skipped)) = (verdict.name.clone(), Default::default());
    Reasons { goal, found, same, caveats, unknown, skipped, has_seen_all_steps: false, verdict }
}

fn status_in(report: &Report, goal: &Reasons) -> Status {
    report.finding(&goal.goal).map_or(Status::Inconclusive, |it| it.status)
}

/// Returns a caveat if the verdict on `goal` is *empty* in `report`, the check of a changed
/// scenario, but not in the original scenario. An empty verdict is vacuous: it holds only because
/// nothing could break it.
fn newly_empty(report: &Report, goal: &Reasons) -> Option<String> {
    if goal.verdict.empty.is_some() {
        return None;
    }
    Some(format!("The verdict is empty: {}.", why_empty(report, goal)?))
}

fn why_empty(report: &Report, goal: &Reasons) -> Option<String> {
    report.asked().find(|finding| finding.name == goal.goal)?.why_empty()
}

/// Whether a change only seems to be a remedy, because it makes the verdict vacuous (*empty*).
/// `own` is the report of the original scenario, and `neighbour` that of the changed one. A reason
/// for emptiness does not count if it was also true of the original run, because it then cannot be
/// what prevents that run.
fn only_empties(own: &Report, neighbour: &Report, goal: &Reasons) -> bool {
    let (Some(run), Some(why)) = (&goal.verdict.run, why_empty(neighbour, goal)) else {
        return false;
    };
    let mut known = own.never_happens();
    if !run.has_concurrent_puts() {
        known.extend(own.space.lack_of_overlap(goal.verdict.goal.flag()));
    }
    why != known.join("; ")
}

/// Returns the conclusion of `report` on the property or outcome named `goal`. It builds only this
/// one conclusion, because the caveats of each conclusion need further searches.
fn verdict_on(report: &Report, goal: &str) -> Option<Conclusion> {
    report.asked().find(|finding| finding.name == goal).map(|finding| report.conclusion(finding))
}
