//! Builds the lines above a run in the Explorer and in the web page. They use the same words as
//! `dynamo check`.

use super::conclusion::Conclusion;
use crate::check::monitor::{broken_in, outcomes_of};
use crate::check::planning::goal::Goal;
use crate::check::{Report, Status};
use crate::cluster_model::internal::{actions_after_setup, labelled, model_like};
use crate::cluster_model::numbers::counted;
use crate::scenario::internal::{OPEN, brief_line};
use crate::scenario::{Scenario, Sought};
use crate::trace::{Trace, varied_model_for};
use std::collections::BTreeSet;

/// The property that a run refutes, or the outcome that it has, with the cause.
pub struct Caption {
    /// See [`Conclusion::answer`].
    pub answer: String,
    /// See [`Conclusion::cause`].
    pub cause: String,
    /// The steps of the cause, counted from 1, each with its action.
    pub steps: Vec<(usize, String)>,
}

impl Caption {
    /// Describes the goal that `run` meets, or returns `None` if it meets none.
    ///
    /// If it meets several, the line of `[outcomes]` with the index `line` comes first. Next comes
    /// the property that the run refutes, and then an outcome that should never happen.
    pub fn of(run: &Trace, line: Option<usize>) -> Option<Caption> {
        let conclusion = conclusion(run, line)?;
        let explanation = conclusion.explanation()?;
        let numbers = explanation.steps().into_iter().map(|it| it.min(run.steps.len()));
        let steps = BTreeSet::from_iter(numbers).into_iter().filter_map(|number| {
            Some((number, labelled(&run.model, &run.words(&run.steps[number.checked_sub(1)?]))))
        });
        Some(Caption {
            answer: labelled(&run.model, &conclusion.answer()),
            cause: labelled(&run.model, &explanation.text()),
            steps: steps.collect(),
        })
    }
}

/// Selects the goal as [`Caption::of`] describes, and returns the conclusion on it.
fn conclusion(run: &Trace, line: Option<usize>) -> Option<Conclusion> {
    let (scenario, met) = (run.model.scenario(), outcomes_of(run));
    let claims = scenario.outcomes();
    let lines = (0..claims.len()).filter(|it| met.iter().any(|one| one.name == claims[*it].name));
    let best = lines.min_by_key(|it| (Some(*it) != line, claims[*it].is_possible));
    let (goal, status, model, run) = match best.filter(|_| best == line || !run.refutes()) {
        Some(line) => {
            let model = model_like(&run.model, &scenario.clone().seeking(Sought::Line(line)));
            (Goal::Outcome(Sought::Line(line)), Status::Reached, model.ok()?, run.clone())
        }
        None => {
            let run = counterexample(run)?;
            (Goal::Violation(run.property?), Status::Refuted, run.model.clone(), run)
        }
    };
    let report = Report::of(&model, [None, None], Vec::new(), Vec::new());
    Some(report.conclude(goal, status, Some(run)))
}

/// Returns `run` as a counterexample to a property that is false at its end. In the Explorer, a
/// user can change the steps of a run, so it may now break another property than the recorded one.
fn counterexample(run: &Trace) -> Option<Trace> {
    if run.refutes() {
        return Some(run.clone());
    }
    let property = Some(*broken_in(run, run.steps.len()).first()?);
    let model =
        varied_model_for(run.model.scenario(), run.model.variant().clone(), property).ok()?;
    Some(Trace::new(&model, property, &actions_after_setup(run)))
}

/// Describes the cluster in one line, such as `3 nodes, N=3 R=1 W=2, strict quorum`.
pub fn settings_line(scenario: &Scenario) -> String {
    let nodes = counted(scenario.cluster.nodes.into(), "node");
    brief_line(&scenario.cluster, &nodes) + &scenario.placement.unusual()
}

impl Conclusion {
    /// The index of the goal in `[outcomes]`.
    pub fn outcome_line(&self) -> Option<usize> {
        if let Goal::Outcome(Sought::Line(line)) = self.goal { Some(line) } else { None }
    }

    /// Whether `scenario` only asks about this goal, and expects no particular verdict.
    pub fn is_question_of(&self, scenario: &Scenario) -> bool {
        let claim = self.outcome_line().and_then(|it| scenario.outcomes().get(it));
        claim.is_some_and(|it| it.expected() == OPEN)
            || self.property().is_some_and(|it| scenario.expect.contains(&(it, None)))
    }
}
