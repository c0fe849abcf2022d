//! The event loop of a simulated node: its inbox, the time that an iteration takes, its commits and
//! its wake-ups.

use crate::base::queue::Time;
use crate::file::setup::{MAX_SKEW_MS, Property};
use crate::parts::log::SimulatedLog;
use crate::parts::places::Place;
use crate::world::driver::Machine;
use crate::world::host::Host;
use crate::world::{Happening, World};
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, Request, SameLayout};
use dynamo_server::driver::Driver as _;
use dynamo_server::node::Now;
use dynamo_transport::codec::Frame;
use std::net::SocketAddr;

/// The maximum number of datagrams that one event-loop iteration handles, as in the real driver.
const MAX_BATCH_DATAGRAMS: usize = 256;

/// The number of datagrams that fit into a node's socket buffer. Further datagrams are lost.
const MAX_WAITING: usize = 4096;

/// The simulator adds this offset to all clocks, so that a slow clock never shows a negative time.
const BEGINNING_US: i64 = 1_000 * MAX_SKEW_MS as i64;

impl World {
    /// Runs one event-loop iteration that passes `inputs` directly to the node, without a datagram.
    pub(crate) fn order(&mut self, node: u32, inputs: impl IntoIterator<Item = Input>) {
        self.hosts[node as usize].is_busy = true;
        let Ok(()) = Machine::new(self, node).iterate_without_timers(|machine| {
            inputs.into_iter().for_each(|input| machine.server().step(input));
            Ok(())
        });
    }

    /// Returns the current time as seen by a node whose clock is `skew` microseconds ahead.
    pub(crate) fn clock(&self, skew: i64) -> Now {
        let true_us = (self.now.0 / 1000) as i64;
        Now { at: self.now.since_start(), clock_us: (BEGINNING_US + true_us + skew).max(0) as u64 }
    }

    /// Delivers a datagram to a node. The datagram is lost if the node is down, is cut off from the
    /// sender, or has a full socket buffer.
    pub(crate) fn arrive_at(&mut self, place: u32, from: SocketAddr, datagram: Vec<u8>) {
        let node = self.places.resident(place);
        let (is_cut, lost) = match Place::of(from) {
            Place::Node(sender) => (self.network.is_cut(&[sender], &[place]), "packets-to-nowhere"),
            Place::Client(socket) => {
                (self.network.is_cut(self.neighbours_of(socket), &[place]), "requests-to-the-dead")
            }
        };
        let host = &mut self.hosts[node as usize];
        if !host.is_up() || is_cut || host.inbox.len() >= MAX_WAITING {
            return self.counters.count(lost);
        }
        host.inbox.push_back((from, datagram));
        self.begin_turn(node);
    }

    /// Begins an event-loop iteration for the datagrams in the node's inbox. Does nothing if an
    /// iteration is already in progress.
    fn begin_turn(&mut self, node: u32) {
        let host = &mut self.hosts[node as usize];
        if let Some(end) = host.stalls.and_then(|stalls| stalls.end(self.now)) {
            if host.woken.replace(end) != Some(end) {
                self.queue.push(end, Happening::Wake { node, process: host.process });
            }
            return;
        }
        if std::mem::replace(&mut host.is_busy, true) {
            return;
        }
        let count = host.inbox.len().min(MAX_BATCH_DATAGRAMS);
        let ms = self.timings.processing_ms(count.max(1), &mut self.random.nodes)
            + host.slowness * count.max(1) as f64;
        if ms == 0.0 {
            return self.work(node, count);
        }
        let worked = Happening::Worked { node, process: host.process, count };
        self.queue.push(self.now.after_ms(ms), worked);
    }

    /// Makes the node handle the first `count` datagrams of its inbox, and all timers that are due.
    pub(crate) fn work(&mut self, node: u32, count: usize) {
        let taken: Vec<_> = self.hosts[node as usize].inbox.drain(..count).collect();
        if !self.setup.load.probes_ms.is_empty() {
            taken.iter().for_each(|(_, datagram)| self.record_freshness(node, datagram));
        }
        let Ok(()) = Machine::new(self, node).iterate(|machine| {
            machine.receive(&taken);
            Ok(())
        });
    }

