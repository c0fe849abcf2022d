//! The default memory limit of a search. On a system that does not report its memory, searches have
//! no default limit.

use crate::ProcessMemory;
use dynamo_memory::{Memory, taken};
use std::path::Path;
use std::sync::OnceLock;

/// The default memory limit is this many quarters of the available memory. The rest is reserve: for
/// other processes, and for the states that a search is still processing when it hits the limit.
const DEFAULT_QUARTERS: u64 = 3;

impl ProcessMemory {
    /// Returns the default limit: three quarters of the memory that was available at the first
    /// call. Returns `None` if the system does not report its memory.
    pub fn by_default() -> Option<ProcessMemory> {
        static DEFAULT: OnceLock<Option<ProcessMemory>> = OnceLock::new();
        *DEFAULT.get_or_init(|| ProcessMemory::of_machine(Path::new("/")))
    }

    /// Returns a limit of three quarters of the memory that is available now. `root` is the folder
    /// that contains `proc` and `sys`. It is `/`, except in tests.
    pub fn of_machine(root: &Path) -> Option<ProcessMemory> {
        Some(ProcessMemory::limited_to(Memory::of_process(root)?.left / 4 * DEFAULT_QUARTERS))
    }

    /// A limit of `limit_bytes` for a process that runs one search at a time.
    pub fn limited_to(limit_bytes: u64) -> ProcessMemory {
        ProcessMemory { limit_bytes, taken, explorations: 1 }
    }
}
