//! The searches that Stateright takes part in.
//!
//! | file | job |
//! |---|---|
//! | `checker.rs` | runs Stateright's checkers on either encoding, with limits |
//! | `actor_space.rs` | the actors as a space of our engine |
//! | `passes.rs` | combines both for one search of the actors |

mod actor_space;
mod checker;
mod passes;

pub use checker::{Order, can_judge, run};
pub(crate) use passes::{eventually_on_actors, example_on_actors, on_actors, own_on_actors};
