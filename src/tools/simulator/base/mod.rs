//! Time, random numbers and threads. This layer knows nothing of Dynamo.
//!
//! | file | purpose |
//! |---|---|
//! | `queue.rs` | simulated time, and the queue of events |
//! | `random.rs` | draws numbers from a seeded generator |
//! | `threads.rs` | spreads jobs over threads |

pub(crate) mod queue;
pub(crate) mod random;
pub(crate) mod threads;
