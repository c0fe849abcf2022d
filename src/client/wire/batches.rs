//! A socket that sends and receives many datagrams with one system call.
//!
//! Linux cuts one buffer into datagrams of equal length (`UDP_SEGMENT`), and joins such datagrams
//! for the receiver (`UDP_GRO`). The datagrams on the wire are the same as without batches. Other
//! systems get one call for each datagram, and so does a batch that a device or a route refuses.
//! The sender of a datagram says whether it may join a batch ([`Batching`]), and the environment
//! variable `DYNAMO_BATCHES` turns outgoing batches off.
//!
//! An encrypted ("sealed") datagram exceeds the MTU of 1,280 bytes that many tunnels have. By
//! default, Linux forbids routers to fragment a datagram, but fragments it itself once it has
//! learnt the MTU of the path. This socket keeps that default so that such tunnels work. QUIC
//! libraries, in contrast, turn all fragmentation off.

use super::socket::{Received, Socket, count_failure};
use dynamo_transport::batching::Batching;
use dynamo_transport::codec::MAX_DATAGRAM_BYTES;
use dynamo_transport::counters::Counters;
use dynamo_transport::encryption::MAX_SEALED_BYTES;
use mio::net::UdpSocket;
use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt,
    sockopt,
};
use rustix::net::{RecvFlags, SendFlags, recvfrom, sendto};
use socket2::SockRef;
use std::io::{ErrorKind, IoSlice, IoSliceMut, Result};
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::os::fd::AsRawFd as _;
use std::time::Duration;

/// The environment variable that disables outgoing batches. If its value is `off`, `0`, `false` or
/// `no`, each datagram is sent with its own system call.
const SWITCH: &str = "DYNAMO_BATCHES";

/// The maximum number of datagrams in one outgoing batch. Linux accepts at most 64 datagrams and
/// 65,507 bytes in one call.
const MAX_DATAGRAMS: usize = 48;

const _: () = assert!(MAX_DATAGRAMS * MAX_SEALED_BYTES <= 65_507);

/// The size of the receive buffer. The kernel joins at most this many bytes into one batch.
const INBOX_BYTES: usize = 1 << 16;

/// The shortest wait for which [`BatchSocket::receive_within`] may be used. Shorter waits would be
/// too imprecise, because the kernel rounds the timeout of a read up to its timer tick.
pub(super) const MIN_WAIT: Duration = Duration::from_millis(10);

/// A [`Socket`] that sends and receives datagrams in batches. Do not read from `plain` directly:
/// such a read could block, and would truncate a batch that the kernel has joined.
#[derive(Debug)]
pub struct BatchSocket {
    pub plain: Socket,
    /// The buffer for received batches. It is `None` while the socket still reads one datagram at a
    /// time, which is cheaper for small requests.
    inbox: Option<Inbox>,
    /// The number of maximum-length datagrams that were read one at a time. They indicate large
    /// frames, so the socket switches to batched reads when this count reaches `MAX_DATAGRAMS`.
    pieces: usize,
    outbox: Outbox,
    max_datagrams: usize,
    read_timeout: Duration,
}

/// The batch of datagrams that the latest system call has read. They all come from the same sender.
#[derive(Debug)]
struct Inbox {
    bytes: Vec<u8>,
    control: Vec<u8>,
    unread: Range<usize>,
    /// The length of each datagram in the batch. Only the last datagram may be shorter.
    stride: usize,
    from: SocketAddr,
    local: Option<IpAddr>,
}

/// The outgoing batch: datagrams with the same source and destination that wait to be sent.
#[derive(Debug)]
struct Outbox {
    bytes: Vec<u8>,
    count: usize,
    /// The length of each datagram in the batch. Only the last datagram may be shorter.
    stride: usize,
    to: SocketAddr,
    source: Option<IpAddr>,
}

impl BatchSocket {
    pub fn bind(address: SocketAddr) -> Result<BatchSocket> {
        let plain = Socket::bind(address)?;
        let switch = std::env::var(SWITCH).unwrap_or_default().to_lowercase();
        let is_off = matches!(switch.as_str(), "off" | "0" | "false" | "no");
        let max_datagrams = if !is_off && cuts_batches(&plain.udp) { MAX_DATAGRAMS } else { 1 };
        let outbox = Outbox { bytes: Vec::new(), count: 0, stride: 0, to: address, source: None };
        Ok(BatchSocket {
            plain,
            inbox: None,
            pieces: 0,
            outbox,
            max_datagrams,
            read_timeout: Duration::ZERO,
        })
    }

    /// Switches the socket to batched reads. The socket also switches automatically once it has
    /// received many maximum-length datagrams.
    pub fn receive_batches(&mut self) {
        self.inbox.get_or_insert_with(|| Inbox::of(&self.plain.udp));
    }

