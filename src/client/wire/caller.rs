//! The sockets of a client: sends requests to nodes, and waits for the answers.

use super::batches::{BatchSocket, MIN_WAIT};
use super::socket::Received;
use crate::system;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::{Command, LayoutHash, View};
use dynamo_protocol::message::{Answer, Request};
use dynamo_transport::alias::PingFor;
use dynamo_transport::codec::{Frame, Refused};
use dynamo_transport::encryption::{Encryption, Secrets};
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use dynamo_transport::notice::Notice;
use dynamo_transport::status::{Digests, Status};
use dynamo_transport::uploads::PutBody;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use smallvec::SmallVec;
use std::collections::VecDeque;
use std::io::{Error, Result};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

/// How long to wait for the answer to a ping.
pub const PING_TIMEOUT: Duration = Duration::from_millis(500);

/// The maximum number of datagrams that `receive` still reads after its deadline if they yield no
/// frame. The awaited answer may be in the socket behind other datagrams, such as probes.
const MAX_READ_LATE: usize = 16;

/// The maximum number of stored notices; the oldest are dropped. The limit is needed because only a
/// [`Client`](crate::Client) consumes notices, and other users of a `Caller` never do.
const MAX_NOTICES: usize = 32;

#[derive(Debug)]
pub struct Caller {
    endpoint: Endpoint,
    /// The sockets with their local addresses. Empty only in a simulation.
    sockets: Vec<(IpAddr, BatchSocket)>,
    /// The address of the simulated socket; `None` outside a simulation.
    simulated: Option<SocketAddr>,
    /// Whether to open another socket when no existing socket can reach a node.
    can_open: bool,
    /// Whether the queued frames have just been sent. No answer can have arrived yet, so `receive`
    /// waits first and saves a read that would find nothing.
    has_just_sent: bool,
    started: Instant,
    /// Received frames that were not returned yet. One datagram can carry several.
    frames: VecDeque<(SocketAddr, Frame)>,
    /// The latest notices with their senders, newest first. A notice is information that a node
    /// sends unasked, such as its new alias. [`Caller::receive`] stores them here instead of
    /// returning them.
    pub(crate) notices: VecDeque<(SocketAddr, Notice)>,
}

impl Caller {
    /// Opens a socket that can reach `node`. If `node` has a loopback address, the socket is bound
    /// to loopback too, so that other machines cannot send to it. The caller opens further sockets
    /// later if it needs them, for example for an IPv6 node when the first node was IPv4.
    pub fn towards(node: SocketAddr) -> Result<Caller> {
        Ok(Caller { can_open: true, ..Caller::bind((local_for(node), 0).into())? })
    }

    /// Opens a socket that is bound to `address`. Port 0 selects any free port.
    pub fn bind(address: SocketAddr) -> Result<Caller> {
        let mut caller = Caller {
            endpoint: Endpoint::new(system::random(), QUEUE_BYTES),
            sockets: Vec::new(),
            simulated: system::simulated(|system| system.bind()),
            can_open: false,
            has_just_sent: false,
            started: system::now(),
            frames: VecDeque::new(),
            notices: VecDeque::new(),
        };
        if caller.simulated.is_none() {
            caller.open(address)?;
        }
        Ok(caller)
    }

    fn uptime(&self) -> Duration {
        system::now() - self.started
    }

    /// Opens a further socket, and returns its index.
    fn open(&mut self, address: SocketAddr) -> Result<usize> {
        self.sockets.push((address.ip(), BatchSocket::bind(address)?));
        Ok(self.sockets.len() - 1)
    }

    /// Returns the index of the socket that sends to `node`, and opens a socket if needed. The same
    /// socket is always used for the same node, because the node identifies a client by its
    /// address.
    fn socket_for(&mut self, node: SocketAddr) -> Result<usize> {
        let local = local_for(node);
        let reaches =
            |ip: IpAddr| ip == local || (ip.is_unspecified() && ip.is_ipv4() == local.is_ipv4());
        match self.sockets.iter().position(|(ip, _)| !self.can_open || reaches(*ip)) {
            Some(place) => Ok(place),
            None => self.open((local, 0).into()),
        }
    }

    /// Encrypts and authenticates all datagrams with `secrets`, if they are given.
    #[must_use]
    pub fn sealed(mut self, secrets: Option<&Secrets>) -> Caller {
        let encryption =
            |secrets: &Secrets| Encryption::new(secrets.clone(), rand::random(), rand::random());
        self.endpoint.encryption = secrets.map(encryption).map(Box::new);
        self
    }

