//! The state that the threads of one `dynamo check` share while they check scenarios in parallel.

use super::setups::StuckSetup;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;

#[derive(Default)]
pub(in crate::verify) struct Interim {
    /// Whether the cause of an unexpected verdict has been printed already. Status reports then
    /// print no further causes.
    pub(super) has_told_a_cause: AtomicBool,
    /// The scenarios that could not be checked, because a step of their `setup` is impossible. The
    /// key is the scenario's index in the list of all scenarios.
    pub(super) stuck: Mutex<BTreeMap<usize, StuckSetup>>,
}
