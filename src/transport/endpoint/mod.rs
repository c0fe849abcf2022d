//! Turns frames into datagrams and back. Each node and each client has one endpoint, and its driver
//! sends and receives the datagrams.
//!
//! A frame that fits into one datagram is sent once, without retransmission. It shares the datagram
//! with other frames that have the same receiver and `Leg`. A larger frame becomes a transfer,
//! which retransmits lost pieces. Members and clients have separate queues and limits, so that
//! clients cannot crowd out the traffic between members.

mod addressee;
mod contacts;
mod links;
mod sharing;
mod stamps;

use super::batching::{Batching, RecentPings};
use super::codec::{
    self, Acknowledgement, Datagram, Frame, Header, OUTLINES, Packed, Refused, SHARES,
};
use super::encryption::{Encryption, Role};
use super::fragments::{Fragments, Limits};
use super::header::Format;
use super::traffic::Traffic;
use super::transfers::{self, Room, Transfers};
use super::uploads::Upload;
use crate::counters::Counters;
use crate::leg::Leg;
use addressee::{Destination, frame_id};
use contacts::Contact;
use dynamo_protocol::ids::NodeId;
use foldhash::HashMap;
use sharing::Lane;
use stamps::Stamps;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

/// How often the endpoint looks for partly received frames that are too old.
const EXPIRE_EVERY: Duration = Duration::from_secs(1);

/// Limits on the partly received frames of all members together.
const PEER_LIMITS: Limits = Limits {
    max_frame_bytes: codec::MAX_PEER_FRAME_BYTES,
    max_frames: 4096,
    max_frames_of_one: 256,
    max_bytes: 128 * 1024 * 1024,
    max_age: transfers::MAX_AGE,
};

/// Limits on the partly received frames of clients and all other non-members.
const CLIENT_LIMITS: Limits = Limits {
    max_frame_bytes: codec::MAX_CLIENT_FRAME_BYTES,
    max_frames: 1024,
    max_frames_of_one: transfers::MAX_OPEN,
    max_bytes: 64 * 1024 * 1024,
    max_age: transfers::MAX_AGE,
};

/// The limit on bytes of large frames that are queued for members. The limit for clients is half of
/// this.
pub const QUEUE_BYTES: usize = 128 * 1024 * 1024;

/// The size limits of the send queues, and the level at which client requests are refused as busy.
#[derive(Clone, Copy, Debug)]
struct Rooms {
    peers: Room,
    clients: Room,
    /// The node refuses puts while more than this many bytes are queued for members. It refuses
    /// gets while more than this many are queued for clients.
    ///
    /// This value exceeds the queue limit for one member, so one unresponsive member cannot cause
    /// refusals.
    busy: usize,
}

impl Rooms {
    fn of(bytes: usize) -> Rooms {
        Rooms {
            peers: Room { to_one: bytes / 16 * 3, in_all: bytes },
            clients: Room { to_one: bytes / 8, in_all: bytes / 2 },
            busy: bytes / 4,
        }
    }
}

/// The maximum number of *guests*: non-members that may send frames as large as those of members.
/// The oldest guest is dropped first.
const MAX_GUESTS: usize = 16;

/// Turns frames into datagrams and back. All times are measured from the driver's start.
#[derive(Debug)]
pub struct Endpoint {
    /// The members' addresses. Only these may send large frames. On a client this is `None`, which
    /// allows every address.
    pub trusted: Option<BTreeSet<SocketAddr>>,
    /// The node that this endpoint belongs to; `None` on a client.
    pub node: Option<NodeId>,
    /// The node's alias, the id to which puts must be addressed (`alias.rs`). `None` on a
    /// client, and while a starting node checks whether its disk is an old backup.
    pub alias: Option<NodeId>,
    /// Used only on a client: for each address, the id or alias of the only node that may
    /// coordinate the puts that are sent there.
    addressees: BTreeMap<SocketAddr, NodeId>,
    /// The addresses of importing clients and of former members. Their frames may be as large as
    /// those of members.
    guests: VecDeque<SocketAddr>,
    /// The encryption state. If set, all datagrams in both directions must be encrypted.
    pub encryption: Option<Box<Encryption>>,
    pub counters: Counters,
    /// Whether the endpoint adds the size of each frame that it queues to `counters`. There is one
    /// byte counter for each kind of frame.
    pub counts_bytes: bool,
    /// Whether to drop a member's message that has no stamp (the id of the sender's cluster). A
    /// node that runs a variant of the protocol sets this. Without a stamp, it cannot know whether
    /// the sender runs the same variant or the standard protocol.
    pub demands_stamps: bool,
    from_peers: Fragments<Duration>,
    from_clients: Fragments<Duration>,
    /// Large puts that were paused after their first datagrams, until the node passes them to
    /// admission control. If `None`, this endpoint never pauses puts.
    pub uploads: Option<Vec<Upload>>,
    /// Whether the datagram that [`Endpoint::next`] returned last may be sent in one system call
    /// with other datagrams.
    pub batching: Batching,
    pings: RecentPings,
    to_peers: Transfers<Duration>,
    to_clients: Transfers<Duration>,
    /// The counter from which the ids of outgoing frames are made. It is incremented for each new
    /// id.
    next_message: u64,
    /// Small frames, of at most one datagram each. They wait until the node has committed its
    /// writes to disk.
    queued: Vec<(Destination, Packed)>,
    /// For each receiver and kind of message, the index in `queued` of a datagram to which more
    /// frames can be added.
    open: HashMap<(SocketAddr, Lane), usize>,
    contacts: HashMap<SocketAddr, Contact>,
    stamps: Stamps,
    /// Datagrams that may be sent now.
    ready: VecDeque<(Datagram, Batching)>,
    next_expiry: Duration,
    rooms: Rooms,
    /// The longest acceptable wait in a send queue. Once the oldest queued frame has waited longer,
    /// new frames that belong to client requests are dropped, because they would arrive too late.
    max_delay: Duration,
}

