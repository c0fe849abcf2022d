//! Runs the searches that `planning/` asks for, and makes a report of their records.
//!
//! | file | job |
//! |---|---|
//! | `rounds.rs`, `decide.rs` | the loop; the same for one model that the caller has built |
//! | `searches.rs`, `actors.rs`, `reach.rs`, `other_runs.rs`, `premise.rs` | one search |
//! | `caches.rs`, `shorten.rs` | the cached steps of one placement; shorter counterexamples |
//! | `summary.rs`, `outcomes.rs`, `user_goals.rs`, `early.rs` | from the records to results |
//! | `follow_ups.rs` | the searches after the verdicts |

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
