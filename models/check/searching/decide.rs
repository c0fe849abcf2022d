//! Runs the loop of searches on one model that the caller has built. The analyses use this to check
//! many variants of a scenario.

use super::summary::Searched;
use crate::check::deadline::Deadline;
use crate::check::planning::budgets::FIRST_STATES;
use crate::check::planning::query::{Aim, Query, Task};
use crate::check::{Method, Verdict};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::{Property, Switch};
use crate::search::{Exploration, Limits, Progress};

/// The aim and the limits of the searches on one model.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Strategy {
    /// The limits that the caller has set. The state limit applies to the sum of all searches.
    pub limits: Limits,
    /// If true, the search finds a counterexample for each minimal set of faults. If false, it
    /// finds one counterexample for each property.
    pub every_way: bool,
    /// The state limit of the first search, which explores the whole model.
    pub first_states: u64,
}

impl From<Limits> for Strategy {
    fn from(limits: Limits) -> Strategy {
        Strategy { limits, every_way: false, first_states: FIRST_STATES }
    }
}

/// The result of all searches on one model.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Decision {
    /// The counterexamples and the total statistics of all searches. The coverage data (which
    /// protocol mechanisms and kinds of action occurred) comes only from searches of the whole
    /// model.
    pub exploration: Exploration<Action>,
    /// The decided properties, each with the search that decided it.
    pub methods: Vec<(Property, Method)>,
    /// The reason why the abstraction (a smaller, over-approximating model) could not be used.
    /// `None` if it was used, or was not needed.
    pub no_abstraction: Option<String>,
}

impl Decision {
    pub fn method(&self, property: Property) -> Option<Method> {
        self.methods.iter().find(|(decided, _)| *decided == property).map(|(_, method)| *method)
    }

    pub fn verdict(&self, property: Property) -> Verdict {
        match (self.exploration.trace(property), self.method(property)) {
            (Some(trace), _) => Verdict::Refuted(trace.to_vec()),
            (None, Some(_)) => Verdict::Holds,
            (None, None) => Verdict::Inconclusive,
        }
    }
}

/// Decides the properties in `asked`, in memory. The search stops if `report` returns false.
/// Its runs replay on `model`, so it does not add the check of the disk.
#[doc(hidden)]
pub fn decide(
    model: &ClusterModel,
    asked: &[Property],
    strategy: Strategy,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Decision {
    decide_with_searches(model, asked, strategy, report).0
}

/// Like [`decide`], but also returns a summary of each search.
pub fn decide_with_searches(
    model: &ClusterModel,
    asked: &[Property],
    strategy: Strategy,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> (Decision, Vec<Searched>) {
    let mut query = Query { checks_disks: false, ..strategy.query(model, asked) };
    query.answer(report);
    (query.decision(query.tasks[0].group, model), Searched::all(&query))
}

/// Like [`decide`], but the gap searches may add the check of the disk. A counterexample may then
/// need another model than `model`, so the result has the model of each one. `shortcuts` allows the
/// abstractions.
pub(crate) fn ways(
    model: &ClusterModel,
    asked: &[Property],
    (strategy, shortcuts): (Strategy, Switch),
    report: &mut dyn FnMut(&Progress) -> bool,
) -> (Exploration<Action>, Vec<ClusterModel>) {
    let mut query = Query { takes_shortcuts: shortcuts.is_on(), ..strategy.query(model, asked) };
    query.answer(report);
    let task = &query.tasks[0];
    let models = task.records.iter().flat_map(|it| &it.runs).map(|it| it.model.clone());
    (query.decision(task.group, model).exploration, models.collect())
}

impl Strategy {
    fn query<'a>(self, model: &'a ClusterModel, asked: &[Property]) -> Query<'a> {
        let Strategy { limits, every_way, first_states } = self;
        let tasks = vec![Task::new(model.clone(), asked)];
        let aim = if every_way { Aim::EveryWay } else { Aim::Verdicts };
        let usual = Query::new(model.scenario(), Deadline::start(limits));
        Query { tasks, aim, first_states, is_brief: true, ..usual }
    }
}
