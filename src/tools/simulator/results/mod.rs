//! The results of simulated runs. A *sweep* is a simulation with many seeds.
//!
//! | file | purpose |
//! |---|---|
//! | `outcome.rs` | the counts and violations of one run, or of many |
//! | `service.rs` | what the clients saw in each phase |
//! | `refinement.rs` | the result of the comparison with the proved model |
//! | `seeds.rs` | the seeds of a sweep, and its shards |
//! | `sum.rs` | the file with the results of a sweep |

pub(crate) mod outcome;
pub(crate) mod refinement;
pub(crate) mod seeds;
pub(crate) mod service;
pub(crate) mod sum;
