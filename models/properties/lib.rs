//! Dynamo's correctness properties, and the *histories* that they are checked against.
//!
//! A history records which writes each client had read when it wrote. It is built from the clients'
//! requests and answers, never from the store's own clocks: a wrong clock must not be able to hide
//! itself.
//!
//! Write `x` *covers* write `v` if `x` is `v`, or if the client of `x` had read a write that covers
//! `v`. In the second case `x` *overwrote* `v`.
//!
//! The history has two implementations:
//!
//! - [`bounded_history::Ghost`]: at most 32 writes, as bit sets. It implements the definitions literally. The
//!   model checker keeps one in every state, so it must be small and quick to copy, compare and
//!   hash.
//! - [`history::History`]: any number of writes of many keys. It keeps only what later checks can
//!   need, so it scales to a simulated week. The simulator and `dynamo torture` use it.
//!
//! Both give the same verdicts: `tests/agreement.rs` runs random histories through both.
//!
//! [`clients`] is a black-box checker that sees only the clients' calls and answers. It forgets
//! writes that no answer can depend on any more, so it has its own history. `tests/clients.rs`
//! compares it with the other two.

#![no_std]

extern crate alloc;

pub mod bounded_history;
pub mod clients;
pub mod history;
pub mod linearizability;
mod property;

pub use property::{Property, Subject};
