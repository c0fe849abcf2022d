//! For Dynamo's other crates. Nothing here is offered to users.

use super::changes::{KINDS, Kind};
use super::pairs::{self, Pair};
use super::{FAMILIES, Family, SCENARIOS, Sample};
use crate::cluster_model::ClusterModel;
use crate::scenario::Scenario;

/// One generated scenario, which is not built yet.
pub struct Draw {
    generator: Generator,
    seed: u64,
}

enum Generator {
    Large(&'static Family),
    Small(&'static Kind),
    Pair(Pair),
}

/// The scenarios of one check, alternating between their generators. Each `round` has others.
pub fn draws(round: u64) -> Vec<Draw> {
    let mut all = Vec::new();
    for number in 0..SCENARIOS {
        let seed = round.wrapping_mul(SCENARIOS).wrapping_add(number);
        all.extend(FAMILIES.iter().map(|it| Draw { generator: Generator::Large(it), seed }));
        let kinds = KINDS.iter().filter(|it| number < it.scenarios);
        all.extend(kinds.map(|it| Draw { generator: Generator::Small(it), seed }));
    }
    for (pair, number) in pairs::all().into_iter().zip(0..) {
        let seed = round.wrapping_mul(SCENARIOS).wrapping_add(number);
        all.push(Draw { generator: Generator::Pair(pair), seed });
    }
    all
}

/// The scenarios with one procedure after another.
pub fn pairs() -> Vec<Scenario> {
    pairs::all().into_iter().map(pairs::scenario).collect()
}

impl Draw {
    /// Such as `hints-7`.
    pub fn name(&self) -> String {
        let name = match self.generator {
            Generator::Large(family) => family.name,
            Generator::Small(kind) => kind.name,
            Generator::Pair(_) => "pairs",
        };
        format!("{name}-{}", self.seed)
    }

    /// The scenario, if its `setup` is impossible. Then the protocol has changed, and there is no sample.
    pub fn with_impossible_setup(&self) -> Option<Scenario> {
        let scenario = match self.generator {
            Generator::Large(_) => return None,
            Generator::Small(kind) => kind.scenario(self.seed),
            Generator::Pair(pair) => pairs::scenario(pair),
        };
        ClusterModel::new(&scenario).is_err().then_some(scenario)
    }

    pub fn sample(&self) -> Sample {
        match self.generator {
            Generator::Large(family) => family.sample(self.seed),
            Generator::Small(kind) => kind.sample(self.seed),
            Generator::Pair(pair) => pairs::sample(pair, self.seed),
        }
    }
}
