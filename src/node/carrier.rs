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
    use dynamo_latency::{Delay, Draws, stream};
    use std::time::Duration;

    /// Sends `count` datagrams at intervals of `gap`, and returns how late each arrived.
    fn lateness(count: u64, gap: Duration) -> Vec<Duration> {
        let [from, to] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        let address = to.local_addr().unwrap();
        let carrier = Carrier::new(from);
        let sender = std::thread::spawn(move || {
            let (mut draws, mut random) =
                (Draws::new(Delay::Exponential { rate: 1.0 }), stream(0, 0));
            let due = |number: u64| {
                let latency = Duration::from_secs_f64(draws.next(&mut random) / 1000.0);
                let due = Instant::now() + latency;
                carrier.take(due, address, number.to_le_bytes().into());
                std::thread::sleep(gap);
                due
            };
            let dues: Vec<Instant> = (0..count).map(due).collect();
            // Keep the sending thread alive until it has sent the last datagram.
            std::thread::sleep(Duration::from_millis(100));
            dues
        });
        to.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let mut buffer = [0; 8];
        let mut come = || {
            assert_eq!(to.recv(&mut buffer).unwrap(), buffer.len());
            (u64::from_le_bytes(buffer), Instant::now())
        };
        let mut all: Vec<(u64, Instant)> = (0..count).map(|_| come()).collect();
        all.sort();
        let dues = sender.join().unwrap().into_iter();
        let late = |(due, (_, at)): (Instant, &(u64, Instant))| {
            at.checked_duration_since(due).expect("never before its time")
        };
        dues.zip(&all).map(late).collect()
    }

    #[test]
    fn every_datagram_arrives_and_none_early() {
        // The kernel buffers 100 datagrams, so none is lost however slowly this test reads.
        assert_eq!(lateness(100, Duration::ZERO).len(), 100);
    }

    /// Measures how long after their due time the delayed datagrams arrive. Run it with
    /// `cargo test --release -p dynamo-node -- --ignored --nocapture how_late`.
    #[test]
    #[ignore = "it measures, and asserts nothing"]
    fn how_late_datagrams_arrive() {
        let mut late = lateness(10_000, Duration::from_millis(1));
        late.sort();
        let mean = late.iter().sum::<Duration>() / late.len() as u32;
        println!("ms late: mean {:.4}", mean.as_secs_f64() * 1000.0);
        for q in [0.01, 0.5, 0.9, 0.99, 0.999] {
            let at = (late.len() as f64 * q) as usize;
            println!("  {q}: {:.4}", late[at].as_secs_f64() * 1000.0);
        }
    }
}
