//! Chooses the source address of outgoing datagrams, for a socket that listens on all addresses of
//! its machine.
//!
//! The kernel would choose the source address by the route. But a client accepts an answer only
//! from the address that it asked, and members accept a member's messages only from its configured
//! address. So the socket remembers which local address each sender used, and answers from that
//! address.

use mio::net::UdpSocket;
use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt,
    sockopt,
};
use std::collections::HashMap;
use std::io::{ErrorKind, IoSlice, IoSliceMut, Result};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd as _;

/// The maximum number of senders in each of the two maps of `Sources::reached`. When the newer map
/// is full, the older map is dropped.
const MAX_SENDERS: usize = 1 << 15;

/// Remembers which local address each sender used. All addresses are in the socket's address
/// family, so an IPv6 socket has IPv4 addresses in mapped form.
#[derive(Debug)]
pub(super) struct Sources {
    /// This node's address as the other members know it.
    own: IpAddr,
    /// Maps each sender to the local address that its latest datagram arrived at. The first map has
    /// the recent senders. When the first map is full, it becomes the second map, and the old
    /// second map is dropped.
    reached: [HashMap<SocketAddr, IpAddr>; 2],
    control: Vec<u8>,
}

impl Sources {
    pub(super) fn new(udp: &UdpSocket, own: IpAddr) -> Result<Sources> {
        let is_v6 = udp.local_addr()?.is_ipv6();
        match is_v6 {
            true => setsockopt(udp, sockopt::Ipv6RecvPacketInfo, &true)?,
            false => setsockopt(udp, sockopt::Ipv4PacketInfo, &true)?,
        }
        let own = match own {
            IpAddr::V4(own) if is_v6 => own.to_ipv6_mapped().into(),
            own => own,
        };
        Ok(Sources { own, reached: Default::default(), control: nix::cmsg_space!(in6_pktinfo) })
    }

    pub(super) fn receive(
        &mut self,
        udp: &UdpSocket,
        buffer: &mut [u8],
    ) -> Result<(usize, SocketAddr)> {
        let (mut parts, control) = ([IoSliceMut::new(buffer)], Some(&mut self.control[..]));
        let got =
            recvmsg::<SockaddrStorage>(udp.as_raw_fd(), &mut parts, control, MsgFlags::empty())?;
        let v4 = got.address.and_then(|from| Some(SocketAddr::from(*from.as_sockaddr_in()?)));
        let v6 = || got.address.and_then(|from| Some(SocketAddr::from(*from.as_sockaddr_in6()?)));
        let (length, from) = (got.bytes, v4.or_else(v6).ok_or(ErrorKind::Interrupted)?);
        let local = got.cmsgs().into_iter().flatten().find_map(|message| match message {
            ControlMessageOwned::Ipv4PacketInfo(it) => {
                Some(it.ipi_spec_dst.s_addr.to_ne_bytes().into())
            }
            ControlMessageOwned::Ipv6PacketInfo(it) => Some(it.ipi6_addr.s6_addr.into()),
            _ => None,
        });
        if self.reached[0].len() >= MAX_SENDERS {
            self.reached[1] = std::mem::take(&mut self.reached[0]);
        }
        self.reached[0].extend(local.map(|local| (SocketAddr::new(from.ip(), from.port()), local)));
        Ok((length, from))
    }

    pub(super) fn send(&self, udp: &UdpSocket, bytes: &[u8], to: SocketAddr) -> Result<usize> {
        let unscoped = SocketAddr::new(to.ip(), to.port());
        let reached = self.reached.iter().find_map(|generation| generation.get(&unscoped));
        let (parts, address) = ([IoSlice::new(bytes)], SockaddrStorage::from(to));
        let send = |source: ControlMessage<'_>| {
            sendmsg(udp.as_raw_fd(), &parts, &[source], MsgFlags::empty(), Some(&address))
        };
        let sent = match *reached.unwrap_or(&self.own) {
            IpAddr::V4(ip) => send(ControlMessage::Ipv4PacketInfo(&in_pktinfo {
                ipi_ifindex: 0,
                ipi_spec_dst: in_addr { s_addr: u32::from_ne_bytes(ip.octets()) },
                ipi_addr: in_addr { s_addr: 0 },
            })),
            IpAddr::V6(ip) => send(ControlMessage::Ipv6PacketInfo(&in6_pktinfo {
                ipi6_ifindex: 0,
                ipi6_addr: in6_addr { s6_addr: ip.octets() },
            })),
        };
        // Behind a NAT, the node's configured address does not belong to this machine, and sending
        // from it fails. Then let the kernel choose the source address.
        sent.or_else(|_| udp.send_to(bytes, to))
    }
}
