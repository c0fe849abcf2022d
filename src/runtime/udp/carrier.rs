//! Injects latency. A thread delays the datagrams to other members, and sends each when it is due.
//!
//! The event loop cannot do this itself: `epoll` wakes up at whole milliseconds only. This thread
//! waits on a channel, which wakes it within tens of microseconds. Datagrams that are still held
//! when the node stops are lost.

use super::faults::Held;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Instant;

#[derive(Debug)]
pub(super) struct Carrier(Sender<(Instant, SocketAddr, Vec<u8>)>);

impl Carrier {
    /// Starts a thread that sends from `socket`. The thread ends when the `Carrier` is dropped.
    pub(super) fn new(socket: UdpSocket) -> Carrier {
        let (carrier, inbox) = mpsc::channel();
        std::thread::spawn(move || carry(&inbox, &socket));
        Carrier(carrier)
    }

    pub(super) fn take(&self, due: Instant, to: SocketAddr, datagram: Vec<u8>) {
        // Ignore the result: sending fails only after the thread has exited, and the thread runs
        // until the `Carrier` is dropped.
        let _ = self.0.send((due, to, datagram));
    }
}

/// Tells the kernel to wake the calling thread without its usual delay of up to 50 µs. Does nothing
/// where `/proc/thread-self` does not exist.
pub fn be_punctual() {
    if let Ok(me) = std::fs::read_link("/proc/thread-self")
        && let Some(thread) = me.file_name()
    {
        let _ = std::fs::write(Path::new("/proc").join(thread).join("timerslack_ns"), "1");
    }
}

fn carry(inbox: &Receiver<(Instant, SocketAddr, Vec<u8>)>, socket: &UdpSocket) {
    be_punctual();
    let mut held = Held::default();
    let send = |(to, datagram): (SocketAddr, Vec<u8>)| {
        if let Err(error) = socket.send_to(&datagram, to) {
            tracing::debug!(%to, "a datagram is lost: {error}");
        }
    };
    loop {
        let news = match held.next_due() {
            None => inbox.recv().map_err(RecvTimeoutError::from),
            Some(due) => inbox.recv_timeout(due.saturating_duration_since(Instant::now())),
        };
        match news {
            Ok((_, to, datagram)) if held.is_full() => send((to, datagram)),
            Ok((due, to, datagram)) => held.hold(due, to, datagram),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let now = Instant::now();
        while let Some(datagram) = held.pop_due(now) {
            send(datagram);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::time::Duration;

    #[test]
    fn every_datagram_arrives_and_none_early() {
        // The kernel buffers this many datagrams, so none is lost however slowly this test reads.
        const COUNT: u8 = 100;
        let [from, to] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        to.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let carrier = Carrier::new(from);
        let mut due_times = BTreeMap::new();
        for number in 0..COUNT {
            let due = Instant::now() + Duration::from_millis(10 * u64::from(number % 10));
            carrier.take(due, to.local_addr().unwrap(), [number].into());
            due_times.insert(number, due);
        }
        while !due_times.is_empty() {
            let mut number = [0];
            assert_eq!(to.recv(&mut number).unwrap(), 1);
            let due = due_times.remove(&number[0]).expect("each datagram arrives once");
            assert!(Instant::now() >= due, "datagram {} has arrived early", number[0]);
        }
    }
}