    pub fn address(&self) -> Result<SocketAddr> {
        self.simulated.map_or_else(|| self.sockets[0].1.plain.udp.local_addr(), Ok)
    }

    /// Sends a request. Returns the answer and the layouts that the node uses, or `None` on
    /// timeout.
    pub fn ask(
        &mut self,
        node: SocketAddr,
        request: Request,
        timeout: Duration,
    ) -> Result<Option<(Answer, View)>> {
        let asked = request.id;
        self.send(node, &Frame::Request(request))?;
        self.wait(node, timeout, |frame| match frame {
            Frame::Reply { id, view, answer } if id == asked => Some((answer, view)),
            _ => None,
        })
    }

    /// Pings a node. Returns its id and its clock in milliseconds since 1970, or `None` if it does
    /// not answer in time.
    pub fn ping(&mut self, node: SocketAddr, timeout: Duration) -> Result<Option<(NodeId, u64)>> {
        self.ping_for(PingFor::Id, node, timeout)
    }

    /// Like [`Caller::ping`], but `wanted` selects whether the node answers with its permanent id
    /// or with its alias (the id under which it currently accepts puts).
    pub(crate) fn ping_for(
        &mut self,
        wanted: PingFor,
        node: SocketAddr,
        timeout: Duration,
    ) -> Result<Option<(NodeId, u64)>> {
        let asked = wanted.nonce(system::random());
        self.send(node, &Frame::Ping { nonce: asked })?;
        self.wait(node, timeout, |frame| match frame {
            Frame::Pong { nonce, node, clock_ms } if nonce == asked => Some((node, clock_ms)),
            _ => None,
        })
    }

    pub fn examine(
        &mut self,
        node: SocketAddr,
        digests: Digests,
        timeout: Duration,
    ) -> Result<Option<Status>> {
        let asked: u64 = system::random();
        self.send(node, &Frame::Examine { nonce: asked, digests })?;
        self.wait(node, timeout, |frame| match frame {
            Frame::Examined { nonce, status } if nonce == asked => Some(*status),
            _ => None,
        })
    }

    /// Sends an operator's command, and repeats it until the node answers. Returns the node's
    /// answer, or `None` on timeout. Repeating is safe, because the command carries a nonce and the
    /// node ignores duplicates.
    pub fn command(
        &mut self,
        node: SocketAddr,
        command: &Command,
        timeout: Duration,
    ) -> Result<Option<std::result::Result<(), String>>> {
        let asked: u64 = system::random();
        let deadline = system::now() + timeout;
        while system::now() < deadline {
            self.send(node, &Frame::Command { nonce: asked, command: Box::new(command.clone()) })?;
            let told = self.wait(node, timeout.min(PING_TIMEOUT), |frame| match frame {
                Frame::Obeyed { nonce, result } if nonce == asked => Some(result),
                _ => None,
            })?;
            if told.is_some() {
                return Ok(told);
            }
        }
        Ok(None)
    }

    /// Sends a frame without waiting. A large frame is sent completely only if the caller then
    /// keeps calling [`Caller::receive`].
    pub fn send(&mut self, node: SocketAddr, frame: &Frame) -> Result<()> {
        self.queue(node, frame)?;
        self.send_queued();
        Ok(())
    }

    /// Sends the queued frames without waiting.
    pub(crate) fn send_queued(&mut self) {
        self.flush();
        self.has_just_sent = true;
    }

    /// Queues a frame. The queued frames are sent together when [`Caller::receive`] next has to
    /// wait. One `Caller` can thus send the requests of many sessions at the same time.
    pub fn queue(&mut self, node: SocketAddr, frame: &Frame) -> Result<()> {
        self.has_just_sent = false;
        queued(self.endpoint.queue(node, frame, self.uptime()))
    }

    /// Like [`Caller::queue`], for a put that is already encoded.
    pub(crate) fn queue_put(
        &mut self,
        node: SocketAddr,
        id: RequestId,
        body: &PutBody,
    ) -> Result<()> {
        self.has_just_sent = false;
        let now = self.uptime();
        queued(self.endpoint.queue_put(node, id, body, now))
    }

    /// Addresses all puts that are queued for `address` from now on to the alias `node`. A node
    /// with another alias does not apply them.
    pub(crate) fn address_puts(&mut self, address: SocketAddr, node: NodeId) {
        self.endpoint.address_puts(address, node);
    }

