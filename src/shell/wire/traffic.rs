//! The classes of large frames. The class decides in which queue a frame waits, and when it is
//! dropped.

use super::codec::{Frame, MAX_PIECE_BYTES};
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use std::hash::Hash;

/// A frame of at most this many pieces is short: it fits into the first window.
pub(crate) const SHORT_PIECES: u16 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// A client's request. Its pieces after [`SHORT_PIECES`] wait for the first acknowledgement:
    /// the node may have no room.
    Request,
    /// Any other frame that a client or an operator waits for.
    Foreground,
    /// A hint, or a page of a refill. The next batch follows only after the answer.
    Batch(Fingerprint),
    /// An object of anti-entropy or read repair. The next exchange finds it again if it is dropped.
    Repair(Fingerprint),
}

/// Recognises a repeated frame. A collision delays a frame until the core sends it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fingerprint {
    checksum: u32,
    value_bytes: usize,
}

impl Traffic {
    pub(crate) fn of(frame: &Frame) -> Traffic {
        match frame {
            Frame::Request(_) => Traffic::Request,
            Frame::Peer { view, message, .. } => match large_background(message) {
                // A `Swap` and a `Repair` with the same object repeat each other.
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

pub(crate) fn is_repair(message: &Message) -> bool {
    matches!(
        message,
        Message::SameLayout(SameLayout::Swap { .. }) | Message::AnyLayout(AnyLayout::Repair { .. })
    )
}

/// The bytes of the values in a message of background work, if they need more than one datagram.
pub(crate) fn large_background(message: &Message) -> Option<usize> {
    let is_batch = matches!(
        message,
        Message::SameLayout(SameLayout::Handoff { .. } | SameLayout::RefillPage { .. })
    );
    let bytes = || message.objects().map(|(_, object)| object.value_bytes()).sum();
    (is_batch || is_repair(message)).then(bytes).filter(|bytes| *bytes > MAX_PIECE_BYTES)
}

fn checksum(content: impl Hash) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    content.hash(&mut hasher);
    hasher.finalize()
}
