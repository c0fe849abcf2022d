//! The limits that `dynamo trace` and `dynamo explore` share with `dynamo check`.

use super::check::question::bytes;
use super::interruptible;
use dynamo_models::search::{Limits, ProcessMemory};
use std::num::NonZero;
use std::time::Duration;

#[derive(clap::Args)]
pub(super) struct Effort {
    /// End after a fixed effort, with all that is known by then
    #[arg(long)]
    pub(super) quick: bool,
    /// Stop the search after about this many states
    #[arg(long, value_name = "N")]
    max_states: Option<u64>,
    /// Memory limit, such as 512MiB or 4GiB [default: three quarters of the available memory]
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    max_memory: Option<u64>,
    /// Number of threads. The verdicts do not depend on it [default: one per core]
    #[arg(long, value_name = "N")]
    threads: Option<NonZero<usize>>,
}

impl Effort {
    pub(super) fn limits(&self, time: Option<Duration>) -> Limits {
        let process =
            self.max_memory.map(ProcessMemory::limited_to).or_else(ProcessMemory::by_default);
        Limits { states: self.max_states, time, process, threads: self.threads, ..interruptible() }
    }
}
