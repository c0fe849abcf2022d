//! The ways to run a world.
//!
//! | file | purpose |
//! |---|---|
//! | `single.rs` | one seed, from its start to its end |
//! | `library/` | one seed whose clients are the shipped library |
//! | `sweep.rs` | many seeds |
//! | `shrink.rs` | finds a smaller setup that still fails |
//! | `mutation.rs` | for tests: changes datagrams and logs, with right checksums |
//! | `scripted.rs` | the requests and faults of a scenario, to compare the run with the model |
//! | `live.rs` | a cluster that the web page shows and breaks |
//! | `stepped.rs` | replays a trace, without clocks or random numbers |

#[cfg(unix)]
pub(crate) mod library;
#[doc(hidden)]
pub mod live;
pub(crate) mod mutation;
#[doc(hidden)]
pub mod scripted;
pub(crate) mod shrink;
pub(crate) mod single;
#[doc(hidden)]
pub mod stepped;
pub(crate) mod sweep;
