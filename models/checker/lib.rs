//! Another name for the model and its searches, kept for programs that depend on it. New programs use `dynamo-models`.

#![warn(missing_docs)]

#[doc(hidden)]
pub use dynamo_models::families;
#[cfg(feature = "stateright")]
pub use dynamo_models::stateright;
pub use dynamo_models::{check, clock, explore, numbers, scenario, seal, situation, trace, world};
