//! Decides each property of a model, using the cheapest search that gives a verdict. The commands
//! `check`, `trace` and `promises` use this module, and so does the web page.
//!
//! The searches run in stages (`schedule.rs`). Each stage checks the properties that are still
//! undecided:
//!
//! 1. Search the whole model, up to a state limit. This decides most small scenarios, and finds
//!    shortest counterexamples.
//! 2. Search the *abstraction*, a smaller model that allows every real run and more. A property
//!    holds if it has no counterexample there, and if the protocol code meets the abstraction's
//!    assumptions. For each abstract counterexample (*candidate*), search a subset of the real runs
//!    for a real counterexample.
//! 3. Search all runs with at most 1, 2, ... delays, and some random runs. If the scenario bounds
//!    the delays, only the runs within that bound are searched, and no other stage runs.
//! 4. Search the whole model exhaustively.
//!
//! After each stage, `hunt.rs` tries to refute with heartbeats and disk checks what seems to hold.
//!
//! A stage that gives up does so after a number of states, not after a time. So the results are the
//! same on every machine, unless a search hits one of the caller's limits.

use super::Verdict;
use super::hunt::Hunted;
use super::pass::Pass;
use super::schedule::{self, Passes, Prelude, Stage};
use super::storage::Storage;
use crate::clock::Instant;
use crate::cluster_model::placements::has_changes;
use crate::cluster_model::{Abstraction, Action, ClusterModel};
use crate::scenario::{Property, Scenario};
use crate::search::{Exploration, Limits, Progress};

/// The search that gave a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Method {
    /// An exhaustive search of the whole model.
    Exhaustive,
    /// A search of an over-approximation, which allows all runs of the model and more. It can only
    /// give `holds`.
    Abstraction,
    /// A search of a subset of the model's runs. It can only give `refuted`, and a shorter
    /// counterexample may exist.
    Narrowed,
    /// A search of all runs within the scenario's [bound on delays](Scenario::delays). It gives
    /// `holds` for these runs only.
    Bounded,
}

impl Method {
    /// The name in reports and JSON, such as `exhaustive`.
    pub const fn name(self) -> &'static str {
        match self {
            Method::Exhaustive => "exhaustive",
            Method::Abstraction => "abstraction",
            Method::Narrowed => "narrowed",
            Method::Bounded => "bounded",
        }
    }
}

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

impl Strategy {
    /// Chooses the strategy for a scenario. A check first searches the whole model, up to a state
    /// limit, and then switches to a smaller over-approximation. Anti-entropy makes the whole model
    /// large, so this function lowers the limit if anti-entropy is on. The exception is a scenario
    /// with expected verdicts: it should test the protocol code itself, and not an approximation.
    pub(super) fn of(scenario: &Scenario, limits: Limits) -> Strategy {
        let is_test = scenario.expect.iter().any(|(_, expected)| expected.is_some());
        match is_test {
            // A whole change beside anti-entropy hardly ever fits, so the bounded searches come first.
            _ if has_changes(scenario)
                && scenario.cluster.anti_entropy
                && scenario.setup.is_empty() =>
            {
                Strategy { first_states: 10_000, ..limits.into() }
            }
            // The bounded searches, which would come next, cost more than this many states.
            true if Abstraction::refusal(scenario).is_some() => {
                Strategy { first_states: 600_000, ..limits.into() }
            }
            false if scenario.cluster.anti_entropy => {
                Strategy { first_states: 50_000, ..limits.into() }
            }
            _ => limits.into(),
        }
    }
}

impl From<Limits> for Strategy {
    fn from(limits: Limits) -> Strategy {
        Strategy { limits, every_way: false, first_states: 250_000 }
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
    /// Builds the decision from one exhaustive search of the whole model.
    pub(crate) fn of(exploration: Exploration<Action>, asked: &[Property]) -> Decision {
        let is_decided =
            |it: &&Property| !exploration.hit_limit() || exploration.trace(**it).is_some();
        let methods = asked.iter().filter(is_decided).map(|&it| (it, Method::Exhaustive)).collect();
        Decision { exploration, methods, no_abstraction: None }
    }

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
#[doc(hidden)]
pub fn decide(
    model: &ClusterModel,
    asked: &[Property],
    strategy: Strategy,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Decision {
    let placements = [(model.clone(), asked.into())];
    decide_each(&placements, (strategy, false), report, &mut |_, _| true).remove(0).0
}

/// Like [`decide`], for the placements of one scenario. Stops early if `before` returns false.
pub(super) fn decide_each(
    placements: &[(ClusterModel, Vec<Property>)],
    (strategy, checks_disks): (Strategy, bool),
    report: &mut dyn FnMut(&Progress) -> bool,
    before: &mut dyn FnMut(&Passes<'_>, Stage) -> bool,
) -> Vec<(Decision, Hunted)> {
    let (storage, began) = (Storage::Memory(None), Instant::now());
    let passes =
        placements.iter().map(|it| vec![Pass::new(&it.0, &it.1, strategy, storage, began)]);
    let mut passes = Vec::from_iter(passes);
    passes.iter_mut().flatten().for_each(|pass| pass.hunt.checks_disks = checks_disks);
    let prelude = if strategy.every_way { Prelude::Brief } else { Prelude::Whole };
    let rounds = schedule::rounds(placements[0].0.scenario(), prelude);
    schedule::run(&mut passes, &rounds, report, before)
        .unwrap_or_else(|_| unreachable!("a search in memory uses no file"));
    passes.into_iter().flatten().map(|pass| (pass.decision(), pass.hunted)).collect()
}
