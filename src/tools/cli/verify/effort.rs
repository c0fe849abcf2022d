//! The flags that limit the searches of `dynamo trace` and `dynamo explore`. `dynamo check` has
//! flags of the same names.

use super::check::question::bytes;
use super::interruptible;
use dynamo_models::search::{Limits, ProcessMemory};
use std::num::NonZero;
use std::time::Duration;

#[derive(clap::Args)]
pub(super) struct Effort {
    /// End after a fixed effort, or after 25 s unless --timeout or --max-states is given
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
        let time = time.or(quick_time(self.quick, self.max_states));
        Limits { states: self.max_states, time, process, threads: self.threads, ..interruptible() }
    }
}

/// Returns the default time limit of `--quick`, or `None` if `--quick` is off or `--max-states` is
/// given. `--quick` limits the number of states. But some states take a hundred times longer than
/// others, so without a time limit the search could still take minutes.
pub(super) fn quick_time(is_quick: bool, max_states: Option<u64>) -> Option<Duration> {
    (is_quick && max_states.is_none()).then_some(Duration::from_secs(25))
}
