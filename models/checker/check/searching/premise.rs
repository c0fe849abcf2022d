//! Reports violations of three properties that searches check at each step, even if the scenario
//! does not list them. They are called *premises*, because other results rely on them:
//!
//! - `only-merges` says that a node never drops data from a copy. The model may remove messages
//!   that seem to have no effect only if that is true.
//! - `refines` says that the protocol code follows the abstract model of the proofs. The theorems
//!   in `models/proofs/` apply to the code only if that is true.
//! - `no-false-failure` says that a refused put has no effect. The client library sends such a put
//!   again.
//!
//! A panic in a user's variant is reported in the same way, as a violation of `no-panic`.
//!
//! This file also sums up how far a check has confirmed `refines`, and withdraws the results of the
//! abstractions if a step violates it.

use crate::check::planning::goal::Goal;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::{Finding, Method, Report};
use crate::cluster_model::{ClusterModel, DEVIATED, PANICKED, State};
use crate::cluster_model::{FALSE_REFUSAL, judging_only_refusals, may_refuse_falsely, uncompared};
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
    /// The proved model allows the steps that led to this many states. The scenario has further
    /// steps that were not compared, because no search of the full model came to its end.
    Partial(u64),
    /// No search has taken a step.
    NotChecked,
}

impl Report {
    /// Returns whether the abstract model of the proofs (`docs/proofs.md`) allows all explored
    /// steps.
    pub fn refinement(&self) -> Refinement {
        let unsupported_feature = uncompared(self.model.scenario());
        // The report has a finding for `refines` if the scenario lists that property, or if a step
        // has violated it. Without a finding, the searches may still have compared their steps with
        // the proved model: `watches_refinement` says whether they do.
        let finding = self.finding(Property::Refines.name());
        let has_finding = finding.is_some();
        let has_counterexample = finding.is_some_and(|refines| refines.trace.is_some());
        if has_counterexample || self.marks().has(DEVIATED) {
            return Refinement::Refuted;
        }
        if let Some(feature) = unsupported_feature {
            return Refinement::Outside(feature);
        }
        if !has_finding && !self.model.watches_refinement() {
            return Refinement::OtherProtocol;
        }
        // An exhaustive search for a property that holds has taken every step of the scenario.
        let has_compared_all_steps = |finding: &Finding| {
            let compares_steps =
                finding.property() == Some(Property::Refines) || self.model.watches_refinement();
            compares_steps
                && finding.method == Some(Method::Exhaustive)
                && finding.status.has_no_run()
        };
        if self.properties().iter().any(has_compared_all_steps) {
            return Refinement::Holds;
        }
        // A search has taken a step if it has visited more than the initial state.
        let has_watched_some_steps =
            !has_finding && self.passes().any(|search| search.progress.unique > 1);
        if has_watched_some_steps || self.method(Property::Refines) == Some(Method::Bounded) {
            return Refinement::Partial(self.unique());
        }
        Refinement::NotChecked
    }
}

