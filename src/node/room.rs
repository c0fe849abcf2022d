//! Watches the free space of a node's disk. A failed write ends the node. So
//! below `reserve-mib` (1024 by default) the node refuses puts, ignores objects that other nodes want it to
//! store, and continues to answer gets. Meanwhile it compacts its log, which may give it room again.

use std::path::Path;
use std::time::{Duration, Instant};

/// The free space is checked at most this often. What is written in between is small compared with the
/// reserve.
const LOOK_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Room {
    reserved_mib: u64,
    looked: Option<Instant>,
    /// Whether less than the reserve was free at the last check.
    pub(super) is_full: bool,
}

impl Room {
    /// Sets the reserve. The next check is due at once.
    pub(super) fn reserve(&mut self, mib: u64) {
        (self.reserved_mib, self.looked) = (mib, None);
    }

    /// When the next check of a full disk is due.
    pub(super) fn next_look(&self) -> Option<Instant> {
        self.looked.filter(|_| self.is_full).map(|looked| looked + LOOK_EVERY)
    }

    /// Checks the free space, if the last check is old enough.
    pub(super) fn look(&mut self, folder: &Path) {
        if self.looked.is_some_and(|looked| looked.elapsed() < LOOK_EVERY) {
            return;
        }
        self.looked = Some(Instant::now());
        // If the file system does not say, a full disk shows when a write fails.
        let Some(free_mib) = free_mib(folder) else { return };
        let is_full = free_mib < self.reserved_mib;
        if is_full != std::mem::replace(&mut self.is_full, is_full) {
            let (reserve, folder) = (self.reserved_mib, folder.display());
            match is_full {
                true => tracing::warn!(
                    "only {free_mib} MiB are free in {folder}, and reserve-mib is {reserve}: the node \
                     refuses puts until there is more room"
                ),
                false => tracing::info!("there is room in {folder} again: the node accepts puts"),
            }
        }
    }
}

/// The free space of the file system that holds `folder`, in MiB; `None` if it does not say.
pub(super) fn free_mib(folder: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(folder).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize) >> 20)
}
