//! A simulated machine: the production node, with a simulated clock, network and disk.

use crate::base::queue::Time;
use crate::parts::disk::Disk;
use crate::parts::log::SimulatedLog;
use crate::parts::places::Place;
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::Member;
use dynamo_server::Server;
use dynamo_server::delays::Lengths;
use dynamo_server::gossip::Pace;
use dynamo_server::node::About;
use dynamo_server::trees::WithTrees;
use dynamo_transport::endpoint::QUEUE_BYTES;
use dynamo_transport::status::{Digests, Status};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub(crate) struct Host {
    /// The simulated node. While the node is down, only the disk inside this value matters.
    pub(crate) server: Server<WithTrees<Disk>>,
    pub(crate) log: Option<SimulatedLog>,
    /// The node's position in the simulated network, which determines its address. It starts equal
    /// to the node's number, and changes when two nodes swap addresses.
    pub(crate) place: u32,
    /// The addresses that the node read from its configuration file at its last start. The node
    /// does not see later edits of that file.
    pub(crate) file: BTreeMap<NodeId, SocketAddr>,
    /// Whether the operator has stopped the node. It then stays down when the faults end.
    pub(crate) is_stopped: bool,
    /// Whether the operator has restored this disk from a backup, and the node has not yet detected
    /// and accepted that.
    pub(crate) is_restored: bool,
    /// How often the node's current process had reported its disk as an old backup at the last
    /// check. `check_old_disk` compares against it to notice a new report.
    pub(crate) old_disks: u64,
    pub(crate) faults: u32,
    /// The number of times that the node has crashed. The simulator uses it to ignore events that
    /// were scheduled before a crash.
    pub(crate) process: u32,
    /// Datagrams that have arrived, with their senders.
    pub(crate) inbox: VecDeque<(SocketAddr, Vec<u8>)>,
    /// Whether an event-loop iteration is in progress.
    pub(crate) is_busy: bool,
    /// Whether the current event-loop iteration removes a tombstone.
    pub(crate) reaps: bool,
    /// The time of the node's earliest scheduled wake-up.
    pub(crate) woken: Option<Time>,
    /// Additional processing time for each datagram, in milliseconds.
    pub(crate) slowness: f64,
    /// `Some` if the node's process is paused periodically, as a simulated fault.
    pub(crate) stalls: Option<Stalls>,
    /// How far this machine's clock is ahead of the true time, in microseconds.
    pub(crate) skew: i64,
    pub(crate) is_flushing: bool,
}

/// A fault that pauses a process periodically. Starting at `since`, the process is paused for
/// `length`, runs for 50 ms, is paused again, and so on. Datagrams that arrive during a pause wait
/// in its socket buffer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stalls {
    pub(crate) since: Time,
    pub(crate) length: Duration,
}

impl Stalls {
    const RUNS_FOR: Duration = Duration::from_millis(50);

    /// Returns the end of the current pause, or `None` if the process is not paused at `now`.
    pub(super) fn end(self, now: Time) -> Option<Time> {
        let period_ns = (self.length + Stalls::RUNS_FOR).as_nanos() as u64;
        let end = Time(now.0 - (now.0 - self.since.0) % period_ns) + self.length;
        (end > now).then_some(end)
    }
}

/// The startup settings of a simulated node, with the default timers and queues.
pub(crate) fn about(config: &Arc<Config>, id: NodeId, nodes: u32) -> About {
    let address = |id: u64| (NodeId(id), Place::Node(id as u32).address());
    let (name, address_of_me) = (id.to_string(), address(id.0).1.to_string());
    About {
        me: Member { id, name, weight: 1, zone: None, address: address_of_me },
        config: config.clone(),
        founders: (0..nodes.into()).map(address).collect(),
        lengths: Lengths::DEFAULT,
        pace: Pace::default(),
        queue_bytes: QUEUE_BYTES,
    }
}

impl Host {
    pub(crate) fn node(&self) -> &Node<WithTrees<Disk>> {
        self.server.node()
    }

    pub(crate) fn disk_mut(&mut self) -> &mut Disk {
        self.server.node_mut().store_mut()
    }

    pub(crate) fn is_up(&self) -> bool {
        self.faults == 0
    }

    /// Returns the node's answer to a status request. Returns `None` if the node would not answer,
    /// because it is down, is still verifying its disk, or must stop.
    pub(crate) fn status(&self, digests: Digests) -> Option<Status> {
        let answers = self.is_up() && !self.node().is_verifying() && !self.server.must_stop();
        answers.then(|| self.server.status_at_once(digests))
    }

    /// Records that one of the faults that keep the node down has ended. Returns true if no such
    /// fault is left.
    pub(crate) fn recovers(&mut self) -> bool {
        self.faults -= 1;
        self.faults == 0
    }
}
