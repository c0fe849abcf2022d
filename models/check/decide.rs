//! Decides properties of a model by the cheapest search that can. `check`, `trace`, `promises` and the page all use it.
//!
//! The searches come in stages (`pass.rs`). Each takes the properties that are still open:
//!
//! 1. The whole model, up to a number of states. Most small scenarios end here, with shortest counterexamples.
//! 2. The abstraction, first briefly and then to its end. A property holds if it has no candidate there, and the core
//!    meets the premises. For each candidate, narrowed parts of the model are searched for a real run.
//! 3. Narrowed parts of the model, without a candidate.
//! 4. The whole model, to its end.
//!
//! Each stage ends after a number of states, not after a time. So the results are the same on every machine, unless a
//! limit is met.

use super::Verdict;
use super::pass::{Pass, STAGES};
use super::storage::Storage;
use crate::clock::Instant;
use crate::explore::{Exploration, Limits, Progress};
use crate::scenario::{Property, Scenario};
use crate::world::{Action, ClusterModel};

/// The search that gave a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Method {
    /// The whole model.
    Exhaustive,
    /// An abstraction that allows all runs of the model, and more. It only gives `holds`.
    Abstraction,
    /// A part of the model. It only gives `refuted`, and a shorter counterexample may exist.
    Narrowed,
}

impl Method {
    pub const fn name(self) -> &'static str {
        match self {
            Method::Exhaustive => "exhaustive",
            Method::Abstraction => "abstraction",
            Method::Narrowed => "narrowed",
        }
    }
}

/// What to search for, and with how much effort.
#[derive(Clone, Copy, Debug)]
pub struct Strategy {
    /// The limit of states counts for all searches together.
    pub limits: Limits,
    /// Whether a counterexample is wanted for each minimal set of faults, and not only one.
    pub every_way: bool,
    /// The states of the whole model that are explored first.
    pub first_states: u64,
}

impl Strategy {
    /// With anti-entropy the whole model is seldom small, so the first stage is shorter. It stays long for a scenario that
    /// expects verdicts: that is a test of the core, and should rest on no premise.
    pub(super) fn of(scenario: &Scenario, limits: Limits) -> Strategy {
        let is_test = scenario.expect.iter().any(|(_, expected)| expected.is_some());
        match scenario.cluster.anti_entropy && !is_test {
            true => Strategy { first_states: 50_000, ..limits.into() },
            false => limits.into(),
        }
    }
}

impl From<Limits> for Strategy {
    fn from(limits: Limits) -> Strategy {
        Strategy { limits, every_way: false, first_states: 250_000 }
    }
}

/// The result of all searches on one model.
#[derive(Clone, Debug)]
pub struct Decision {
    /// The sum of their efforts, and the counterexamples. Marks and coverage are those of the whole model.
    pub exploration: Exploration<Action>,
    /// The properties that are decided.
    pub methods: Vec<(Property, Method)>,
    /// Why the abstraction could not be used, if it was needed.
    pub no_abstraction: Option<String>,
}

impl Decision {
    /// The decision of a single search of the whole model.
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

/// Decides the properties `asked`, in memory. The search stops if `report` returns false.
pub fn decide(
    model: &ClusterModel,
    asked: &[Property],
    strategy: Strategy,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Decision {
    let mut pass = Pass::new(model, asked, strategy, Storage::Memory(None), Instant::now());
    for &stage in STAGES {
        pass.run(stage, report).unwrap_or_else(|_| unreachable!("a search in memory uses no file"));
    }
    pass.decision()
}
