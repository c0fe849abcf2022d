//! The side of the world that the client library sees: its sockets, and the calls of its users.
//!
//! A call of the library blocks until it has its result. So the event loop cannot make the call
//! itself. It queues the call, and `library.rs` makes one call after another.

use dynamo_protocol::message::Request;
use std::collections::VecDeque;
use std::net::SocketAddr;

#[derive(Debug, Default)]
pub(super) struct Sockets {
    /// For each socket, the datagrams that have arrived, with their senders.
    inboxes: Vec<VecDeque<(SocketAddr, Vec<u8>)>>,
    /// The requests that wait for their turn, each with the number of its client.
    pub(super) calls: VecDeque<(u32, Request)>,
}

impl Sockets {
    /// Opens a socket, and returns its number.
    pub(super) fn open(&mut self) -> u32 {
        self.inboxes.push(VecDeque::new());
        self.inboxes.len() as u32 - 1
    }

    pub(super) fn inbox(&mut self, socket: u32) -> &mut VecDeque<(SocketAddr, Vec<u8>)> {
        &mut self.inboxes[socket as usize]
    }
}