impl Endpoint {
    /// Creates an endpoint whose frame ids count up from a value derived from `first`. The ids must
    /// differ from those of any earlier process. `queue` limits the queued bytes of large frames:
    /// [`QUEUE_BYTES`], or fewer in a simulation.
    pub fn new(first: u64, queue: usize) -> Endpoint {
        let rooms = Rooms::of(queue);
        let (queued, open, contacts, ready) = Default::default();
        Endpoint {
            trusted: None,
            node: None,
            alias: None,
            addressees: BTreeMap::new(),
            guests: VecDeque::new(),
            encryption: None,
            counters: Counters::default(),
            from_peers: Fragments::new(PEER_LIMITS),
            from_clients: Fragments::new(CLIENT_LIMITS),
            uploads: None,
            batching: Batching::Never,
            pings: RecentPings::default(),
            to_peers: Transfers::new(rooms.peers),
            to_clients: Transfers::new(rooms.clients),
            next_message: first >> 3 | SHARES | OUTLINES,
            queued,
            open,
            contacts,
            counts_bytes: false,
            demands_stamps: false,
            stamps: Stamps::NONE,
            ready,
            next_expiry: Duration::ZERO,
            rooms,
            max_delay: transfers::MAX_LIFETIME,
        }
    }

    /// Whether `address` belongs to a member. Always true on a client.
    pub fn trusts(&self, address: SocketAddr) -> bool {
        self.trusted.as_ref().is_none_or(|trusted| trusted.contains(&address))
    }

    pub fn admit_guest(&mut self, address: SocketAddr) {
        self.guests.retain(|other| *other != address);
        self.guests.push_front(address);
        self.guests.truncate(MAX_GUESTS);
    }

    /// Processes a received datagram, and returns the frames that it completes. A refused datagram
    /// is counted and yields no frames.
    pub fn receive(&mut self, from: SocketAddr, datagram: &[u8], now: Duration) -> Vec<Frame> {
        self.counters.count("received");
        self.unseal(from, datagram, now).unwrap_or_else(|why| {
            self.counters.count(why.name());
            tracing::debug!(%from, length = datagram.len(), "{why}");
            Vec::new()
        })
    }

    fn unseal(
        &mut self,
        from: SocketAddr,
        datagram: &[u8],
        now: Duration,
    ) -> Result<Vec<Frame>, Refused> {
        let Some(encryption) = &mut self.encryption else {
            return self.open(from, datagram, None, now);
        };
        let Some((content, role)) = encryption.open(from, datagram, now)? else {
            return Ok(Vec::new());
        };
        let frames = self.open(from, &content, Some(role), now)?;
        for frame in frames.iter().filter(|_| role == Role::Client) {
            match *frame {
                Frame::Peer { .. } | Frame::Outline(_) | Frame::AskWhole { .. } => {}
                Frame::Command { nonce, .. } | Frame::Import { nonce, .. } => {
                    let result = Err("clients may not do this; use the members' secrets".into());
                    self.queue(from, &Frame::Obeyed { nonce, result }, now);
                }
                Frame::Request(_)
                | Frame::Ping { .. }
                | Frame::Examine { .. }
                | Frame::Scan { .. }
                | Frame::SeenWhole { .. }
                | Frame::Reply { .. }
                | Frame::Pong { .. }
                | Frame::Examined { .. }
                | Frame::Scanned { .. }
                | Frame::Obeyed { .. } => continue,
            }
            return Err(Refused::Forbidden);
        }
        Ok(frames)
    }