    /// Binds this caller to `cluster`, so that it talks only to that cluster's nodes. With `None`,
    /// it binds to the first cluster that answers.
    pub(crate) fn keep_to(&mut self, cluster: Option<LayoutHash>) {
        self.endpoint.bind(cluster);
    }

    pub(crate) fn cluster(&self) -> Option<LayoutHash> {
        self.endpoint.cluster()
    }

    pub(crate) fn is_foreign(&self, node: SocketAddr) -> bool {
        self.endpoint.is_foreign(node)
    }

    pub(crate) fn has_transfer_with(&self, node: SocketAddr) -> bool {
        self.endpoint.has_transfer_with(node)
    }

    /// Waits until `node` sends a frame that the callback `wanted` accepts.
    fn wait<T>(
        &mut self,
        node: SocketAddr,
        timeout: Duration,
        wanted: impl Fn(Frame) -> Option<T>,
    ) -> Result<Option<T>> {
        let is_open =
            |it: &Caller| it.endpoint.encryption.as_ref().is_none_or(|it| it.has_channel(node));
        let (mut deadline, mut was_open) = (system::now() + timeout, is_open(self));
        loop {
            match self.receive(deadline)? {
                Some((from, frame)) => {
                    if let Some(found) = wanted(frame).filter(|_| from == node) {
                        return Ok(Some(found));
                    }
                }
                // The encryption handshake used up part of the timeout, so extend the deadline one
                // time.
                None if !was_open && is_open(self) => {
                    (deadline, was_open) = (deadline + timeout, true)
                }
                None => return Ok(None),
            }
        }
    }

    /// Returns the next frame with its sender, or `None` if none arrives before `deadline`. Ignores
    /// everything that is not a valid frame.
    pub fn receive(&mut self, deadline: Instant) -> Result<Option<(SocketAddr, Frame)>> {
        let mut read_late = 0;
        loop {
            if let Some(found) = self.frames.pop_front() {
                return Ok(Some(found));
            }
            let mut wait = None;
            if std::mem::take(&mut self.has_just_sent) {
                wait = self.time_to_block(deadline);
                if wait.is_none() {
                    self.sleep(deadline)?;
                }
            }
            let received = self.read(wait)?;
            if let Received::From(..) = received {
                // Acknowledge the frame before returning it. The program may exit right after it
                // has the frame, and the sender would then never get the acknowledgement.
                if !self.frames.is_empty() && self.endpoint.owes_acknowledgements() {
                    self.flush();
                }
                if !self.frames.is_empty() || system::now() < deadline {
                    continue;
                }
                read_late += 1;
                if read_late < MAX_READ_LATE {
                    continue;
                }
            } else if wait.is_some() {
                // The blocking read returned nothing. Read once more before checking the deadline:
                // this process may have been paused, and the answer may have arrived meanwhile.
                continue;
            }
            self.flush();
            if system::now() >= deadline {
                return Ok(None);
            }
            if matches!(received, Received::Drained) {
                self.sleep(deadline)?;
            }
        }
    }

    /// Returns how long a read may block. Returns `None` if `poll` is needed instead: there are
    /// several sockets, the endpoint has a timer running, or `deadline` is too close.
    fn time_to_block(&self, deadline: Instant) -> Option<Duration> {
        let left = deadline.saturating_duration_since(system::now());
        let is_idle = self.sockets.len() == 1 && self.endpoint.next_deadline().is_none();
        (is_idle && left >= MIN_WAIT).then_some(left)
    }

