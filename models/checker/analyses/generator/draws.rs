//! Lists and tests all generated scenarios, for `dynamo check`.

use super::changes::{KINDS, Kind};
use super::pairs::{self, Pair};
use super::stages::{self, Midway};
use super::{SCENARIOS, features, runs};
use crate::cluster_model::ClusterModel;
use crate::scenario::Scenario;

pub use super::runs::Tested;

/// The number of scenarios that one `dynamo check` takes from `features.rs`.
pub const DRAWN: u64 = 7 * SCENARIOS;

/// The recipe for one generated scenario: its source and its seed. The scenario is built on demand.
pub struct Draw {
    source: Source,
    seed: u64,
}

enum Source {
    Generator,
    Kind(&'static Kind),
    Pair(Pair),
    Midway(Midway),
}

/// Lists the generated scenarios that one `dynamo check` tests. Those of `features.rs` and
/// `changes.rs` alternate, and those of `pairs.rs` and `stages.rs` come last. Each `round` uses
/// different seeds.
pub fn draws(round: u64) -> Vec<Draw> {
    let mut all = Vec::new();
    let seed_of = |number| round.wrapping_mul(SCENARIOS).wrapping_add(number);
    for number in 0..DRAWN {
        all.push(Draw::of_generator(round.wrapping_mul(DRAWN).wrapping_add(number)));
        let kinds = KINDS.iter().filter(|kind| number < kind.scenarios);
        all.extend(kinds.map(|kind| Draw { source: Source::Kind(kind), seed: seed_of(number) }));
    }
    for (pair, number) in pairs::all().into_iter().zip(0..) {
        all.push(Draw { source: Source::Pair(pair), seed: seed_of(number) });
    }
    for (midway, number) in stages::all().into_iter().zip(0..) {
        all.push(Draw { source: Source::Midway(midway), seed: seed_of(number) });
    }
    all
}

/// Returns the scenarios of `pairs.rs`. In each, one operational event, such as a crash or a join,
/// is followed by a second one.
pub fn pairs() -> Vec<Scenario> {
    pairs::all().into_iter().map(pairs::scenario).collect()
}

impl Draw {
    /// Returns the recipe for the random scenario that `features.rs` generates from `seed`.
    pub fn of_generator(seed: u64) -> Draw {
        Draw { source: Source::Generator, seed }
    }

    /// Returns the name of the scenario: its source and its seed, such as `drawn-7`.
    pub fn name(&self) -> String {
        let name = match self.source {
            Source::Generator => "drawn",
            Source::Kind(kind) => kind.name,
            Source::Pair(_) => "pairs",
            Source::Midway(_) => "stages",
        };
        format!("{name}-{}", self.seed)
    }

    pub fn scenario(&self) -> Scenario {
        match self.source {
            Source::Generator => Scenario {
                writes_after_failed_get: self.seed.is_multiple_of(2),
                ..features::scenario(&format!("Generated: {}", self.seed))
            },
            Source::Kind(kind) => kind.scenario(self.seed),
            Source::Pair(pair) => pairs::scenario(pair),
            Source::Midway(midway) => midway.scenario(),
        }
    }

    /// Returns the scenario if the model cannot run its `setup` steps, and `None` otherwise. Such a
    /// scenario cannot be tested: the protocol has changed, and the fixed steps no longer fit it.
    pub fn with_impossible_setup(&self) -> Option<Scenario> {
        let has_setup = !matches!(self.source, Source::Generator);
        let scenario = has_setup.then(|| self.scenario())?;
        ClusterModel::new(&scenario).is_err().then_some(scenario)
    }

    pub fn test(&self) -> Tested {
        let sample = match self.source {
            Source::Generator => return runs::of_generated(&self.scenario(), self.seed),
            Source::Kind(kind) => kind.sample(self.seed),
            Source::Pair(pair) => pairs::sample(pair, self.seed),
            Source::Midway(midway) => midway.sample(self.seed),
        };
        Tested { sample, stall: None }
    }
}
