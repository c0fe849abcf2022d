//! An earlier name of `dynamo-models`, kept for programs that depend on it.

#![warn(missing_docs)]

// A glob, so that `stateright` is here whenever any crate enables that feature of `dynamo-models`.
pub use dynamo_models::*;
