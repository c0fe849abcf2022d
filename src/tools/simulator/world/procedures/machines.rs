//! The simulated operator's actions on machines and disks, such as stopping a node or restoring a
//! backup.

use super::id;
use crate::file::setup::Property;
use crate::parts::disk::Backup;
use crate::parts::files::listed;
use crate::parts::places::Place;
use crate::world::World;
use crate::world::driver::Machine;
use crate::world::host::Host;
use dynamo_protocol::ring::Member;
use dynamo_protocol::store::{Durability, Store as _};
use dynamo_server::driver::Driver as _;

impl World {
    /// Stops a node until [`World::boot`]. Its buffered writes reach the disk first.
    pub(crate) fn stop(&mut self, node: u32) {
        if !self.hosts[node as usize].is_stopped {
            self.flush(node);
            self.kill(node);
        }
    }

    /// Ends a node that has finished its clean shutdown. Its disk then records the clean stop.
    pub(crate) fn exit(&mut self, node: u32) {
        self.flush(node);
        let host = &mut self.hosts[node as usize];
        _ = host.server.node_mut().handle(dynamo_protocol::door::Input::Stop);
        if let Some(log) = &mut host.log {
            log.commit(host.server.node().store(), true);
        }
        host.disk_mut().commit();
        self.stop(node);
    }

    pub(crate) fn kill(&mut self, node: u32) {
        if !std::mem::replace(&mut self.hosts[node as usize].is_stopped, true) {
            self.crash(node, false);
        }
    }

    /// Tells a node to shut down cleanly, as SIGTERM does. Returns whether the node has stopped. If
    /// it has not, the caller must call this again later.
    pub(super) fn close(&mut self, node: u32) -> bool {
        let host = &mut self.hosts[node as usize];
        if !host.is_up() {
            self.stop(node);
        } else if !std::mem::replace(&mut host.is_busy, true) {
            let Ok(()) = Machine::new(self, node).iterate(|machine| {
                machine.server().close();
                Ok(())
            });
        }
        self.hosts[node as usize].is_stopped
    }

    /// Starts a stopped node, unless a fault keeps it down.
    pub(crate) fn boot(&mut self, node: u32) {
        self.boot_as(node, false);
    }

    /// Like [`World::boot`]. With `is_restored`, the node gets the flag `--restored`.
    pub(crate) fn boot_as(&mut self, node: u32, is_restored: bool) {
        let host = &mut self.hosts[node as usize];
        if std::mem::take(&mut host.is_stopped) && host.recovers() {
            self.restart_as(node, is_restored);
        }
    }

    pub(super) fn swap_addresses(&mut self, one: u32, other: u32) {
        let [first, second] = [one, other].map(|node| self.hosts[node as usize].place);
        (self.hosts[one as usize].place, self.hosts[other as usize].place) = (second, first);
        self.places.swap(first, second);
    }

    /// Empties the disk of a stopped node.
    pub(crate) fn erase(&mut self, node: u32) {
        self.crash(node, true);
        let host = &mut self.hosts[node as usize];
        (host.faults, host.is_restored) = (host.faults - 1, false);
    }

    /// Takes the disk of a stopped node back to the operator's last backup of it.
    pub(super) fn restore_backup(&mut self, node: u32) {
        let backup = self.operator.runbook.backups[&node].clone();
        self.restore(node, backup);
    }

    /// Replaces the contents of a stopped node's disk with `backup`.
    pub(crate) fn restore(&mut self, node: u32, backup: Backup) {
        self.erase(node);
        let host = &mut self.hosts[node as usize];
        host.is_restored = true;
        for (name, record) in backup {
            host.disk_mut().put(name, record, Durability::Durable);
        }
        if let Some(log) = &mut host.log {
            log.commit(host.server.node().store(), true);
        }
        host.disk_mut().commit();
        self.look_at_disk(node, false);
    }

    /// Checks whether the node has just concluded that its disk is an old backup. If the operator
    /// has not restored that disk, this is a false alarm, and is reported as a violation.
    pub(crate) fn check_old_disk(&mut self, node: u32) {
        let host = &mut self.hosts[node as usize];
        if std::mem::replace(&mut host.old_disks, host.server.old_disks()) == host.old_disks {
            return;
        }
        if !host.is_restored {
            let what = format!("{} takes its healthy disk for a backup", self.setup.name(node));
            self.judge.wrong(Property::NoFalseFailure, self.now, what);
        }
        host.is_restored &= host.server.must_stop();
    }

    /// Erases the disks that could bring deleted values back, as the operator's manual demands, and
    /// restarts their nodes. There are two cases:
    ///
    /// - The disk is a restored backup, and its node refuses to run on it.
    /// - A former member is joining again after tombstones were removed, and it still has hints
    ///   from its earlier membership.
    pub(crate) fn wipe_refused_disks(&mut self) {
        for node in 0..self.setup.nodes {
            let host = &self.hosts[node as usize];
            let core = host.node();
            let joins = !core.is_member() && core.membership().is_some_and(|it| it.has(core.id()));
            let is_refused = (host.is_restored && host.server.must_stop())
                || (self.files.has_reaped && joins && core.hints() > 0);
            if is_refused && host.is_up() {
                self.stop(node);
                self.erase(node);
                self.boot(node);
            }
        }
    }

    /// Stops each removed node that was started again but cannot reach any member. Such a
    /// *stranded* node can never learn that it was removed, so the run would not converge.
    ///
    /// A node normally contacts the addresses in its layout. If that layout does not list the node
    /// at its current address, for example because its replacement took the old one, the node
    /// contacts only the addresses in its configuration file.
    pub(crate) fn stop_stranded(&mut self) {
        for node in std::mem::take(&mut self.operator.runbook.booted) {
            let known = self.hosts[node as usize].node().membership();
            let is_here = |it: &Member| it.id == id(node) && listed(it) == self.address_of(node);
            let is_away = known.is_some_and(|it| it.has(id(node)) && !it.members().any(is_here));
            let file = &self.hosts[node as usize].file;
            let leads_to_member = |known: &Member| {
                let called =
                    if is_away { file.get(&known.id).copied() } else { Some(listed(known)) };
                let is_there =
                    |host: &Host| Some(self.places.address(Place::Node(host.place))) == called;
                known.id != id(node) && self.members().any(is_there)
            };
            if known.is_some_and(|it| !it.members().any(leads_to_member))
                && !self.layouts.latest.has(id(node))
            {
                self.counters.count("stranded");
                self.stop(node);
            }
        }
    }

    pub(super) fn set_full(&mut self, node: u32, is_full: bool) {
        self.hosts[node as usize].disk_mut().is_full = is_full;
        if is_full {
            self.operator.runbook.full.insert(node)
        } else {
            self.operator.runbook.full.remove(&node)
        };
    }
}
