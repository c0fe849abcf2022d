//! The simulator's state for the real client library: its simulated sockets, and the queue of
//! requests that the simulated clients want to make through it.
//!
//! A call of the library blocks until it has its result, so the event loop cannot make the call
//! itself. It queues the call instead, and `runs/library/` makes the queued calls one after
//! another.

use dynamo_protocol::message::Request;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

#[derive(Debug, Default)]
pub(crate) struct Sockets {
    /// The simulated client whose get or put the client library is executing at the moment.
    pub(crate) caller: u32,
    /// The client that has opened each socket.
    pub(crate) owners: Vec<u32>,
    /// For each socket, the datagrams that have arrived, with their senders.
    inboxes: Vec<VecDeque<(SocketAddr, Vec<u8>)>>,
    /// The requests that have not been passed to the library yet, each with the number of its
    /// client.
    pub(crate) calls: VecDeque<(u32, Request)>,
    /// For the address of each node and client, the number and size of the datagrams that it has
    /// sent.
    pub(crate) sent: BTreeMap<SocketAddr, SentDatagrams>,
    /// All pairs (node, peer) in which the node has suspected the peer at some time.
    pub(crate) suspicions: BTreeSet<(u32, u32)>,
}

/// Statistics of the datagrams that one socket has sent, including the lost ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct SentDatagrams {
    /// The number of datagrams.
    pub count: u64,
    /// The total size of the datagrams, in bytes.
    pub bytes: usize,
}

impl Sockets {
    /// Opens a socket, and returns its number.
    pub(crate) fn open(&mut self) -> u32 {
        self.owners.push(self.caller);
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
