//! The input of the loop that runs the searches of a check. Each command and the library convert
//! their arguments to a [`Query`], which lists the options and the tasks.
//!
//! A *goal* is something that the check tries to find, such as a violation of a property. A *task*
//! is a group of goals in one placement of the keys on the ring.

use super::budgets::{SHORT_TRY_SHARE, THOROUGH_STATES, first_states};
use super::goal::Goal;
use super::placed_models::PlacedModels;
use super::record::Record;
use super::storage::Storage;
use crate::check::deadline::Deadline;
use crate::check::monitor::UserProperties;
use crate::cluster_model::{Action, ClusterModel, dropping_hopeless};
use crate::scenario::{Property, Scenario, Sought};
use crate::search::Marks;

/// A set of goals, such as violations of properties, that one model can evaluate together. The
/// user's limit on states applies to each group separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GoalGroup {
    /// The scenario's properties, except `linearizable`.
    Main,
    /// `linearizable`. The states of its model record the order of all operations, so there are
    /// many more of them.
    History,
    /// One line of the scenario's `[outcomes]`: a combination of answers that the clients may get.
    Outcome(Sought),
    /// One run (a sequence of steps) that uses all these protocol mechanisms, such as read repair.
    /// `Marks` is a set with one bit for each mechanism.
    Example(Marks),
    /// A property that the scenario does not list, but that some explored step has violated.
    /// Searches watch a few such properties at each step, because the checker or the client library
    /// relies on them (`searching/premise.rs`).
    Premise(Property),
    /// The invariants and goals that a user has written in Rust. The states of their model record
    /// the clients' answers.
    User,
    /// One liveness property that a user has written, identified by its name. Each needs its own
    /// group, because a search can check only one liveness condition.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    Eventually(&'static str),
    /// A helper property that the scenario does not list. If this property holds, then some line of
    /// `[outcomes]` can never happen (`lemmas.rs`).
    Lemma(Property),
}

impl GoalGroup {
    /// Whether the goals of this group are properties that a user has written in Rust.
    pub(crate) fn is_of_user(self) -> bool {
        matches!(self, GoalGroup::User | GoalGroup::Eventually(_))
    }
}

/// One group of goals in one placement of the keys on the ring, with the records (results) of its
/// searches so far.
pub(crate) struct Task {
    pub(crate) group: GoalGroup,
    pub(crate) model: ClusterModel,
    pub(crate) goals: Vec<Goal>,
    pub(crate) records: Vec<Record>,
    /// Whether an earlier task has the same goals in another placement of the keys.
    pub(crate) is_later_placement: bool,
    /// The most states that one gap search of this task may visit. Gap searches add missed
    /// heartbeats, which the scenario leaves out, before a property may hold (`gap_searches.rs`).
    pub(crate) gap_search_states: u64,
}

/// What the caller wants from a check. This decides when the check can stop searching.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aim {
    /// A verdict on each goal.
    Verdicts,
    /// One run (a sequence of steps) that meets any of the goals, such as one counterexample.
    FirstRun,
    /// For each goal, one run (a sequence of steps) for each minimal set of faults with which the
    /// goal can be met.
    EveryWay,
}

/// All tasks of one check, with the options that steer the choice of searches.
pub(crate) struct Query<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) tasks: Vec<Task>,
    /// The models on which lemmas would be checked. A lemma is a helper property from which it
    /// follows that an outcome never happens. This is `None` if the check may use no lemma, or has
    /// already added the tasks for its lemmas.
    pub(crate) lemma_placements: Option<PlacedModels>,
    /// Lines of `[outcomes]`, each with its lemma: a property that, if it holds, shows that the
    /// line can never happen.
    pub(crate) lemmas: Vec<(Sought, Property)>,
    pub(crate) aim: Aim,
    pub(crate) deadline: Deadline,
    pub(crate) storage: Storage<'a>,
    /// If the nodes are modelled as Stateright actors, this is the engine that searches them.
    pub(crate) actors: Option<crate::check::Engine>,
    pub(crate) user_goals: UserProperties,
    /// If the check starts at the end of a saved trace, these are the actions of that trace,
    /// without those of the scenario's setup.
    pub(crate) past: Option<Vec<Action>>,
    /// The most states that the first search of the full model may visit.
    pub(crate) first_states: u64,
    /// The divisor for `first_states` while a cheaper search may still decide the goal.
    pub(crate) short_try_share: u64,
    /// Whether the scenario is one of the built-in tests of the protocol code. Such a scenario is
    /// written to be small enough for the full model.
    pub(crate) is_test: bool,
    /// Whether the check may also search abstractions, and parts of the model such as the runs with
    /// few late messages. It is false with `--reductions off`.
    pub(crate) takes_shortcuts: bool,
    /// Whether the check stops after a fixed amount of work (`--quick`).
    pub(crate) is_quick: bool,
    /// Whether the caller omits the list of behaviours that a "holds" does not cover, such as
    /// missed heartbeats. The check then skips the optional searches that would only shorten that
    /// list.
    pub(crate) is_brief: bool,
    /// Whether the full model is searched depth-first, which need not find a shortest run.
    pub(crate) is_depth_first: bool,
    /// Whether the bounded searches with missed heartbeats also let a restarted node check its
    /// disk. A counterexample that they find then belongs to a slightly different model.
    pub(crate) checks_disks: bool,
    /// Whether other owners, skewed clocks or late puts are tried later, so a "holds" is not final.
    pub(crate) has_variations: bool,
    /// Whether three properties get a verdict when some step violates them, although the scenario
    /// does not list them: `only-merges`, `refines`, and that a refused put has no effect.
    pub(crate) reports_premises: bool,
}