    /// Makes the kernel report the local address at which each datagram arrives. Call this before
    /// using [`BatchSocket::called_address`].
    pub fn report_called_addresses(&mut self) -> Result<()> {
        self.receive_batches();
        let udp = &self.plain.udp;
        if udp.local_addr()?.is_ipv6() {
            Ok(setsockopt(udp, sockopt::Ipv6RecvPacketInfo, &true)?)
        } else {
            Ok(setsockopt(udp, sockopt::Ipv4PacketInfo, &true)?)
        }
    }

    /// The local address at which the last datagram arrived, in the socket's address family.
    pub fn called_address(&self) -> Option<IpAddr> {
        self.inbox.as_ref()?.local
    }

    /// Returns whether the inbox still holds unread datagrams. `poll` does not report these,
    /// because they have already left the kernel.
    pub(crate) fn has_unread(&self) -> bool {
        self.inbox.as_ref().is_some_and(|inbox| !inbox.unread.is_empty())
    }

    /// Reads the next datagram into `plain.buffer`, without blocking.
    pub fn receive(&mut self) -> Result<Received> {
        self.read(RecvFlags::DONTWAIT)
    }

    /// Like [`BatchSocket::receive`], but blocks for about three quarters of `time` if no datagram
    /// is there. A blocking read saves a separate `poll` system call.
    pub(super) fn receive_within(&mut self, time: Duration) -> Result<Received> {
        let wanted = time * 3 / 4;
        if self.read_timeout.abs_diff(wanted) > time / 8 {
            let socket = SockRef::from(&self.plain.udp);
            socket.set_read_timeout(Some(wanted))?;
            // Switch the socket to blocking mode on first use. All other reads and writes stay
            // non-blocking, because they pass `MSG_DONTWAIT`.
            if self.read_timeout.is_zero() {
                socket.set_nonblocking(false)?;
            }
            self.read_timeout = wanted;
        }
        self.read(RecvFlags::empty())
    }

    fn read(&mut self, flags: RecvFlags) -> Result<Received> {
        let Some(inbox) = &mut self.inbox else {
            let received = self.plain.receive_with(|udp, buffer| {
                let (length, _, from) = recvfrom(udp, buffer, flags)?;
                Ok((length, from.ok_or(ErrorKind::Interrupted)?.try_into()?))
            })?;
            self.pieces += usize::from(matches!(received, Received::From(_, MAX_DATAGRAM_BYTES..)));
            if self.pieces == MAX_DATAGRAMS {
                self.receive_batches();
            }
            return Ok(received);
        };
        self.plain.receive_with(|udp, buffer| {
            if inbox.unread.is_empty() {
                inbox.read(udp, MsgFlags::from_bits_retain(flags.bits().cast_signed()))?;
            }
            let (start, length) = (inbox.unread.start, inbox.stride.min(inbox.unread.len()));
            inbox.unread.start += length;
            let kept = length.min(buffer.len());
            buffer[..kept].copy_from_slice(&inbox.bytes[start..start + kept]);
            Ok((kept, inbox.from))
        })
    }

    /// Adds a datagram, which must not be empty, to the outgoing batch. Call [`BatchSocket::flush`]
    /// after the last one. Without a `source`, the kernel chooses the source address.
    pub fn queue(
        &mut self,
        to: SocketAddr,
        source: Option<IpAddr>,
        datagram: &[u8],
        batching: Batching,
        counters: &mut Counters,
    ) {
        if batching == Batching::Paused && self.max_datagrams > 1 {
            counters.count("pieces-unbatched");
        }
        let (to, outbox) = (self.plain.destination(to), &self.outbox);
        let fits = batching == Batching::Allowed
            && (outbox.to, outbox.source) == (to, source)
            && outbox.count < self.max_datagrams
            && outbox.bytes.len() == outbox.count * outbox.stride
            && datagram.len() <= outbox.stride;
        if !fits {
            self.flush(counters);
        }
        let outbox = &mut self.outbox;
        if outbox.count == 0 {
            (outbox.to, outbox.source, outbox.stride) = (to, source, datagram.len());
        }
        outbox.bytes.extend_from_slice(datagram);
        outbox.count += 1;
        if batching != Batching::Allowed {
            self.flush(counters);
        }
    }

    /// Sends the outgoing batch. A datagram that the kernel refuses counts as lost in the network.
    pub fn flush(&mut self, counters: &mut Counters) {
        let (udp, outbox) = (&self.plain.udp, &mut self.outbox);
        if outbox.count == 0 {
            return;
        }
        if outbox.count == 1 || outbox.send(udp, &outbox.bytes).is_err() {
            for datagram in outbox.bytes.chunks(outbox.stride) {
                count_failure(outbox.send(udp, datagram), outbox.to, counters);
            }
        }
        outbox.bytes.clear();
        outbox.count = 0;
    }
}

