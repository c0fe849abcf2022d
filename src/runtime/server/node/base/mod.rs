//! The state and the helpers that all parts of a server share: the core, the endpoint, the
//! addresses, the timers and the time. Nothing here passes an input to the core.
//!
//! `hosts.rs` follows the host names of the members, and `senders.rs` checks the source address of a
//! peer's message.

mod clock;
mod hosts;
mod senders;

use super::Now;
use super::members::Detector;
use crate::addresses::AddressBook;
use crate::admission::Admission;
use crate::delays::Delays;
use crate::timers::Timers;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Delay, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::message::AnyLayout;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::Member;
use dynamo_protocol::store::{RecordKey, Store, first_from};
use dynamo_protocol::versions::{Epoch, Stamp};
use dynamo_transport::codec::Frame;
use dynamo_transport::endpoint::Endpoint;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug)]
pub(super) struct Base<S: ?Sized = dyn Store> {
    pub(super) me: Member,
    pub(super) config: Arc<Config>,
    pub(super) endpoint: Endpoint,
    pub(super) book: AddressBook,
    /// The members for which an operator has staged a new address since this process started.
    /// Address steps that were staged earlier are trusted less, because they may come from a
    /// restored backup.
    pub(super) named: BTreeSet<NodeId>,
    /// Admission control, which also tracks the pending requests of clients.
    pub(super) admission: Admission,
    pub(super) timers: Timers<Duration>,
    pub(super) delays: Delays,
    pub(super) detector: Detector,
    /// The time of the current event-loop iteration.
    pub(super) now: Now,
    /// When this event-loop iteration began. Only timers that were due by then fire in this
    /// iteration. A later timer must wait, because the answer that would cancel it may still be
    /// unread in the socket.
    pub(super) began: Duration,
    /// The latest timestamp that was given to the core, in microseconds since 1970.
    pub(super) latest_us: u64,
    pub(super) random: Xoshiro256PlusPlus,
    /// For trace replay: values that the core gets instead of the real time and a random epoch.
    pub(super) chosen_ambient: Option<Ambient>,
    /// Whether this node has lost a disk, or has seen a member declared down, since `dynamo status`
    /// last found all members healthy and their replicas equal. A node fetches its own keys again
    /// after a disk loss, but not the hints that it held for others. So some writes may be on fewer
    /// than W nodes.
    pub(super) has_lost_disk: bool,
    pub(super) observed: Observed,
    pub(super) node: Node<S>,
}

/// Records the events that the server or its driver must react to. The node's event counters cannot
/// serve this purpose: they are only for display, and a driver may reset them.
#[derive(Debug, Default)]
pub(super) struct Observed {
    /// How many inputs the core has handled.
    pub(super) inputs: u64,
    pub(super) old_disks: u64,
    pub(super) reaped: u64,
    pub(super) imported: u64,
    /// Whether an operator has confirmed this node's layout.
    pub(super) vouched: bool,
    /// Whether the core has received a layout that belongs to a different cluster.
    pub(super) other_cluster: bool,
    pub(super) has_warned_of_other_cluster: bool,
    pub(super) has_warned_of_stale_file: bool,
    /// Whether a message has claimed to be from a member but came from the wrong address.
    pub(super) wrong_address: bool,
    /// For each member, the source address and the time of its last request that was dropped
    /// because it came from the wrong address.
    pub(super) dropped: BTreeMap<NodeId, (SocketAddr, Duration)>,
    /// The members whose messages have come from a wrong address since the last call of
    /// `take_misheard`.
    pub(super) misheard: BTreeSet<NodeId>,
}

impl Base {
    /// Whether `address` belongs to a member.
    pub(super) fn trusts(&self, address: SocketAddr) -> bool {
        self.endpoint.trusts(address)
    }

    /// Returns the time and a random epoch. The core needs the epoch to start a new write counter.
    pub(super) fn ambient(&mut self) -> Ambient {
        if let Some(chosen) = self.chosen_ambient {
            return chosen;
        }
        self.latest_us = clock::stamp_after(self.latest_us, self.now.clock_us);
        Ambient { stamp: Stamp(self.latest_us), epoch: Epoch(self.random.next_u64()) }
    }

