//! Functions for Dynamo's other crates. They are not a public API.

use crate::Timely;
use std::time::Instant;

/// Tells this worker when the time limit of its searches expires. Shortly after that time, it stops
/// waiting for other workers that do not respond.
pub fn set_deadline(team: &mut Timely, deadline: Option<Instant>) {
    team.deadline = deadline;
}
