//! Measures how much memory a node may use (its *budget*). [`dynamo_server::memory`] divides it.
//!
//! The node refuses writes based on its own count of its keys' bytes. The free memory that the
//! system reports is only a safety net, in case other processes take memory or the count is low.

use dynamo_server::memory::{Budget, Counted, Headroom};
use std::path::Path;

/// The node accepts only deletes if the system has less free memory than this, or less than a
/// quarter of the node's reserve (see `guard_bytes`).
const MIN_LEFT_BYTES: u64 = 16 << 20;

/// Below this budget, the node turns off huge pages. They take about 25 MiB of uncounted memory.
#[cfg(target_os = "linux")]
const HUGE_PAGES_FROM_BYTES: u64 = 1 << 30;

#[derive(Debug)]
pub(super) struct MemoryWatch {
    pub(super) budget: Budget,
    /// The writes that the node accepts.
    pub(super) headroom: Headroom,
    /// The limit of the cache for gets.
    pub(super) cache_bytes: u64,
    /// The memory that the system had left at the last measurement.
    left: u64,
}

impl Default for MemoryWatch {
    fn default() -> MemoryWatch {
        let (budget, headroom) = (Budget::UNKNOWN, Headroom::AllWrites);
        MemoryWatch { budget, headroom, cache_bytes: 0, left: u64::MAX }
    }
}

impl MemoryWatch {
    /// Measures the budget again, and then calls [`MemoryWatch::count`].
    pub(super) fn measure(&mut self, counted: Counted) {
        let measure = || dynamo_memory::Memory::of_process(Path::new("/"));
        let mut memory = measure();
        // The system counts freed memory as used until the allocator gives it back.
        if memory.is_some_and(|memory| memory.left < 2 * self.guard_bytes()) {
            dynamo_memory::release();
            memory = measure();
        }
        if let Some(memory) = memory {
            #[cfg(target_os = "linux")]
            if self.budget == Budget::UNKNOWN && memory.used + memory.left < HUGE_PAGES_FROM_BYTES {
                // Ignore an error: with huge pages, the node only refuses writes a little sooner.
                let _ = rustix::thread::disable_transparent_huge_pages(true);
            }
            (self.budget, self.left) = (Budget { bytes: memory.used + memory.left }, memory.left);
        }
        self.count(counted);
    }

    fn guard_bytes(&self) -> u64 {
        MIN_LEFT_BYTES.max(self.budget.reserve_bytes() / 4)
    }

    /// Decides which writes fit in addition to `counted`, and logs when that decision changes.
    pub(super) fn count(&mut self, counted: Counted) {
        let guard = self.guard_bytes();
        let by_system = if self.left < guard / 4 {
            Headroom::NoWrites
        } else if self.left < guard {
            Headroom::Deletes
        } else {
            Headroom::AllWrites
        };
        self.cache_bytes =
            self.budget.cache_bytes(counted.bytes).min(self.left.saturating_sub(2 * guard));
        let next = self.budget.headroom(counted, self.headroom).max(by_system);
        if std::mem::replace(&mut self.headroom, next) == next {
            return;
        }
        let refused = match next {
            Headroom::AllWrites => return tracing::info!("the node has enough memory again"),
            Headroom::KnownKeys => "new keys",
            Headroom::Deletes => "all puts",
            Headroom::NoWrites => "all puts and deletes",
        };
        tracing::warn!(
            "the node's keys take {} of its {} MiB of memory, and {} MiB are left, so it refuses \
             {refused}; give it more memory, or delete keys",
            counted.bytes >> 20,
            self.budget.bytes >> 20,
            self.left >> 20
        );
    }
}
