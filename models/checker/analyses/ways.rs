//! Finds the minimal sets of faults that violate a property, each with a short counterexample.
//! `dynamo promises` and `dynamo theorems` share this search, and differ only in their scenarios.

use crate::check::{Strategy, ways};
use crate::cluster_model::{Action, ClusterModel, ModelError};
use crate::scenario::{Fault, FaultCounts, Property, Scenario, Switch};
use crate::search::{Limits, Progress};
use std::time::Duration;

/// A set of faults that breaks a property, with a run that has exactly these faults.
#[derive(Clone, Debug)]
pub struct Way {
    pub spent: FaultCounts,
    /// The counterexample. Usually it is a shortest one. In a large scenario a shorter one may
    /// exist, but no single action can be removed from this one.
    pub trace: Vec<Action>,
    pub world: Scenario,
}

/// The aim of a search for the faults that break a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aim {
    /// Stop at the first counterexample. Other faults may violate the property too.
    Example,
    /// Find every minimal set of faults. This needs an exhaustive search, even if a short
    /// counterexample exists.
    Every,
}

/// The counterexamples and statistics from searching several scenarios.
#[derive(Clone, Debug, Default)]
pub struct Search {
    pub ways: Vec<(Property, Way)>,
    /// The search explored all runs with up to this many faults. `None` if even the fault-free
    /// search hit a limit.
    pub explored_faults: Option<u8>,
    /// Whether the search hit a limit. `ways` may then be incomplete.
    pub hit_limit: bool,
    pub unique: u64,
    pub elapsed: Duration,
    /// The probability that a hash collision hid a state.
    pub odds: f64,
}

/// Options of a search.
#[derive(Clone, Copy, Debug)]
pub struct SearchOptions {
    pub(crate) aim: Aim,
    pub reductions: Switch,
    /// The limits of each exploration.
    pub limits: Limits,
}

impl Search {
    /// Searches the scenarios in rounds: first without faults, then with one more fault in each
    /// round, up to `most`. Each round is many times larger than the one before. So later rounds
    /// skip a property that is violated even without faults.
    ///
    /// # Errors
    /// The cluster's settings are invalid.
    pub(crate) fn rising(
        worlds: &dyn Fn(u8) -> Result<Vec<ClusterModel>, ModelError>,
        asked: &[Property],
        most: u8,
        options: SearchOptions,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Search, ModelError> {
        let mut all = Search::default();
        for total in 0..=most {
            let is_open =
                |property: &Property| all.minimal(*property).iter().all(|way| !way.spent.is_none());
            let open: Vec<Property> = asked.iter().copied().filter(is_open).collect();
            let search = Search::through(&worlds(total)?, &open, options, report);
            all.unique += search.unique;
            all.elapsed += search.elapsed;
            all.odds += search.odds;
            all.ways.extend(search.ways);
            all.hit_limit = search.hit_limit;
            if search.hit_limit {
                break;
            }
            all.explored_faults = Some(total);
        }
        Ok(all)
    }

    /// Searches the models one after another. If a property is violated in a fault-free run, it is
    /// not checked on later models. With [`Aim::Example`], a property is skipped after any
    /// violation.
    pub fn through(
        worlds: &[ClusterModel],
        asked: &[Property],
        options: SearchOptions,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Search {
        let SearchOptions { aim, reductions, limits } = options;
        let mut search = Search::default();
        let smaller =
            |whole| only_timeouts(whole).filter(|_| aim == Aim::Example && reductions.is_on());
        for (whole, part) in worlds
            .iter()
            .flat_map(|it| smaller(it).into_iter().chain([it.clone()]).map(move |part| (it, part)))
        {
            let is_enough = |way: &Way| aim == Aim::Example || way.spent.is_none();
            let is_open = |property: &Property| {
                !search.ways.iter().any(|(broken, way)| broken == property && is_enough(way))
            };
            let open: Vec<Property> = asked.iter().copied().filter(is_open).collect();
            if open.is_empty() {
                break;
            }
            let strategy = Strategy { every_way: aim == Aim::Every, ..limits.into() };
            let (done, models) = ways(&part, &open, (strategy, reductions), report);
            search.unique += done.progress.unique;
            search.elapsed += done.elapsed;
            search.odds += done.omission_odds();
            search.hit_limit = done.hit_limit();
            for ((property, trace), model) in done.refuted.into_iter().zip(&models) {
                let model = if model.scenario() == part.scenario() { whole } else { model };
                search.ways.push((property, Way::of(model, trace)));
            }
            if search.hit_limit {
                break;
            }
        }
        search
    }

    /// The shortest counterexample for each minimal set of faults, sorted by the number of faults
    /// and then by length.
    pub fn minimal(&self, property: Property) -> Vec<Way> {
        let mine = self.ways.iter().filter(|(broken, _)| *broken == property);
        let mut ways: Vec<&Way> = mine.map(|(_, way)| way).collect();
        ways.sort_by_key(|way| (way.spent.total(), way.trace.len()));
        let mut minimal: Vec<Way> = Vec::new();
        for way in ways {
            if !minimal.iter().any(|less| less.spent.is_within(way.spent)) {
                minimal.push(way.clone());
            }
        }
        minimal
    }
}

impl Way {
    /// Builds a `Way` from the counterexample `trace`. Replays the trace on the model `whole`, to
    /// count how often each kind of fault happens in it.
    pub(crate) fn of(whole: &ClusterModel, trace: Vec<Action>) -> Way {
        let step = |state, action: &Action| whole.step(&state, action);
        let spent = trace.iter().fold(whole.initial(), step).spent;
        Way { spent, trace, world: whole.scenario().clone() }
    }
}

/// Returns a copy of the model in which premature timeouts are the only faults. This model is much
/// smaller, and still shows most weaknesses of sloppy quorums. Returns `None` if the original model
/// has no timeouts, or has no other faults.
fn only_timeouts(world: &ClusterModel) -> Option<ClusterModel> {
    let mut scenario = world.scenario().clone();
    let timeouts = FaultCounts::from_iter([(Fault::Timeout, scenario.faults[Fault::Timeout])]);
    if timeouts.is_none() || timeouts == scenario.faults.budgets {
        return None;
    }
    scenario.faults.budgets = timeouts;
    let model = ClusterModel::new(&scenario).ok()?;
    Some(if world.has_history() { model.with_history() } else { model })
}
