//! A non-blocking UDP socket, for clients and nodes.
//!
//! An IPv6 socket reports IPv4 peers with IPv4-mapped addresses. This module converts them, so
//! callers always use plain IPv4 addresses.

use dynamo_shell::counters::Counters;
use dynamo_shell::wire::codec::Datagram;
use dynamo_shell::wire::seal::MAX_SEALED_BYTES;
use mio::net::UdpSocket;
use std::io::{ErrorKind, Result};
use std::net::{IpAddr, SocketAddr};

/// The socket buffer size to request from the kernel. All datagrams of an object arrive in one
/// burst, so the buffer has room for a few objects of the maximum size.
const SOCKET_BUFFER_BYTES: usize = 4 * 1024 * 1024;

#[derive(Debug)]
pub struct Socket {
    pub udp: UdpSocket,
    is_v6: bool,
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
        Ok(Socket { udp: UdpSocket::from_std(udp), is_v6, buffer: [0; MAX_SEALED_BYTES + 1] })
    }

    /// Reads one datagram into [`Socket::buffer`].
    pub fn receive(&mut self) -> Result<Received> {
        self.receive_with(UdpSocket::recv_from)
    }

    /// Like [`Socket::receive`], with `read` in place of `recv_from`.
    pub fn receive_with(
        &mut self,
        read: impl FnOnce(&UdpSocket, &mut [u8]) -> Result<(usize, SocketAddr)>,
    ) -> Result<Received> {
        match read(&self.udp, &mut self.buffer) {
            Ok((length, from)) => {
                Ok(Received::From(SocketAddr::new(from.ip().to_canonical(), from.port()), length))
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(Received::Drained),
            // An earlier datagram of ours was rejected (ICMP), or a signal arrived. The socket
            // still works.
            Err(error) if is_transient(&error) => Ok(Received::Nothing),
            Err(error) => Err(error),
        }
    }

    /// The address `to` in the form that this socket needs for sending.
    pub fn destination(&self, to: SocketAddr) -> SocketAddr {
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
pub fn count_failure(sent: Result<usize>, to: SocketAddr, counters: &mut Counters) {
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
