//! A client's TCP connection with an overall deadline. A timeout per read would not be enough: a
//! client that sends one byte now and then could stay for ever.
//!
//! **Detecting that a client has given up.** A client that gives up closes its connection. A client
//! such as `nc -N` closes only its sending half, and still waits for the replies. Both send a TCP
//! FIN. If the gateway sees the FIN before the client has waited [`SLOW`], it assumes that the
//! client has not given up. Otherwise the gateway can tell the two cases apart only by sending
//! data, because a fully closed socket answers data with a TCP reset. So before its next put, the
//! gateway sends a *probe*: the first byte of the reply that the client waits for. If the put then
//! fails, an error reply no longer fits that byte, and the gateway can only close the connection.

use crate::pauses::Pauses;
use crate::wire::{Outcome, first_byte};
use crate::writes::SLOW;
use socket2::{SockRef, TcpKeepalive};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Result, Write};
use std::net::TcpStream;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// After this much idle time, the kernel starts to send TCP keepalive probes.
const KEEPALIVE: Duration = Duration::from_secs(300);

/// How long the gateway waits for a TCP reset after it has sent data to a client that may have
/// closed its socket. This must exceed the round-trip time.
const RESET_WITHIN: Duration = Duration::from_millis(250);

pub(crate) trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// If writing a reply blocks for this long, the gateway starts to read and buffer the client's
/// further commands.
const BLOCKED: Duration = Duration::from_millis(5);

/// The limit on the buffer for commands that are read early, in bytes. Many clients send a whole
/// pipeline before they read any reply. If the gateway stopped reading while its reply is blocked,
/// both ends would wait for each other.
const MAX_BACKLOG: usize = 64 << 20;

/// The state of the client's end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Peer {
    Open,
    /// The client has sent a TCP FIN after a long wait. It may have given up, or may still read
    /// replies. The gateway has not yet sent any data to find out.
    Unknown,
    /// The gateway has sent data after the client's FIN. If the client has closed its whole socket,
    /// a TCP reset arrives before this time.
    Probed(Instant),
    /// The client closed its sending half. It may still read replies.
    HalfClosed,
    GaveUp,
}

/// How replies are encoded on the socket.
#[derive(Clone, Copy)]
pub(crate) enum Encoding {
    /// Unencrypted, in this version of the Redis protocol (2 or 3).
    Plain(usize),
    Tls,
}

/// The first byte of every TLS 1.3 record after the handshake. So on a TLS connection, every reply
/// begins with this byte.
const TLS_RECORD: u8 = 0x17;

/// A shared handle to a client's TCP connection. The TLS stream owns one clone, so the code that
/// sets deadlines needs another.
#[derive(Clone)]
pub(crate) struct Line(Rc<Shared>);

struct Shared {
    socket: TcpStream,
    deadline: Cell<Option<Instant>>,
    is_logged_in: Cell<bool>,
    peer: Cell<Peer>,
    encoding: Cell<Encoding>,
    /// If some replies are complete but not yet written, the first byte of the first one.
    ready: Cell<Option<u8>>,
    /// The first byte of the next reply, if it was already sent as a probe of the connection. The
    /// next write skips this byte.
    ahead: Cell<Option<u8>>,
    /// When the client began to wait for its next reply.
    waits_since: Cell<Instant>,
    pauses: Pauses,
    backlog: RefCell<VecDeque<u8>>,
}

impl Line {
    /// Wraps an accepted socket. Until the client has logged in, `deadline` applies to all its
    /// reads and writes, and is never extended.
    pub(crate) fn new(
        socket: TcpStream,
        deadline: Option<Instant>,
        pauses: Pauses,
    ) -> Result<Line> {
        socket.set_nodelay(true)?;
        socket.set_write_timeout(Some(BLOCKED))?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        let (is_logged_in, backlog, ready, ahead) = Default::default();
        Ok(Line(Rc::new(Shared {
            socket,
            deadline: deadline.into(),
            is_logged_in,
            peer: Peer::Open.into(),
            encoding: Encoding::Plain(2).into(),
            ready,
            ahead,
            waits_since: Instant::now().into(),
            pauses,
            backlog,
        })))
    }

    pub(crate) fn set_logged_in(&self, is_logged_in: bool) {
        self.0.is_logged_in.set(is_logged_in);
    }

