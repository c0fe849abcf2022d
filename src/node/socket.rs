//! A UDP socket with the faults that a configuration asks for.
//!
//! A socket of IPv6 shows IPv4 addresses in another form. Everything above this file sees and names them as IPv4.

use super::NodeError;
use super::carrier::Carrier;
use super::config::NodeConfig;
use super::faults::{FaultConfig, Faults};
use super::sources::Sources;
use dynamo_protocol::ids::NodeId;
use dynamo_shell::counters::Counters;
use dynamo_shell::wire::codec::Datagram;
use dynamo_shell::wire::seal::MAX_SEALED_BYTES;
use mio::net::UdpSocket;
use std::io::{ErrorKind, Result};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

/// The size of socket buffers to ask the kernel for. A few of the largest objects fit, whose datagrams arrive
/// in a burst.
const SOCKET_BUFFER_BYTES: usize = 4 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct Socket {
    pub(super) udp: UdpSocket,
    is_v6: bool,
    /// The datagram that was received last.
    pub(super) buffer: [u8; MAX_SEALED_BYTES + 1],
    faults: Option<Faults>,
    carrier: Option<Carrier>,
    /// Only for a node that listens on all addresses.
    sources: Option<Sources>,
}

pub(super) enum Received {
    /// The sender, and the length of the datagram in [`Socket::buffer`].
    From(SocketAddr, usize),
    /// A fault has kept the datagram, or an earlier one of ours was rejected.
    Nothing,
    /// No datagram is left to read.
    Drained,
}

impl Socket {
    pub(super) fn bind(address: SocketAddr) -> Result<Socket> {
        let udp = std::net::UdpSocket::bind(address)?;
        udp.set_nonblocking(true)?;
        let is_v6 = udp.local_addr()?.is_ipv6();
        // The kernel may give smaller buffers; then more datagrams of a burst are lost.
        let buffers = socket2::SockRef::from(&udp);
        let received = buffers.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
        if let Err(error) = received.and(buffers.set_send_buffer_size(SOCKET_BUFFER_BYTES)) {
            tracing::debug!("the socket buffers keep their default size: {error}");
        }
        let buffer = [0; MAX_SEALED_BYTES + 1];
        Ok(Socket {
            udp: UdpSocket::from_std(udp),
            is_v6,
            buffer,
            faults: None,
            carrier: None,
            sources: None,
        })
    }

    /// The socket of a node.
    pub(super) fn listen(config: &NodeConfig) -> std::result::Result<Socket, NodeError> {
        let listen = config.listen()?;
        let mut socket = Socket::bind(listen).map_err(|error| NodeError::Listen(listen, error))?;
        if listen.ip().is_unspecified() {
            socket.sources = Some(Sources::new(&socket.udp, config.me()?.address.ip())?);
        }
        Ok(socket)
    }

    /// Makes faults from now on.
    pub(super) fn suffer(
        &mut self,
        config: &FaultConfig,
        node: NodeId,
    ) -> std::result::Result<(), NodeError> {
        let faults = Faults::new(config.clone(), node, Instant::now())?;
        if let Some(bytes) = config.receive_buffer {
            // The kernel doubles this value to account for its own overhead.
            socket2::SockRef::from(&self.udp).set_recv_buffer_size(bytes / 2)?;
        }
        if faults.legs.is_some() {
            let shared = self.udp.as_fd().try_clone_to_owned()?;
            self.carrier = Some(Carrier::new(shared.into()));
        }
        self.faults = Some(faults);
        Ok(())
    }

    pub(super) fn is_faulty(&self) -> bool {
        self.faults.as_ref().is_some_and(|faults| faults.are_on(Instant::now()))
    }

    /// When the next datagram arrives that a fault has held back.
    pub(super) fn next_held(&self) -> Option<Instant> {
        self.faults.as_ref().and_then(|faults| faults.held.next_due())
    }

    pub(super) fn receive(&mut self, counters: &mut Counters) -> Result<Received> {
        let now = Instant::now();
        if let Some(faults) = &mut self.faults
            && let Some((from, datagram)) = faults.held.pop_due(now)
        {
            self.buffer[..datagram.len()].copy_from_slice(&datagram);
            return Ok(Received::From(from, datagram.len()));
        }
        let received = match &mut self.sources {
            Some(sources) => sources.receive(&self.udp, &mut self.buffer),
            None => self.udp.recv_from(&mut self.buffer),
        };
        let (length, from) = match received {
            Ok((length, from)) => (length, SocketAddr::new(from.ip().to_canonical(), from.port())),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Received::Drained),
            // An earlier datagram of ours was rejected (ICMP), or a signal arrived. The socket still works.
            Err(error) if is_passing(&error) => return Ok(Received::Nothing),
            Err(error) => return Err(error),
        };
        let datagram = &self.buffer[..length];
        let let_in = |faults: &mut Faults| faults.let_in(from, datagram, now, counters);
        let is_let_in = self.faults.as_mut().is_none_or(let_in);
        Ok(if is_let_in { Received::From(from, length) } else { Received::Nothing })
    }

    /// Sends a datagram. If the kernel does not take it, it is lost, as any datagram may be.
    pub(super) fn send(&mut self, datagram: Datagram, is_to_member: bool, counters: &mut Counters) {
        let Datagram { to, leg, bytes } = datagram;
        let to = match to.ip() {
            IpAddr::V4(ip) if self.is_v6 => SocketAddr::new(ip.to_ipv6_mapped().into(), to.port()),
            _ => to,
        };
        let now = Instant::now();
        let latency = match self.faults.as_mut().filter(|_| is_to_member) {
            Some(faults) => faults.latency(leg, now),
            None => Some(Duration::ZERO),
        };
        let Some(latency) = latency else { return counters.count("faults-lost") };
        if let Some(carrier) = self.carrier.as_ref().filter(|_| !latency.is_zero()) {
            counters.count("faults-delayed");
            return carrier.take(now + latency, to, bytes);
        }
        let sent = match &self.sources {
            Some(sources) => sources.send(&self.udp, &bytes, to),
            None => self.udp.send_to(&bytes, to),
        };
        if let Err(error) = sent {
            counters.count("send-failed");
            tracing::debug!(%to, "a datagram is lost: {error}");
        }
    }
}

fn is_passing(error: &std::io::Error) -> bool {
    use ErrorKind::{
        ConnectionRefused, HostUnreachable, Interrupted, NetworkDown, NetworkUnreachable,
    };
    let passing =
        [Interrupted, ConnectionRefused, HostUnreachable, NetworkDown, NetworkUnreachable];
    passing.contains(&error.kind())
}
