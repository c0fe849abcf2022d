//! Watches the free space of a node's disk, because a failed write would stop the node. Below
//! `reserve-mib` (1024 by default) the node refuses puts and ignores objects sent by other nodes,
//! but still answers gets. Meanwhile it compacts its log, which may free space.
//!
//! **Deletes** may use the reserve, because otherwise an operator could not free space. While the
//! core handles a delete, the disk reports that it has room. The checked model includes this case,
//! because its disks can become full or free between any two steps.
//!
//! When the node is short of **memory**, the store also tells the core that the disk is full, so
//! that the core refuses writes in the same way (`memory.rs`).

use crate::files::LogFiles;
use crate::memory::MemoryWatch;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::Key;
use dynamo_server::memory::{Headroom, only_deletes};
use dynamo_server::storage::Log;
use std::path::Path;
use std::time::{Duration, Instant};

/// The minimum interval between two checks of the free space. The data written in this time is
/// small compared with the reserve.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The part of the disk reserve that even deletes may not use, in MiB, because compaction needs
/// room for one log file. With a small reserve, this part is limited to half of the reserve.
const KEPT_FROM_DELETES_MIB: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct Room {
    reserved_mib: u64,
    /// The part of the disk reserve that even deletes may not use, in MiB.
    kept_mib: u64,
    looked: Option<Instant>,
    /// Whether the free disk space was below the reserve at the last check.
    pub(super) is_full: bool,
    has_room_for_deletes: bool,
    /// Whether the core is handling a delete that may use the reserve.
    is_deleting: bool,
    pub(super) memory: MemoryWatch,
    /// Whether the core is handling an input whose writes fit into the memory.
    fits_memory: bool,
}

impl Room {
    /// Sets how many MiB of the disk must stay free. The next check of the free space is due
    /// immediately.
    pub(super) fn reserve(&mut self, mib: u64) {
        (self.reserved_mib, self.kept_mib, self.looked) = (mib, mib, None);
    }

    /// Sets how many MiB of the disk must stay free. Deletes may still use most of that space.
    pub(super) fn reserve_for_deletes(&mut self, mib: u64) {
        self.reserve(mib);
        self.kept_mib = KEPT_FROM_DELETES_MIB.min(mib.div_ceil(2));
    }

    /// Decides whether `input` may write even if disk space or memory is short. A delete may use
    /// the disk's reserve, and a write to a stored key may use part of the memory's reserve. Call
    /// this before the core handles `input`. `is_stored` says whether the node has a copy of a key.
    pub(super) fn begins(&mut self, input: &Input, is_stored: impl Fn(&Key) -> bool) {
        self.is_deleting = self.is_full && self.has_room_for_deletes && only_deletes(input);
        self.fits_memory = self.memory.headroom.allows(input, is_stored);
    }

    /// Notes that the core has finished its input.
    pub(super) fn ends(&mut self) {
        (self.is_deleting, self.fits_memory) = (false, false);
    }

    /// Whether the core must refuse to store data now: the disk or the memory is full, and the
    /// current input may not use its reserve.
    pub(super) fn refuses(&self) -> bool {
        (self.is_full && !self.is_deleting) || (self.lacks_memory() && !self.fits_memory)
    }

    fn lacks_memory(&self) -> bool {
        self.memory.headroom != Headroom::AllWrites
    }

    /// Returns when to check again while the disk or the memory is full.
    pub(super) fn next_look(&self) -> Option<Instant> {
        let looked = self.looked?;
        (self.is_full || self.lacks_memory()).then_some(looked + LOOK_EVERY)
    }

    /// Decides which writes still fit into memory. Also measures the memory budget and the free
    /// disk space again, if the last measurement is older than `LOOK_EVERY`.
    pub(super) fn look(&mut self, folder: &Path, log: &Log<LogFiles>) {
        self.memory.count(log.memory());
        if self.looked.is_some_and(|looked| looked.elapsed() < LOOK_EVERY) {
            return;
        }
        self.looked = Some(Instant::now());
        self.memory.measure(log.memory());
        // If the file system does not report its free space, the node notices a full disk only when
        // a write fails.
        if let Some(free_mib) = free_mib(folder) {
            self.notice(free_mib, folder);
        }
    }

    fn notice(&mut self, free_mib: u64, folder: &Path) {
        let is_full = free_mib < self.reserved_mib;
        self.has_room_for_deletes = free_mib >= self.kept_mib;
        if is_full != std::mem::replace(&mut self.is_full, is_full) {
            let (reserve, folder) = (self.reserved_mib, folder.display());
            if is_full {
                tracing::warn!(
                    "only {free_mib} MiB are free in {folder}, and reserve-mib is {reserve}: the node \
                 refuses puts until there is more room; free some space, or delete keys"
                )
            } else {
                tracing::info!("there is room in {folder} again: the node accepts puts")
            }
        }
    }
}

/// Returns the free space of the file system that contains `folder`, in MiB; `None` if it is
/// unknown.
pub(super) fn free_mib(folder: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(folder).ok()?;
    // Some file systems, such as ramfs, report no size at all.
    if disk.f_blocks == 0 || disk.f_frsize == 0 {
        return None;
    }
    Some(disk.f_bavail.saturating_mul(disk.f_frsize) >> 20)
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::door::Ambient;
    use dynamo_protocol::ids::{ClientId, RequestId};
    use dynamo_protocol::message::{Operation, Request};
    use dynamo_protocol::versions::{Epoch, Stamp, Versioning};

    #[test]
    fn a_file_system_without_a_size_is_not_full() {
        assert_eq!(free_mib(Path::new("/proc")), None);
    }

    #[test]
    fn deletes_leave_room_for_compaction() {
        let operation =
            Operation::Put { context: Some(Versioning::Dotted.empty_context()), value: None };
        let id = RequestId { client: ClientId(1), sequence: 1 };
        let request = Request { id, key: "k".into(), operation, quorum: None };
        let delete =
            Input::Client { request, ambient: Ambient { stamp: Stamp(0), epoch: Epoch(0) } };
        for (reserve, kept) in [(1024, KEPT_FROM_DELETES_MIB), (80, 40)] {
            let mut room = Room::default();
            room.reserve_for_deletes(reserve);
            for (free, refuses) in [(kept, false), (kept - 1, true)] {
                room.notice(free, Path::new(""));
                room.begins(&delete, |_| true);
                assert_eq!(room.refuses(), refuses);
                room.ends();
                assert!(room.refuses());
            }
        }
    }
}
