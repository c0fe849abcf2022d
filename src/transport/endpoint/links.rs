//! The node's measurements of its links, and the pacing of its traffic.

use super::Endpoint;
use crate::transfers;
use std::net::SocketAddr;
use std::time::Duration;

impl Endpoint {
    /// Sets the time limits for a transfer to a member, and for a request's wait in the send queue.
    ///
    /// If the node removes tombstones (`reaps`), every message must arrive or be lost within
    /// `reap-ms`. A transfer may then use half of that time, and the network may use the other
    /// half.
    pub fn limit_delays(&mut self, request_timeout_ms: u64, reap_ms: u64, reaps: bool) {
        self.max_delay = Duration::from_millis(request_timeout_ms);
        if reaps {
            let half = Duration::from_millis(reap_ms / 2);
            self.to_peers.lifetime = half.clamp(transfers::MAX_AGE, transfers::MAX_LIFETIME);
        }
    }

    /// Whether the queue of background work to `member` is full, so that a large repair would be
    /// dropped.
    pub fn is_saturated(&self, member: SocketAddr, now: Duration) -> bool {
        self.to_peers.receiver(member).is_some_and(|receiver| receiver.is_saturated(now))
    }

    /// Whether a large frame of background work is being sent to `member`.
    pub fn sends_background(&self, member: SocketAddr) -> bool {
        self.to_peers.receiver(member).is_some_and(|receiver| receiver.background_bytes > 0)
    }

    /// Returns when the latest piece of an incomplete frame arrived from `member`.
    pub fn last_piece_from(&self, member: SocketAddr) -> Option<Duration> {
        self.from_peers.last_progress(member)
    }

    /// Returns the smoothed round-trip time to `member`. Only large frames measure it, so the
    /// result is `None` unless such frames were sent to `member` recently.
    pub fn round_trip(&self, member: SocketAddr) -> Option<Duration> {
        self.to_peers.receiver(member)?.window.round_trip()
    }

    pub fn resume_upload(&mut self, from: SocketAddr, message: u64) {
        self.from_clients.resume((from, message));
    }

    /// Refuses a large put that is still arriving. Returns false if its frame is already complete
    /// or has been dropped.
    pub fn refuse_upload(&mut self, from: SocketAddr, message: u64, now: Duration) -> bool {
        self.from_clients.refuse((from, message), now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Frame;
    use crate::endpoint::QUEUE_BYTES;

    /// A message that is delayed longer than `reap-ms` can bring a deleted value back.
    #[test]
    fn a_node_that_reaps_ends_its_transfers_after_half_of_the_delay() {
        for (reaps, delivered) in [(false, 1), (true, 0)] {
            let [mut sender, mut receiver] = [0, 1].map(|_| Endpoint::new(0, QUEUE_BYTES));
            sender.limit_delays(1_000, 5_000, reaps);
            let (address, mut frames) = (([127, 0, 0, 1], 1).into(), 0);
            let frame = Frame::Obeyed { nonce: 0, result: Err("x".repeat(400_000)) };
            sender.queue(address, &frame, Duration::ZERO);
            sender.release(Duration::ZERO);
            // The frame has 340 pieces. Deliver one piece every 10 ms.
            for now in (0..500).map(|step| Duration::from_millis(10 * step)) {
                let Some(piece) = sender.next(now) else { continue };
                frames += receiver.receive(address, &piece.bytes, now).len();
                while let Some(acknowledgement) = receiver.next(now) {
                    sender.receive(address, &acknowledgement.bytes, now);
                }
            }
            assert_eq!(frames, delivered);
        }
    }
}
