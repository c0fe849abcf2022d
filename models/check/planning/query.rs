//! The input of the loop of searches. Each command and the library convert their arguments to a
//! [`Query`], which lists the tasks and the options.

use super::budgets::{THOROUGH_STATES, first_states};
use super::goal::Goal;
use super::placed_models::PlacedModels;
use super::record::Record;
use super::storage::Storage;
use crate::check::deadline::Deadline;
use crate::check::monitor::UserProperties;
use crate::cluster_model::{Action, ClusterModel, internal::dropping_hopeless};
use crate::scenario::{Property, Scenario, Sought};
use crate::search::Marks;

/// A set of goals that one model can evaluate together. The limit on states applies to each group
/// separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GoalGroup {
    /// The scenario's properties, except `linearizable`.
    Main,
    /// `linearizable`. The states of its model record the order of all operations, so there are
    /// many more of them.
    History,
    /// One line of `[outcomes]`.
    Outcome(Sought),
    /// A run that uses all these mechanisms.
    Example(Marks),
    /// A property that the scenario does not list, but that some step has violated (`premise.rs`).
    Premise(Property),
    /// The invariants and goals that a user has written in Rust. The states of their model record
    /// the clients' answers.
    User,
    /// One liveness property that a user has written, identified by its name. Each needs its own
    /// group, because a search can check only one liveness condition.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    Eventually(&'static str),
    /// A property that the scenario does not list, but from which some "never" follows (`lemmas.rs`).
    Lemma(Property),
}

impl GoalGroup {
    pub(crate) fn is_of_user(self) -> bool {
        matches!(self, GoalGroup::User | GoalGroup::Eventually(_))
    }
}

/// One goal group in one placement of the keys, with the records of its searches so far.
pub(crate) struct Task {
    pub(crate) group: GoalGroup,
    pub(crate) model: ClusterModel,
    pub(crate) goals: Vec<Goal>,
    pub(crate) records: Vec<Record>,
    /// Whether an earlier task has the same goals in another placement.
    pub(crate) is_later_placement: bool,
    /// The largest budget that a gap search of this task may get (`gap_searches.rs`).
    pub(crate) gap_search_states: u64,
}

/// What the caller wants, which decides when the loop can end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aim {
    /// A verdict on each goal.
    Verdicts,
    /// One run for any of the goals.
    FirstRun,
    /// For each goal, one run for each minimal set of faults that meets it.
    EveryWay,
}

/// All tasks of one check, with the options that steer the schedule.
pub(crate) struct Query<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) tasks: Vec<Task>,
    /// The models on which lemmas would be checked. It is `None` if the check may use no lemma, or
    /// has already added their tasks.
    pub(crate) lemma_placements: Option<PlacedModels>,
    /// Lines of `[outcomes]`, each with a property that rules it out.
    pub(crate) lemmas: Vec<(Sought, Property)>,
    pub(crate) aim: Aim,
    pub(crate) deadline: Deadline,
    pub(crate) storage: Storage<'a>,
    /// If the nodes run as Stateright actors, this is the engine that searches them.
    pub(crate) actors: Option<crate::check::Engine>,
    pub(crate) user_goals: UserProperties,
    /// If the check continues a saved run, these are that run's actions after the setup.
    pub(crate) past: Option<Vec<Action>>,
    /// The budget of the first search of the full model.
    pub(crate) first_states: u64,
    /// Whether the scenario is one of the built-in tests of the protocol code. Such a scenario is
    /// written to be small enough for the full model.
    pub(crate) is_test: bool,
    /// Whether the schedule may use abstractions and subsets of the runs. `--reductions off` clears
    /// this.
    pub(crate) takes_shortcuts: bool,
    pub(crate) is_quick: bool,
    /// Whether the caller does not report the gaps of a "holds". Searches that only narrow those
    /// gaps are then skipped.
    pub(crate) is_brief: bool,
    /// Whether the gap searches also let restarted nodes check their disks. A run that they find
    /// then belongs to a slightly different model.
    pub(crate) checks_disks: bool,
    /// Whether a violation of `only-merges`, `refines` or a false refusal gets a verdict, although
    /// the scenario does not ask for it.
    pub(crate) reports_premises: bool,
}

