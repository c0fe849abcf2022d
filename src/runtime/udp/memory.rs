//! Measures a node's budget of memory, which [`dynamo_server::memory`] divides.
//!
//! The node decides by the bytes that it counts. The system's figure is only a last guard, for
//! memory that other processes have taken or that the count has missed.

use dynamo_server::memory::{Budget, Counted, Headroom};
use std::path::Path;

/// With less memory left in the system, the node accepts only deletes. The limit is higher if a
/// quarter of the node's reserve is more.
const MIN_LEFT_BYTES: u64 = 16 << 20;

/// A smaller budget is used without huge pages, which would take about 25 MiB that no count shows.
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
                // Ignore an error: the node then only reaches its last guard sooner.
                let _ = rustix::thread::disable_transparent_huge_pages(true);
            }
            (self.budget, self.left) = (Budget { bytes: memory.used + memory.left }, memory.left);
        }
        self.count(counted);
    }

    fn guard_bytes(&self) -> u64 {
        MIN_LEFT_BYTES.max(self.budget.reserve_bytes() / 4)
    }

    /// Decides which writes fit beside the `counted` records, and logs a change.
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
