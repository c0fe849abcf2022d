//! Decides which search comes next, and which verdicts follow from the searches so far. The head of
//! `check/mod.rs` defines the terms. Each file uses only the files above it in this table.
//!
//! | file | job |
//! |---|---|
//! | `goal.rs`, `record.rs` | the goals that a search seeks, and the record of its results |
//! | `budgets.rs`, `storage.rs` | how many states a search may visit, and where it keeps them |
//! | `placed_models.rs`, `lemmas.rs`, `query.rs` | the input of the loop: a task for each goal group and placement |
//! | `attempts.rs`, `gap_searches.rs`, `verdicts.rs` | which searches have finished, which are still required for a "holds", and the verdicts |
//! | `row_input.rs`, `rows.rs`, `schedule.rs` | the condition under which each search is due, and their order |

pub(crate) mod attempts;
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
pub(crate) mod storage;
pub(crate) mod verdicts;
