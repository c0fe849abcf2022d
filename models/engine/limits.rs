//! The limits that stop a search before it has visited all states.

use crate::{Progress, STATE_BYTES, Stopped};
use hashbrown::HashTable;
use std::num::NonZero;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The limits of a search. If the search hits a limit, its verdict on each property that it has not
/// refuted is "inconclusive".
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    /// The maximum number of unique states.
    pub states: Option<u64>,
    /// The maximum memory of the engine in bytes, by its own estimate.
    pub memory_bytes: Option<u64>,
    /// A limit on the measured memory of the whole process.
    pub process: Option<ProcessMemory>,
    /// The maximum running time.
    pub time: Option<Duration>,
    /// The number of threads; `None` means one for each core. Results do not depend on it.
    pub threads: Option<NonZero<usize>>,
    /// A flag that interrupts the search when it is set, for example by a signal handler.
    pub stop: Option<&'static AtomicBool>,
}

/// A memory limit for the process, shared by all explorations that run in it at the same time.
#[derive(Clone, Copy, Debug)]
pub struct ProcessMemory {
    /// The maximum resident memory of the process.
    pub limit_bytes: u64,
    /// Measures the memory of the process; `None` if the system does not report it.
    pub taken: fn() -> Option<u64>,
    /// The number of searches that share the limit.
    pub explorations: usize,
}

impl Limits {
    /// Returns a copy of these limits with half the time limit.
    #[must_use]
    pub fn halved(self) -> Limits {
        Limits { time: self.time.map(|time| time / 2), ..self }
    }

    /// Returns the limit that the search has hit, if any. `growth_bytes` is memory that a hash
    /// table is about to allocate; it counts towards the process's memory limit.
    pub fn met(
        &self,
        progress: &Progress,
        growth_bytes: u64,
        elapsed: Duration,
    ) -> Option<Stopped> {
        let over = |limit: Option<u64>, value: u64| limit.is_some_and(|limit| value >= limit);
        let is_full =
            || self.process.is_some_and(|process| process.must_end(progress, growth_bytes));
        let process = is_full() && {
            // Memory that an earlier search has freed must not count against this one.
            dynamo_memory::release();
            is_full()
        };
        if over(self.states, progress.unique) {
            Some(Stopped::States)
        } else if process || over(self.memory_bytes, progress.memory_bytes) {
            Some(Stopped::Memory)
        } else if self.time.is_some_and(|limit| elapsed >= limit) {
            Some(Stopped::Time)
        } else if self.stop.is_some_and(|stop| stop.load(Ordering::Relaxed)) {
            Some(Stopped::Interrupted)
        } else {
            None
        }
    }
}

impl ProcessMemory {
    /// Whether this search must stop because the process has reached its memory limit. Only large
    /// searches stop: stopping a small one would free almost nothing.
    fn must_end(&self, progress: &Progress, growth_bytes: u64) -> bool {
        let own = match progress.memory_bytes {
            // Stateright's checkers do not report their memory, so estimate it from the number of
            // states.
            0 => progress.unique * STATE_BYTES / 4,
            estimate => estimate,
        };
        let explorations = self.explorations as u64;
        match (self.taken)() {
            // Several searches may share the limit. When the process reaches it, only the large
            // searches stop: those that use at least a quarter of `limit_bytes / explorations`. The
            // threshold is low because a search's memory estimate can be wrong by a small factor.
            Some(taken) => {
                let is_large = explorations == 1 || own >= self.limit_bytes / (4 * explorations);
                taken + growth_bytes >= self.limit_bytes && is_large
            }
            None => own * explorations >= self.limit_bytes,
        }
    }
}

/// Returns the extra bytes that `table` will soon allocate, or 0 if it is not nearly full. A
/// growing table moves into a new allocation of twice the size, and both exist for a moment.
pub(crate) fn growth_bytes<T>(table: &HashTable<T>) -> u64 {
    let is_about_to_grow = table.len() + table.capacity() / 16 >= table.capacity();
    if is_about_to_grow { 2 * table.allocation_size() as u64 } else { 0 }
}
