//! One end of the wire: turns frames into datagrams and back. A node and a client have one each;
//! their drivers carry the datagrams.
//!
//! Frames that take one datagram are sent once, and share it with others of the same leg to the
//! same receiver. A larger frame becomes a transfer, which repeats lost pieces. Members and clients
//! have separate queues and limits, so that clients cannot crowd out the traffic between members.

mod links;

use super::codec::{
    self, Acknowledgement, Datagram, Frame, Header, OUTLINES, Packed, Refused, SHARES,
};
use super::fragments::{Fragments, Limits};
use super::seal::{Role, Seal};
use super::traffic::Traffic;
use super::transfers::{self, Room, Transfers};
use super::uploads::Upload;
use crate::counters::Counters;
use crate::leg::Leg;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

/// Interval at which incomplete frames are checked for their age.
const EXPIRE_EVERY: Duration = Duration::from_secs(1);

/// Limits of incomplete frames from members, all members together.
const PEER_LIMITS: Limits = Limits {
    max_frame_bytes: codec::MAX_PEER_FRAME_BYTES,
    max_frames: 4096,
    max_frames_of_one: 256,
    max_bytes: 128 * 1024 * 1024,
    max_age: transfers::MAX_AGE,
};

/// Limits of incomplete frames from all other addresses.
const CLIENT_LIMITS: Limits = Limits {
    max_frame_bytes: codec::MAX_CLIENT_FRAME_BYTES,
    max_frames: 1024,
    max_frames_of_one: transfers::MAX_OPEN,
    max_bytes: 64 * 1024 * 1024,
    max_age: transfers::MAX_AGE,
};

/// Bytes of large frames that may wait to be sent to members. For clients there is half as much.
pub const QUEUE_BYTES: usize = 128 * 1024 * 1024;

/// What may wait to be sent to one receiver, and when requests are refused because too much waits.
#[derive(Clone, Copy, Debug)]
struct Rooms {
    peers: Room,
    clients: Room,
    /// With more bytes for members, clients' puts are refused. It is more than may wait for one, so
    /// one member that does not answer cannot cause it. With more bytes for clients, their gets are
    /// refused.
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

/// Addresses that are known to read shared datagrams. Beyond, all are forgotten, and learned again.
const MAX_SHARING: usize = 4096;

/// Addresses that may import at the same time. The oldest is dropped first.
const MAX_IMPORTERS: usize = 16;

/// All times are since the driver's start.
#[derive(Debug)]
pub struct Endpoint {
    /// The addresses of members. They may send large frames. `None` trusts everybody, as a client
    /// does.
    pub trusted: Option<BTreeSet<SocketAddr>>,
    /// Addresses that have imported lately. They may send whole objects, as members do.
    importers: VecDeque<SocketAddr>,
    /// With it, nothing unsealed comes in or goes out.
    pub seal: Option<Box<Seal>>,
    pub counters: Counters,
    from_peers: Fragments<Duration>,
    from_clients: Fragments<Duration>,
    /// Long puts that were paused since a node has last taken them. `None` pauses none.
    pub(crate) uploads: Option<Vec<Upload>>,
    to_peers: Transfers<Duration>,
    to_clients: Transfers<Duration>,
    /// The name of the next frame. Names only grow.
    next_message: u64,
    /// Frames of one datagram that wait for the commit.
    queued: Vec<(SocketAddr, Packed)>,
    /// The last datagram queued for each receiver and leg, if the receiver reads shared ones.
    open: BTreeMap<(SocketAddr, Leg), usize>,
    /// Receivers that read shared datagrams, and whether they read outlines too.
    sharing: BTreeMap<SocketAddr, bool>,
    /// What may leave now.
    ready: VecDeque<Datagram>,
    next_expiry: Duration,
    rooms: Rooms,
    /// A frame of a request is not queued behind one that has waited longer: it would come too
    /// late.
    max_delay: Duration,
}

impl Endpoint {
    /// An end whose frames have names from `first` on. Frames of an earlier process must have had
    /// others. At most `queue` bytes of large frames wait: [`QUEUE_BYTES`], or fewer in a
    /// simulation.
    pub fn new(first: u64, queue: usize) -> Endpoint {
        let rooms = Rooms::of(queue);
        let (queued, open, sharing, ready) = Default::default();
        Endpoint {
            trusted: None,
            importers: VecDeque::new(),
            seal: None,
            counters: Counters::default(),
            from_peers: Fragments::new(PEER_LIMITS),
            from_clients: Fragments::new(CLIENT_LIMITS),
            uploads: None,
            to_peers: Transfers::new(rooms.peers),
            to_clients: Transfers::new(rooms.clients),
            next_message: first >> 3 | SHARES | OUTLINES,
            queued,
            open,
            sharing,
            ready,
            next_expiry: Duration::ZERO,
            rooms,
            max_delay: transfers::MAX_LIFETIME,
        }
    }