    /// Begins to commit the writes of an event-loop iteration. `reaps` says whether the iteration
    /// removes a tombstone.
    pub(crate) fn begin_commit(&mut self, node: u32, reaps: bool) {
        let host = &mut self.hosts[node as usize];
        self.refiner.check(NodeId(node.into()), host.disk_mut(), self.now);
        if let Some(count) = host.disk_mut().reads.excess.take() {
            let what =
                format!("{} stalls: it reads {count} records in one step", self.setup.name(node));
            self.judge.wrong(Property::NoFalseFailure, self.now, what);
        }
        host.reaps = reaps;
        let ms = if host.node().store().has_uncommitted() {
            self.timings.commit_ms(&mut self.random.nodes)
        } else {
            0.0
        };
        if ms == 0.0 {
            return self.committed(node);
        }
        let committed = Happening::Committed { node, process: host.process };
        self.queue.push(self.now.after_ms(ms), committed);
    }

    /// Finishes the commit of an event-loop iteration, and sends the datagrams that waited for it.
    /// Then begins the next iteration if the inbox is not empty.
    pub(crate) fn committed(&mut self, node: u32) {
        self.follow_layout(node);
        self.check_old_disk(node);
        self.look_at_disk(node, self.hosts[node as usize].reaps);
        let host = &mut self.hosts[node as usize];
        if let Some(sockets) = &mut self.sockets {
            sockets.suspicions.extend(host.node().suspects().map(|peer| (node, peer.0 as u32)));
        }
        if let Some(log) = &mut host.log {
            let disk = host.server.node().store();
            log.commit(disk, disk.must_sync);
        }
        host.disk_mut().commit();
        if host.node().store().has_buffered() && !host.is_flushing {
            host.is_flushing = true;
            let flush = Happening::Flush { node, process: host.process };
            self.queue.push(self.now.after_ms(self.setup.machines.flush_ms as f64), flush);
        }
        Machine::new(self, node).release();
        let host = &mut self.hosts[node as usize];
        host.is_busy = false;
        if host.server.has_closed(host.inbox.is_empty()) {
            return self.exit(node);
        }
        if host.inbox.is_empty() { self.set_alarm(node) } else { self.begin_turn(node) }
    }

    /// If the datagram asks this node to read a key, records whether the node already has a value
    /// for that key. The measurement of stale reads uses this record.
    fn record_freshness(&mut self, node: u32, datagram: &[u8]) {
        for frame in dynamo_transport::codec::frames_of(datagram).unwrap_or_default() {
            let (id, key) = match frame {
                Frame::Request(Request { id, key, .. })
                | Frame::Peer {
                    message: Message::SameLayout(SameLayout::Read { id, key, .. }),
                    ..
                } => (id, key),
                _ => continue,
            };
            // A measurement of staleness (a probe) writes a new key exactly once. Any object for
            // that key therefore contains the probe's value.
            let core = self.hosts[node as usize].node();
            self.ledger.fresh.entry((id, core.id())).or_insert(core.store().object(&key).is_some());
        }
    }

    /// Passes the latest changes on a node's disk to the history checker. `reaps` is true if the
    /// removal of a tombstone caused these changes.
    pub(crate) fn look_at_disk(&mut self, node: u32, reaps: bool) {
        let changes = self.hosts[node as usize].disk_mut().take_changes();
        let mut doubtful: Vec<u32> = Vec::new();
        for change in changes {
            if self.ledger.note(node, &change) {
                doubtful.extend(self.judge.changed(&change, reaps, self.now));
            }
        }
        doubtful.dedup();
        doubtful.into_iter().for_each(|key| self.merge_all(key));
    }

    pub(crate) fn flush(&mut self, node: u32) {
        let host = &mut self.hosts[node as usize];
        host.is_flushing = false;
        host.disk_mut().flush();
        host.log.iter_mut().for_each(SimulatedLog::flush);
    }

    /// Schedules the node's wake-up again. Needed after a pause, during which wake-ups are dropped.
    pub(crate) fn reset_alarm(&mut self, node: u32) {
        self.hosts[node as usize].woken = None;
        self.set_alarm(node);
    }

    /// Schedules a wake-up for the node's next deadline, unless an earlier wake-up is scheduled.
    fn set_alarm(&mut self, node: u32) {
        let Host { server, woken, process, .. } = &mut self.hosts[node as usize];
        let next = server.next_deadline().map(|next| Time::after_start(next).max(self.now));
        if let Some(next) = next.filter(|next| woken.is_none_or(|woken| *next < woken)) {
            *woken = Some(next);
            self.queue.push(next, Happening::Wake { node, process: *process });
        }
    }

    pub(crate) fn wake(&mut self, node: u32) {
        let host = &mut self.hosts[node as usize];
        if host.woken == Some(self.now) {
            host.woken = None;
            self.begin_turn(node);
        }
    }
}
