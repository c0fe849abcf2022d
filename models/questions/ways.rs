//! What breaks a promise: the minimal sets of faults, each with a short run. One search serves `dynamo promises`
//! and `dynamo theorems`: they differ only in the worlds that they ask about.

use crate::check::{Strategy, decide};
use crate::explore::{Limits, Progress};
use crate::scenario::{Fault, FaultCounts, Property, Scenario, Switch};
use crate::world::{Action, ClusterModel, ModelError};
use std::time::Duration;

/// A set of faults that breaks a property, with a run that has exactly these faults.
#[derive(Clone, Debug)]
pub struct Way {
    pub spent: FaultCounts,
    /// A shortest run, unless the world is large; then no single action of it can be removed.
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
            let done = match (reductions, aim) {
                (Switch::On, _) => {
                    decide(
                        &part,
                        &open,
                        Strategy { every_way: aim == Aim::Every, ..limits.into() },
                        report,
                    )
                    .exploration
                }
                (Switch::Off, Aim::Example) => part.search(&open, limits, report),
                (Switch::Off, Aim::Every) => part.search_frontier(&open, limits, report),
            };
            part.forget_steps();
            search.unique += done.progress.unique;
            search.elapsed += done.elapsed;
            search.odds += done.omission_odds();
            search.hit_limit = done.hit_limit();
            let way = |(property, trace)| (property, Way::of(whole, trace));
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
    /// Counts the faults that a counterexample spends.
    pub(crate) fn of(whole: &ClusterModel, trace: Vec<Action>) -> Way {
        let step = |state, action: &Action| whole.step(&state, action);
        let spent = trace.iter().fold(whole.initial(), step).spent;
        Way { spent, trace, world: whole.scenario().clone() }
    }
}

/// The same world with premature timeouts as its only faults; `None` if it has none, or no others. They break most of what a
/// sloppy quorum does not promise, and in a much smaller space.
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