impl Task {
    /// Creates a task that looks for violations of `properties` in `model`. If `model` was built to
    /// look for an outcome, that outcome is the only goal, and `properties` is ignored.
    pub(crate) fn new(model: ClusterModel, properties: &[Property]) -> Task {
        let violations = properties.iter().copied().map(Goal::Violation).collect();
        let (group, goals) = match model.scenario().sought {
            Some(outcome) => (GoalGroup::Outcome(outcome), vec![Goal::Outcome(outcome)]),
            None if model.has_history() => (GoalGroup::History, violations),
            None => (GoalGroup::Main, violations),
        };
        // With `dropping_hopeless`, a search for an outcome stops following a run as soon as a
        // client's answer contradicts that outcome.
        Task::with_goals(group, dropping_hopeless(model), goals)
    }

    /// Creates a task for `goals` in `model`. No search of the task has happened yet.
    pub(crate) fn with_goals(group: GoalGroup, model: ClusterModel, goals: Vec<Goal>) -> Task {
        Task {
            group,
            model,
            goals,
            records: Vec::new(),
            is_later_placement: false,
            gap_search_states: THOROUGH_STATES,
        }
    }
}

impl<'a> Query<'a> {
    /// Creates a query without tasks, and with the default options.
    pub(crate) fn new(scenario: &'a Scenario, deadline: Deadline) -> Query<'a> {
        Query {
            scenario,
            tasks: Vec::new(),
            lemma_placements: None,
            lemmas: Vec::new(),
            aim: Aim::Verdicts,
            deadline,
            storage: Storage::Memory(None),
            actors: None,
            user_goals: UserProperties::default(),
            past: None,
            first_states: first_states(scenario, false),
            short_try_share: SHORT_TRY_SHARE,
            is_test: false,
            takes_shortcuts: true,
            is_quick: false,
            is_brief: false,
            is_depth_first: false,
            checks_disks: true,
            has_variations: false,
            reports_premises: false,
        }
    }

    /// Adds a task for each model in `model_sets` and each group of goals. A task gets those of
    /// `properties` that its model checks, or the outcome that its model looks for.
    ///
    /// The tasks are ordered so that each group is searched in its first placement of the keys
    /// before any group is searched in its second.
    pub(crate) fn ask<'p>(
        &mut self,
        model_sets: impl IntoIterator<Item = &'p PlacedModels>,
        properties: &[Property],
    ) {
        // Interleave the sets: the first model of each set, then the second of each, and so on.
        let mut ranked_models: Vec<(usize, &ClusterModel)> = Vec::new();
        for model_set in model_sets {
            ranked_models.extend(model_set.in_order().into_iter().enumerate());
        }
        ranked_models.sort_by_key(|(rank, _)| *rank);

        for (_, placed_model) in ranked_models {
            // `linearizable` and outcomes need a model that records the history of operations. All
            // other properties use the model without that history.
            for model in [placed_model.clone(), placed_model.clone().with_history()] {
                let seeks_outcome = model.scenario().sought.is_some();
                let to_check: Vec<Property> = model
                    .asked()
                    .filter(|property| seeks_outcome || properties.contains(property))
                    .collect();
                if !to_check.is_empty() {
                    let mut task = Task::new(model, &to_check);
                    task.is_later_placement = self.tasks_in(task.group).next().is_some();
                    self.tasks.push(task);
                }
            }
        }
    }

    /// Makes the searches of each task start at the end of a saved trace. `past` has the actions of
    /// that trace.
    pub(crate) fn continue_after(&mut self, past: Vec<Action>) {
        for Task { model, .. } in &mut self.tasks {
            let mut state = model.initial();
            for action in &past {
                state = model.step(&state, action);
            }
            *model = model.clone().continued(&state);
        }
        self.past = Some(past);
    }

    /// Returns the results of all searches so far, in all tasks.
    pub(crate) fn records(&self) -> impl Iterator<Item = &Record> {
        self.tasks.iter().flat_map(|task| &task.records)
    }

    /// Returns the tasks of `group`, one for each placement of the keys.
    pub(crate) fn tasks_in(&self, group: GoalGroup) -> impl Iterator<Item = &Task> + Clone {
        self.tasks.iter().filter(move |task| task.group == group)
    }

    /// Returns the tasks that have `goal`, one for each placement of the keys.
    pub(crate) fn tasks_for(&self, goal: Goal) -> impl Iterator<Item = &Task> + Clone {
        self.tasks.iter().filter(move |task| task.goals.contains(&goal))
    }

    /// Returns where `task` keeps the states of its full model. Saved searches and other engines
    /// apply only to the scenario's own properties, without a bound on delays. All other tasks
    /// search in memory, unless the nodes are modelled as Stateright actors.
    pub(crate) fn storage_of(&self, task: &Task) -> Storage<'a> {
        if self.actors.is_some() {
            return Storage::OtherEngine;
        }
        let only_in_memory = Storage::Memory(None);
        if task.group.is_of_user() {
            return only_in_memory;
        }
        let has_scenario_properties = matches!(task.group, GoalGroup::Main | GoalGroup::History);
        let supports_any_storage = has_scenario_properties && self.scenario.search.delays.is_none();
        if supports_any_storage || matches!(self.storage, Storage::Memory(_)) {
            self.storage
        } else {
            only_in_memory
        }
    }
}
