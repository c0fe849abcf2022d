//! The ways to run a simulation.
//!
//! | file | purpose |
//! |---|---|
//! | `single.rs` | runs one seed, from its start to its end |
//! | `library/` | runs one seed with clients that use the real client library |
//! | `sweep.rs` | runs many seeds |
//! | `shrink.rs` | finds a smaller setup that still fails |
//! | `mutation.rs` | lets tests corrupt datagrams and logs in ways that checksums do not detect |
//! | `scripted.rs` | runs a cluster whose caller supplies clients and faults, to compare it with the checker |
//! | `live.rs` | runs a cluster that the web page shows, and into which its user injects faults |
//! | `stepped.rs` | replays a trace, without clocks or random numbers |

#[cfg(unix)]
pub(crate) mod library;
pub mod live;
pub(crate) mod mutation;
pub mod scripted;
pub(crate) mod shrink;
pub(crate) mod single;
pub mod stepped;
pub(crate) mod sweep;