    /// Blocks until a socket has a datagram, a timer of the endpoint is due, or `deadline` passes.
    fn sleep(&self, deadline: Instant) -> Result<()> {
        let work = self.endpoint.next_deadline().map_or(deadline, |next| self.started + next);
        if let Some(socket) = self.simulated {
            system::simulated(|system| system.sleep(socket, work.min(deadline)));
            return Ok(());
        }
        if self.sockets.iter().any(|(_, socket)| socket.has_unread()) {
            return Ok(());
        }
        let left = work.min(deadline).saturating_duration_since(system::now());
        let sockets = self.sockets.iter().map(|(_, it)| PollFd::new(&it.plain.udp, PollFlags::IN));
        match poll(&mut SmallVec::<[_; 2]>::from_iter(sockets), left.try_into().ok().as_ref()) {
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads one datagram from the first socket that has one, and adds the frames that it completes
    /// to `frames` or `notices`. If `wait` is set, the read may block for up to that time.
    fn read(&mut self, wait: Option<Duration>) -> Result<Received> {
        let Caller { endpoint, sockets, simulated, started, frames, notices, .. } = self;
        let mut unpack = |from, datagram: &[u8]| {
            for frame in endpoint.receive(from, datagram, system::now() - *started) {
                match Notice::of(&frame) {
                    Some(notice) => notices.push_front((from, notice)),
                    None => frames.push_back((from, frame)),
                }
            }
            notices.truncate(MAX_NOTICES);
            Received::From(from, datagram.len())
        };
        if let Some(socket) = *simulated {
            let arrived = system::simulated(|system| system.receive(socket)).flatten();
            return Ok(arrived.map_or(Received::Drained, |(from, bytes)| unpack(from, &bytes)));
        }
        for (_, socket) in sockets {
            let received = match wait {
                Some(time) => socket.receive_within(time),
                None => socket.receive(),
            };
            match received? {
                Received::Drained => {}
                Received::Nothing => return Ok(Received::Nothing),
                Received::From(from, length) => {
                    return Ok(unpack(from, &socket.plain.buffer[..length]));
                }
            }
        }
        Ok(Received::Drained)
    }

    /// Sends the queued datagrams. If the kernel refuses a datagram, it counts as lost in the
    /// network, and the client later tries another node.
    fn flush(&mut self) {
        let now = self.uptime();
        self.endpoint.release(now);
        while let Some(datagram) = self.endpoint.next(now) {
            if let Some(socket) = self.simulated {
                system::simulated(|system| system.send(socket, datagram));
                continue;
            }
            let Ok(index) = self.socket_for(datagram.to) else {
                self.endpoint.counters.count("send-failed");
                continue;
            };
            let (_, socket) = &mut self.sockets[index];
            let batching = self.endpoint.batching;
            socket.queue(datagram.to, None, &datagram.bytes, batching, &mut self.endpoint.counters);
        }
        for (_, socket) in &mut self.sockets {
            socket.flush(&mut self.endpoint.counters);
        }
    }
}

fn queued(refusal: Option<Refused>) -> Result<()> {
    match refusal {
        None => Ok(()),
        Some(Refused::QueueFull) => Err(Error::other("earlier requests still wait to be sent")),
        Some(_) => Err(Error::other("the request is too large")),
    }
}

/// The local address of a socket that reaches `node`.
fn local_for(node: SocketAddr) -> IpAddr {
    match node {
        SocketAddr::V4(v4) if v4.ip().is_loopback() => Ipv4Addr::LOCALHOST.into(),
        SocketAddr::V6(v6) if v6.ip().is_loopback() => Ipv6Addr::LOCALHOST.into(),
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_cannot_be_sent_to_does_not_answer() {
        // The kernel refuses to send to port 0.
        let nobody: SocketAddr = (Ipv4Addr::LOCALHOST, 0).into();
        let mut caller = Caller::towards(nobody).unwrap();
        assert_eq!(caller.ping(nobody, Duration::from_millis(1)).unwrap(), None);
        assert_eq!(caller.endpoint.counters.get("send-failed"), 1);
    }

    #[test]
    fn a_blocking_read_ends_and_leaves_later_reads_nonblocking() {
        let silent = Caller::bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let mut caller = Caller::towards(silent.address().unwrap()).unwrap();
        assert_eq!(caller.ping(silent.address().unwrap(), 5 * MIN_WAIT).unwrap(), None);
        caller.send(caller.address().unwrap(), &Frame::Ping { nonce: 1 }).unwrap();
        assert!(caller.receive(system::now() + Duration::from_secs(3600)).unwrap().is_some());
        assert!(caller.receive(system::now()).unwrap().is_none());
    }

    #[test]
    fn a_frame_that_is_queued_after_a_sent_one_leaves_before_the_wait() {
        let nobody: SocketAddr = (Ipv4Addr::LOCALHOST, 0).into();
        let mut caller = Caller::towards(nobody).unwrap();
        caller.send(nobody, &Frame::Ping { nonce: 1 }).unwrap();
        caller.queue(caller.address().unwrap(), &Frame::Ping { nonce: 2 }).unwrap();
        let received = caller.receive(system::now() + Duration::from_secs(20)).unwrap();
        assert!(matches!(received, Some((_, Frame::Ping { nonce: 2 }))));
    }
}
