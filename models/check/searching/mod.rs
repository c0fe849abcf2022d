//! Runs the searches that `planning/` asks for, and makes a report of their records. The head of
//! `check/mod.rs` defines the terms.
//!
//! | file | job |
//! |---|---|
//! | `rounds.rs` | the loop over all rounds and tasks |
//! | `decide.rs` | the same loop for one model that the caller has built |
//! | `searches.rs`, `actors.rs`, `reach.rs`, `small_change.rs`, `other_runs.rs` | each runs one kind of search |
//! | `premise.rs` | adds a task for a property that some step has violated, although nobody asked for it |
//! | `caches.rs` | keeps the cached steps of the placement that is being searched |
//! | `shorten.rs` | removes needless steps from a counterexample |
//! | `summary.rs`, `outcomes.rs`, `user_goals.rs` | convert the records to the results of a report |
//! | `early.rs` | announces results while the check goes on |
//! | `follow_ups.rs` | short searches after the verdicts, which add remarks to them |

#[cfg(feature = "stateright")]
pub(crate) mod actors;
pub(crate) mod caches;
pub(crate) mod decide;
pub(crate) mod early;
pub(crate) mod follow_ups;
pub(crate) mod other_runs;
pub(crate) mod outcomes;
pub(crate) mod premise;
pub(crate) mod reach;
pub(crate) mod rounds;
pub(crate) mod searches;
pub(crate) mod shorten;
pub(crate) mod small_change;
pub(crate) mod summary;
pub(crate) mod user_goals;
