//! Simulates starts on disks that look current or new, but are not: a recent snapshot, backups of
//! all members, and empty folders in place of volumes that are not mounted yet.

use super::tasks::Task;
use crate::parts::disk::Disk;
use crate::parts::log::SimulatedLog;
use crate::world::World;

/// The contents of a volume that is not mounted.
pub(crate) struct Volume {
    disk: Disk,
    log: Option<SimulatedLog>,
}

/// Returns `task` for each of `nodes`.
fn for_all(nodes: &[u32], task: fn(u32) -> Task) -> Vec<Task> {
    nodes.iter().copied().map(task).collect()
}

pub(super) fn tasks_of_late_mount(members: &[u32]) -> Vec<Task> {
    let [stop, unmount, mount, boot] =
        [Task::Stop, Task::Unmount, Task::Mount, Task::Boot].map(|task| for_all(members, task));
    // The pauses are long enough for several rounds of gossip among the empty nodes.
    let pauses = vec![Task::Pause; 4];
    [&stop, &unmount, &boot, &pauses, &stop, &mount, &boot].map(Vec::as_slice).concat()
}

impl World {
    /// Returns the tasks that crash `node` and restart it on a snapshot of its disk. Returns `None`
    /// in two cases in which that is unsafe. With W = 1, the disk may have the only copy of a
    /// write. And once the cluster has removed tombstones, old data can bring deleted values back.
    /// A node that detects old data then refuses to run, but it may not detect a snapshot.
    pub(super) fn tasks_of_snapshot(&self, node: u32) -> Option<Vec<Task>> {
        use Task::{BackUp, Boot, Kill, Restore};
        let is_safe = self.may_lose_disk() && !self.files.has_reaped;
        is_safe.then(|| vec![BackUp(node), Kill(node), Restore(node), Boot(node)])
    }

    /// Returns the tasks that back up all `members` and later restore them all. Returns `None` if
    /// the cluster has removed tombstones, because the manual then demands further steps.
    pub(super) fn tasks_of_whole_restore(&mut self, members: &[u32]) -> Option<Vec<Task>> {
        if self.files.has_reaped {
            return None;
        }
        let [close, back_up, boot, stop] =
            [Task::Close, Task::BackUp, Task::Boot, Task::Stop].map(|task| for_all(members, task));
        let mut tasks = back_up;
        if self.draw(&[false, true])? {
            tasks = [close, tasks, boot.clone(), vec![Task::AwaitWhole]].concat();
        }
        // The second pause lets the clients receive the last answers from before the restore.
        Some([tasks, vec![Task::Pause], stop, vec![Task::Pause, Task::RestoreAll], boot].concat())
    }

    /// Restores every member from its backup. The operator thereby accepts the loss of the writes
    /// since these backups. So the history checker treats all writes so far as unacknowledged, and
    /// does not report their loss.
    pub(super) fn restore_all(&mut self) {
        self.judge.history.forget_acknowledgements();
        for node in self.member_numbers() {
            self.restore_backup(node);
        }
    }

    /// Unmounts the volume of a stopped node: sets its data aside until `mount`, and gives the node
    /// an empty disk. That data is not lost, so the history checker still counts its copies.
    pub(super) fn unmount(&mut self, node: u32) {
        let host = &mut self.hosts[node as usize];
        let log = host.log.as_mut().map(|log| std::mem::replace(log, SimulatedLog::new()));
        let volume = Volume { disk: std::mem::take(host.disk_mut()), log };
        self.operator.runbook.volumes.insert(node, volume);
    }

    /// Gives a stopped node back the data that `unmount` has set aside. Everything that the node
    /// has written in between is discarded, as a real mount hides the files below its mount point.
    pub(super) fn mount(&mut self, node: u32) {
        let Some(Volume { disk, log }) = self.operator.runbook.volumes.remove(&node) else {
            return;
        };
        self.erase(node);
        let host = &mut self.hosts[node as usize];
        (*host.disk_mut(), host.log) = (disk, log);
    }
}
