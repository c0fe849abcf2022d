//! Starts and crashes the process of a simulated node.

use crate::base::random::uniform;
use crate::parts::disk::Disk;
use crate::parts::log::SimulatedLog;
use crate::parts::secrets::{secrets, seed_of};
use crate::world::World;
use crate::world::host::{Host, about};
use dynamo_latency::stream;
use dynamo_protocol::door::{Input, Start};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::membership::Command;
use dynamo_protocol::node::Node;
use dynamo_protocol::versions::Incarnation;
use dynamo_server::Server;
use dynamo_server::node::{About, Boot, FirstStep, Started};
use dynamo_server::trees::WithTrees;
use dynamo_transport::encryption::Role;
use dynamo_transport::last_session_of;
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::VecDeque;

/// Each node process has its own stream of random numbers. The ids of these streams start at this
/// number.
const NODES: u64 = 16;

impl World {
    /// Creates a machine with an empty disk, and starts its node for the first time.
    pub(crate) fn bootstrap(&mut self, node: u32) {
        let skew = self.draw_skew();
        let incarnation = Incarnation(self.give());
        let start = Start::Bootstrap { incarnation };
        let server = self.start(node, (0, skew), Disk::default(), start, incarnation);
        self.places.add(node);
        self.hosts.push(Host {
            file: self.files.addresses(),
            server,
            log: self.setup.machines.log.then(SimulatedLog::new),
            place: node,
            is_stopped: false,
            is_restored: false,
            old_disks: 0,
            faults: 0,
            process: 0,
            inbox: VecDeque::new(),
            is_busy: false,
            reaps: false,
            woken: None,
            slowness: 0.0,
            stalls: None,
            skew,
            is_flushing: false,
        });
        self.order(node, []);
    }

    /// Restarts a node that was down. If its disk was lost, the node starts with an empty one.
    pub(crate) fn restart(&mut self, node: u32) {
        self.restart_as(node, false);
    }

    /// Like [`World::restart`]. With `is_restored`, the node gets the flag `--restored`.
    pub(crate) fn restart_as(&mut self, node: u32, is_restored: bool) {
        // Give the restarted machine a new clock skew. The client library derives session ids from
        // clocks, so runs with the library must cope with a clock that jumps.
        if self.sockets.is_some() && !self.has_ended {
            self.hosts[node as usize].skew = self.draw_skew();
        }
        let (latest, incarnation) = (self.latest_session(node), Incarnation(self.give()));
        let host = &mut self.hosts[node as usize];
        let (disk, process, skew) = (std::mem::take(host.disk_mut()), host.process, host.skew);
        let start = match disk.is_empty() {
            false if is_restored => Start::Restored { incarnation, latest },
            false => Start::Restart { latest },
            true => Start::Amnesia { incarnation, latest },
        };
        let server = self.start(node, (process, skew), disk, start, incarnation);
        self.hosts[node as usize].file = self.files.addresses();
        let host = &mut self.hosts[node as usize];
        (host.server, host.woken, host.is_busy, host.is_flushing) = (server, None, false, false);
        host.old_disks = 0;
        self.order(node, []);
        // Nodes without data do not create a new cluster by themselves, so the operator does it.
        if matches!(start, Start::Amnesia { .. }) && self.are_all_disks_lost() {
            self.counters.count("founded-again");
            self.order(node, [Input::Operator(Command::confirm(NodeId(node.into())))]);
        }
    }

    /// Whether every member has lost its disk, so that none has data or can confirm a layout.
    fn are_all_disks_lost(&self) -> bool {
        if !self.operator.runbook.volumes.is_empty() {
            return false;
        }
        let nodes = self.hosts.iter().map(Host::node);
        nodes.filter(|node| self.layouts.latest.has(node.id())).all(|node| {
            let disk = node.store();
            (disk.is_empty() || node.is_unconfirmed()) && disk.copies().next().is_none()
        })
    }

