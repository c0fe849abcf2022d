//! The wire format: frames, and the header of every datagram.
//!
//! [`pack`] encodes a [`Frame`] with postcard. A frame that does not fit one datagram is cut into
//! pieces of [`MAX_PIECE_BYTES`], which [`super::transfers`] sends and [`super::fragments`] puts
//! together again. [`decode`] reads the frame. Decoding is strict: a missing, additional or changed
//! byte is refused, and a length in the input never causes an allocation larger than the input.
//!
//! ```text
//! 0      3         4            8                16      18      20
//! | "dyn" | version | crc32 of   | message id     | index | count | piece of the frame ...
//! |       |         | the rest   | (little-endian)|       |       |
//! ```
//!
//! In format version 9, the frame is preceded by a *stamp*: 16 bytes that identify the sender's
//! cluster (`endpoint/stamps`). Version 9 also inverts the checksum. The checksum does not cover
//! the version byte, so damage to that byte could otherwise turn one format into the other.
//!
//! Small frames for the same receiver can share one datagram, which [`decode_all`] reads.
//!
//! A datagram with `count` 0 is an [`Acknowledgement`] for the frame `message id`: `index` is the
//! first missing piece, and the bits after the header stand for the pieces after it.
//!
//! The checksum detects damage only. [`super::encryption`] protects against forgery.

pub use super::header::Header;

use super::header::Format;
use super::scan::{Page, Scan};
use super::status::{Digests, Status};
use super::traffic::value_bytes;
use crate::leg::Leg;
use dynamo_protocol::encoding::{self, USUAL_BYTES};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::membership::{Command, LayoutHash, View};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{Answer, AnyLayout, Message, RefillId, Request};
use dynamo_protocol::named;
use dynamo_protocol::versions::{Incarnation, Object};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::sync::Arc;

/// The version of the wire format for datagrams without a stamp (the id of the sender's cluster). A
/// change inside [`Frame`] needs a new version. A new variant at the end of an enum does not.
///
/// A node that cannot read a frame drops it, together with the later frames of its datagram.
pub const FORMAT_VERSION: u8 = 8;

/// The maximum size of a datagram, in bytes. QUIC requires network paths to carry 1200 bytes, so
/// routers do not fragment datagrams of this size.
pub const MAX_DATAGRAM_BYTES: usize = 1200;

pub const HEADER_BYTES: usize = 20;

pub const MAX_PIECE_BYTES: usize = MAX_DATAGRAM_BYTES - HEADER_BYTES;

/// The largest frame between members, in bytes. Members send whole objects. An object can be larger
/// than any single put, because merging can add siblings to it.
pub const MAX_PEER_FRAME_BYTES: usize = 32 * 1024 * 1024;

/// The largest frame from a client, in bytes. It is enough for a put whose key, value and context
/// all have the maximum size.
pub const MAX_CLIENT_FRAME_BYTES: usize = 2 * 1024 * 1024;

/// The size of an acknowledgement's bitmap: how many datagrams after the first missing one it can
/// report as received.
pub(crate) const ACKNOWLEDGED_AHEAD: u16 = 256;

/// A sender sets this bit in every message id. A node of release 0.2.0 sends several frames in one
/// datagram only to peers that set it.
pub(crate) const SHARES: u64 = 1 << 63;

/// A sender sets this bit in every message id, too. A node of release 0.2.0 checks that a frame is
/// meant for it (`endpoint/addressee.rs`) only if the id has this bit and `SHARES`. Without that
/// check, the node could apply a put that another node has applied already.
pub(super) const OUTLINES: u64 = 1 << 62;

/// The maximum number of frames in one datagram. This limits traffic amplification: one forged
/// datagram can trigger only this many answers.
const MAX_SHARED: usize = 16;

/// A special value of an acknowledgement's `index`. It means that the receiver refuses the whole
/// frame.
const REFUSAL: u16 = u16::MAX;

const _: () = assert!(MAX_PEER_FRAME_BYTES.div_ceil(MAX_PIECE_BYTES) < REFUSAL as usize);

