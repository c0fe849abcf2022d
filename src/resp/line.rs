//! A connection with a deadline. A timeout for each read would let a client that sends a byte now and then stay for ever.

use socket2::{SockRef, TcpKeepalive};
use std::cell::Cell;
use std::io::{ErrorKind, Read, Result, Write};
use std::net::TcpStream;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// After this silence the kernel asks whether the client's machine is still there.
const KEEPALIVE: Duration = Duration::from_secs(300);

pub(crate) trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// Shared, because TLS hides the line from the code that knows the deadline.
pub(crate) type Deadline = Rc<Cell<Option<Instant>>>;

pub(crate) struct Line(TcpStream, Deadline);

impl Line {
    pub(crate) fn new(socket: TcpStream, deadline: Deadline) -> Result<Line> {
        socket.set_nodelay(true)?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        Ok(Line(socket, deadline))
    }

    fn left(&self) -> Result<Option<Duration>> {
        match self.1.get().map(|deadline| deadline.saturating_duration_since(Instant::now())) {
            Some(Duration::ZERO) => Err(ErrorKind::TimedOut.into()),
            left => Ok(left),
        }
    }
}

impl Read for Line {
    fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        self.0.set_read_timeout(self.left()?)?;
        self.0.read(into)
    }
}

impl Write for Line {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        self.0.set_write_timeout(self.left()?)?;
        self.0.write(bytes)
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}
