//! Simulates the procedures of the operator's manual, such as replacing a dead node. Each procedure
//! is a list of tasks (`tasks.rs`), which `runbook.rs` performs.
//!
//! As the manual demands, a procedure begins only when the cluster is fully healthy ("whole"), and
//! discards the data of at most one disk at a time. The random faults continue meanwhile. The
//! operator finishes a procedure even after the clients have stopped.
//!
//! `machines.rs` has the actions on machines and disks, and `moves.rs` those on addresses.
//! `pairs.rs` runs two simple operations, such as a restart and a join, one after the other.
//! `volumes.rs` starts nodes on snapshots, on backups, or without their volumes.

mod machines;
mod moves;
mod pairs;
mod runbook;
mod tasks;
mod volumes;

pub(crate) use runbook::Runbook;

use crate::base::random::pick;
use crate::file::procedure::Procedure;
use crate::world::World;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::Step;
use dynamo_protocol::ring::Member;
use std::sync::Arc;
use tasks::Task;

impl World {
    /// Decides randomly whether the operator's next action is a procedure instead of a plain layout
    /// change. If so, queues the tasks that wait for a healthy cluster and then choose the
    /// procedure, and returns true.
    pub(crate) fn opens_runbook(&mut self) -> bool {
        let opens =
            !self.operator.changes.procedures.is_empty() && pick(&mut self.random.changes, 4) > 0;
        if opens {
            self.operator.runbook.tasks.extend([Task::AwaitWhole, Task::Choose]);
        }
        opens
    }

    /// Draws a random procedure, and queues its tasks. Returns `None` if that procedure is
    /// impossible in the cluster's current state.
    fn begin_procedure(&mut self) -> Option<()> {
        let procedure = self.draw(&self.operator.changes.procedures.clone())?;
        let tasks = self.tasks_of(procedure)?;
        self.counters.count(procedure.name());
        self.operator.runbook.tasks.extend(tasks.into_iter().chain([Task::AwaitWhole]));
        Some(())
    }

    fn tasks_of(&mut self, procedure: Procedure) -> Option<Vec<Task>> {
        use Task::{AwaitWhole, BackUp, Boot, Erase, Fill, Free, Pause, Restore, Stop, Swap};
        let members = self.member_numbers();
        let node = self.draw(&members)?;
        let version = self.layouts.latest.version();
        let change = |steps| Task::Change { version, steps };
        let may_lose_disk = self.may_lose_disk();
        Some(match procedure {
            Procedure::ReplaceDead | Procedure::ReuseAddress => {
                let spare = self.draw(&self.spares());
                let spare = spare.filter(|_| may_lose_disk && members.len() > 2)?;
                let (mut tasks, mut new) = (vec![Stop(node), Pause], self.joiner(spare));
                if procedure == Procedure::ReuseAddress {
                    new = Member { address: self.joiner(node).address, ..new };
                    tasks.extend([Stop(spare), Swap(node, spare), Boot(spare), Pause]);
                }
                tasks.push(change(vec![Step::Replace { old: id(node), new }]));
                tasks
            }
            Procedure::SwapAddresses => {
                let other = self.draw(&members).filter(|it| *it != node && members.len() > 2)?;
                let moves = |(a, b)| Step::Address { node: id(a), address: self.joiner(b).address };
                let both = change([(node, other), (other, node)].map(moves).into());
                vec![Stop(node), Stop(other), Swap(node, other), Boot(node), Boot(other), both]
            }
            Procedure::BootRemoved => {
                let dead = (0..self.setup.nodes).filter(|it| self.hosts[*it as usize].is_stopped);
                let node = self.draw(&Vec::from_iter(dead))?;
                self.operator.runbook.booted.insert(node);
                vec![Boot(node)]
            }
            Procedure::JoinAgain => {
                let former =
                    self.operator.runbook.veterans.iter().filter(|it| !members.contains(it));
                let node = self.draw(&Vec::from_iter(former.copied()))?;
                let join = change(vec![Step::Join(self.joiner(node))]);
                if self.spares().contains(&node) {
                    vec![join]
                } else {
                    vec![Stop(node), Erase(node), Boot(node), join]
                }
            }
            Procedure::WipeDisk if !may_lose_disk => return None,
            Procedure::WipeDisk => vec![Stop(node), Erase(node), Pause, Boot(node)],
            Procedure::RestoreBackup if !self.may_restore() => return None,
            Procedure::RestoreBackup => {
                let meanwhile = change(Vec::from_iter(self.any_step()));
                vec![
                    BackUp(node),
                    Pause,
                    meanwhile,
                    AwaitWhole,
                    Stop(node),
                    Restore(node),
                    Boot(node),
                ]
            }
            Procedure::FillDisk => {
                vec![Fill(node), Pause, change(vec![self.any_step()?]), Free(node)]
            }
            Procedure::SwitchReaping => self.with_restarts(vec![Task::SwitchReaping]),
            Procedure::MoveFounder | Procedure::MoveAll => self.begin_move(procedure, members)?,
            Procedure::Restart => vec![Task::Close(node), Pause, Boot(node)],
            Procedure::Pair => self.tasks_of_pair(node, &members)?,
            Procedure::RestoreSnapshot => self.tasks_of_snapshot(node)?,
            Procedure::RestoreAll => self.tasks_of_whole_restore(&members)?,
            Procedure::LateMount => volumes::tasks_of_late_mount(&members),
        })
    }

    fn may_lose_disk(&self) -> bool {
        self.layouts.ring.replication(self.files.config.settings()).w > 1
    }

    /// Whether the operator may restore one node from a backup now. The manual forbids that if
    /// tombstones were removed earlier and `reap` is now off: the node would accept the backup, and
    /// deleted values could come back.
    fn may_restore(&self) -> bool {
        self.may_lose_disk() && (!self.files.has_reaped || self.files.config.settings().reap)
    }

    fn begin_move(&mut self, procedure: Procedure, mut nodes: Vec<u32>) -> Option<Vec<Task>> {
        let change = |world: &World, nodes: &[u32]| {
            let step =
                |it: &u32| Step::Address { node: id(*it), address: world.joiner(*it).address };
            Task::Change {
                version: world.layouts.latest.version(),
                steps: nodes.iter().map(step).collect(),
            }
        };
        if procedure == Procedure::MoveAll {
            self.relocate_all(&nodes);
            let tasks =
                vec![Task::AwaitWhole, change(self, &nodes), Task::AwaitWhole, Task::ClearHosts];
            return Some(self.with_restarts(tasks));
        }
        nodes.retain(|it| self.files.founding().has(id(*it)));
        let node = self.draw(&nodes)?;
        self.relocate(node);
        self.boot(node);
        Some(vec![Task::Pause, change(self, &[node])])
    }

    /// Appends to `tasks` a rolling restart of all nodes that the operator has not stopped.
    fn with_restarts(&self, mut tasks: Vec<Task>) -> Vec<Task> {
        let running = (0..self.setup.nodes).filter(|it| !self.hosts[*it as usize].is_stopped);
        tasks.extend(running.flat_map(|node| [Task::Stop(node), Task::Boot(node)]));
        tasks
    }

    fn any_step(&mut self) -> Option<Step> {
        self.draw_step(&Arc::clone(&self.layouts.latest)).map(|(_, step)| step)
    }

    fn draw<T: Copy>(&mut self, all: &[T]) -> Option<T> {
        all.get(pick(&mut self.random.changes, all.len())).copied()
    }
}

fn id(node: u32) -> NodeId {
    NodeId(node.into())
}