    /// Sets the deadline for further reads and writes. Does nothing before the client has logged
    /// in.
    pub(crate) fn allow(&self, deadline: Option<Instant>) {
        if self.0.is_logged_in.get() {
            self.0.deadline.set(deadline);
        }
    }

    /// Records that the client starts to wait for a reply.
    pub(crate) fn begin_wait(&self, encoding: Encoding) {
        self.0.waits_since.set(Instant::now());
        self.0.encoding.set(encoding);
        self.0.ready.set(None);
    }

    /// Records that the reply `outcome` is complete, but will be written later, together with the
    /// replies to further commands. A probe of the connection must then send this reply's first
    /// byte.
    pub(crate) fn hold_back(&self, outcome: &Outcome) {
        self.0.ready.set(Some(self.next_byte(outcome)));
    }

    fn next_byte(&self, expected: &Outcome) -> u8 {
        self.0.ready.get().unwrap_or(match self.0.encoding.get() {
            Encoding::Plain(version) => first_byte(expected, version),
            Encoding::Tls => TLS_RECORD,
        })
    }

    /// Call this when a reply is ready. If the reply was slow, checks whether the client has given
    /// up and closed the connection. The check cannot wait until the next command. By then the wait
    /// time is reset, so the close would look like that of a client that has only stopped sending
    /// and still reads replies.
    pub(crate) fn end_wait(&self) {
        if self.is_slow() {
            self.poll();
        }
    }

    fn is_slow(&self) -> bool {
        self.0.waits_since.get().elapsed() >= SLOW
    }

    /// Checks without blocking whether the client has closed the connection, and updates `peer`.
    pub(crate) fn poll(&self) {
        if self.read_ahead().is_err() {
            self.0.peer.set(Peer::GaveUp);
        }
    }

    /// Whether the client can still send commands.
    pub(crate) fn is_open(&self) -> bool {
        self.poll();
        self.0.peer.get() == Peer::Open
    }

    /// Whether the client has given up and closed the whole connection. If that is unclear, probes
    /// the connection: sends the first byte of the next reply early, and waits for a TCP reset.
    /// `expected` is the reply that the first unfinished command will have if it succeeds.
    pub(crate) fn has_given_up(&self, expected: &Outcome) -> bool {
        let Shared { socket, peer, ahead, .. } = &*self.0;
        if !self.is_open() && peer.get() == Peer::Unknown {
            let byte = self.next_byte(expected);
            match (&*socket).write_all(&[byte]) {
                Ok(()) => ahead.set(Some(byte)),
                // The send buffer is full, so the client has unread data and no probe is needed. A
                // socket that is closed with unread data sends a TCP reset by itself.
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(_) => peer.set(Peer::GaveUp),
            }
            self.has_sent();
        }
        while let Peer::Probed(deadline) = peer.get() {
            match socket.take_error() {
                Ok(None) if Instant::now() < deadline => std::thread::sleep(RESET_WITHIN / 50),
                Ok(None) => peer.set(Peer::HalfClosed),
                _ => peer.set(Peer::GaveUp),
            }
        }
        peer.get() == Peer::GaveUp
    }

    fn has_sent(&self) {
        if self.0.peer.get() == Peer::Unknown {
            self.0.peer.set(Peer::Probed(Instant::now() + RESET_WITHIN));
        }
    }

    /// Reads all available input into a buffer, without blocking. This is how the gateway detects a
    /// closed connection: it sees the end of input only after it has read all commands before it.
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
                Ok(0) => peer.set(Peer::Unknown),
                Err(_) => peer.set(Peer::GaveUp),
            }
        }
        socket.set_nonblocking(false)?;
        // Check for a TCP reset, which is visible even if the backlog is full.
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
        let Some(&first) = bytes.first() else { return Ok(0) };
        if let Some(ahead) = self.0.ahead.take() {
            return if ahead == first { Ok(1) } else { Err(ErrorKind::ConnectionAborted.into()) };
        }
        loop {
            self.left()?;
            match (&self.0.socket).write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => return written.inspect(|_| self.has_sent()),
            }
            if self.0.is_logged_in.get() {
                // The write blocks because the client has not read its earlier replies. So the
                // client is not waiting for the gateway: restart the measurement of its waiting
                // time.
                self.0.waits_since.set(Instant::now());
                self.read_ahead()?;
            }
        }
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}
