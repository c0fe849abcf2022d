//! An earlier name of `dynamo-models`, kept for programs that depend on it.

#![warn(missing_docs)]

// Re-export with a glob, so that the module `stateright` is included whenever any crate enables the
// `stateright` feature of `dynamo-models`.
pub use dynamo_models::*;
