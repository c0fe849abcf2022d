//! Executes the loop of searches on one model that the caller has built, and so in one placement of
//! the keys. Commands that check many variants of a scenario use this in place of a whole `Check`.

use crate::check::deadline::Deadline;
use crate::check::planning::budgets::FIRST_STATES;
use crate::check::planning::query::{Aim, Query, Task};
use crate::check::report::Searched;
use crate::check::{Method, Verdict};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::{Property, Switch};
use crate::search::{Exploration, Limits, Progress};

/// The aim and the limits of the searches on one model.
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
#[derive(Clone, Debug)]
pub struct Decision {
    /// The counterexamples and the total statistics of all searches. The counts of steps for each
    /// kind of action (`coverage`) come only from the search of the whole model. If the scenario
    /// has a bound on delays, they come from the searches with such a bound.
    pub exploration: Exploration<Action>,
    /// The decided properties, each with the search that decided it.
    pub methods: Vec<(Property, Method)>,
    /// The reason why the abstraction (a smaller, over-approximating model) could not be used.
    /// `None` if it was used, or was not needed.
    pub no_abstraction: Option<String>,
}

impl Decision {
    /// Returns the search that has decided `property`, or `None` if it is inconclusive.
    pub fn method(&self, property: Property) -> Option<Method> {
        self.methods.iter().find(|(decided, _)| *decided == property).map(|(_, method)| *method)
    }

    /// Returns the verdict on `property`. It holds if a search has decided it without finding a
    /// counterexample.
    pub fn verdict(&self, property: Property) -> Verdict {
        if let Some(counterexample) = self.exploration.trace(property) {
            return Verdict::Refuted(counterexample.to_vec());
        }
        let is_decided = self.method(property).is_some();
        if is_decided { Verdict::Holds } else { Verdict::Inconclusive }
    }
}

/// Decides the properties in `asked`, in memory. The search stops if `report` returns false.
///
/// Each counterexample must replay on `model`. So, unlike in a whole check, no search changes the
/// model to let a restarted node check whether its disk was rolled back.
pub fn decide(
    model: &ClusterModel,
    asked: &[Property],
    strategy: Strategy,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Decision {
    let (decision, _searches) = decide_with_searches(model, asked, strategy, report);
    decision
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
    let only_task = &query.tasks[0];
    (query.decision(only_task.group, model), Searched::all(&query))
}

/// Like [`decide`], but some searches may change the model, so that a restarted node checks whether
/// its disk was rolled back. A counterexample may then replay only on that changed model, so the
/// result also lists the model of each counterexample.
///
/// If `shortcuts` is on, the searches may use abstractions and subsets of the runs.
pub(crate) fn ways(
    model: &ClusterModel,
    asked: &[Property],
    (strategy, shortcuts): (Strategy, Switch),
    report: &mut dyn FnMut(&Progress) -> bool,
) -> (Exploration<Action>, Vec<ClusterModel>) {
    let mut query = Query { takes_shortcuts: shortcuts.is_on(), ..strategy.query(model, asked) };
    query.answer(report);
    let only_task = &query.tasks[0];
    let counterexamples = only_task.records.iter().flat_map(|record| &record.runs);
    let models = counterexamples.map(|run| run.model.clone());
    (query.decision(only_task.group, model).exploration, models.collect())
}

impl Strategy {
    /// Returns a query with a single task: to check the properties `asked` on `model`. The query is
    /// brief: it skips the searches that only shorten the list of what a "holds" does not cover.
    fn query<'a>(self, model: &'a ClusterModel, asked: &[Property]) -> Query<'a> {
        let Strategy { limits, every_way, first_states } = self;
        let tasks = vec![Task::new(model.clone(), asked)];
        let aim = if every_way { Aim::EveryWay } else { Aim::Verdicts };
        let defaults = Query::new(model.scenario(), Deadline::start(limits));
        Query { tasks, aim, first_states, is_brief: true, ..defaults }
    }
}
