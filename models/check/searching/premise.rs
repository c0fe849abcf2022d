//! Reports violations of three properties that searches check at each step, even if the scenario does
//! not list them. `only-merges` says that a node never drops data from a copy; pruning messages is
//! sound only if that is true. `refines` says that the protocol code follows the proved model; the
//! theorems in `models/proofs/` apply to the code only if that is true. `no-false-failure` says that
//! a refused put has no effect; the client library sends such a put again.

use crate::check::planning::goal::Goal;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::Record;
use crate::check::{Method, Report};
use crate::cluster_model::DEVIATED;
use crate::cluster_model::internal::{
    FALSE_REFUSAL, judging_only_refusals, may_refuse_falsely, uncompared,
};
use crate::guarantees::proved::theorems_for;
use crate::scenario::Property;
use crate::search::Space;
use crate::trace::varied_model_for;
pub use dynamo_proofs::refinement::Outside;
use std::fmt;

/// Whether the protocol code refines the abstract model that the proofs use. It does if that model
/// allows every step that the check explored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refinement {
    /// The proved model allows every step of the scenario.
    Holds,
    /// The proved model does not allow some explored step. The report has a verdict for `refines`.
    Refuted,
    /// The proved model does not describe the scenario.
    Outside(Outside),
    /// Refinement was not checked, because the nodes run a deliberate bug or a user's variant of
    /// the protocol. Such nodes are expected to differ from the proved model.
    OtherProtocol,
    /// The proved model allows the steps that led to this many states. The scenario has other
    /// steps, because no search of the full model came to its end.
    Partial(u64),
    /// No search has taken a step.
    NotChecked,
}

impl Report {
    /// Returns whether the abstract model of the proofs (`docs/proofs.md`) allows all explored
    /// steps.
    pub fn refinement(&self) -> Refinement {
        let is_complete = |&(property, method): &(Property, Method)| {
            let is_watched = property == Property::Refines || self.model.watches_refinement();
            is_watched && method == Method::Exhaustive && self.holds(property)
        };
        match (uncompared(self.model.scenario()), self.finding(Property::Refines.name())) {
            (_, Some(asked)) if asked.trace.is_some() => Refinement::Refuted,
            _ if self.marks().has(DEVIATED) => Refinement::Refuted,
            (Some(outside), _) => Refinement::Outside(outside),
            (_, None) if !self.model.watches_refinement() => Refinement::OtherProtocol,
            _ if self.methods.iter().any(is_complete) => Refinement::Holds,
            (_, None) if self.passes().any(|group| group.progress.unique > 1) => {
                Refinement::Partial(self.unique())
            }
            _ if self.method(Property::Refines) == Some(Method::Bounded) => {
                Refinement::Partial(self.unique())
            }
            _ => Refinement::NotChecked,
        }
    }
}

impl Query<'_> {
    /// Returns the number of steps in which the finished searches have compared the shipped code
    /// with the proved model. Returns `None` if no step was compared, or if anything shows that the
    /// theorems do not apply to this code.
    pub(crate) fn followed_steps(&self) -> Option<u64> {
        let mut steps = 0;
        for task in &self.tasks {
            if !task.model.variant().is_shipped() || self.contradicts_the_proof(task) {
                return None;
            }
            let compares = |it: &&Record| {
                let is_asked = it.asked.contains(&Goal::Violation(Property::Refines));
                // The steps of an abstraction do not count, because many of them run no protocol
                // code.
                !it.plan.search.is_abstract() && (is_asked || task.model.watches_refinement())
            };
            let taken = |it: &Record| it.counts.progress.generated;
            steps += task.counted().filter(compares).map(taken).sum::<u64>();
        }
        (steps > 0).then_some(steps)
    }

    fn contradicts_the_proof(&self, task: &Task) -> bool {
        let is_forbidden = |goal| match goal {
            Goal::Violation(Property::Refines | Property::OnlyMerges) => true,
            Goal::Violation(property) | Goal::Lemma(property) => {
                theorems_for(self.scenario, property).is_some()
            }
            _ => false,
        };
        let marks = task.marks();
        matches!(task.group, GoalGroup::Premise(_))
            || marks.has(DEVIATED)
            || marks.has(FALSE_REFUSAL)
            || Space::is_broken(&task.model, marks)
            || task.records.iter().flat_map(|it| &it.runs).any(|run| is_forbidden(run.goal))
            // If the check reports premises, `add_premises` has already tested the steps of the
            // setup.
            || (!self.reports_premises && task.model.deviates_in_setup())
    }

    /// Discards the goals that an abstraction has cleared, if some step has left the proved model.
    /// The abstractions test only a part of their premises, and rely on that model for the rest.
    pub(crate) fn withdraw_abstractions(&mut self) {
        let deviates = |task: &Task| task.marks().has(DEVIATED);
        if !self.is_found(Goal::Violation(Property::Refines)) && !self.tasks.iter().any(deviates) {
            return;
        }
        for record in self.tasks.iter_mut().flat_map(|task| &mut task.records) {
            if record.plan.search.is_abstract() && !record.cleared.is_empty() {
                record.cleared.clear();
                record.doubt = Some("a step violates `refines`".into());
            }
        }
    }

    /// Adds a task for each premise that the task `index` has seen violated, and returns their indexes.
    pub(crate) fn add_premises(&mut self, index: usize) -> std::ops::Range<usize> {
        let (task, known) = (&self.tasks[index], self.tasks.len());
        let (model, marks) = (task.model.clone(), task.marks());
        let deviates =
            marks.has(DEVIATED) || (task.records.len() == 1 && model.deviates_in_setup());
        let refuses_falsely = marks.has(FALSE_REFUSAL) && !may_refuse_falsely(model.scenario());
        for (property, is_violated) in [
            (Property::OnlyMerges, Space::is_broken(&model, marks)),
            (Property::Refines, deviates),
            (Property::NoFalseFailure, refuses_falsely),
        ] {
            if is_violated
                && self.reports_premises
                && self.tasks_for(Goal::Violation(property)).next().is_none()
            {
                let scenario = model.scenario().clone().asking_as(self.scenario);
                let asking = varied_model_for(&scenario, model.variant().clone(), Some(property));
                self.tasks.extend(asking.map(|it| Task {
                    group: GoalGroup::Premise(property),
                    ..Task::new(judging_only_refusals(it), &[property])
                }));
            }
        }
        known..self.tasks.len()
    }
}

impl fmt::Display for Refinement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refinement::Holds => f.write_str("holds"),
            Refinement::Partial(states) => write!(f, "partial: {states} states"),
            Refinement::NotChecked => f.write_str("not checked"),
            Refinement::Refuted => f.write_str("refuted"),
            Refinement::Outside(outside) => write!(f, "outside the model: {outside}"),
            Refinement::OtherProtocol => f.write_str("outside the model: a changed protocol"),
        }
    }
}
