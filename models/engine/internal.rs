//! Items for the other crates of this project. They are not an API, and may change in any version.

use crate::Duty;
use std::sync::OnceLock;

/// Makes the program's allocator return freed memory to the system. Otherwise the memory of one search
/// counts against the limit of the next.
pub static RELEASE_MEMORY: OnceLock<fn()> = OnceLock::new();

pub(crate) const HIDES_STATES_NAME: u64 = u64::MAX;

/// A space holds this duty back in a state whose steps skip other states. Fairness and goal are unknown
/// for a cycle through two such states. So a search reports it as a violation, without the cycle's steps.
pub const HIDES_STATES: Duty = Duty::Recurring(HIDES_STATES_NAME);
