//! Chooses the next search. The choice and the verdicts are functions of the records so far.
//!
//! | file | job |
//! |---|---|
//! | `question.rs`, `placed.rs` | the input: goals, and a model for each placement |
//! | `record.rs`, `verdicts.rs` | what a search leaves, and the verdicts that follow |
//! | `schedule.rs` | the order of the searches |
//! | `opening.rs`, `rows.rs`, `owed.rs` | when each search is due |
//! | `budgets.rs`, `tries.rs`, `storage.rs` | what a search may spend, what it has spent, and where it keeps its states |

pub(crate) mod budgets;
pub(crate) mod opening;
pub(crate) mod owed;
pub(crate) mod placed;
pub(crate) mod question;
pub(crate) mod record;
pub(crate) mod rows;
pub(crate) mod schedule;
pub(crate) mod storage;
pub(crate) mod tries;
pub(crate) mod verdicts;
