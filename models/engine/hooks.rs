//! A hook into the search: with `HIDES_STATES`, a state space marks the states whose steps jump over
//! intermediate states.

use crate::Duty;

pub(crate) const HIDES_STATES_NAME: u64 = u64::MAX;

/// A special duty that marks a state whose steps skip intermediate states. A state space sets the
/// mark by returning this duty from `Space::held_back`.
///
/// The search cannot check fairness or the goal in skipped states. So if a cycle passes through two
/// marked states, the search reports it as a liveness violation, without the cycle's steps. The
/// caller must confirm that result with a search that skips no states.
pub const HIDES_STATES: Duty = Duty::Recurring(HIDES_STATES_NAME);