impl Query<'_> {
    /// Returns the number of steps in which the finished searches have compared the unchanged
    /// protocol code with the abstract model of the proofs. Returns `None` if no step was compared,
    /// or if anything shows that the theorems do not apply to this code.
    pub(crate) fn followed_steps(&self) -> Option<u64> {
        let mut steps: u64 = 0;
        for task in &self.tasks {
            if !task.model.variant().is_shipped() || self.contradicts_the_proof(task) {
                return None;
            }
            for record in task.counted() {
                // The steps of an abstraction do not count, because many of them execute no
                // protocol code.
                if record.plan.search.is_abstract() {
                    continue;
                }
                let checks_refines = record.asked.contains(&Goal::Violation(Property::Refines));
                if checks_refines || task.model.watches_refinement() {
                    steps += record.counts.progress.generated;
                }
            }
        }
        if steps > 0 { Some(steps) } else { None }
    }

    /// Whether `task` has seen a step or a run that is impossible if the theorems apply to the
    /// protocol code.
    fn contradicts_the_proof(&self, task: &Task) -> bool {
        // The coverage flags of the task say which of the three always-checked properties a step
        // has violated: `refines`, `no-false-failure` or `only-merges`, in this order.
        let marks = task.marks();
        let exists_for_violation = matches!(task.group, GoalGroup::Premise(_));
        if exists_for_violation
            || marks.has(DEVIATED)
            || marks.has(FALSE_REFUSAL)
            || Space::is_broken(&task.model, marks)
        {
            return true;
        }
        let is_ruled_out_by_proof = |goal: Goal| match goal {
            // The proofs rely on these two properties in every scenario.
            Goal::Violation(Property::Refines | Property::OnlyMerges) => true,
            // Any other property counts only if a theorem implies it in this scenario.
            Goal::Violation(property) | Goal::Lemma(property) => {
                theorems_for(self.scenario, property).is_some()
            }
            _ => false,
        };
        let mut found_runs = task.records.iter().flat_map(|record| &record.runs);
        if found_runs.any(|run| is_ruled_out_by_proof(run.goal)) {
            return true;
        }
        // The steps of the scenario's `setup` must follow the proved model too. If
        // `reports_premises` is set, `add_premises` has already tested them.
        !self.reports_premises && task.model.deviates_in_setup()
    }

    /// If some step has violated `refines`, discards each result in which an abstraction has shown
    /// that a goal has no run.
    ///
    /// An abstraction relies on assumptions about the protocol code, and tests only some of them.
    /// The others are true only if the code follows the proved model, which is what `refines` says.
    pub(crate) fn withdraw_abstractions(&mut self) {
        let has_deviating_step = |task: &Task| task.marks().has(DEVIATED);
        let violates_refines = self.is_found(Goal::Violation(Property::Refines))
            || self.tasks.iter().any(has_deviating_step);
        if !violates_refines {
            return;
        }
        for record in self.tasks.iter_mut().flat_map(|task| &mut task.records) {
            if record.plan.search.is_abstract() && !record.cleared.is_empty() {
                record.cleared.clear();
                record.doubt = Some("a step violates `refines`".into());
            }
        }
    }

    /// Adds a task for each of `only-merges`, `refines` and `no-false-failure` that a step of the
    /// task `index` has violated, unless some task already checks that property. The new task
    /// searches for a counterexample. Returns the indexes of the new tasks.
    pub(crate) fn add_premises(&mut self, index: usize) -> std::ops::Range<usize> {
        let first_new_index = self.tasks.len();
        let task = &self.tasks[index];
        let model = task.model.clone();
        let marks = task.marks();
        // No search takes the steps of the scenario's `setup`, so test them here, once per task.
        let is_after_first_search = task.records.len() == 1;
        let deviates = marks.has(DEVIATED) || (is_after_first_search && model.deviates_in_setup());
        let refuses_falsely = marks.has(FALSE_REFUSAL) && !may_refuse_falsely(model.scenario());
        let drops_data = Space::is_broken(&model, marks);
        for (property, is_violated) in [
            (Property::OnlyMerges, drops_data),
            (Property::Refines, deviates),
            (Property::NoFalseFailure, refuses_falsely),
            (Property::NoPanic, marks.has(PANICKED) || panics_in_setup(&model)),
        ] {
            // The model skips a step that panics. So every check must report the panic, even a
            // check of one property.
            let needs_task = is_violated
                && (self.reports_premises || property == Property::NoPanic)
                && self.tasks_for(Goal::Violation(property)).next().is_none();
            if !needs_task {
                continue;
            }
            // Build a model of the same placement that also evaluates `property`.
            let scenario = model.scenario().clone().asking_as(self.scenario);
            let built = varied_model_for(&scenario, model.variant().clone(), Some(property));
            if let Ok(new_model) = built {
                // Of `no-false-failure`, check only that a refused put is not stored. Other
                // failures are not errors, because the scenario does not list that property.
                let new_task = Task::new(judging_only_refusals(new_model), &[property]);
                self.tasks.push(Task { group: GoalGroup::Premise(property), ..new_task });
            }
        }
        first_new_index..self.tasks.len()
    }
}

fn panics_in_setup(model: &ClusterModel) -> bool {
    let step = |state: State, action| {
        model.panic_in(&state, action).is_none().then(|| model.step(&state, action))
    };
    let may_panic = model.variant().changes_the_protocol() && !model.setup().is_empty();
    may_panic && model.setup().iter().try_fold(model.founded(), step).is_none()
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