    /// Starts a new process of a node, with the data on the node's disk. The node asks its
    /// neighbours whether that disk is an old backup, and takes `incarnation` if so.
    fn start(
        &mut self,
        node: u32,
        (process, skew): (u32, i64),
        mut disk: Disk,
        start: Start,
        incarnation: Incarnation,
    ) -> Server<WithTrees<Disk>> {
        let id = NodeId(node.into());
        let (lengths, queue_bytes) = (self.setup.timers, self.setup.machines.queue_kib << 10);
        let founders = self.files.founders();
        let mut about =
            About { lengths, queue_bytes, founders, ..about(&self.files.config, id, 0) };
        if process > 0 {
            about.me.address = self.address_of(node).to_string();
        }
        disk.is_full = self.operator.runbook.full.contains(&node);
        disk.limit_memory(self.memory_limit());
        self.refiner.starts(&self.files.config, id, &mut disk);
        let core = Node::new(self.files.config.clone(), id, WithTrees::new(disk));
        let sealing = || (secrets(&[Role::Member, Role::Client]), seed_of(id.0, process));
        let previous = self.hosts.get(node as usize).filter(|_| process > 0);
        let boot = Boot {
            about,
            started: Started::new(core, start),
            random: self.random_of(node, process),
            now: self.clock(skew),
            secrets: self.setup.sealed.then(sealing),
            socket: None,
            cluster_name: None,
            store_id: None,
            has_lost_disk: previous.is_some_and(|host| host.server.has_lost_disk()),
            first_step: FirstStep::CheckDisk(incarnation, self.latest_session_at(skew)),
        };
        Server::start(boot, |server| {
            server.count_bytes();
            self.files
                .hosts
                .iter()
                .for_each(|(member, address)| server.relocate(*member, *address));
        })
    }

    /// The memory limit of each node in bytes, or `None` if there is none. The limit counts as a
    /// fault, so it is lifted when all other faults end.
    pub(crate) fn memory_limit(&self) -> Option<u64> {
        if self.has_ended { None } else { Some(self.setup.machines.memory_kib? << 10) }
    }

    fn random_of(&self, node: u32, process: u32) -> Xoshiro256PlusPlus {
        stream(self.seed, NODES + (u64::from(process) << 32 | u64::from(node)))
    }

    /// Returns the highest session id that, as far as `node` can tell, a client may have used so
    /// far. The client library derives session ids from the clock, so the result then depends on
    /// the node's clock. The simulator's own clients number their sessions consecutively.
    pub(crate) fn latest_session(&self, node: u32) -> ClientId {
        self.latest_session_at(self.hosts[node as usize].skew)
    }

    fn latest_session_at(&self, skew: i64) -> ClientId {
        if self.sockets.is_none() {
            return self.clients.latest_session();
        }
        last_session_of(self.clock(skew).clock_us / 1000)
    }

    /// Draws how far a machine's clock is ahead of the true time, in microseconds.
    pub(crate) fn draw_skew(&mut self) -> i64 {
        let most = self.setup.machines.clock_skew_ms as f64 * 1000.0;
        (most * (2.0 * uniform(&mut self.random.nodes) - 1.0)) as i64
    }

    fn give(&mut self) -> u64 {
        self.incarnations += 1;
        self.incarnations
    }

    /// Crashes a node. The writes of its last event-loop iteration survive completely or not at
    /// all, and buffered writes are lost. With `erases`, the whole disk is lost. The node stays
    /// down until all its faults have ended.
    pub(crate) fn crash(&mut self, node: u32, erases: bool) {
        let host = &mut self.hosts[node as usize];
        if host.is_up() {
            self.counters.add_all(host.server.counters());
            *host.server.counters_mut() = Default::default();
        }
        host.faults += 1;
        host.process += 1;
        host.inbox.clear();
        self.recover_log(node, erases);
        let disk = self.hosts[node as usize].disk_mut();
        if disk.has_uncommitted() && uniform(&mut self.random.nodes) < 0.5 {
            disk.commit();
            self.look_at_disk(node, self.hosts[node as usize].reaps);
        }
        let disk = self.hosts[node as usize].disk_mut();
        disk.crash();
        if erases {
            disk.erase();
        }
        self.look_at_disk(node, false);
    }

    /// Simulates a power failure during the last commit, and keeps only the records that the
    /// write-ahead log recovers. Does nothing if the node is simulated without a log.
    fn recover_log(&mut self, node: u32, erases: bool) {
        let host = &mut self.hosts[node as usize];
        let Some(log) = &mut host.log else { return };
        let disk = host.server.node_mut().store_mut();
        let reaps = host.reaps && disk.has_uncommitted();
        log.commit(disk, false);
        let (torn, records) = log.crash(&mut self.random.nodes);
        disk.recover(records);
        if erases {
            *log = SimulatedLog::new();
        }
        self.counters.add("torn-pages", torn);
        self.look_at_disk(node, reaps);
    }
}
