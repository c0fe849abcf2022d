//! The UDP socket of a node. It wraps the client library's [`BatchSocket`], and adds fault
//! injection and the choice of a source address for each outgoing datagram.

use super::NodeError;
use super::carrier::Carrier;
use super::config::NodeConfig;
use super::faults::{FaultConfig, Faults};
use dynamo_client::wire::batches::BatchSocket;
use dynamo_client::wire::socket::Received;
use dynamo_protocol::ids::NodeId;
use dynamo_server::Server;
use dynamo_server::Sources;
use dynamo_transport::batching::Batching;
use dynamo_transport::codec::Datagram;
use dynamo_transport::counters::Counters;
use mio::net::UdpSocket;
use std::io::Result;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

#[derive(Debug)]
pub(super) struct Socket {
    batches: BatchSocket,
    faults: Option<Faults>,
    carrier: Option<Carrier>,
    /// The state for choosing source addresses. `Some` only if the node listens on a wildcard
    /// address such as `0.0.0.0`.
    wildcard: Option<Wildcard>,
}

/// The source addresses that a socket on a wildcard address uses for outgoing datagrams. On an IPv6
/// socket, IPv4 addresses are stored in their IPv4-mapped form.
#[derive(Debug)]
struct Wildcard {
    /// This node's address as the other members know it.
    own: IpAddr,
    sources: Sources<IpAddr>,
}

impl Socket {
    /// Opens the socket of a node, as `config` describes it.
    pub(super) fn listen(config: &NodeConfig) -> std::result::Result<Socket, NodeError> {
        let listen = config.listen()?;
        let mut batches =
            BatchSocket::bind(listen).map_err(|error| NodeError::Listen(listen, error))?;
        batches.receive_batches();
        let mut wildcard = None;
        if listen.ip().is_unspecified() {
            batches.report_called_addresses()?;
            let own = match config.me()?.address.ip() {
                IpAddr::V4(own) if listen.is_ipv6() => own.to_ipv6_mapped().into(),
                own => own,
            };
            wildcard = Some(Wildcard { own, sources: Sources::default() });
        }
        Ok(Socket { batches, faults: None, carrier: None, wildcard })
    }

    pub(super) fn udp(&self) -> &UdpSocket {
        &self.batches.plain.udp
    }

    pub(super) fn udp_mut(&mut self) -> &mut UdpSocket {
        &mut self.batches.plain.udp
    }

    /// The datagram that [`Socket::receive`] has last returned, given its length.
    pub(super) fn datagram(&self, length: usize) -> &[u8] {
        &self.batches.plain.buffer[..length]
    }

    /// Injects these faults from now on.
    pub(super) fn inject_faults(
        &mut self,
        config: &FaultConfig,
        node: NodeId,
    ) -> std::result::Result<(), NodeError> {
        let faults = Faults::new(config.clone(), node, Instant::now())?;
        if let Some(bytes) = config.receive_buffer {
            // The kernel doubles this value to account for its own overhead.
            socket2::SockRef::from(self.udp()).set_recv_buffer_size(bytes / 2)?;
        }
        if faults.legs.is_some() {
            let shared = self.udp().as_fd().try_clone_to_owned()?;
            self.carrier = Some(Carrier::new(shared.into()));
        }
        self.faults = Some(faults);
        Ok(())
    }

    pub(super) fn is_faulty(&self) -> bool {
        self.faults.as_ref().is_some_and(|faults| faults.are_on(Instant::now()))
    }

    /// Returns when the next datagram that fault injection has delayed must be handled.
    pub(super) fn next_held(&self) -> Option<Instant> {
        self.faults.as_ref().and_then(|faults| faults.held.next_due())
    }

    pub(super) fn receive(&mut self, counters: &mut Counters) -> Result<Received> {
        if let Some(faults) = &mut self.faults
            && let Some((from, datagram)) = faults.held.pop_due(Instant::now())
        {
            self.batches.plain.buffer[..datagram.len()].copy_from_slice(&datagram);
            return Ok(Received::From(from, datagram.len()));
        }
        let received = self.batches.receive()?;
        let Received::From(from, length) = received else { return Ok(received) };
        if let (Some(wildcard), Some(called)) = (&mut self.wildcard, self.batches.called_address())
        {
            wildcard.sources.received(from, called);
        }
        let datagram = &self.batches.plain.buffer[..length];
        let let_in = |faults: &mut Faults| faults.let_in(from, datagram, Instant::now(), counters);
        let is_let_in = self.faults.as_mut().is_none_or(let_in);
        Ok(if is_let_in { Received::From(from, length) } else { Received::Nothing })
    }

    /// Queues a datagram for sending, unless fault injection drops or delays it. A queued datagram
    /// is sent at the latest by the next [`Socket::flush`].
    pub(super) fn queue(&mut self, datagram: Datagram, batching: Batching, server: &mut Server) {
        let Datagram { to, leg, bytes } = datagram;
        let latency = match self.faults.as_mut().filter(|_| server.trusts(to)) {
            Some(faults) => faults.latency(leg, Instant::now()),
            None => Some(Duration::ZERO),
        };
        let Some(latency) = latency else { return server.counters_mut().count("faults-lost") };
        if let Some(carrier) = self.carrier.as_ref().filter(|_| !latency.is_zero()) {
            server.counters_mut().count("faults-delayed");
            return carrier.take(
                Instant::now() + latency,
                self.batches.plain.destination(to),
                bytes,
            );
        }
        let source = self
            .wildcard
            .as_mut()
            .map(|Wildcard { own, sources }| sources.choose(to, server).unwrap_or(*own));
        self.batches.queue(to, source, &bytes, batching, server.counters_mut());
    }

    pub(super) fn flush(&mut self, counters: &mut Counters) {
        self.batches.flush(counters);
    }
}