/// A message between nodes, clients and operators.
///
/// - `from`: the sending member. A node checks that the datagram came from that member's address.
/// - `view`: the layouts that the sender uses. A partition-aware client compares them with its own.
/// - `nonce`: pairs an answer with its request. A node executes a command only once, however often
///   the same nonce arrives.
/// - `clock_ms`: the node's clock, in milliseconds since 1970. Clients derive their session ids
///   from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Frame {
    Request(Request),
    Peer {
        from: NodeId,
        view: View,
        message: Message,
    },
    Reply {
        id: RequestId,
        view: View,
        answer: Answer,
    },
    Ping {
        nonce: u64,
    },
    Pong {
        nonce: u64,
        node: NodeId,
        clock_ms: u64,
    },
    Examine {
        nonce: u64,
        digests: Digests,
    },
    Examined {
        nonce: u64,
        status: Box<Status>,
    },
    Command {
        nonce: u64,
        command: Box<Command>,
    },
    Obeyed {
        nonce: u64,
        result: Result<(), String>,
    },
    Scan {
        nonce: u64,
        scan: Scan,
    },
    Scanned {
        nonce: u64,
        page: Page,
    },
    /// Asks a node to merge imported objects into its store. The node must be an owner of their
    /// keys in the ring layouts that `view` identifies. The answer is [`Frame::Obeyed`].
    Import {
        nonce: u64,
        view: View,
        objects: Vec<(Key, Object)>,
    },
    /// Sent to a node that is fetching its missing data, in place of a page with one large object.
    /// It contains only the object's hash, because the node may already have the object. A node
    /// announces that it can read this frame by setting bit 62 of its message ids.
    Outline(Box<Outline>),
    /// Asks for a page of missing data, like `RefillAsk`. The answer must contain the whole object,
    /// not just its hash.
    AskWhole {
        from: NodeId,
        view: View,
        refill: RefillId,
        after: Option<Key>,
    },
    /// Tells a node that has reported [`LOST_DISK`](crate::status::LOST_DISK) that the sender has
    /// just found the cluster *whole*: all members are healthy, and their replicas agree. The node
    /// may then forget the loss. The answer is [`Frame::Obeyed`].
    SeenWhole {
        nonce: u64,
    },
}

/// A short form of a `RefillPage` message: the page's objects are replaced by the last key and a
/// hash of all objects. The receiver may already store these objects (`node/background/outlines.rs`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outline {
    pub from: NodeId,
    pub view: View,
    pub refill: RefillId,
    pub after: Option<Key>,
    pub key: Key,
    pub hash: Hash,
    pub next: Option<Key>,
    pub lost: Option<Incarnation>,
}

impl Frame {
    /// Whether this frame reports that a put is stored. It comes from a replica, or from the
    /// coordinator of a forwarded put.
    pub fn answers_a_put(&self) -> bool {
        let Frame::Peer { message: Message::AnyLayout(message), .. } = self else { return false };
        matches!(
            message,
            AnyLayout::Replicated { .. }
                | AnyLayout::Forwarded { answer: Answer::Stored { .. }, .. }
        )
    }

    /// Whether this frame asks another node to coordinate a put.
    pub fn forwards_a_put(&self) -> bool {
        matches!(self, Frame::Peer { message: Message::AnyLayout(AnyLayout::Forward(_)), .. })
    }

    pub fn leg(&self) -> Leg {
        match self {
            Frame::Peer { message, .. } => Leg::of(message),
            _ => Leg::Acknowledgement,
        }
    }
}

/// A datagram that is ready to be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Datagram {
    pub to: SocketAddr,
    /// The kind of the datagram's frames: write, acknowledgement, read or response. A simulated
    /// network can delay each kind differently, as in the WARS staleness model.
    pub leg: Leg,
    pub bytes: Vec<u8>,
}

