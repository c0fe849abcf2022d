//! For Dynamo's other crates. Nothing here is offered to users.

use crate::Timely;
use std::time::Instant;

/// Tells the worker when the time limit of its searches ends. It then stops waiting for a silent worker.
pub fn set_deadline(team: &mut Timely, deadline: Option<Instant>) {
    team.deadline = deadline;
}
