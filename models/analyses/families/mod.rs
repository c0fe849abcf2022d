//! Randomly generated scenarios, to catch bugs that no hand-written scenario anticipates.
//!
//! These scenarios are too large for an exhaustive search, so seeded random runs test them. They can
//! therefore refute a property, but cannot show that it holds.
//!
//! | file | job |
//! |---|---|
//! | this one | the families: named subsets of the generator's scenarios |
//! | `generator.rs` | turns each feature of the scenario language on or off at random |
//! | `guarantees.rs` | the properties that a scenario must satisfy |
//! | `runs.rs` | the random runs |
//! | `stalls.rs` | whether a layout change ends without a member that is declared down |
//! | `changes.rs` | small scenarios for the races of a layout change or a recovery |
//! | `pairs.rs` | scenarios with two operational events in a row, such as a crash and then a join |
//! | `internal.rs` | the list of all generated scenarios, for `dynamo check` |

mod changes;
mod generator;
mod guarantees;
#[doc(hidden)]
pub mod internal;
mod pairs;
mod runs;
mod stalls;

pub use runs::{Sample, sample};

use crate::cluster_model::hashed::fingerprint;
use crate::scenario::Scenario;

/// The base number of generated scenarios. `dynamo check` tests a multiple of this number, and each
/// increase of its `--seed` advances the scenarios' seeds by a multiple of it too.
pub const SCENARIOS: u64 = 160;

/// A named subset of the generated scenarios: those that have certain features.
pub struct Family {
    pub name: &'static str,
    /// The strings that a scenario's TOML text must all contain to belong to this family.
    features: &'static [&'static str],
}

const STRICT: &str = "quorum = 'strict'";
const SLOPPY: &str = "quorum = 'sloppy'";
const REAP: &str = "reap = 'on'";
const CHANGE: &str = "[membership]";
const LOST_DISK: &str = "disk-losses";

pub const FAMILIES: &[Family] = &[
    Family { name: "quorums", features: &[STRICT] },
    Family { name: "hints", features: &[SLOPPY, "crashes"] },
    Family { name: "blocking-reads", features: &[STRICT, "read-repair = 'blocking'"] },
    Family { name: "suspects", features: &[SLOPPY, "timeouts"] },
    Family { name: "failure-detector", features: &["suspicions"] },
    Family { name: "repeated-puts", features: &["repeated-puts"] },
    Family { name: "many-keys", features: &["put c"] },
    Family { name: "lost-disks", features: &[LOST_DISK] },
    Family { name: "buffers", features: &["durability = 'buffered'", "crashes"] },
    Family { name: "backups", features: &["restored-disks"] },
    Family { name: "reaping", features: &[REAP, "delete"] },
    Family { name: "layouts", features: &[CHANGE] },
    Family { name: "layouts-and-hints", features: &[CHANGE, SLOPPY] },
    Family { name: "reaping-and-disks", features: &[REAP, LOST_DISK] },
    Family { name: "layouts-and-disks", features: &[CHANGE, LOST_DISK] },
    Family { name: "registers", features: &["last-writer-wins"] },
    Family { name: "layouts-and-levels", features: &[CHANGE, " w="] },
    Family { name: "layouts-and-roles", features: &[CHANGE, "\"down "] },
];

impl Family {
    /// Generates the scenario for `seed`.
    pub fn scenario(&self, seed: u64) -> Scenario {
        let title = format!("Generated: {} {seed}", self.name);
        generator::scenario(&title, self.features)
    }

    /// Generates the scenario for `seed`, and tests it by random runs.
    pub fn sample(&self, seed: u64) -> Sample {
        runs::of_generated(&self.scenario(seed), seed).sample
    }
}

/// A seeded random generator that gives the same numbers on every machine.
struct Rng(u64);

impl Rng {
    fn draw(&mut self) -> u64 {
        self.0 = fingerprint(&self.0);
        self.0
    }

    fn below(&mut self, bound: usize) -> usize {
        (self.draw() % bound as u64) as usize
    }

    fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}
