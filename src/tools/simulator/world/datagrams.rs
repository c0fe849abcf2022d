//! Carries datagrams between simulated nodes and clients.

use crate::base::queue::Time;
use crate::parts::places::{NO_CLIENT, Place};
use crate::world::{Happening, World};
use dynamo_protocol::ids::{Key, RequestId};
use dynamo_protocol::message::{Operation, Request};
use dynamo_transport::codec::{Datagram, Frame};
use dynamo_transport::notice::Notice;
use std::net::SocketAddr;

impl World {
    pub(crate) fn send_to_node(&mut self, client: u32, node: u32, frame: &Frame) {
        let (now, to) = (self.now.since_start(), self.address_of(node));
        self.clients.line(client).endpoint.queue(to, frame, now);
        self.send_from(client);
    }

    /// Sends a request on behalf of the simulator itself, not of a simulated client. The answer is
    /// appended to `by_hand` of the clients.
    pub(crate) fn ask_by_hand(&mut self, node: u32, key: Key, operation: Operation) -> RequestId {
        let mut client = self.clients.open_session(NO_CLIENT);
        if self.sockets.is_some() {
            // The client library derives session ids from the clock, so they are large. Raise this
            // id to match, or the nodes would take it for an old session that they have forgotten.
            client.0 += self.latest_session(node).0;
        }
        let id = RequestId { client, sequence: 1 };
        let request = Request { id, key, operation, quorum: None };
        self.send_to_node(NO_CLIENT, node, &Frame::Request(request));
        id
    }

    /// Returns the nodes in the zone of the client that owns `socket`; none if it has no zone.
    pub(crate) fn neighbours_of(&self, socket: u32) -> &[u32] {
        let owner = match &self.sockets {
            Some(sockets) => sockets.owners.get(socket as usize).copied(),
            None => Some(socket).filter(|socket| *socket != NO_CLIENT),
        };
        owner.map_or(&[], |client| self.workload.load.neighbours_of(client))
    }

    /// Delivers a datagram to a simulated client, unless a partition separates it from the sender.
    pub(crate) fn arrive_at_client(&mut self, client: u32, from: SocketAddr, datagram: &[u8]) {
        if let Place::Node(sender) = Place::of(from)
            && self.network.is_cut(&[sender], self.neighbours_of(client))
        {
            return self.counters.count("packets-to-nowhere");
        }
        if let Some(sockets) = &mut self.sockets
            && client != NO_CLIENT
        {
            return sockets.inbox(client).push_back((from, datagram.into()));
        }
        let now = self.now.since_start();
        let frames = self.clients.line(client).endpoint.receive(from, datagram, now);
        self.send_from(client);
        for frame in frames.into_iter().filter(|frame| Notice::of(frame).is_none()) {
            let Frame::Reply { id, answer, .. } = frame else { continue };
            match self.clients.client_of(id) {
                NO_CLIENT => self.clients.by_hand.push((id, answer, self.now)),
                _ => self.answered(id, answer),
            }
        }
    }

    pub(crate) fn wake_client(&mut self, client: u32) {
        self.clients.line(client).woken = None;
        self.send_from(client);
    }

    fn send_from(&mut self, client: u32) {
        let now = self.now.since_start();
        self.clients.line(client).endpoint.release(now);
        while let Some(datagram) = self.clients.line(client).endpoint.next(now) {
            self.carry(Place::Client(client), datagram);
        }
        let (now, line) = (self.now, self.clients.line(client));
        let next = line.endpoint.next_deadline();
        let next = next.map(|next| Time::after_start(next).max(now.after_ms(0.001)));
        if let Some(next) = next.filter(|next| line.woken.is_none_or(|woken| *next < woken)) {
            line.woken = Some(next);
            self.queue.push(next, Happening::WakeClient { client });
        }
    }

    /// Simulates the limited bandwidth of the links between `ends` for a datagram of `bytes` bytes,
    /// and updates the link counters. Returns the time at which the datagram has passed the links,
    /// or `None` if a full queue drops it.
    fn pass_links(&mut self, ends: (Place, Place), bytes: usize) -> Option<Time> {
        if !self.network.is_narrow() {
            return Some(self.now);
        }
        let passed = self.network.pass(ends, bytes, self.now);
        match passed {
            Some(_) if self.has_ended => self.counters.add("link-bytes-after-the-load", bytes),
            Some(_) => self.counters.add("link-bytes", bytes),
            None => self.counters.count("link-overflows"),
        }
        // Count dropped answers separately. Unlike the client library, the simulator's own clients
        // do not repeat a request, so each such drop can make a client give up.
        if passed.is_none() && matches!(ends.1, Place::Client(_)) {
            self.counters.count("link-overflows-to-clients");
        }
        passed
    }

    /// Sends a datagram through the network, which delivers it once, twice or never.
    pub(crate) fn carry(&mut self, from: Place, datagram: Datagram) {
        let Datagram { to, leg, bytes } = datagram;
        let source = self.places.address(from);
        if let Some(sockets) = &mut self.sockets {
            sockets.count_sent(source, bytes.len());
        }
        self.network.change_links(self.now, &mut self.random.network);
        let Some(passed) = self.pass_links((from, Place::of(to)), bytes.len()) else { return };
        let (sent, random) = (self.now, &mut self.random.network);
        let arrivals = match (from, Place::of(to)) {
            (Place::Node(from), Place::Node(to)) => {
                self.outcome.packets += 1;
                self.network.arrivals((from, to), leg, passed, random)
            }
            _ => {
                // Between clients and nodes, lose or duplicate datagrams only if the clients use
                // the client library. The simulator's own clients never repeat a request.
                let copies = if self.sockets.is_some() { self.network.copies(random) } else { 1 };
                let mut arrival = || passed.after_ms(self.network.client_ms(&mut self.random.load));
                [(copies > 0).then(&mut arrival), (copies > 1).then(arrival)]
            }
        };
        for arrival in arrivals.into_iter().flatten() {
            let datagram = Datagram { to, leg, bytes: bytes.clone() };
            self.queue.push(arrival, Happening::Datagram { from: source, sent, datagram });
        }
    }
}
