//! The limits of a scenario, and their checks.

use super::error::{Problem, ScenarioError};

/// The maximum number of nodes in a search. A scenario file may have more nodes, if its cluster can
/// be reduced to this size (see `large.rs`).
pub const MAX_NODES: u8 = 7;
/// The maximum number of clients.
pub const MAX_CLIENTS: usize = 4;
/// The maximum number of requests that one client can make.
pub const MAX_STEPS: usize = 8;
const _: () = assert!(MAX_CLIENTS * MAX_STEPS <= dynamo_properties::bounded_history::MAX_PUTS);
/// The largest budget of one kind of fault.
pub const MAX_BUDGET: u8 = 8;
/// The maximum length of the title.
pub const MAX_TITLE_CHARS: usize = 100;
/// The maximum length of the note.
pub const MAX_NOTE_CHARS: usize = 4_000;
/// The maximum length of a key.
pub const MAX_KEY_CHARS: usize = 32;
/// The maximum size of a scenario file.
pub const MAX_FILE_BYTES: usize = 64 * 1024;

pub(super) fn between(key: &str, value: i64, low: i64, high: i64) -> Result<(), Problem> {
    if (low..=high).contains(&value) {
        return Ok(());
    }
    Err(Problem::new(format!("{key} is {value}"), format!("set {key} between {low} and {high}")))
}

pub(super) fn check_size(bytes: usize, file: &str) -> Result<(), ScenarioError> {
    if bytes <= MAX_FILE_BYTES {
        return Ok(());
    }
    let message = format!("the file has more than {MAX_FILE_BYTES} bytes");
    let problem = Problem::new(message, "shorten it");
    Err(ScenarioError::of_file(file, problem))
}