named! {
    /// Why a datagram or frame was refused. Each variant's text is the name of its counter.
    pub enum Refused: "reason" {
        /// The datagram is shorter than a header.
        Truncated = "refused-truncated",
        /// The datagram exceeds [`MAX_DATAGRAM_BYTES`], or is part of a frame that is too large.
        Oversized = "refused-oversized",
        /// The datagram belongs to a different protocol.
        Foreign = "refused-foreign",
        Version = "refused-version",
        /// The datagram's checksum is wrong.
        Damaged = "refused-damaged",
        /// The datagram's index, count and length contradict each other, or contradict earlier
        /// datagrams of the same frame.
        BadFragment = "refused-bad-fragment",
        /// This part of the frame has already arrived.
        DuplicateFragment = "refused-duplicate-fragment",
        /// The receiver has no room to reassemble another frame.
        TooManyFragments = "refused-too-many-fragments",
        /// The send queue is full.
        QueueFull = "queue-full",
        /// The acknowledgement does not match any frame that is being sent.
        UnknownTransfer = "refused-unknown-transfer",
        /// The bytes cannot be decoded as a frame, or bytes remain after the frame.
        Malformed = "refused-malformed",
        /// The receiver requires encryption, and the datagram is not encrypted.
        Unsealed = "refused-unsealed",
        /// The datagram is encrypted with a secret that the receiver does not have.
        OtherSecret = "refused-other-secret",
        /// The datagram's authentication tag is wrong.
        Forged = "refused-forged",
        Replayed = "refused-replayed",
        /// The datagram was sent by the receiver itself, and has been reflected back to it.
        Reflected = "refused-reflected",
        /// The datagram was encrypted for a different address, or for the receiver's process before
        /// a restart.
        OldChannel = "refused-old-channel",
        /// The sender is authenticated, but lacks permission. Either its secret or node id is not
        /// allowed at its address, or it is a client and sent a frame that only members may send.
        Forbidden = "refused-forbidden",
    }
}

/// An encoded frame, preceded by free space for the first datagram's header.
#[derive(Clone, Debug)]
pub struct Packed {
    bytes: Vec<u8>,
    /// The part of a large frame that follows `bytes`. It is shared, so that a client can send the
    /// same put to several nodes without copying the value.
    tail: Option<Arc<Vec<u8>>>,
    leg: Leg,
    /// The number of frames in `bytes`. Small frames can share one datagram.
    frames: usize,
    format: Format,
}

pub fn pack(frame: &Frame) -> Result<Packed, Refused> {
    pack_stamped(None, frame)
}

pub fn pack_stamped(stamp: Option<LayoutHash>, frame: &Frame) -> Result<Packed, Refused> {
    // Reserve enough space in advance, because growing the buffer would copy the values again.
    pack_parts(stamp, (frame, USUAL_BYTES + value_bytes(frame)), None, frame.leg())
}

/// Builds a frame from two parts: `head`, which is encoded here into a buffer of `capacity` bytes,
/// and `tail`, which is already encoded. A `tail` must be longer than one datagram, because the
/// code for frames of a single datagram ignores it.
pub(super) fn pack_parts(
    stamp: Option<LayoutHash>,
    (head, capacity): (&impl Serialize, usize),
    tail: Option<Arc<Vec<u8>>>,
    leg: Leg,
) -> Result<Packed, Refused> {
    let mut bytes = Vec::with_capacity(capacity);
    bytes.extend_from_slice(&[0; HEADER_BYTES]);
    let mut format = Format::Unstamped;
    if let Some(cluster) = stamp {
        bytes.extend_from_slice(&cluster.0);
        format = Format::Stamped;
    }
    encoding::append(head, &mut bytes);
    if bytes.len() > capacity.max(MAX_DATAGRAM_BYTES) {
        bytes.shrink_to_fit();
    }
    let packed = Packed { bytes, tail, leg, frames: 1, format };
    if packed.bytes() > MAX_PEER_FRAME_BYTES { Err(Refused::Oversized) } else { Ok(packed) }
}

impl Packed {
    pub fn leg(&self) -> Leg {
        self.leg
    }

    /// Adds the frame `other` to this datagram. Returns false if it does not fit.
    pub fn share(&mut self, other: &Packed) -> bool {
        let (head, frame) = other.bytes.split_at(HEADER_BYTES + other.format.stamp_bytes());
        let fits = self.frames < MAX_SHARED
            && self.bytes.len() + frame.len() <= MAX_DATAGRAM_BYTES
            && self.format == other.format
            && self.bytes.starts_with(head);
        if fits {
            self.bytes.reserve_exact(MAX_DATAGRAM_BYTES - self.bytes.len());
            self.bytes.extend_from_slice(frame);
            self.frames += 1;
        }
        fits
    }

