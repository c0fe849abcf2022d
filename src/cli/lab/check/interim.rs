//! What the threads of one command share while its checks run.

use super::setups::StuckSetup;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;

#[derive(Default)]
pub(in crate::lab) struct Interim {
    /// Whether an unexpected verdict was printed with its cause.
    pub(super) has_told_a_cause: AtomicBool,
    /// The scenarios that have no report because of their setups, each with its place among all.
    pub(super) stuck: Mutex<BTreeMap<usize, StuckSetup>>,
}