impl Inbox {
    #[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
    fn of(udp: &UdpSocket) -> Inbox {
        #[cfg(target_os = "linux")]
        if let Err(error) = setsockopt(udp, sockopt::UdpGroSegment, &true) {
            tracing::debug!("the socket reads one datagram at a time: {error}");
        }
        let (bytes, control) = (vec![0; INBOX_BYTES], nix::cmsg_space!(in6_pktinfo, i32));
        Inbox { bytes, control, unread: 0..0, stride: 0, from: ([0; 4], 0).into(), local: None }
    }

    fn read(&mut self, udp: &UdpSocket, flags: MsgFlags) -> Result<()> {
        let (mut parts, control) =
            ([IoSliceMut::new(&mut self.bytes)], Some(&mut self.control[..]));
        let got = recvmsg::<SockaddrStorage>(udp.as_raw_fd(), &mut parts, control, flags)?;
        let v4 = got.address.and_then(|from| Some(SocketAddr::from(*from.as_sockaddr_in()?)));
        let v6 = || got.address.and_then(|from| Some(SocketAddr::from(*from.as_sockaddr_in6()?)));
        self.from = v4.or_else(v6).ok_or(ErrorKind::Interrupted)?;
        (self.unread, self.stride, self.local) = (0..got.bytes, got.bytes, None);
        for message in got.cmsgs().into_iter().flatten() {
            match message {
                ControlMessageOwned::Ipv4PacketInfo(info) => {
                    self.local = Some(info.ipi_spec_dst.s_addr.to_ne_bytes().into());
                }
                ControlMessageOwned::Ipv6PacketInfo(info) => {
                    self.local = Some(info.ipi6_addr.s6_addr.into());
                }
                #[cfg(target_os = "linux")]
                ControlMessageOwned::UdpGroSegments(stride @ 1..) => self.stride = stride as usize,
                _ => {}
            }
        }
        Ok(())
    }
}

impl Outbox {
    /// Sends `bytes`, which is either the whole batch or one of its datagrams, in one system call.
    fn send(&self, udp: &UdpSocket, bytes: &[u8]) -> Result<usize> {
        let Some(source) = self.source else { return self.send_with(udp, bytes, None) };
        let sent = match source {
            IpAddr::V4(ip) => {
                let ipi_spec_dst = in_addr { s_addr: u32::from_ne_bytes(ip.octets()) };
                let info =
                    in_pktinfo { ipi_ifindex: 0, ipi_spec_dst, ipi_addr: in_addr { s_addr: 0 } };
                self.send_with(udp, bytes, Some(ControlMessage::Ipv4PacketInfo(&info)))
            }
            IpAddr::V6(ip) => {
                let info =
                    in6_pktinfo { ipi6_ifindex: 0, ipi6_addr: in6_addr { s6_addr: ip.octets() } };
                self.send_with(udp, bytes, Some(ControlMessage::Ipv6PacketInfo(&info)))
            }
        };
        // Behind a NAT, the node's configured address does not belong to this machine, and sending
        // from it fails. Then let the kernel choose the source address.
        sent.or_else(|_| self.send_with(udp, bytes, None))
    }

    fn send_with(
        &self,
        udp: &UdpSocket,
        bytes: &[u8],
        source: Option<ControlMessage<'_>>,
    ) -> Result<usize> {
        let stride = self.stride as u16;
        let cut = if bytes.len() > self.stride { cut_into(&stride) } else { None };
        let control = Vec::from_iter(source.into_iter().chain(cut));
        if control.is_empty() {
            return Ok(sendto(udp, bytes, SendFlags::DONTWAIT, &self.to)?);
        }
        let (parts, to) = ([IoSlice::new(bytes)], SockaddrStorage::from(self.to));
        Ok(sendmsg(udp.as_raw_fd(), &parts, &control, MsgFlags::MSG_DONTWAIT, Some(&to))?)
    }
}

/// Returns whether the kernel can split one buffer into datagrams (`UDP_SEGMENT`). An old kernel
/// would send the whole batch as one long datagram.
#[cfg(target_os = "linux")]
fn cuts_batches(udp: &UdpSocket) -> bool {
    nix::sys::socket::getsockopt(udp, sockopt::UdpGsoSegment).is_ok()
}

#[cfg(target_os = "linux")]
fn cut_into(stride: &u16) -> Option<ControlMessage<'_>> {
    Some(ControlMessage::UdpGsoSegments(stride))
}

