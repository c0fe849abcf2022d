//! A non-blocking UDP socket, for clients and nodes.
//!
//! An IPv6 socket reports IPv4 peers with IPv4-mapped addresses. This module converts them, so
//! callers always use plain IPv4 addresses.

use dynamo_transport::codec::Datagram;
use dynamo_transport::counters::Counters;
use dynamo_transport::encryption::MAX_SEALED_BYTES;
use mio::net::UdpSocket;
use std::io::{ErrorKind, Result};
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The socket buffer size to request from the kernel. All datagrams of an object arrive in one
/// burst, so the buffer has room for a few objects of the maximum size.
const SOCKET_BUFFER_BYTES: usize = 4 * 1024 * 1024;

#[derive(Debug)]
pub struct Socket {
    pub udp: UdpSocket,
    is_v6: bool,
    /// Whether the user of this socket has sent to a link-local IPv6 address without a scope id.
    /// The socket then also reports senders without a scope id, so that the two addresses compare
    /// equal.
    omits_scope: AtomicBool,
    /// The datagram that was received last.
    pub buffer: [u8; MAX_SEALED_BYTES + 1],
}

pub enum Received {
    /// A datagram has arrived. The fields are its sender, and its length in [`Socket::buffer`].
    From(SocketAddr, usize),
    /// There is nothing to handle. Either fault injection has held the datagram back, or the kernel
    /// reported that an earlier outgoing datagram was rejected.
    Nothing,
    /// No datagram is left to read.
    Drained,
}

impl Socket {
    pub fn bind(address: SocketAddr) -> Result<Socket> {
        let udp = std::net::UdpSocket::bind(address)?;
        udp.set_nonblocking(true)?;
        let is_v6 = udp.local_addr()?.is_ipv6();
        // The kernel may give smaller buffers; then more datagrams of a burst are lost.
        let buffers = socket2::SockRef::from(&udp);
        let received = buffers.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
        if let Err(error) = received.and(buffers.set_send_buffer_size(SOCKET_BUFFER_BYTES)) {
            tracing::debug!("the socket buffers keep their default size: {error}");
        }
        Ok(Socket {
            udp: UdpSocket::from_std(udp),
            is_v6,
            omits_scope: false.into(),
            buffer: [0; MAX_SEALED_BYTES + 1],
        })
    }

    /// Reads one datagram into [`Socket::buffer`].
    pub fn receive(&mut self) -> Result<Received> {
        self.receive_with(UdpSocket::recv_from)
    }

    /// Like [`Socket::receive`], with `read` in place of `recv_from`.
    pub(crate) fn receive_with(
        &mut self,
        read: impl FnOnce(&UdpSocket, &mut [u8]) -> Result<(usize, SocketAddr)>,
    ) -> Result<Received> {
        match read(&self.udp, &mut self.buffer) {
            Ok((length, from)) => Ok(Received::From(self.sender(from), length)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(Received::Drained),
            // An earlier datagram of ours was rejected (ICMP), or a signal arrived. The socket
            // still works.
            Err(error) if is_transient(&error) => Ok(Received::Nothing),
            Err(error) => Err(error),
        }
    }

    /// Converts the sender address `from` into the form that callers use: an IPv4-mapped address
    /// becomes plain IPv4. A link-local address such as `[fe80::1%2]` keeps its scope id, unless
    /// `omits_scope` is set.
    fn sender(&self, from: SocketAddr) -> SocketAddr {
        match from {
            SocketAddr::V6(from) if from.scope_id() != 0 && !self.omits_scope.load(Relaxed) => {
                SocketAddrV6::new(*from.ip(), from.port(), 0, from.scope_id()).into()
            }
            _ => SocketAddr::new(from.ip().to_canonical(), from.port()),
        }
    }

    /// The address `to` in the form that this socket needs for sending.
    pub fn destination(&self, to: SocketAddr) -> SocketAddr {
        if matches!(to, SocketAddr::V6(to) if to.ip().is_unicast_link_local() && to.scope_id() == 0)
        {
            self.omits_scope.store(true, Relaxed);
        }
        match to.ip() {
            IpAddr::V4(ip) if self.is_v6 => SocketAddr::new(ip.to_ipv6_mapped().into(), to.port()),
            _ => to,
        }
    }

    pub fn send(&self, datagram: &Datagram, counters: &mut Counters) {
        let to = self.destination(datagram.to);
        count_failure(self.udp.send_to(&datagram.bytes, to), to, counters);
    }
}

/// Counts a failed send in `counters`. No other handling is needed, because the protocol tolerates
/// lost datagrams.
pub(crate) fn count_failure(sent: Result<usize>, to: SocketAddr, counters: &mut Counters) {
    if let Err(error) = sent {
        counters.count("send-failed");
        tracing::debug!(%to, "a datagram is lost: {error}");
    }
}

fn is_transient(error: &std::io::Error) -> bool {
    use ErrorKind::{
        ConnectionRefused, HostUnreachable, Interrupted, NetworkDown, NetworkUnreachable,
    };
    let transient =
        [Interrupted, ConnectionRefused, HostUnreachable, NetworkDown, NetworkUnreachable];
    transient.contains(&error.kind())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_has_the_address_that_the_caller_sends_to() {
        for (configured, reported) in [
            ("[fe80::1%2]:7400", "[fe80::1%2]:7400"),
            ("[fe80::1]:7400", "[fe80::1%2]:7400"),
            ("[::1]:7400", "[::1]:7400"),
            ("127.0.0.1:7400", "[::ffff:127.0.0.1]:7400"),
        ] {
            let mut socket = Socket::bind("127.0.0.1:0".parse().unwrap()).unwrap();
            let to = socket.destination(configured.parse().unwrap());
            let received = socket.receive_with(|_, _| Ok((0, reported.parse().unwrap())));
            assert!(matches!(received, Ok(Received::From(from, 0)) if from == to), "{to}");
        }
    }
}
