//! Handles a client's large put on both sides. The client encodes the put only once, even if it
//! tries several nodes. A node recognises the put from its first datagram, and so can pause or
//! refuse it before the whole value is sent.

use super::codec::{self, Header, MAX_PIECE_BYTES, Packed, Refused};
use super::traffic::SHORT_PIECES;
use crate::leg::Leg;
use dynamo_protocol::encoding::{self, USUAL_BYTES};
use dynamo_protocol::ids::{Key, RequestId, Value};
use dynamo_protocol::membership::LayoutHash;
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::quorum::level::Quorum;
use dynamo_protocol::versions::Context;
use std::net::SocketAddr;
use std::sync::Arc;

/// The variant numbers of `Frame::Request` and `Operation::Put` in the wire encoding.
const REQUEST: u32 = 0;
const PUT: u32 = 1;

/// The encoded bytes of a large put, without the request id that precedes them. The client reuses
/// these bytes when it tries another node, because only the id changes.
#[derive(Clone, Debug)]
pub struct PutBody(Arc<Vec<u8>>);

impl PutBody {
    /// Encodes the body of a put. Returns `None` if the value is so small that the put may fit into
    /// one datagram.
    pub fn of(
        key: &Key,
        context: Option<&Context>,
        value: &Value,
        quorum: Option<Quorum>,
    ) -> Option<PutBody> {
        if value.0.len() <= MAX_PIECE_BYTES {
            return None;
        }
        let mut bytes = Vec::with_capacity(USUAL_BYTES + key.0.len() + value.0.len());
        encoding::append(&(key, PUT, context, Some(value), quorum), &mut bytes);
        Some(PutBody(Arc::new(bytes)))
    }

    pub fn bytes(&self) -> usize {
        self.0.len()
    }

    pub(super) fn pack(&self, stamp: Option<LayoutHash>, id: RequestId) -> Result<Packed, Refused> {
        codec::pack_parts(
            stamp,
            (&(REQUEST, id), USUAL_BYTES),
            Some(self.0.clone()),
            Leg::Acknowledgement,
        )
    }
}

/// A large put whose first datagram has arrived.
#[derive(Debug)]
pub struct Upload {
    pub from: SocketAddr,
    /// The id of the put's frame.
    pub message: u64,
    /// The put without its context and value. Use it only to refuse the put. Never apply it: a put
    /// without a value is a delete.
    pub head: Request,
    pub bytes: usize,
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
    use crate::codec::Frame;
    use dynamo_protocol::ids::ClientId;
    use dynamo_protocol::versions::Versioning;

    #[test]
    fn a_put_that_is_encoded_once_has_the_datagrams_of_its_frame() {
        let (id, key) = (RequestId { client: ClientId(7), sequence: 300 }, Key::from("k"));
        let datagrams = |packed: Packed| {
            Vec::from_iter((0..packed.count()).map(|index| packed.datagram(1, index)))
        };
        let full = (
            Some(LayoutHash([9; 16])),
            Some(Versioning::Dotted.empty_context()),
            Some(Quorum::Strict),
        );
        assert!(PutBody::of(&key, None, &Value(vec![0; MAX_PIECE_BYTES]), None).is_none());
        for (stamp, context, quorum) in [(None, None, None), full] {
            for bytes in MAX_PIECE_BYTES + 1..=2 * MAX_PIECE_BYTES {
                let value = Value((0..bytes).map(|place| place as u8).collect());
                let body = PutBody::of(&key, context.as_ref(), &value, quorum).unwrap();
                let operation = Operation::Put { context: context.clone(), value: Some(value) };
                let frame = Frame::Request(Request { id, key: key.clone(), operation, quorum });
                let whole = codec::pack_stamped(stamp, &frame).unwrap();
                assert_eq!(datagrams(body.pack(stamp, id).unwrap()), datagrams(whole));
            }
        }
    }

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