    /// The length of the frame, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes.len() - HEADER_BYTES + self.tail().len()
    }

    fn tail(&self) -> &[u8] {
        self.tail.as_ref().map_or(&[], |tail| tail)
    }

    /// The number of datagrams that the frame takes.
    pub fn count(&self) -> u16 {
        self.bytes().div_ceil(MAX_PIECE_BYTES).max(1) as u16
    }

    /// Builds the datagram that carries piece `index` of the frame. `message` is the frame's id.
    pub fn datagram(&self, message: u64, index: u16) -> Vec<u8> {
        let mut start = usize::from(index) * MAX_PIECE_BYTES;
        let mut datagram = Vec::with_capacity(MAX_DATAGRAM_BYTES);
        for part in [&self.bytes[..], self.tail()] {
            let rest = part.get(start..).unwrap_or_default();
            datagram
                .extend_from_slice(&rest[..rest.len().min(MAX_DATAGRAM_BYTES - datagram.len())]);
            start = start.saturating_sub(part.len());
        }
        Header { message, index, count: self.count() }.write(self.format, &mut datagram);
        datagram
    }

    /// Returns the datagram for this frame. The frame must fit into one datagram.
    pub(crate) fn into_datagram(mut self, message: u64) -> Vec<u8> {
        Header { message, index: 0, count: self.count() }.write(self.format, &mut self.bytes);
        self.bytes
    }
}

/// Encodes a frame as one or more datagrams. `message` is the frame's id.
pub fn encode(frame: &Frame, message: u64) -> Result<Vec<Vec<u8>>, Refused> {
    let packed = pack(frame)?;
    Ok((0..packed.count()).map(|index| packed.datagram(message, index)).collect())
}

/// Tells the sender of a frame which pieces have arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement<'a> {
    /// The id of the acknowledged frame.
    pub message: u64,
    /// The index of the first missing piece of the frame. All earlier pieces have arrived.
    pub before: u16,
    /// Bit `i` is set if piece `before + 1 + i` has arrived.
    pub ahead: &'a [u8],
}

impl Acknowledgement<'_> {
    /// An acknowledgement that refuses the frame, so that its sender stops.
    pub fn refusal(message: u64) -> Acknowledgement<'static> {
        Acknowledgement { message, before: REFUSAL, ahead: &[] }
    }

    pub(crate) fn is_refusal(&self) -> bool {
        self.before == REFUSAL
    }

    /// Whether piece `index` has arrived.
    pub fn names(&self, index: u16) -> bool {
        let Some(ahead) = index.checked_sub(self.before) else { return true };
        let bit = |bit: u16| Some(self.ahead.get(usize::from(bit / 8))? >> (bit % 8) & 1 == 1);
        ahead.checked_sub(1).and_then(bit).unwrap_or(false)
    }

    /// Encodes the acknowledgement in at most `max_bytes`. If the bitmap `ahead` does not fit, its
    /// end is cut off.
    pub fn datagram(&self, max_bytes: usize) -> Vec<u8> {
        let room = max_bytes.saturating_sub(HEADER_BYTES).min(self.ahead.len());
        let mut datagram = vec![0; HEADER_BYTES];
        datagram.extend_from_slice(&self.ahead[..room]);
        Header { message: self.message, index: self.before, count: 0 }
            .write(Format::Unstamped, &mut datagram);
        datagram
    }
}

pub fn decode(bytes: &[u8]) -> Result<Frame, Refused> {
    match postcard::take_from_bytes(bytes) {
        Ok((frame, [])) => Ok(frame),
        _ => Err(Refused::Malformed),
    }
}

/// Decodes a datagram payload that holds one or more complete frames. If a frame cannot be read,
/// returns the frames before it. The later frames cannot be found, because a frame has no length.
pub fn decode_all(mut piece: &[u8]) -> Result<Vec<Frame>, Refused> {
    let mut frames = Vec::new();
    loop {
        let Ok((frame, rest)) = postcard::take_from_bytes(piece) else {
            return if frames.is_empty() { Err(Refused::Malformed) } else { Ok(frames) };
        };
        // Reserve space for all frames, assuming that they are as long as the first frame.
        if frames.is_empty() {
            frames.reserve_exact(MAX_SHARED.min(piece.len() / (piece.len() - rest.len())));
        }
        frames.push(frame);
        match rest {
            [] => return Ok(frames),
            _ if frames.len() == MAX_SHARED => return Err(Refused::Malformed),
            rest => piece = rest,
        }
    }
}

/// Decodes the frames of an unfragmented datagram. Skips the cluster id (stamp), if the datagram
/// has one.
pub fn frames_of(datagram: &[u8]) -> Result<Vec<Frame>, Refused> {
    let (format, _, piece) = Header::parse_any(datagram)?;
    decode_all(format.split(piece)?.1)
}
