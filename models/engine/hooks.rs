//! What a program and a state space can tell every search: how to free memory, and which states are
//! skipped.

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
