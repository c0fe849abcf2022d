//! A client's TCP connection with an overall deadline. A timeout per read would not be enough: a
//! client that sends one byte now and then could stay for ever.
//!
//! **The end of a connection.** A client that gives up closes its connection. A client such as
//! `nc -N` closes only its sending half, and still waits for the replies. Both send a TCP FIN.
//! If the gateway sees the FIN before the client has waited [`SLOW`], the client has not given up.
//! Otherwise the gateway sends one byte of TCP urgent data, which is not part of the stream that the
//! client reads. A fully closed socket answers with a reset, and only a reset counts as giving up.

use crate::pauses::Pauses;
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

/// How long the gateway waits for a reset after its probe. It must exceed the round-trip time.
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
pub(crate) enum Peer {
    Open,
    /// The client closed its sending half. It may still read replies.
    HalfClosed,
    GaveUp,
}

/// A shared handle to a client's TCP connection. The TLS stream owns one clone, so the code that
/// sets deadlines needs another.
#[derive(Clone)]
pub(crate) struct Line(Rc<Shared>);

struct Shared {
    socket: TcpStream,
    deadline: Cell<Option<Instant>>,
    is_logged_in: Cell<bool>,
    peer: Cell<Peer>,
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

    /// Sets the deadline for further reads and writes. Does nothing before the client has logged
    /// in.
    pub(crate) fn allow(&self, deadline: Option<Instant>) {
        if self.0.is_logged_in.get() {
            self.0.deadline.set(deadline);
        }
    }

    /// Records that the client starts to wait for a reply.
    pub(crate) fn begin_wait(&self) {
        self.0.waits_since.set(Instant::now());
    }

    /// Call this when a reply is ready. If the reply was slow, checks whether the client has given
    /// up and closed the connection. The check cannot wait until the next command. By then the wait
    /// time is reset, so the close would look like that of a client that has only stopped sending
    /// and still reads replies.
    pub(crate) fn end_wait(&self) {
        if self.is_slow() {
            self.peer();
        }
    }

    fn is_slow(&self) -> bool {
        self.0.waits_since.get().elapsed() >= SLOW
    }

    /// Checks whether the client has closed the connection, and returns the state of its end.
    pub(crate) fn peer(&self) -> Peer {
        self.read_ahead().map_or(Peer::GaveUp, |()| self.0.peer.get())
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
                Ok(0) => peer.set(probe(socket)),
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

/// Finds out whether a client that has stopped sending still reads. Call it at most once for a
/// connection: a second urgent byte would move the first one into the client's stream.
fn probe(socket: &TcpStream) -> Peer {
    // A full send buffer needs no probe, because a socket that closes with unread data resets.
    let sent = SockRef::from(socket).send_out_of_band(b"\n");
    if sent.is_err_and(|error| error.kind() != ErrorKind::WouldBlock) {
        return Peer::GaveUp;
    }
    let deadline = Instant::now() + RESET_WITHIN;
    while let Ok(None) = socket.take_error() {
        if Instant::now() >= deadline {
            return Peer::HalfClosed;
        }
        std::thread::sleep(RESET_WITHIN / 50);
    }
    Peer::GaveUp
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
                // The write blocks because the client has not read its earlier replies. So the
                // client is not waiting for the gateway: restart the measurement of its waiting
                // time.
                self.begin_wait();
                self.read_ahead()?;
            }
        }
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}
