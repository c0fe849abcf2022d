//! For Dynamo's other crates. Nothing here is offered to users.

use super::changes::{KINDS, Kind};
use super::{FAMILIES, Family, SCENARIOS, Sample};

/// One generated scenario, which is not built yet.
pub struct Draw {
    generator: Generator,
    seed: u64,
}

enum Generator {
    Large(&'static Family),
    Small(&'static Kind),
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
    all
}

impl Draw {
    /// Such as `hints-7`.
    pub fn name(&self) -> String {
        let name = match self.generator {
            Generator::Large(family) => family.name,
            Generator::Small(kind) => kind.name,
        };
        format!("{name}-{}", self.seed)
    }

    pub fn sample(&self) -> Sample {
        match self.generator {
            Generator::Large(family) => family.sample(self.seed),
            Generator::Small(kind) => kind.sample(self.seed),
        }
    }
}