    fn open(
        &mut self,
        from: SocketAddr,
        datagram: &[u8],
        role: Option<Role>,
        now: Duration,
    ) -> Result<Vec<Frame>, Refused> {
        let (format, header, piece) = Header::parse_any(datagram)?;
        if header.is_acknowledgement() {
            // Look for the acknowledged frame in the queues for members and for clients, because
            // its receiver may have become a member since the frame was queued.
            let Header { message, index: before, .. } = header;
            let told = Acknowledgement { message, before, ahead: piece };
            let heard = self.to_peers.acknowledged(from, &told, now);
            let heard = heard.or_else(|_| self.to_clients.acknowledged(from, &told, now));
            return heard.map(|()| Vec::new());
        }
        self.contact(from).learn(header.message);
        let (stamp, mut frames) = if header.count == 1 {
            let (stamp, frames) = format.split(piece)?;
            (stamp, codec::decode_all(frames)?)
        } else if let Some(whole) = self.assemble(from, (format, header, piece), role, now)? {
            let (stamp, frame) = format.split(&whole)?;
            (stamp, vec![codec::decode(frame)?])
        } else {
            return Ok(Vec::new());
        };
        frames.iter().for_each(|frame| self.pings.received(from, frame, now));
        self.check_stamp(from, stamp, &mut frames, now);
        if self.is_for_other_node(header.message) {
            self.turn_away(from, &mut frames, now);
        }
        Ok(frames)
    }

    /// Adds `piece` to the large frame that it belongs to. Returns the frame's bytes if the frame
    /// is now complete. The first piece of a client's large put pauses that put until admission
    /// control decides.
    fn assemble(
        &mut self,
        from: SocketAddr,
        (format, header, piece): (Format, Header, &[u8]),
        role: Option<Role>,
        now: Duration,
    ) -> Result<Option<Vec<u8>>, Refused> {
        let is_peer = self.trusts(from) || self.guests.contains(&from);
        // With encryption, the sender's authenticated role decides which reassembly buffer gets the
        // piece. Otherwise a client could inject a piece into a member's frame.
        let is_peer = self.trusted.as_ref().and(role).map_or(is_peer, |role| role == Role::Member);
        let pool = if is_peer { &mut self.from_peers } else { &mut self.from_clients };
        let whole = pool.accept(from, header, piece, now)?;
        if !self.is_for_other_node(header.message)
            && let Ok((stamp, piece)) = format.split(piece)
            && !self.is_other_cluster(stamp)
            && let Some(uploads) = &mut self.uploads
            && let Some(upload) = Upload::of(from, header, piece)
            && self.from_clients.pause((from, header.message))
        {
            uploads.push(upload);
        }
        Ok(whole)
    }

    /// Like [`Endpoint::queue`], but `to` also says which node at the address may act on the frame.
    pub fn queue_for(&mut self, to: Destination, frame: &Frame, now: Duration) -> Option<Refused> {
        self.pings.sent(to.0, frame, now);
        let packed = match self.pack(to, frame, now) {
            Ok(packed) => packed,
            Err(why) => {
                self.counters.count("unsendable");
                tracing::warn!(to = %to.0, "a message is not sent: it is too large for a frame");
                return Some(why);
            }
        };
        if self.counts_bytes {
            self.counters.add(crate::traffic::byte_counter(frame), packed.bytes());
        }
        if packed.count() == 1 {
            self.queue_small(to, packed, Lane::of(frame));
            return None;
        }
        self.queue_large(to, packed, Traffic::of(frame), now)
    }

    /// Queues a frame of several datagrams as a transfer. Drops the frame if it duplicates a recent
    /// transfer, or if the link is overloaded.
    fn queue_large(
        &mut self,
        (to, node): Destination,
        packed: Packed,
        traffic: Traffic,
        now: Duration,
    ) -> Option<Refused> {
        let is_peer = self.trusts(to);
        let transfers = if is_peer { &mut self.to_peers } else { &mut self.to_clients };
        let receiver = transfers.receiver(to);
        if receiver.zip(traffic.fingerprint()).is_some_and(|(receiver, it)| receiver.has(it, now)) {
            self.counters.count("transfers-not-repeated");
            return None;
        }
        let has_room = receiver.is_none_or(|receiver| match traffic {
            Traffic::Request | Traffic::Foreground => {
                receiver.delay_of(&packed, now) <= self.max_delay
            }
            Traffic::Batch(_) => true,
            Traffic::Repair(_) => !receiver.is_saturated(now),
        });
        self.next_message += 1;
        let frame = (frame_id(node.as_ref(), self.next_message), packed);
        if has_room && transfers.queue_as(traffic, to, frame, Duration::ZERO, now) {
            return None;
        }
        self.counters.count(Refused::QueueFull.name());
        Some(Refused::QueueFull)
    }

