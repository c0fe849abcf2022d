//! Classifies large frames. A frame's class decides which send queue it uses, and when it is
//! dropped.

use super::codec::{Frame, MAX_PIECE_BYTES};
use dynamo_protocol::message::{Answer, AnyLayout, Message, Operation, Request, Role, SameLayout};
use dynamo_protocol::variant::Custom;
use std::hash::Hash;

/// A frame counts as short if it needs at most this many datagrams (pieces). Such a frame fits into
/// the initial congestion window.
pub(crate) const SHORT_PIECES: u16 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// A client's request. The sender sends only the first [`SHORT_PIECES`] datagrams of it, and
    /// then waits for an acknowledgement, because the node may have no room for the request.
    Request,
    /// Any other frame that a client or an operator waits for.
    Foreground,
    /// A hint, or a page of data for a node that fetches its missing objects. The sender waits for
    /// the answer before it sends more.
    Batch(Fingerprint),
    /// An object sent by anti-entropy or read repair. It is safe to drop, because anti-entropy
    /// finds the difference again.
    Repair(Fingerprint),
}

/// The checksum and size of a frame, used to recognise and drop duplicates. A collision is
/// harmless: a frame that is wrongly dropped is only delayed, because the core sends it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fingerprint {
    checksum: u32,
    value_bytes: usize,
}

impl Traffic {
    pub(crate) fn of(frame: &Frame) -> Traffic {
        match frame {
            Frame::Request(_) => Traffic::Request,
            // Compute the fingerprint of a refill page from its request, and not from its objects.
            // Two answers to the same request then count as duplicates, even if a put has changed
            // the objects in between.
            Frame::Peer {
                view,
                message: Message::SameLayout(SameLayout::RefillPage { refill, after, lost, .. }),
                ..
            } => Traffic::Batch(Fingerprint {
                checksum: checksum((view, refill, after, lost)),
                value_bytes: 0,
            }),
            Frame::Peer { view, message, .. } => match large_background(message) {
                // Hash only the objects, not the whole message. Anti-entropy (`Swap`) and read
                // repair (`Repair`) may send the same object, and the second message is then a
                // duplicate.
                Some(value_bytes) if is_repair(message) => {
                    let checksum = checksum(Vec::from_iter(message.objects()));
                    Traffic::Repair(Fingerprint { checksum, value_bytes })
                }
                Some(value_bytes) => {
                    Traffic::Batch(Fingerprint { checksum: checksum((view, message)), value_bytes })
                }
                None => Traffic::Foreground,
            },
            _ => Traffic::Foreground,
        }
    }

    pub(super) fn fingerprint(self) -> Option<Fingerprint> {
        match self {
            Traffic::Request | Traffic::Foreground => None,
            Traffic::Batch(fingerprint) | Traffic::Repair(fingerprint) => Some(fingerprint),
        }
    }
}

/// The size of the values in a put, in a get's answer, or in the objects of a member's message. The
/// frame is at least this long.
pub fn value_bytes(frame: &Frame) -> usize {
    match frame {
        Frame::Request(Request { operation, .. })
        | Frame::Peer {
            message: Message::AnyLayout(AnyLayout::Forward(Request { operation, .. })),
            ..
        } => match operation {
            Operation::Put { value: Some(value), .. } => value.0.len(),
            _ => 0,
        },
        Frame::Peer { message, .. } => {
            let in_objects: usize = message.objects().map(|(_, object)| object.value_bytes()).sum();
            in_objects + message.custom().map_or(0, Custom::bytes)
        }
        Frame::Reply { answer: Answer::Found { siblings, .. }, .. } => siblings
            .iter()
            .filter_map(|written| written.value.as_ref())
            .map(|value| value.0.len())
            .sum(),
        _ => 0,
    }
}

pub fn is_repair(message: &Message) -> bool {
    message.role() == Role::Repair
}

/// Returns the total size of the values in a large background message: a hint, a page of missing
/// data, or a repair. Returns `None` for other messages, and if the values fit into one datagram.
pub fn large_background(message: &Message) -> Option<usize> {
    let is_batch = message.role() == Role::Transfer;
    let bytes = || message.objects().map(|(_, object)| object.value_bytes()).sum();
    (is_batch || is_repair(message)).then(bytes).filter(|bytes| *bytes > MAX_PIECE_BYTES)
}

fn checksum(content: impl Hash) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    content.hash(&mut hasher);
    hasher.finalize()
}

/// The prefix of the names of all counters of bytes, such as `bytes-write`.
pub const BYTES: &str = "bytes-";

/// Returns the name of the counter for the bytes of `frame`.
pub(crate) fn byte_counter(frame: &Frame) -> &'static str {
    match frame {
        Frame::Peer { message, .. } => match message.role() {
            Role::Write(_) => "bytes-write",
            Role::Read(_) => "bytes-read",
            Role::Confirm(_) => "bytes-confirm",
            Role::Forward(_) => "bytes-forward",
            Role::ReadAnswer(_) => "bytes-read-answer",
            Role::Acknowledgement(_) => "bytes-acknowledgement",
            Role::Repair => "bytes-repair",
            Role::Transfer => "bytes-transfer",
            Role::Bookkeeping => "bytes-bookkeeping",
            Role::Gossip | Role::Notice => "bytes-gossip",
        },
        Frame::Outline(_) | Frame::AskWhole { .. } => "bytes-transfer",
        Frame::Reply { .. } => "bytes-reply",
        Frame::Ping { .. } | Frame::Pong { .. } => "bytes-heartbeat",
        _ => "bytes-other",
    }
}
