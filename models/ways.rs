//! What breaks a promise: the minimal sets of faults, each with a short run. One search serves `dynamo promises`
//! and `dynamo theorems`: they differ only in the worlds that they ask about.

use crate::explore::{Limits, Progress};
use crate::scenario::{FaultCounts, Property, Scenario, Switch};
use crate::trace::{Found, Trace, model_for};
use crate::world::{Action, ClusterModel, ModelError, State};
use std::time::Duration;

/// A set of faults that breaks a property, with a run that has exactly these faults.
#[derive(Clone, Debug)]
pub struct Way {
    pub spent: FaultCounts,
    /// A shortest run, unless reductions left out some orders of steps; then no single action of it can be removed.
    pub trace: Vec<Action>,
    pub world: Scenario,
}

/// The aim of a search for the faults that break a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aim {
    /// One run that breaks it: other faults may do so, too.
    Example,
    /// Every minimal set of faults. This takes the whole space, also where a short run breaks the property.
    Every,
}

/// What the exploration of some worlds has found.
#[derive(Clone, Debug, Default)]
pub struct Search {
    pub ways: Vec<(Property, Way)>,
    /// The largest number of faults with which all runs were explored; `None` if not even those without faults were.
    pub explored_faults: Option<u8>,
    /// Whether a limit ended the search. Then there may be other ways.
    pub hit_limit: bool,
    pub unique: u64,
    pub elapsed: Duration,
    /// The probability that a hash collision hid a state.
    pub odds: f64,
}

/// Options of a search.
#[derive(Clone, Copy, Debug)]
pub struct How {
    pub aim: Aim,
    pub reductions: Switch,
    /// The limits of each exploration.
    pub limits: Limits,
}

impl Search {
    /// Explores the worlds without faults, then with one more at a time, up to `most`. What breaks without a fault is
    /// not asked again: with faults a world is many times as large.
    ///
    /// # Errors
    /// There is no such cluster.
    pub fn rising(
        worlds: &dyn Fn(u8) -> Result<Vec<ClusterModel>, ModelError>,
        asked: &[Property],
        most: u8,
        how: How,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Search, ModelError> {
        let mut all = Search::default();
        for total in 0..=most {
            let is_open =
                |property: &Property| all.minimal(*property).iter().all(|way| !way.spent.is_none());
            let open: Vec<Property> = asked.iter().copied().filter(is_open).collect();
            let search = Search::through(&worlds(total)?, &open, how, report);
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

    /// Explores all worlds. What breaks without a fault is not asked in the remaining ones, nor what has its example.
    pub fn through(
        worlds: &[ClusterModel],
        asked: &[Property],
        how: How,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Search {
        let How { aim, reductions, limits } = how;
        let mut search = Search::default();
        for whole in worlds {
            let is_enough = |way: &Way| aim == Aim::Example || way.spent.is_none();
            let is_open = |property: &Property| {
                !search.ways.iter().any(|(broken, way)| broken == property && is_enough(way))
            };
            let open: Vec<Property> = asked.iter().copied().filter(is_open).collect();
            if open.is_empty() {
                break;
            }
            let model = whole.clone();
            let model = if reductions.is_on() { model.reduced() } else { model };
            let done = match aim {
                Aim::Example => model.search(&open, limits, report),
                Aim::Every => model.search_frontier(&open, limits, report),
            };
            model.forget_steps();
            search.unique += done.progress.unique;
            search.elapsed += done.elapsed;
            search.odds += done.omission_odds();
            search.hit_limit = done.hit_limit();
            let way = |(property, trace)| (property, Way::of(whole, property, trace));
            search.ways.extend(done.refuted.into_iter().map(way));
            if search.hit_limit {
                break;
            }
        }
        search
    }

    /// Of each minimal set of faults that breaks the property the shortest run, sorted by number of faults, then of
    /// steps.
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
    /// Shortens a counterexample and counts the faults that it spends.
    pub(crate) fn of(whole: &ClusterModel, property: Property, trace: Vec<Action>) -> Way {
        let trace = shortened(whole, property, trace);
        let step = |state, action: &Action| whole.step(&state, action);
        let spent = trace.iter().fold(whole.initial(), step).spent;
        Way { spent, trace, world: whole.scenario().clone() }
    }
}

/// Searches the shortest run of a world that breaks a property, without the actions that it does not need.
///
/// # Errors
/// There is no such cluster.
pub(crate) fn shortest_run(
    world: &Scenario,
    property: Property,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let whole = model_for(world, Some(property))?;
    let reduced = whole.clone().reduced();
    let done = reduced.search(&[property], limits, report);
    reduced.forget_steps();
    Ok(match done.trace(property) {
        Some(actions) => {
            let needed = shortened(&whole, property, actions.to_vec());
            Found::Trace(Box::new(Trace::new(&whole, Some(property), &needed)))
        }
        None if done.hit_limit() => Found::Inconclusive,
        None => Found::Holds,
    })
}

/// Removes the actions that a counterexample does not need, one at a time. Faults stay.
fn shortened(model: &ClusterModel, property: Property, mut trace: Vec<Action>) -> Vec<Action> {
    // For a property of the continuations, each attempt would need a search of its own.
    if property.is_about_continuations() {
        return trace;
    }
    let mut place = 0;
    while place < trace.len() {
        let mut shorter = trace.clone();
        let is_fault = shorter.remove(place).is_fault();
        match !is_fault && refutes(model, property, &shorter) {
            // Start again: an earlier action may have been needed only by the removed one.
            true => (trace, place) = (shorter, 0),
            false => place += 1,
        }
    }
    trace
}

/// Whether these actions are possible in this order, and the last one leads into a state that violates the
/// property.
fn refutes(model: &ClusterModel, property: Property, trace: &[Action]) -> bool {
    let step = |state: State, action: &Action| {
        let possible = model.actions(&state).contains(action);
        possible.then(|| model.step(&state, action))
    };
    let last = trace.iter().try_fold(model.initial(), step);
    last.is_some_and(|state| state.violated.has(property))
}
