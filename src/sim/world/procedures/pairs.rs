//! One routine after another. Each is safe alone, but the first can leave a node without something
//! that the second relies on. Writes repair much of that, so the clients may pause.

use super::id;
use super::tasks::Task;
use crate::world::World;
use dynamo_protocol::membership::Step;

#[derive(Clone, Copy, Debug)]
pub(super) enum Routine {
    Crash,
    CleanStop,
    LostDisk,
    NoticedBackup,
    UnnoticedBackup,
    Join,
    Leave,
}

use Routine::{CleanStop, Crash, Join, Leave, LostDisk, NoticedBackup, UnnoticedBackup};

const ROUTINES: [Routine; 7] =
    [Crash, CleanStop, LostDisk, NoticedBackup, UnnoticedBackup, Join, Leave];

impl World {
    /// The backups are older than both routines, and lack the writes of one pause.
    pub(super) fn tasks_of_pair(&mut self, first: u32, members: &[u32]) -> Option<Vec<Task>> {
        let second = self.draw(members)?;
        let mut tasks = vec![Task::BackUp(first), Task::BackUp(second), Task::Pause];
        if self.draw(&[false, true])? {
            tasks.extend([Task::HoldClients, Task::Pause]);
        }
        for node in [first, second] {
            tasks.extend([Task::AwaitWhole, Task::Routine(self.draw(&ROUTINES)?, node)]);
        }
        tasks.extend([Task::ReleaseClients, Task::Pause]);
        Some(tasks)
    }

    /// Returns `None` if the routine is impossible now.
    pub(super) fn tasks_of_routine(&mut self, routine: Routine, node: u32) -> Option<Vec<Task>> {
        use Task::{Boot, BootRestored, Close, Erase, Kill, Restore, Stop};
        let version = self.layouts.latest.version();
        let change = |step| vec![Task::Change { version, steps: vec![step] }];
        Some(match routine {
            Crash => vec![Kill(node), Boot(node)],
            CleanStop => vec![Close(node), Boot(node)],
            LostDisk if !self.may_lose_disk() => return None,
            LostDisk => vec![Stop(node), Erase(node), Boot(node)],
            NoticedBackup | UnnoticedBackup if !self.may_restore() => return None,
            NoticedBackup if self.files.has_reaped => return None,
            NoticedBackup => vec![Stop(node), Restore(node), BootRestored(node)],
            UnnoticedBackup => vec![Stop(node), Restore(node), Boot(node)],
            Join if self.spares().contains(&node) => change(Step::Join(self.joiner(node))),
            Join => {
                let spare = self.draw(&self.spares())?;
                change(Step::Join(self.joiner(spare)))
            }
            Leave => change(Step::Leave(id(node))),
        })
    }
}
