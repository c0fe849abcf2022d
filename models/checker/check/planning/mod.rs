//! Decides which search comes next, and which verdicts follow from the searches so far. The head of
//! `check/mod.rs` defines the terms. Each file uses only the files above it in this table.
//!
//! | file | job |
//! |---|---|
//! | `goal.rs` | what a search tries to find, such as a violation of a property |
//! | `record.rs` | the kinds of search, and the results that each search leaves |
//! | `budgets.rs` | how many states a search may visit |
//! | `search_folder.rs` | the temporary folder of a search on disk |
//! | `storage.rs` | where a search keeps its states |
//! | `placed_models.rs` | one model for each placement of the keys on the ring |
//! | `lemmas.rs` | the properties from which it follows that an outcome never happens |
//! | `query.rs` | the input of a check: its options, and its goals in each placement |
//! | `attempts.rs` | which searches have finished, and which had too small a budget of states |
//! | `gap_searches.rs` | extra searches, with missed heartbeats, that a "holds" requires |
//! | `verdicts.rs` | the verdicts that follow from the results of the searches |
//! | `row_input.rs`, `rows.rs` | the condition under which each search is due |
//! | `schedule.rs` | the order of the searches |
//! | `beyond_proof.rs` | the end of a check that can prove nothing more |

pub(crate) mod attempts;
mod beyond_proof;
pub(crate) mod budgets;
pub(crate) mod gap_searches;
pub(crate) mod goal;
pub(crate) mod lemmas;
pub(crate) mod placed_models;
pub(crate) mod query;
pub(crate) mod record;
pub(crate) mod row_input;
pub(crate) mod rows;
pub(crate) mod schedule;
pub(crate) mod search_folder;
pub(crate) mod storage;
pub(crate) mod verdicts;
