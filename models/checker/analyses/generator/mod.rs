//! Randomly generated scenarios, to catch bugs that no hand-written scenario anticipates.
//!
//! These scenarios are too large for an exhaustive search, so seeded random runs test them. They can
//! therefore refute a property, but cannot show that it holds.
//!
//! | file | job |
//! |---|---|
//! | this one | the random numbers |
//! | `features.rs` | turns each feature of the scenario language on or off at random |
//! | `guarantees.rs` | the properties that a scenario must satisfy |
//! | `runs.rs` | the random runs |
//! | `stalls.rs` | whether a layout change ends without a member that is declared down |
//! | `changes.rs` | small scenarios for the races of a layout change or a recovery |
//! | `stages.rs` | small scenarios whose runs begin in each stage of each kind of layout change |
//! | `pairs.rs` | scenarios with two operational events in a row, such as a crash and then a join |
//! | `draws.rs` | the list of all generated scenarios, for `dynamo check` |

mod changes;
pub mod draws;
mod features;
mod guarantees;
mod pairs;
mod runs;
mod stages;
mod stalls;

pub use runs::{Sample, sample};

use crate::cluster_model::hashed::fingerprint;

/// The base number of generated scenarios. `dynamo check` tests a multiple of this number, and each
/// increase of its `--seed` advances the scenarios' seeds by a multiple of it too.
pub const SCENARIOS: u64 = 160;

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
