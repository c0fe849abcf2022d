//! A connection with a deadline. A timeout for each read would let a client that sends a byte now
//! and then stay for ever.
//!
//! **The end of a connection.** A client that gives up closes its connection. A client such as
//! `nc -N` closes only its sending half, and waits for the replies. TCP shows both alike, but they
//! differ in time: the first client has waited for a reply, and the second closes right after its
//! last command. So the end counts as giving up unless the gateway sees it before a reply is
//! [`SLOW`]. A closed socket also answers the next reply with a reset, which always counts.

use crate::pauses::Pauses;
use crate::writes::SLOW;
use socket2::{SockRef, TcpKeepalive};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Result, Write};
use std::net::TcpStream;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// After this silence the kernel asks whether the client's machine is still there.
const KEEPALIVE: Duration = Duration::from_secs(300);

pub(crate) trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// How long a reply may block before the client's further commands are taken.
const BLOCKED: Duration = Duration::from_millis(5);

/// Bytes of commands that are taken ahead, mostly while a reply waits. Many clients send a whole
/// pipeline before they read, and both ends would wait for each other.
const MAX_BACKLOG: usize = 64 << 20;

/// The state of the client's end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    Open,
    /// The client has closed without waiting for a reply. It may still read.
    HalfClosed,
    GaveUp,
}

/// Clones are the same connection: TLS hides one of them from the code that sets deadlines.
#[derive(Clone)]
pub(crate) struct Line(Rc<Shared>);

struct Shared {
    socket: TcpStream,
    deadline: Cell<Option<Instant>>,
    is_logged_in: Cell<bool>,
    peer: Cell<Peer>,
    /// Since when the client waits for its next reply.
    waits_since: Cell<Instant>,
    pauses: Pauses,
    backlog: RefCell<VecDeque<u8>>,
}

impl Line {
    /// A client that is not logged in has this one `deadline` for everything.
    pub(crate) fn new(
        socket: TcpStream,
        deadline: Option<Instant>,
        pauses: Pauses,
    ) -> Result<Line> {
        socket.set_nodelay(true)?;
        socket.set_write_timeout(Some(BLOCKED))?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        let (is_logged_in, backlog) = Default::default();
        Ok(Line(Rc::new(Shared {
            socket,
            deadline: deadline.into(),
            is_logged_in,
            peer: Peer::Open.into(),
            waits_since: Instant::now().into(),
            pauses,
            backlog,
        })))
    }

    pub(crate) fn set_logged_in(&self, is_logged_in: bool) {
        self.0.is_logged_in.set(is_logged_in);
    }

    /// Sets the deadline of a client that is logged in.
    pub(crate) fn allow(&self, deadline: Option<Instant>) {
        if self.0.is_logged_in.get() {
            self.0.deadline.set(deadline);
        }
    }

    /// The client begins to wait for a reply.
    pub(crate) fn begin_wait(&self) {
        self.0.waits_since.set(Instant::now());
    }

    /// The reply is ready. If it is slow, looks for the end now: during the next command it would
    /// seem early.
    pub(crate) fn end_wait(&self) {
        if self.is_slow() {
            self.peer();
        }
    }

    fn is_slow(&self) -> bool {
        self.0.waits_since.get().elapsed() >= SLOW
    }

    /// Looks whether the connection has ended.
    pub(crate) fn peer(&self) -> Peer {
        self.read_ahead().map_or(Peer::GaveUp, |()| self.0.peer.get())
    }

    /// Takes what has arrived into the backlog. The end of the connection shows only behind all
    /// commands.
    fn read_ahead(&self) -> Result<()> {
        let Shared { socket, backlog, peer, pauses, .. } = &*self.0;
        let (mut backlog, mut buffer) = (backlog.borrow_mut(), [0; 8192]);
        socket.set_nonblocking(true)?;
        while peer.get() == Peer::Open && backlog.len() + buffer.len() <= MAX_BACKLOG {
            match (&*socket).read(&mut buffer) {
                Ok(length @ 1..) => backlog.extend(&buffer[..length]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Ok(0) if !self.is_slow() && !pauses.is_recent() => peer.set(Peer::HalfClosed),
                Ok(0) | Err(_) => peer.set(Peer::GaveUp),
            }
        }
        socket.set_nonblocking(false)?;
        // A reset shows even if the backlog is full.
        if socket.take_error()?.is_some() {
            peer.set(Peer::GaveUp);
        }
        Ok(())
    }

    fn left(&self) -> Result<Option<Duration>> {
        match self.0.deadline.get().map(|it| it.saturating_duration_since(Instant::now())) {
            Some(Duration::ZERO) => Err(ErrorKind::TimedOut.into()),
            left => Ok(left),
        }
    }
}

impl Read for Line {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        let mut backlog = self.0.backlog.borrow_mut();
        if !backlog.is_empty() {
            return backlog.read(into);
        }
        backlog.shrink_to_fit();
        self.0.socket.set_read_timeout(self.left()?)?;
        (&self.0.socket).read(into)
    }
}

impl Write for Line {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        loop {
            self.left()?;
            match (&self.0.socket).write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => return written,
            }
            if self.0.is_logged_in.get() {
                // The client has replies to read, so it has not waited.
                self.begin_wait();
                self.read_ahead()?;
            }
        }
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}
