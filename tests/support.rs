//! Runs the command `dynamo` for the tests.

pub(crate) use dynamo_harness::*;

pub(crate) const DYNAMO: &str = env!("CARGO_BIN_EXE_dynamo");