#[cfg(not(target_os = "linux"))]
fn cuts_batches(_: &UdpSocket) -> bool {
    false
}

#[cfg(not(target_os = "linux"))]
fn cut_into(_: &u16) -> Option<ControlMessage<'_>> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::event::{PollFd, PollFlags, Timespec, poll};

    fn bind(address: &str) -> BatchSocket {
        let mut socket = BatchSocket::bind(address.parse().unwrap()).unwrap();
        socket.receive_batches();
        socket
    }

    /// Sends datagrams of these lengths, and checks that they arrive unchanged. Returns their sender,
    /// and whether any came in a batch.
    fn carry(
        mut sender: BatchSocket,
        receiver: &mut BatchSocket,
        source: Option<IpAddr>,
        lengths: &[usize],
    ) -> (SocketAddr, bool) {
        let (to, counters) = (receiver.plain.udp.local_addr().unwrap(), &mut Counters::default());
        let all = Vec::from_iter(lengths.iter().zip(0..).map(|(length, byte)| vec![byte; *length]));
        for datagram in &all {
            sender.queue(to, source, datagram, Batching::Allowed, counters);
        }
        sender.flush(counters);
        assert_eq!(counters.get("send-failed"), 0);
        let (mut last, mut has_batches) = (to, false);
        for datagram in &all {
            if !receiver.has_unread() {
                let socket = PollFd::new(&receiver.plain.udp, PollFlags::IN);
                poll(&mut [socket], Some(&Timespec { tv_sec: 20, tv_nsec: 0 })).unwrap();
            }
            let Ok(Received::From(from, length)) = receiver.receive() else {
                panic!("one is lost")
            };
            assert_eq!(&receiver.plain.buffer[..length], datagram);
            (last, has_batches) = (from, has_batches || receiver.has_unread());
        }
        (last, has_batches)
    }

    #[test]
    fn datagrams_keep_their_bounds_in_batches() {
        let mut lengths = vec![20, 1200, 1200, 700, 700, 1, 1200];
        lengths.extend([MAX_SEALED_BYTES; MAX_DATAGRAMS + 1]);
        let has_ipv6 = std::net::UdpSocket::bind("[::1]:0").is_ok();
        for address in ["127.0.0.1:0", if has_ipv6 { "[::1]:0" } else { "127.0.0.1:0" }] {
            let sender = bind(address);
            let can_batch = sender.max_datagrams > 1;
            assert_eq!(carry(sender, &mut bind(address), None, &lengths).1, can_batch);
        }
    }

    #[test]
    fn a_datagram_that_may_not_join_a_batch_leaves_alone() {
        let (mut sender, receiver) = (bind("127.0.0.1:0"), bind("127.0.0.1:0"));
        let (to, counters) = (receiver.plain.udp.local_addr().unwrap(), &mut Counters::default());
        for alone in [Batching::Never, Batching::Paused] {
            sender.queue(to, None, &[0; 20], Batching::Allowed, counters);
            sender.queue(to, None, &[1; 10], alone, counters);
            assert_eq!((sender.outbox.count, sender.outbox.stride), (0, 10));
        }
        assert_eq!(counters.get("pieces-unbatched"), u64::from(sender.max_datagrams > 1));
    }

    #[test]
    fn a_socket_reads_batches_once_large_frames_have_arrived() {
        let mut receiver = BatchSocket::bind(([127, 0, 0, 1], 0).into()).unwrap();
        let can_batch = receiver.max_datagrams > 1;
        let are_batches = [20, MAX_DATAGRAM_BYTES, 20].map(|length| {
            carry(bind("127.0.0.1:0"), &mut receiver, None, &[length; MAX_DATAGRAMS]).1
        });
        assert_eq!(are_batches, [false, false, can_batch]);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_refused_batch_leaves_datagram_by_datagram() {
        // No kernel accepts 200 datagrams in one call, so the batch is refused and the socket must
        // send the datagrams one by one.
        let sender = BatchSocket { max_datagrams: 200, ..bind("127.0.0.1:0") };
        assert!(!carry(sender, &mut bind("127.0.0.1:0"), None, &[20; 200]).1);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_batch_has_the_chosen_source_if_the_machine_has_that_address() {
        for (source, seen) in [([127, 0, 0, 2], [127, 0, 0, 2]), ([192, 0, 2, 1], [127, 0, 0, 1])] {
            let (sender, mut receiver) = (bind("0.0.0.0:0"), bind("127.0.0.1:0"));
            let (from, _) = carry(sender, &mut receiver, Some(source.into()), &[1200; 3]);
            assert_eq!(from.ip(), IpAddr::from(seen));
        }
    }
}
