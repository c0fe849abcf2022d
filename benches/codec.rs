//! The cost of encoding and decoding messages. Run `cargo bench --bench codec`.

use dynamo_harness::bench::time;
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::Durability;
use dynamo_protocol::versions::{
    Actor, Dot, Epoch, Incarnation, NewVersion, Stamp, Versioning, Written,
};
use dynamo_transport::codec::{self, Frame, Header};
use dynamo_transport::fragments::{Fragments, Limits};
use std::time::{Duration, Instant};

const LIMITS: Limits = Limits {
    max_frame_bytes: codec::MAX_PEER_FRAME_BYTES,
    max_frames: 16,
    max_frames_of_one: 16,
    max_bytes: codec::MAX_PEER_FRAME_BYTES,
    max_age: Duration::from_secs(60),
};

/// A message that replicates an object with one value.
fn replicate(value_bytes: usize) -> Frame {
    let actor =
        Actor { node: NodeId(1), incarnation: Incarnation(u64::MAX), epoch: Epoch(1 << 50) };
    let new = NewVersion::new(Dot { actor, counter: 9 }, Stamp(0));
    let id = RequestId { client: ClientId(1 << 60), sequence: 77 };
    let written = Written { by: id, value: Some(Value(vec![42; value_bytes])) };
    let scheme = Versioning::Dotted;
    let context = scheme.empty_context();
    let object = scheme.put(&scheme.empty_object(), &context, NodeId(1), new, written);
    let (key, durability) = (Key::from("0123456789abcdef"), Durability::Durable);
    let message =
        Message::SameLayout(SameLayout::Replicate { id, key, object, home: None, durability });
    Frame::Peer { from: NodeId(1), view: Default::default(), message }
}

fn receive(
    datagrams: &[Vec<u8>],
    fragments: &mut Fragments<Instant>,
    now: Instant,
) -> Option<Frame> {
    let from = ([127, 0, 0, 1], 7400).into();
    datagrams.iter().find_map(|datagram| {
        let (header, piece) = Header::parse(datagram).ok()?;
        let whole = fragments.accept(from, header, piece, now).ok()??;
        codec::decode(&whole).ok()
    })
}

fn main() {
    for value_bytes in [100, 64 * 1024] {
        let frame = replicate(value_bytes);
        let datagrams = codec::encode(&frame, 1).expect("within limits");
        time(
            &format!("encode a replicate of {value_bytes} B"),
            || (),
            |()| codec::encode(&frame, 1),
        );
        let now = Instant::now();
        time(
            &format!("decode a replicate of {value_bytes} B"),
            || Fragments::new(LIMITS),
            |mut all| (receive(&datagrams, &mut all, now).expect("a frame"), all),
        );
    }
}