    /// Whether `address` is a member's.
    pub fn trusts(&self, address: SocketAddr) -> bool {
        self.trusted.as_ref().is_none_or(|trusted| trusted.contains(&address))
    }

    pub(crate) fn admit_importer(&mut self, address: SocketAddr) {
        self.importers.retain(|other| *other != address);
        self.importers.push_front(address);
        self.importers.truncate(MAX_IMPORTERS);
    }

    /// Takes a datagram, and returns the frames that it completes. Counts those that are refused.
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
        let Some(seal) = &mut self.seal else { return self.open(from, datagram, None, now) };
        let Some((content, role)) = seal.open(from, datagram, now)? else { return Ok(Vec::new()) };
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
        let (header, piece) = Header::parse(datagram)?;
        if header.is_acknowledgement() {
            // The receiver may have become a member since the frame was queued, so look in both
            // queues.
            let Header { message, index: before, .. } = header;
            let told = Acknowledgement { message, before, ahead: piece };
            let heard = self.to_peers.acknowledged(from, &told, now);
            let heard = heard.or_else(|_| self.to_clients.acknowledged(from, &told, now));
            return heard.map(|()| Vec::new());
        }
        self.learn(from, header.message);
        if header.count == 1 {
            return codec::decode_all(piece);
        }
        let is_peer = self.trusts(from) || self.importers.contains(&from);
        // A node keeps the pieces of the two roles apart, or a client could write a part of a
        // member's frame.
        let is_peer = self.trusted.as_ref().and(role).map_or(is_peer, |role| role == Role::Member);
        let pool = if is_peer { &mut self.from_peers } else { &mut self.from_clients };
        let whole = pool.accept(from, header, piece, now)?;
        if let Some(uploads) = &mut self.uploads
            && let Some(upload) = Upload::of(from, header, piece)
            && self.from_clients.pause((from, header.message))
        {
            uploads.push(upload);
        }
        whole.map_or(Ok(Vec::new()), |bytes| Ok(vec![codec::decode(&bytes)?]))
    }

    /// Remembers what `address` reads, by the name of one of its frames.
    fn learn(&mut self, address: SocketAddr, message: u64) {
        if message & SHARES == 0 {
            self.sharing.remove(&address);
            return;
        }
        if self.sharing.len() >= MAX_SHARING && !self.sharing.contains_key(&address) {
            self.sharing.clear();
        }
        self.sharing.insert(address, message & OUTLINES != 0);
    }

    /// Queues a frame for the next [`Endpoint::release`]. Returns why it is not sent.
    pub fn queue(&mut self, to: SocketAddr, frame: &Frame, now: Duration) -> Option<Refused> {
        let packed = match codec::pack(frame) {
            Ok(packed) => packed,
            Err(why) => {
                self.counters.count("unsendable");
                tracing::warn!(%to, "a message is not sent: it is too large for a frame");
                return Some(why);
            }
        };
        if packed.count() == 1 {
            self.queue_small(to, packed);
            return None;
        }
        self.queue_large(to, packed, Traffic::of(frame), now)
    }

    /// Queues a transfer, unless it repeats another, or the link has more to carry than it can.
    fn queue_large(
        &mut self,
        to: SocketAddr,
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
        let frame = (self.next_message, packed);
        if has_room && transfers.queue_as(traffic, to, frame, Duration::ZERO, now) {
            return None;
        }
        self.counters.count(Refused::QueueFull.name());
        Some(Refused::QueueFull)
    }

