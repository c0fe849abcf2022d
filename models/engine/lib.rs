//! Exhaustive searches of a state space: in memory, on disk, or on many machines. [`Search`] starts
//! all of them. It takes a [`Space`], or with the feature `stateright` any `stateright::Model`.
//!
//! ```
//! use dynamo_engine::{Marks, Property, Search, Space, Violated};
//!
//! const NEVER_SEVEN: Property = Property::invariant(0);
//! struct Counter;
//! impl Space for Counter {
//!     type State = u8;
//!     type Action = u8;
//!     fn initial(&self) -> u8 { 0 }
//!     fn actions(&self, _: &u8) -> Vec<u8> { vec![2, 5] }
//!     fn step(&self, sum: &u8, add: &u8, _: &mut Marks) -> u8 { (sum + add) % 10 }
//!     fn violated(&self, sum: &u8) -> Violated { (*sum == 7).then_some(NEVER_SEVEN).into_iter().collect() }
//! }
//! let found = Search::space(&Counter, &[NEVER_SEVEN]).breadth_first();
//! assert_eq!(found.trace(NEVER_SEVEN), Some(&[2, 5][..]));
//! ```
//!
//! For each visited state the search in memory keeps a 64-bit fingerprint and the number of the
//! state's parent, 18 to 24 bytes with the hash table. It keeps whole states of the two newest
//! layers only. To rebuild a trace, it steps again from the initial state. Two states with the same
//! fingerprint would be taken for one: [`Exploration::omission_odds`] gives the probability, and
//! tests compare the counts with an explorer that keeps whole states.
//!
//! An invariant is checked at each state. Liveness and reachability are decided on a graph of
//! steps, once the space is exhausted (`fairness.rs`, `continuations.rs`).
//!
//! A search is generic, so it is compiled in the crate that names the space. Optimise that crate as
//! well as this one.

#![warn(missing_docs)]

mod batches;
mod breadth;
mod checkpoint;
pub mod clock;
mod continuations;
mod coverage;
mod depth;
mod expand;
mod exploration;
mod fairness;
mod hash;
mod hooks;
mod known;
mod lasso;
mod ledger;
mod limits;
mod memory;
#[cfg(feature = "stateright")]
mod model;
pub mod panics;
mod property;
mod resume;
mod search;
mod space;
mod spill;
mod threads;
mod visited;
mod walks;

pub use checkpoint::{Checkpoint, CheckpointError};
pub use continuations::cut_off_within;
pub use coverage::{Coverage, KINDS, Taken};
pub use exploration::{Exploration, Progress, Stopped};
pub use fairness::Duty;
pub use hash::{fingerprint, long_fingerprint};
pub use hooks::HIDES_STATES;
pub use known::Known;
pub use lasso::{fair_run, fair_steps, stem};
pub use limits::{Limits, ProcessMemory};
#[cfg(feature = "stateright")]
pub use model::{Finding, ModelQuery, Report, Verdict};
pub use property::{FAULT_KINDS, Goal, MOST_PROPERTIES, Property, PropertyKind, Spent, Violated};
pub use search::{Query, Search, SpaceQuery};
pub use space::{Marks, Space};
pub use spill::{MOST_WORKERS, Spill, SpillError, Team};
pub use threads::Threads;
pub use walks::{Walk, weighted};

/// The assumed average size of a whole state, in bytes. It is used to estimate a search's memory.
const STATE_BYTES: u64 = 1024;