    /// Whether to refuse a client's request because the send queues are too full. For a put, this
    /// depends on the bytes queued for members. For a get, it depends on the bytes queued for this
    /// client, and for all clients together.
    pub fn is_busy(&self, client: SocketAddr, is_put: bool) -> bool {
        if is_put {
            return self.to_peers.bytes() > self.rooms.busy;
        }
        self.to_clients.bytes() > self.rooms.busy
            || self.to_clients.bytes_to(client) > self.rooms.clients.to_one / 2
    }

    /// Whether a frame of several datagrams is being sent.
    pub fn is_sending(&self) -> bool {
        self.to_peers.bytes() + self.to_clients.bytes() > 0
    }

    /// Whether a frame of several datagrams is being sent to `peer`, or received from it.
    pub fn has_transfer_with(&self, peer: SocketAddr) -> bool {
        self.to_peers.receiver(peer).is_some_and(|receiver| receiver.bytes > 0)
            || self.from_peers.last_progress(peer).is_some()
    }

    /// Whether a frame of several datagrams is being sent to a client.
    pub fn is_answering(&self) -> bool {
        self.to_clients.bytes() > 0
    }

    /// Whether some received pieces have not been acknowledged yet.
    pub fn owes_acknowledgements(&self) -> bool {
        self.from_peers.owes_acknowledgements() || self.from_clients.owes_acknowledgements()
    }

    /// Allows the queued frames to be sent. A node must commit its writes before it calls this.
    pub fn release(&mut self, now: Duration) {
        self.open.clear();
        let is_alone = self.queued.len() == 1;
        for ((to, node), packed) in self.queued.drain(..) {
            self.next_message += 1;
            let (leg, id) = (packed.leg(), frame_id(node.as_ref(), self.next_message));
            let datagram = Datagram { to, leg, bytes: packed.into_datagram(id) };
            let batching =
                if is_alone { Batching::Never } else { self.pings.batching(to, leg, now) };
            self.ready.push_back((datagram, batching));
        }
        self.to_peers.release(now);
        self.to_clients.release(now);
    }

    /// Returns the next datagram that may be sent now. The network may lose any datagram.
    /// Acknowledgements of datagrams do not wait for [`Endpoint::release`], because they do not
    /// depend on the commit.
    pub fn next(&mut self, now: Duration) -> Option<Datagram> {
        self.batching = Batching::Never;
        loop {
            if let Some(sealed) =
                self.encryption.as_mut().and_then(|encryption| encryption.next(now))
            {
                return Some(sealed);
            }
            match (self.next_unsealed(now)?, &mut self.encryption) {
                (datagram, Some(encryption)) => encryption.send(datagram, now),
                (datagram, None) => return Some(datagram),
            }
        }
    }

    fn next_unsealed(&mut self, now: Duration) -> Option<Datagram> {
        if self.ready.is_empty() {
            self.acknowledge(now);
        }
        let next = self.ready.pop_front();
        let next = next.or_else(|| self.to_peers.next_with_batching(now));
        let next = next.or_else(|| self.to_clients.next_with_batching(now));
        match next {
            Some(_) => self.counters.count("sent"),
            None => {
                self.counters.add_all(&self.to_peers.take_tally());
                self.counters.add_all(&self.to_clients.take_tally());
            }
        }
        let (datagram, batching) = next?;
        self.batching = batching;
        Some(datagram)
    }

    /// Acknowledges the received parts of large frames, and drops frames that stay incomplete too
    /// long.
    fn acknowledge(&mut self, now: Duration) {
        let acknowledged = self.from_peers.acknowledge().into_iter();
        for (to, bytes) in acknowledged.chain(self.from_clients.acknowledge()) {
            self.counters.count("acknowledgements");
            let datagram = Datagram { to, leg: Leg::Acknowledgement, bytes };
            self.ready.push_back((datagram, Batching::Never));
        }
        if now >= self.next_expiry {
            self.next_expiry = now + EXPIRE_EVERY;
            self.pings.forget_old(now);
            let expired = self.from_peers.expire(now) + self.from_clients.expire(now);
            if expired > 0 {
                self.counters.add("incomplete-frames", expired);
            }
        }
    }

    /// Returns when [`Endpoint::next`] must be called again, even if no datagram arrives.
    pub fn next_deadline(&self) -> Option<Duration> {
        let has_incomplete = !self.from_peers.is_empty() || !self.from_clients.is_empty();
        let expiry = has_incomplete.then_some(self.next_expiry);
        let transfers = [&self.to_peers, &self.to_clients].map(Transfers::next_deadline);
        let hello = self.encryption.as_ref().and_then(|encryption| encryption.next_deadline());
        transfers.into_iter().chain([expiry, hello]).flatten().min()
    }
}
