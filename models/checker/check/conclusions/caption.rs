//! Builds the lines that the Explorer and the web page show above a run (a sequence of steps). They
//! use the same words as `dynamo check`.
//!
//! `Caption` says which property the run violates or which outcome it has, and why. `settings_line`
//! describes the cluster. Two methods of `Conclusion` relate a verdict to the scenario's file.

use super::conclusion::Conclusion;
use crate::check::monitor::{broken_in, outcomes_of};
use crate::check::planning::goal::Goal;
use crate::check::{Report, Status};
use crate::cluster_model::model_like;
use crate::cluster_model::numbers::counted;
use crate::scenario::{OPEN, brief_line};
use crate::scenario::{Scenario, Sought};
use crate::trace::{Trace, varied_model_for};
use std::collections::BTreeSet;

/// Says which property a run (a sequence of steps) violates, or which line of `[outcomes]` it makes
/// true, and explains the cause.
pub struct Caption {
    /// The verdict as a sentence. See [`Conclusion::answer`].
    pub answer: String,
    /// The explanation of how the steps lead to the verdict. See [`Conclusion::cause`].
    pub cause: String,
    /// The steps that matter for the cause: the number of each, counted from 1, and its
    /// description.
    pub steps: Vec<(usize, String)>,
}

impl Caption {
    /// Describes the property that `run` violates, or the line of `[outcomes]` that it makes true.
    /// Returns `None` if there is neither.
    ///
    /// If there are several, the line of `[outcomes]` with the index `preferred_line` comes first.
    /// Next comes the property that `run` was recorded to refute, and then an outcome that should
    /// never happen. Other outcomes follow, and other violated properties come last.
    pub fn of(run: &Trace, preferred_line: Option<usize>) -> Option<Caption> {
        let conclusion = conclusion_to_show(run, preferred_line)?;
        let explanation = conclusion.explanation()?;
        // An explanation refers to the final state by the number after the last step. Show the last
        // step in its place. The set removes the duplicate that this may create.
        let last_step = run.steps.len();
        let numbers: BTreeSet<usize> =
            explanation.steps().into_iter().map(|number| number.min(last_step)).collect();
        let mut steps = Vec::new();
        for number in numbers {
            // Steps are counted from 1, so the number 0 names no step.
            if number > 0 {
                let step = &run.steps[number - 1];
                steps.push((number, run.model.labelled(&run.words(step))));
            }
        }
        Some(Caption {
            answer: run.model.labelled(&conclusion.answer()),
            cause: run.model.labelled(&explanation.text()),
            steps,
        })
    }
}

/// Selects an outcome or a violated property of `run`, in the order that [`Caption::of`] describes,
/// and returns the verdict on it.
fn conclusion_to_show(run: &Trace, preferred_line: Option<usize>) -> Option<Conclusion> {
    // If `run` refutes its recorded property, only the preferred outcome takes precedence.
    if let Some(index) = best_outcome_line(run, preferred_line)
        && (Some(index) == preferred_line || !run.refutes())
    {
        let outcome = Sought::Line(index);
        let model = model_like(&run.model, &run.model.scenario().clone().seeking(outcome)).ok()?;
        let report = Report::of(&model);
        return Some(report.conclude(Goal::Outcome(outcome), Status::Reached, Some(run.clone())));
    }
    let violating_run = as_counterexample(run)?;
    let goal = Goal::Violation(violating_run.property?);
    let report = Report::of(&violating_run.model);
    Some(report.conclude(goal, Status::Refuted, Some(violating_run)))
}

/// Returns the index of a line of `[outcomes]` that is true at the end of `run`, if there is one.
/// `preferred_line` comes first, then a line that is claimed never to happen, and then any other.
fn best_outcome_line(run: &Trace, preferred_line: Option<usize>) -> Option<usize> {
    let claims = &run.model.scenario().outcomes;
    let reached = outcomes_of(run);
    let is_reached = |index: usize| reached.iter().any(|claim| claim.name == claims[index].name);
    let reached_lines = (0..claims.len()).filter(|index| is_reached(*index));
    reached_lines.min_by_key(|index| {
        // `false` is less than `true`, so the minimum has `false` in these fields if possible.
        let is_other_line = Some(*index) != preferred_line;
        (is_other_line, claims[*index].is_possible)
    })
}

/// Returns `run` as a counterexample to a property that is false at its end, if there is one. In
/// the Explorer, a user can change the steps of `run`, so it may now break another property than
/// the one that `run.property` records.
fn as_counterexample(run: &Trace) -> Option<Trace> {
    if run.refutes() {
        return Some(run.clone());
    }
    // Replay the same actions in a model that evaluates the first property that is false now.
    let property = *broken_in(run, run.steps.len()).first()?;
    let variant = run.model.variant().clone();
    let model = varied_model_for(run.model.scenario(), variant, Some(property)).ok()?;
    Some(Trace::new(&model, Some(property), &run.actions_after_setup()))
}

/// Describes the cluster in one line, such as `3 nodes, N=3 R=1 W=2, strict quorum`.
pub fn settings_line(scenario: &Scenario) -> String {
    let nodes = counted(scenario.cluster.nodes.into(), "node");
    brief_line(&scenario.cluster, &nodes) + &scenario.placement.unusual()
}

impl Conclusion {
    /// If this verdict is on a line of `[outcomes]`, returns the index of that line.
    pub fn outcome_line(&self) -> Option<usize> {
        if let Goal::Outcome(Sought::Line(line)) = self.goal { Some(line) } else { None }
    }

    /// Whether `scenario` lists this outcome or property as an open question, which means that it
    /// expects no particular verdict.
    pub fn is_question_of(&self, scenario: &Scenario) -> bool {
        if let Some(index) = self.outcome_line() {
            return scenario.outcomes.get(index).is_some_and(|claim| claim.expected() == OPEN);
        }
        let no_expectation = None;
        self.property()
            .is_some_and(|property| scenario.expect.contains(&(property, no_expectation)))
    }
}