impl Task {
    pub(crate) fn new(model: ClusterModel, asked: &[Property]) -> Task {
        let violations = asked.iter().copied().map(Goal::Violation).collect();
        let (group, goals) = match model.scenario().sought() {
            Some(sought) => (GoalGroup::Outcome(sought), vec![Goal::Outcome(sought)]),
            None if model.has_history() => (GoalGroup::History, violations),
            None => (GoalGroup::Main, violations),
        };
        Task::with_goals(group, dropping_hopeless(model), goals)
    }

    pub(crate) fn with_goals(group: GoalGroup, model: ClusterModel, goals: Vec<Goal>) -> Task {
        let (records, gap_search_states) = (Vec::new(), THOROUGH_STATES);
        Task { group, model, goals, records, is_later_placement: false, gap_search_states }
    }
}

impl<'a> Query<'a> {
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
            is_test: false,
            takes_shortcuts: true,
            is_quick: false,
            is_brief: false,
            checks_disks: true,
            reports_premises: false,
        }
    }

    /// Adds a task for each placement in `all` and each goal group, with those of `properties` that
    /// the model checks. The tasks are ordered so that each group is searched in its first
    /// placement before any is searched in its second.
    pub(crate) fn ask<'p>(
        &mut self,
        all: impl IntoIterator<Item = &'p PlacedModels>,
        properties: &[Property],
    ) {
        let mut models =
            Vec::from_iter(all.into_iter().flat_map(|it| it.in_order().into_iter().enumerate()));
        models.sort_by_key(|(index, _)| *index);
        for model in models.into_iter().flat_map(|(_, it)| [it.clone(), it.clone().with_history()])
        {
            let is_outcome = model.scenario().sought().is_some();
            let asked =
                Vec::from_iter(model.asked().filter(|it| is_outcome || properties.contains(it)));
            if !asked.is_empty() {
                let mut task = Task::new(model, &asked);
                task.is_later_placement = self.tasks_in(task.group).next().is_some();
                self.tasks.push(task);
            }
        }
    }

    /// Makes each task start in the state that the actions `past` lead to.
    pub(crate) fn continue_after(&mut self, past: Vec<Action>) {
        for Task { model, .. } in &mut self.tasks {
            let state = past.iter().fold(model.initial(), |at, it| model.step(&at, it));
            *model = model.clone().continued(&state);
        }
        self.past = Some(past);
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &Record> {
        self.tasks.iter().flat_map(|task| &task.records)
    }

    pub(crate) fn tasks_in(&self, group: GoalGroup) -> impl Iterator<Item = &Task> + Clone {
        self.tasks.iter().filter(move |task| task.group == group)
    }

    pub(crate) fn tasks_for(&self, goal: Goal) -> impl Iterator<Item = &Task> + Clone {
        self.tasks.iter().filter(move |task| task.goals.contains(&goal))
    }

    /// Returns where `task` keeps the states of its full model. Checkpoints and other engines apply
    /// only to the scenario's own properties, without a bound on delays. All other tasks search in
    /// memory, unless the nodes run as actors.
    pub(crate) fn storage_of(&self, task: &Task) -> Storage<'a> {
        match (self.storage, task.group, self.scenario.delays()) {
            _ if self.actors.is_some() => Storage::OtherEngine,
            (_, GoalGroup::User | GoalGroup::Eventually(_), _) => Storage::Memory(None),
            (Storage::Memory(_), ..) | (_, GoalGroup::Main | GoalGroup::History, None) => {
                self.storage
            }
            _ => Storage::Memory(None),
        }
    }
}
