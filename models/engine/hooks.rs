//! Two hooks into the search. With `RELEASE_MEMORY`, a program tells every search how to return
//! freed memory to the system. With `HIDES_STATES`, a state space marks the states whose steps jump
//! over intermediate states.

use crate::Duty;
use std::sync::OnceLock;

/// A hook that the program can set. It makes the allocator return freed memory to the operating
/// system. Without it, memory that one search has freed still counts against the memory limit of
/// the next search.
pub static RELEASE_MEMORY: OnceLock<fn()> = OnceLock::new();

pub(crate) const HIDES_STATES_NAME: u64 = u64::MAX;

/// A special duty that marks a state whose steps skip intermediate states. A state space sets the
/// mark by returning this duty from `Space::held_back`.
///
/// The search cannot check fairness or the goal in skipped states. So if a cycle passes through two
/// marked states, the search reports it as a liveness violation, without the cycle's steps. The
/// caller must confirm that result with a search that skips no states.
pub const HIDES_STATES: Duty = Duty::Recurring(HIDES_STATES_NAME);
