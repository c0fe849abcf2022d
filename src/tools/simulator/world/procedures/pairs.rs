//! Simulates two simple operations (*routines*) in a row, such as a disk loss and then a restore.
//!
//! Each routine is safe alone, but the first can destroy state that the second relies on. New
//! writes often repair that state and would hide the bug, so in half of the cases the clients
//! pause.

use super::id;
use super::tasks::Routine::{
    CleanStop, Crash, Join, Leave, LostDisk, NoticedBackup, UnnoticedBackup,
};
use super::tasks::{Routine, Task};
use crate::world::World;
use dynamo_protocol::membership::Step;

const ROUTINES: [Routine; 7] =
    [Crash, CleanStop, LostDisk, NoticedBackup, UnnoticedBackup, Join, Leave];

impl World {
    /// Returns the tasks for two random routines: one on the node `first`, and one on a random
    /// member. Both nodes are backed up at the start, in case a routine restores them. The clients
    /// then write for one `Pause`, so that these backups are outdated.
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

    /// Returns the tasks that perform `routine` on `node`, or `None` if the routine is impossible
    /// in the cluster's current state.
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