    fn queue_small(&mut self, to: SocketAddr, packed: Packed) {
        let way = (to, packed.leg());
        if let Some(place) = self.open.get(&way)
            && self.queued[*place].1.share(&packed)
        {
            return;
        }
        // Every version that seals reads shared datagrams. Unshared, a first burst would overflow
        // the wait for its channel.
        if self.seal.is_some() || self.sharing.contains_key(&to) {
            self.open.insert(way, self.queued.len());
        }
        self.queued.push((to, packed));
    }

    /// Whether to refuse a client's request because too much waits to be sent: to members for a
    /// put, to this client or all clients for a get.
    pub fn is_busy(&self, client: SocketAddr, is_put: bool) -> bool {
        if is_put {
            return self.to_peers.bytes() > self.rooms.busy;
        }
        self.to_clients.bytes() > self.rooms.busy
            || self.to_clients.bytes_to(client) > self.rooms.clients.to_one / 2
    }

    /// Whether a frame of several datagrams is on its way.
    pub fn is_sending(&self) -> bool {
        self.to_peers.bytes() + self.to_clients.bytes() > 0
    }

    /// The same, to a client.
    pub(crate) fn is_answering(&self) -> bool {
        self.to_clients.bytes() > 0
    }

    /// Whether a sender of pieces waits for an acknowledgement.
    pub fn owes_acknowledgements(&self) -> bool {
        self.from_peers.owes_acknowledgements() || self.from_clients.owes_acknowledgements()
    }

    /// Lets the queued frames leave. A node must have committed first.
    pub fn release(&mut self, now: Duration) {
        self.open.clear();
        for (to, packed) in self.queued.drain(..) {
            self.next_message += 1;
            let leg = packed.leg();
            self.ready.push_back(Datagram {
                to,
                leg,
                bytes: packed.into_datagram(self.next_message),
            });
        }
        self.to_peers.release(now);
        self.to_clients.release(now);
    }

    /// The next datagram that may leave now. It may be lost, as any may be. Acknowledgements of
    /// pieces say nothing about the disk, so they do not wait for [`Endpoint::release`].
    pub fn next(&mut self, now: Duration) -> Option<Datagram> {
        loop {
            if let Some(sealed) = self.seal.as_mut().and_then(|seal| seal.next(now)) {
                return Some(sealed);
            }
            match (self.next_unsealed(now)?, &mut self.seal) {
                (datagram, Some(seal)) => seal.send(datagram, now),
                (datagram, None) => return Some(datagram),
            }
        }
    }

    fn next_unsealed(&mut self, now: Duration) -> Option<Datagram> {
        if self.ready.is_empty() {
            self.acknowledge(now);
        }
        let next = self.ready.pop_front().or_else(|| self.to_peers.next_piece(now));
        let next = next.or_else(|| self.to_clients.next_piece(now));
        match next {
            Some(_) => self.counters.count("sent"),
            None => {
                for tally in [self.to_peers.take_tally(), self.to_clients.take_tally()] {
                    tally.iter().for_each(|(name, count)| self.counters.add(name, count as usize));
                }
            }
        }
        next
    }

    /// Acknowledges the pieces that have come, and forgets frames that stay incomplete.
    fn acknowledge(&mut self, now: Duration) {
        let acknowledged = self.from_peers.acknowledge().into_iter();
        for (to, bytes) in acknowledged.chain(self.from_clients.acknowledge()) {
            self.counters.count("acknowledgements");
            self.ready.push_back(Datagram { to, leg: Leg::Acknowledgement, bytes });
        }
        if now >= self.next_expiry {
            self.next_expiry = now + EXPIRE_EVERY;
            let expired = self.from_peers.expire(now) + self.from_clients.expire(now);
            if expired > 0 {
                self.counters.add("incomplete-frames", expired);
            }
        }
    }

    /// When [`Endpoint::next`] must be called next although nothing arrives.
    pub fn next_deadline(&self) -> Option<Duration> {
        let has_incomplete = !self.from_peers.is_empty() || !self.from_clients.is_empty();
        let expiry = has_incomplete.then_some(self.next_expiry);
        let transfers = [&self.to_peers, &self.to_clients].map(Transfers::next_deadline);
        let hello = self.seal.as_ref().and_then(|seal| seal.next_deadline());
        transfers.into_iter().chain([expiry, hello]).flatten().min()
    }
}
