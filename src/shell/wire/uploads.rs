//! Recognises a client's large put from its first datagram, so that a node can pause or refuse the
//! put before the whole value is sent.

use super::codec::{Header, MAX_PIECE_BYTES};
use super::traffic::SHORT_PIECES;
use dynamo_protocol::ids::{Key, RequestId};
use dynamo_protocol::message::{Operation, Request};
use std::net::SocketAddr;

/// The variant numbers of `Frame::Request` and `Operation::Put` in the wire encoding.
const REQUEST: u32 = 0;
const PUT: u32 = 1;

/// A large put whose first datagram has arrived.
#[derive(Debug)]
pub(crate) struct Upload {
    pub(crate) from: SocketAddr,
    /// The id of the put's frame.
    pub(crate) message: u64,
    /// The put without its context and value. Use it only to refuse the put. Never apply it: a put
    /// without a value is a delete.
    pub(crate) head: Request,
    pub(crate) bytes: usize,
}

impl Upload {
    /// Parses the first datagram (piece) of a put that needs more than `SHORT_PIECES` datagrams.
    /// Returns `None` for any other datagram.
    pub(super) fn of(from: SocketAddr, header: Header, piece: &[u8]) -> Option<Upload> {
        if header.index > 0 || header.count <= SHORT_PIECES {
            return None;
        }
        let ((REQUEST, id, key, PUT), _) =
            postcard::take_from_bytes::<(u32, RequestId, Key, u32)>(piece).ok()?
        else {
            return None;
        };
        let operation = Operation::Put { context: None, value: None };
        let head = Request { id, key, operation, quorum: None };
        let bytes = usize::from(header.count) * MAX_PIECE_BYTES;
        Some(Upload { from, message: header.message, head, bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::codec::{self, Frame};
    use dynamo_protocol::ids::{ClientId, Value};

    #[test]
    fn the_first_piece_of_a_long_put_names_its_request() {
        let (id, key) = (RequestId { client: ClientId(7), sequence: 3 }, Key::from("k"));
        let uploads = |bytes| {
            let operation = Operation::Put { context: None, value: Some(Value(vec![0; bytes])) };
            let frame = Frame::Request(Request { id, key: key.clone(), operation, quorum: None });
            let datagrams = codec::encode(&frame, 1).unwrap();
            let pieces = datagrams.iter().map(|datagram| Header::parse(datagram).unwrap());
            let from = ([127, 0, 0, 1], 1).into();
            let uploads = pieces.filter_map(|(header, piece)| Upload::of(from, header, piece));
            Vec::from_iter(uploads.map(|upload| (upload.head.id, upload.head.key)))
        };
        let short = usize::from(SHORT_PIECES) * MAX_PIECE_BYTES;
        assert_eq!(uploads(short - 100), []);
        assert_eq!(uploads(short), [(id, key.clone())]);
    }
}
