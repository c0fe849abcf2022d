//! The input of the loop. Every verb and the library turn their arguments into a [`Question`].

use super::budgets::{THOROUGH_STATES, first_states};
use super::goal::Goal;
use super::placed::Placed;
use super::record::Record;
use super::storage::Storage;
use crate::check::deadline::Deadline;
use crate::check::monitor::OwnProperties;
use crate::cluster_model::{Action, ClusterModel, internal::dropping_hopeless};
use crate::scenario::{Property, Scenario, Sought};
use crate::search::Marks;

/// Goals that one model can judge together. Each pass has its own count for the limit on states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pass {
    Main,
    /// `linearizable`. Its states record the order of all operations, so there are many more.
    History,
    Outcome(Sought),
    Example(Marks),
    /// A property that the scenario does not list, but that some step has violated (`premise.rs`).
    Premise(Property),
    /// A user's properties. Their states record the answers.
    Own,
    /// A user's `eventually`, by its name. A space has only one goal for liveness.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    Eventually(&'static str),
    /// A property that the scenario does not list, but from which some "never" follows (`lemmas.rs`).
    Lemma(Property),
}

impl Pass {
    pub(crate) fn is_own(self) -> bool {
        matches!(self, Pass::Own | Pass::Eventually(_))
    }
}

/// One pass in one placement of the keys.
pub(crate) struct Task {
    pub(crate) pass: Pass,
    pub(crate) model: ClusterModel,
    pub(crate) goals: Vec<Goal>,
    pub(crate) records: Vec<Record>,
    /// Whether an earlier task asks the same properties in another placement.
    pub(crate) is_further_placement: bool,
    /// The largest budget of a search in `extra.rs`.
    pub(crate) extra_states: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aim {
    Verdicts,
    /// The loop ends at the first run for any goal.
    FirstRun,
    /// Each goal gets a run for each minimal set of faults.
    EveryWay,
}

pub(crate) struct Question<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) tasks: Vec<Task>,
    /// The placements for lemmas, if the check may use any.
    pub(crate) lemma_placements: Option<Placed>,
    /// Lines of `[outcomes]`, each with a property that rules it out.
    pub(crate) lemmas: Vec<(Sought, Property)>,
    pub(crate) aim: Aim,
    pub(crate) deadline: Deadline,
    pub(crate) storage: Storage<'a>,
    /// The engine, if the nodes run as actors.
    pub(crate) actors: Option<crate::check::Engine>,
    pub(crate) own: OwnProperties,
    /// The actions after the setup with which all runs begin.
    pub(crate) past: Option<Vec<Action>>,
    pub(crate) first_states: u64,
    /// Whether the check tests the protocol code. Its scenario is then written to fit the full model.
    pub(crate) is_test: bool,
    /// Whether the abstraction and parts of the model may be searched before the full model.
    pub(crate) takes_shortcuts: bool,
    pub(crate) is_quick: bool,
    /// Whether the caller shows no gaps of a "holds", so that nothing needs to close them.
    pub(crate) is_brief: bool,
    /// Whether the search with heartbeats adds the check of the disk. Its runs then have their own model.
    pub(crate) checks_disks: bool,
    pub(crate) reports_premises: bool,
}

impl Task {
    pub(crate) fn new(model: ClusterModel, asked: &[Property]) -> Task {
        let violations = asked.iter().copied().map(Goal::Violation).collect();
        let (pass, goals) = match model.scenario().sought() {
            Some(sought) => (Pass::Outcome(sought), vec![Goal::Outcome(sought)]),
            None if model.has_history() => (Pass::History, violations),
            None => (Pass::Main, violations),
        };
        Task::with_goals(pass, dropping_hopeless(model), goals)
    }

    pub(crate) fn with_goals(pass: Pass, model: ClusterModel, goals: Vec<Goal>) -> Task {
        let (records, extra_states) = (Vec::new(), THOROUGH_STATES);
        Task { pass, model, goals, records, is_further_placement: false, extra_states }
    }
}

impl<'a> Question<'a> {
    pub(crate) fn new(scenario: &'a Scenario, deadline: Deadline) -> Question<'a> {
        Question {
            scenario,
            tasks: Vec::new(),
            lemma_placements: None,
            lemmas: Vec::new(),
            aim: Aim::Verdicts,
            deadline,
            storage: Storage::Memory(None),
            actors: None,
            own: OwnProperties::default(),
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

    /// Adds the tasks of `all`. Every goal gets its first placement before any gets its second.
    pub(crate) fn ask<'p>(
        &mut self,
        all: impl IntoIterator<Item = &'p Placed>,
        properties: &[Property],
    ) {
        let mut models =
            Vec::from_iter(all.into_iter().flat_map(|it| it.in_order().into_iter().enumerate()));
        models.sort_by_key(|(place, _)| *place);
        for model in models.into_iter().flat_map(|(_, it)| [it.clone(), it.clone().with_history()])
        {
            let is_outcome = model.scenario().sought().is_some();
            let asked =
                Vec::from_iter(model.asked().filter(|it| is_outcome || properties.contains(it)));
            if !asked.is_empty() {
                let mut task = Task::new(model, &asked);
                task.is_further_placement = self.tasks_in(task.pass).next().is_some();
                self.tasks.push(task);
            }
        }
    }

    /// Lets all runs begin with `past`.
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

    pub(crate) fn tasks_in(&self, pass: Pass) -> impl Iterator<Item = &Task> + Clone {
        self.tasks.iter().filter(move |task| task.pass == pass)
    }

    pub(crate) fn tasks_for(&self, goal: Goal) -> impl Iterator<Item = &Task> + Clone {
        self.tasks.iter().filter(move |task| task.goals.contains(&goal))
    }

    /// On the cluster model, saved searches and other engines take only the scenario's properties, and no
    /// bound on delays.
    pub(crate) fn storage_of(&self, task: &Task) -> Storage<'a> {
        match (self.storage, task.pass, self.scenario.delays()) {
            _ if self.actors.is_some() => Storage::OtherEngine,
            (_, Pass::Own | Pass::Eventually(_), _) => Storage::Memory(None),
            (Storage::Memory(_), ..) | (_, Pass::Main | Pass::History, None) => self.storage,
            _ => Storage::Memory(None),
        }
    }
}
