//! The side of the world that the client library sees: its sockets, and the calls of its users.
//!
//! A call of the library blocks until it has its result. So the event loop cannot make the call
//! itself. It queues the call, and `runs/library/` makes one call after another.

use dynamo_protocol::message::Request;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

#[derive(Debug, Default)]
pub(crate) struct Sockets {
    /// For each socket, the datagrams that have arrived, with their senders.
    inboxes: Vec<VecDeque<(SocketAddr, Vec<u8>)>>,
    /// The requests that wait for their turn, each with the number of its client.
    pub(crate) calls: VecDeque<(u32, Request)>,
    /// What each node and each client has sent.
    pub(crate) sent: BTreeMap<SocketAddr, SentDatagrams>,
    /// Each node that has ever suspected another, with that other.
    pub(crate) suspicions: BTreeSet<(u32, u32)>,
}

/// The datagrams that one socket has sent, including the lost ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct SentDatagrams {
    /// Their number.
    pub count: u64,
    /// Their total size.
    pub bytes: usize,
}

impl Sockets {
    /// Opens a socket, and returns its number.
    pub(crate) fn open(&mut self) -> u32 {
        self.inboxes.push(VecDeque::new());
        self.inboxes.len() as u32 - 1
    }

    pub(crate) fn count_sent(&mut self, from: SocketAddr, bytes: usize) {
        let sent = self.sent.entry(from).or_default();
        (sent.count, sent.bytes) = (sent.count + 1, sent.bytes + bytes);
    }

    pub(crate) fn inbox(&mut self, socket: u32) -> &mut VecDeque<(SocketAddr, Vec<u8>)> {
        &mut self.inboxes[socket as usize]
    }
}
