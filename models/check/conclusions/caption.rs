//! The lines above a run in the Explorer and in the web page. They have the words of `dynamo check`.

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
    /// Prefers the line `line` of `[outcomes]`, then the run's property, then an outcome that should
    /// never happen. `None` if the run meets no goal of its scenario.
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

/// A user's own steps may break another property than the one that the run was recorded for.
fn counterexample(run: &Trace) -> Option<Trace> {
    if run.refutes() {
        return Some(run.clone());
    }
    let property = Some(*broken_in(run, run.steps.len()).first()?);
    let model =
        varied_model_for(run.model.scenario(), run.model.variant().clone(), property).ok()?;
    Some(Trace::new(&model, property, &actions_after_setup(run)))
}

/// Such as `3 nodes, N=3 R=1 W=2, strict quorum`.
pub fn settings_line(scenario: &Scenario) -> String {
    let nodes = counted(scenario.cluster.nodes.into(), "node");
    brief_line(&scenario.cluster, &nodes) + &scenario.placement.unusual()
}

impl Conclusion {
    /// The index of the goal in `[outcomes]`.
    pub fn outcome_line(&self) -> Option<usize> {
        if let Goal::Outcome(Sought::Line(line)) = self.goal { Some(line) } else { None }
    }

    /// Whether `scenario` has `"?"` for the goal.
    pub fn is_question_of(&self, scenario: &Scenario) -> bool {
        let claim = self.outcome_line().and_then(|it| scenario.outcomes().get(it));
        claim.is_some_and(|it| it.expected() == OPEN)
            || self.property().is_some_and(|it| scenario.expect.contains(&(it, None)))
    }
}
