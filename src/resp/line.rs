//! A connection with a deadline. A timeout for each read would let a client that sends a byte now and then stay for ever.

use socket2::{SockRef, TcpKeepalive};
use std::cell::Cell;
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

/// Bytes of commands that are taken while a reply waits. Many clients send a whole pipeline before they read, and both
/// ends would wait for each other.
const MAX_BACKLOG: usize = 64 << 20;

/// Shared, because TLS hides the line from the code that knows them.
#[derive(Default)]
pub(crate) struct Terms {
    pub(crate) deadline: Cell<Option<Instant>>,
    pub(crate) is_logged_in: Cell<bool>,
}

pub(crate) struct Line {
    socket: TcpStream,
    terms: Rc<Terms>,
    backlog: VecDeque<u8>,
}

impl Line {
    pub(crate) fn new(socket: TcpStream, terms: Rc<Terms>) -> Result<Line> {
        socket.set_nodelay(true)?;
        socket.set_write_timeout(Some(BLOCKED))?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        Ok(Line { socket, terms, backlog: VecDeque::new() })
    }

    fn left(&self) -> Result<Option<Duration>> {
        match self.terms.deadline.get().map(|it| it.saturating_duration_since(Instant::now())) {
            Some(Duration::ZERO) => Err(ErrorKind::TimedOut.into()),
            left => Ok(left),
        }
    }
}

impl Read for Line {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        if !self.backlog.is_empty() {
            return self.backlog.read(into);
        }
        self.backlog.shrink_to_fit();
        self.socket.set_read_timeout(self.left()?)?;
        self.socket.read(into)
    }
}

impl Write for Line {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        loop {
            self.left()?;
            match self.socket.write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                written => return written,
            }
            if self.terms.is_logged_in.get() {
                let room = (MAX_BACKLOG - self.backlog.len()) as u64;
                self.socket.set_nonblocking(true)?;
                // It ends with `WouldBlock`. The next write meets any other error again.
                let _ = std::io::copy(&mut (&self.socket).take(room), &mut self.backlog);
                self.socket.set_nonblocking(false)?;
            }
        }
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}
