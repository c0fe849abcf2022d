//! The classes of large frames. The class decides in which queue a frame waits, and when it is
//! dropped.

use super::codec::{Frame, MAX_PIECE_BYTES};
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use std::hash::Hash;

/// A frame of at most this many pieces counts as short: it fits into the initial congestion window.
pub(crate) const SHORT_PIECES: u16 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// A client's request. Only the first [`SHORT_PIECES`] pieces are sent before the first
    /// acknowledgement, because the node may have no room for the request.
    Request,
    /// Any other frame that a client or an operator waits for.
    Foreground,
    /// A hint, or a page of a refill. The sender waits for the answer before it sends the next
    /// batch.
    Batch(Fingerprint),
    /// An object sent by anti-entropy or read repair. It is safe to drop, because the next exchange
    /// finds the difference again.
    Repair(Fingerprint),
}

/// A checksum and size by which a duplicate frame is recognised and dropped. A collision only
/// delays a frame until the core sends it again.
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
                // Hash only the objects, so that a `Swap` and a `Repair` with the same object count
                // as duplicates.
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

/// Returns the total size of the values in a handoff, refill or repair message, if they exceed one
/// datagram. Otherwise returns `None`.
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
