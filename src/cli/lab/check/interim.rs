//! What the threads of one command share while its checks run.

use super::setups::StuckSetup;
use dynamo_models::analyses::shrink::Smaller;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;

#[derive(Default)]
pub(in crate::lab) struct Interim {
    /// Whether an unexpected verdict was printed with its cause.
    pub(super) has_told_a_cause: AtomicBool,
    /// The smaller scenarios that are ready for Ctrl-C. Only the check of a single scenario has any.
    pub(super) smaller: Mutex<Option<Vec<Smaller>>>,
    /// The scenarios that have no report because of their setups, each with its place among all.
    pub(super) stuck: Mutex<BTreeMap<usize, StuckSetup>>,
}
