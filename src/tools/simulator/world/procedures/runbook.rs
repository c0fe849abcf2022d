//! Performs the tasks of which an operator's procedure consists. The simulated operator acts at a
//! fixed interval, and completes at most one task each time.

use super::id;
use super::tasks::Task;
use super::volumes::Volume;
use crate::base::queue::Time;
use crate::base::random::uniform;
use crate::parts::disk::Backup;
use crate::world::World;
use crate::world::host::Host;
use dynamo_protocol::door::Input;
use dynamo_protocol::membership::{Command, Step, plan};
use dynamo_server::admin::room::{Statuses, full_in_change, full_in_plan};
use dynamo_server::admin::survey::Survey;
use dynamo_transport::status::Digests;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The minimum length of `Task::Pause`, in milliseconds. The actual length is random, up to three
/// times this value.
const PAUSE_MS: f64 = 1_000.0;

/// The operator's progress in a procedure.
#[derive(Default)]
pub(crate) struct Runbook {
    pub(super) tasks: VecDeque<Task>,
    /// The nodes whose disks are full.
    pub(crate) full: BTreeSet<u32>,
    /// The nodes that were members in some earlier layout. The procedure `JoinAgain` picks from
    /// them.
    pub(crate) veterans: BTreeSet<u32>,
    /// The removed nodes that the operator has started again with their old disks.
    pub(super) booted: BTreeSet<u32>,
    /// The former members whose outdated configuration files the operator has already corrected.
    pub(super) corrected: BTreeSet<u32>,
    resumes: Time,
    survey: Survey,
    pub(super) backups: BTreeMap<u32, Backup>,
    /// The volumes that are not mounted, by their nodes.
    pub(crate) volumes: BTreeMap<u32, Volume>,
    /// `Some` while the operator has paused the clients. It lists the clients that wanted to send a
    /// request during the pause, and that will send it when the pause ends.
    pub(crate) held_clients: Option<Vec<u32>>,
}

impl Runbook {
    pub(crate) fn is_done(&self) -> bool {
        self.tasks.is_empty()
    }
}

impl World {
    /// Works on the first task of the current procedure, and removes the task if it is done. Admin
    /// commands go to the node `contact`, which must be ready to take them.
    pub(crate) fn follow_runbook(&mut self, contact: u32) {
        let runbook = &self.operator.runbook;
        let task = runbook.tasks.front().filter(|_| self.now >= runbook.resumes).cloned();
        if task.is_some_and(|task| self.perform(task, contact)) {
            self.operator.runbook.tasks.pop_front();
            self.plan_change();
        }
    }

    /// Performs `task`, or a part of it. Returns whether the task is done; otherwise it is tried
    /// again later.
    fn perform(&mut self, task: Task, contact: u32) -> bool {
        let runbook = &mut self.operator.runbook;
        match task {
            Task::AwaitWhole => return self.has_become_whole(),
            Task::Change { version, steps } => {
                return self.layouts.latest.version() > version
                    || !self.push_change(contact, &steps);
            }
            Task::Choose if self.has_ended => {}
            Task::Choose => _ = self.begin_procedure(),
            Task::Pause => {
                let factor = 1.0 + 2.0 * uniform(&mut self.random.changes);
                runbook.resumes = self.now.after_ms(factor * PAUSE_MS);
            }
            Task::Routine(routine, node) => {
                for task in self.tasks_of_routine(routine, node).into_iter().flatten().rev() {
                    self.operator.runbook.tasks.insert(1, task);
                }
            }
            Task::HoldClients => runbook.held_clients = Some(Vec::new()),
            Task::ReleaseClients => {
                for client in runbook.held_clients.take().unwrap_or_default() {
                    self.begin(client);
                }
            }
            Task::Close(node) => return self.close(node),
            Task::Stop(node) => self.stop(node),
            Task::Kill(node) => self.kill(node),
            Task::Boot(node) => self.boot(node),
            Task::BootRestored(node) => self.boot_as(node, true),
            Task::Swap(one, other) => self.swap_addresses(one, other),
            Task::Erase(node) => self.erase(node),
            Task::BackUp(node) => {
                let host = &mut self.hosts[node as usize];
                if host.is_busy && !host.is_stopped {
                    return false;
                }
                runbook.backups.insert(node, host.disk_mut().backup());
            }
            Task::Restore(node) => self.restore_backup(node),
            Task::RestoreAll => self.restore_all(),
            Task::Unmount(node) => self.unmount(node),
            Task::Mount(node) => self.mount(node),
            Task::Fill(node) => self.set_full(node, true),
            Task::Free(node) => self.set_full(node, false),
            Task::SwitchReaping => self.files.switch_reaping(),
            Task::ClearHosts => self.files.hosts.clear(),
        }
        true
    }

    fn has_become_whole(&mut self) -> bool {
        let round = self.poll();
        let survey = &mut self.operator.runbook.survey;
        survey.add(round);
        let is_whole = survey.is_whole();
        if is_whole {
            *survey = Survey::default();
        }
        is_whole
    }

    /// Takes the next action that the layout change `steps` needs. It frees a full disk that blocks
    /// the change, declares a stopped member down, or commits the change. Returns false if there is
    /// nothing to wait for, because `steps` are invalid or need no commit.
    fn push_change(&mut self, contact: u32, steps: &[Step]) -> bool {
        let latest = Arc::clone(&self.layouts.latest);
        let next = plan(latest.current(), steps).ok().filter(|next| next != latest.current());
        let Some(next) = next else { return false };
        // Until the first layout change, the configuration files define the layout. If they already
        // describe the wanted layout and all members have read them, no commit is needed.
        let has_read = |host: &Host| host.node().membership() == self.files.config.founding();
        if next == *self.files.founding() && latest.version() == 0 && self.members().all(has_read) {
            self.follow_files();
            return false;
        }
        let node = self.hosts[contact as usize].node();
        let known = node.membership().filter(|it| it.version() == latest.version());
        let Some(known) = known else { return true };
        let full = match known.change() {
            _ if self.operator.runbook.full.is_empty() => Vec::new(),
            Some(_) => full_in_change(known, &self.statuses()),
            None => full_in_plan(known.current(), &next, &self.statuses()),
        };
        let dead = (0..self.setup.nodes).filter(|it| self.hosts[*it as usize].is_stopped);
        let down = dead.map(|it| Command::Down(id(it))).find(|it| node.check_command(it).is_ok());
        if let Some(full) = full.first() {
            self.counters.count("full-disks-named");
            self.set_full(full.0 as u32, false);
        } else if let Some(command) = down {
            self.counters.count("declared-down");
            self.order(contact, [Input::Operator(command)]);
        } else if known.change().is_none() {
            // Ignore a refusal. The operator tries again at a random node in its next action.
            _ = self.commit(contact, steps);
        }
        true
    }

    fn statuses(&self) -> Statuses {
        self.members()
            .filter_map(|it| Some((it.node().id(), it.status(Digests::Nothing)?)))
            .collect()
    }
}
