//! Chooses the next search. Each file uses only those above it.
//!
//! | file | job |
//! |---|---|
//! | `goal.rs`, `record.rs` | what a search seeks, and what it leaves |
//! | `budgets.rs`, `storage.rs` | what it may spend, and where it keeps its states |
//! | `placed.rs`, `lemmas.rs`, `question.rs` | the input: a task for each placement, and for each property that rules out an outcome |
//! | `tries.rs`, `extra.rs`, `verdicts.rs` | what the records say, what a "holds" still needs, and the verdicts |
//! | `turn.rs`, `rows.rs`, `schedule.rs` | when each search is due, and the table of their order |

pub(crate) mod budgets;
pub(crate) mod extra;
pub(crate) mod goal;
pub(crate) mod lemmas;
pub(crate) mod placed;
pub(crate) mod question;
pub(crate) mod record;
pub(crate) mod rows;
pub(crate) mod schedule;
pub(crate) mod storage;
pub(crate) mod tries;
pub(crate) mod turn;
pub(crate) mod verdicts;
