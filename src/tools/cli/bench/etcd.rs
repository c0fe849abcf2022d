//! A minimal gRPC client for etcd, without TLS. It implements only the parts of HTTP/2 that it
//! needs, because a library would bring in an async runtime.

use super::PREFIX;
use super::stores::{Protocol, Request};
use anyhow::{Result, ensure};

/// The maximum size of a value, in bytes. A whole request must fit into one HTTP/2 frame.
pub const MAX_VALUE_BYTES: u32 = 16_000;

/// The HTTP/2 flow-control window: how many bytes etcd may send before it must wait for a window
/// update from this client.
const CREDIT: u32 = 1 << 30;

#[derive(Clone, Default)]
pub(crate) struct Etcd {
    requests: u32,
    /// Whether the current response contains a gRPC message. An error response has only headers.
    has_message: bool,
    /// The bytes received since the last window update. They count against [`CREDIT`].
    used: u32,
}

/// HTTP/2 frame types (`DATA` to `WINDOW`), followed by frame flags.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW: u8 = 8;
const END_STREAM: u8 = 1;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

fn frame(kind: u8, flags: u8, stream: u32, content: &[u8]) -> Vec<u8> {
    let length = (content.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), content].concat()
}

/// Encodes an HTTP/2 header literally, without HPACK's compression tables.
fn header(name: &str, value: &str) -> Vec<u8> {
    let text = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    [vec![0], text(name), text(value)].concat()
}

/// Encodes a number below 16,384 as a two-byte Protocol Buffers varint.
fn varint(number: usize) -> [u8; 2] {
    [number as u8 | 0x80, (number >> 7) as u8]
}

fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2][..], &varint(content.len()), content].concat()
}

fn greeting() -> Vec<u8> {
    let credit = CREDIT.to_be_bytes();
    let of_streams = frame(SETTINGS, 0, 0, &[&[0, 4][..], &credit].concat());
    [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &of_streams, &frame(WINDOW, 0, 0, &credit)].concat()
}

impl Protocol for Etcd {
    fn request(&mut self, key: &str, request: Request<'_>) -> Result<Vec<u8>> {
        let (path, rest) = match request {
            Request::Get => ("Range", Vec::new()),
            Request::Put(value) => ("Put", field(2, value)),
            Request::Scan(count) => {
                let end = field(2, format!("{PREFIX}~").as_bytes());
                ("Range", [&end[..], &[3 << 3], &varint(count)].concat())
            }
        };
        let headers = [
            header(":method", "POST"),
            header(":scheme", "http"),
            header(":path", &format!("/etcdserverpb.KV/{path}")),
            header(":authority", "localhost"),
            header("content-type", "application/grpc"),
            header("te", "trailers"),
        ];
        let (message, stream) = ([field(1, key.as_bytes()), rest].concat(), 2 * self.requests + 1);
        let message = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
        (self.requests, self.has_message) = (self.requests + 1, false);
        let frames = [
            if stream == 1 { greeting() } else { Vec::new() },
            frame(HEADERS, END_HEADERS, stream, &headers.concat()),
            frame(DATA, END_STREAM, stream, &message),
        ];
        Ok(frames.concat())
    }

    fn hear(&mut self, input: &mut Vec<u8>, reply: &mut Vec<u8>) -> Result<bool> {
        let mut is_answered = false;
        while let Some((&[a, b, c, kind, flags, _, _, _, _], rest)) = input.split_first_chunk() {
            let length = u32::from_be_bytes([0, a, b, c]);
            let Some(content) = rest.get(..length as usize) else { break };
            match kind {
                SETTINGS if flags & ACK == 0 => reply.extend(frame(SETTINGS, ACK, 0, &[])),
                PING if flags & ACK == 0 => reply.extend(frame(PING, ACK, 0, content)),
                DATA => (self.has_message, self.used) = (true, self.used + length),
                HEADERS if flags & END_STREAM != 0 => is_answered = true,
                _ => {}
            }
            input.drain(..9 + length as usize);
        }
        if self.used > CREDIT / 2 {
            reply.extend(frame(WINDOW, 0, 0, &std::mem::take(&mut self.used).to_be_bytes()));
        }
        ensure!(!is_answered || self.has_message, "etcd refuses the request; its log says why");
        Ok(is_answered)
    }
}
