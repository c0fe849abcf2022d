//! Runs the searches that involve Stateright: its checkers, or its actors.
//!
//! | file | job |
//! |---|---|
//! | `checker.rs` | runs Stateright's checkers on either encoding, with limits |
//! | `space.rs` | presents the actors to our own engine as a state space |
//! | `passes.rs` | combines both for one search of the actors |

mod checker;
mod passes;
mod space;

pub use checker::{Order, PackedActors, can_judge, run};
pub use passes::{eventually_on_actors, example_on_actors, on_actors, own_on_actors};