    /// Whether this node replays a trace. The server then retransmits nothing, because the trace
    /// alone decides which messages are duplicated.
    pub(super) fn is_replaying(&self) -> bool {
        self.chosen_ambient.is_some()
    }

    pub(super) fn other_members(&self) -> impl Iterator<Item = NodeId> + '_ {
        let members = self.node.membership().into_iter().flat_map(|known| known.members());
        members.map(|member| member.id).filter(|member| *member != self.node.id())
    }

    /// Whether the Merkle trees include all objects. False while the node rebuilds them after a
    /// start.
    pub(super) fn has_trees(&self) -> bool {
        self.config.settings().anti_entropy && !self.node.is_sweeping()
    }

    pub(super) fn has_hints(&self) -> bool {
        let first = RecordKey::Hint { home: NodeId(0), key: Key::default() };
        matches!(first_from(self.node.store(), first), Some((RecordKey::Hint { .. }, _)))
    }

    pub(super) fn send(&mut self, to: NodeId, frame: &Frame) {
        self.send_addressed(to, to, frame);
    }

    /// Sends `frame` to the member `to`. `addressee` is the receiver's name in the frame's header:
    /// either the member's id or its alias (`src/transport/alias.rs`).
    pub(super) fn send_addressed(&mut self, to: NodeId, addressee: NodeId, frame: &Frame) {
        let addresses = self.book.of(to);
        if addresses.is_empty() {
            self.endpoint.counters.count("unsendable");
        }
        let mut untried = [None; 2];
        if matches!(frame, Frame::Peer { message, .. } if message.is_gossip()) {
            let staged = self.book.staged(to).filter(|_| self.named.contains(&to));
            // Gossip also goes to the member's address in the configuration file, but only while
            // the member does not answer pings. A member sends from the address at which it was
            // last contacted. If that were an outdated address, this node would drop its messages.
            let former = self.book.untried(to).filter(|_| !self.detector.found.contains(&to));
            untried = [former, staged];
        }
        for address in addresses.iter().chain(untried.iter().flatten()) {
            self.endpoint.queue_for((*address, Some(addressee)), frame, self.now.at);
        }
    }

    pub(super) fn send_to(&mut self, address: SocketAddr, frame: &Frame) {
        self.endpoint.queue(address, frame, self.now.at);
    }

    /// Sends a gossip message to `address`, which shows the receiver this node's layout version.
    ///
    /// The message does not come from the core, so the sender's journal does not record it.
    /// `src/runtime/udp/journal/join.rs` recognises it by `done: false` and `asks: false`, so keep these
    /// values.
    pub(super) fn show_view(&mut self, address: SocketAddr) {
        let Some(known) = self.node.membership() else { return };
        let message = AnyLayout::Gossip { digest: known.digest(), done: false, asks: false }.into();
        self.send_to(address, &Frame::Peer { from: self.me.id, view: self.node.view(), message });
    }

    pub(super) fn withholds_hints(&self) -> bool {
        // If the cluster removes tombstones (`reap`), a former member never hands off its hints.
        // Wrong addresses in its configuration file then make no difference.
        !self.config.settings().reap && self.book.withholds_hints()
    }

    pub(super) fn follow_plan(&mut self) {
        let staged = self.node.staged();
        if staged.is_empty() {
            self.named.clear();
        }
        self.book.stage(&staged);
        self.trust_members();
    }

    /// Returns how long `timer` runs.
    pub(super) fn length_of(&mut self, timer: Timer, delay: Delay) -> Duration {
        let random = &mut self.random;
        self.delays.of(&self.node, timer, delay, || chance(random))
    }
}

/// Returns a random number from [0, 1).
pub(super) fn chance(random: &mut Xoshiro256PlusPlus) -> f64 {
    (random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64
}
