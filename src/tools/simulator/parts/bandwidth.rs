//! Simulates limited bandwidth. Each node has one link to a switch, with a queue in each direction.
//! A datagram waits behind earlier datagrams, and is dropped if the queue is full. The links of
//! clients have no limit.

use crate::base::queue::Time;
use crate::parts::places::Place;

/// The combined size of the Ethernet, IPv4 and UDP headers of a datagram.
const HEADER_BYTES: usize = 42;

/// A link's queue can store as many bytes as the link sends in this many milliseconds.
const QUEUE_MS: f64 = 50.0;

/// The minimum capacity of a link's queue, which applies to slow links.
const MIN_QUEUE_BYTES: f64 = 32_768.0;

#[derive(Clone, Debug)]
pub(crate) struct Bandwidth {
    bytes_per_ms: f64,
    /// For each node, the time at which its outgoing queue will be empty.
    outgoing: Vec<Time>,
    /// For each node, the time at which its incoming queue will be empty.
    incoming: Vec<Time>,
}

impl Bandwidth {
    pub(crate) fn new(mbit: f64, nodes: u32) -> Bandwidth {
        let idle = vec![Time::default(); nodes as usize];
        Bandwidth { bytes_per_ms: mbit * 125.0, outgoing: idle.clone(), incoming: idle }
    }

    /// Queues a datagram on both the sender's and the receiver's link. Returns the time at which it
    /// has passed both links, or `None` if a queue is full. `rate_share` is the fraction of their
    /// configured bandwidth that the links have at present.
    pub(crate) fn pass(
        &mut self,
        (from, to): (Place, Place),
        bytes: usize,
        rate_share: f64,
        now: Time,
    ) -> Option<Time> {
        let takes_ms = (bytes + HEADER_BYTES) as f64 / (self.bytes_per_ms * rate_share);
        let full = now.after_ms(QUEUE_MS.max(MIN_QUEUE_BYTES / self.bytes_per_ms));
        let mut passed = now;
        for (place, queues) in [(from, &mut self.outgoing), (to, &mut self.incoming)] {
            let Place::Node(node) = place else { continue };
            let free = queues.get_mut(node as usize).filter(|free| **free <= full)?;
            *free = now.max(*free).after_ms(takes_ms);
            passed = passed.max(*free);
        }
        Some(passed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn senders_share_the_link_of_their_receiver_until_its_queue_is_full() {
        // At 8 Mbit/s, each datagram of this test occupies a link for 1 ms.
        let (mut links, now) = (Bandwidth::new(8.0, 3), Time::default());
        let mut pass = |from, to| {
            let passed = links.pass((Place::Node(from), Place::Node(to)), 958, 1.0, now);
            passed.map(|passed| passed.ms().round() as u32)
        };
        assert!((1..=51).all(|number| pass(number % 2, 2) == Some(number)));
        assert_eq!(pass(0, 2), None);
        assert_eq!(pass(2, 0), Some(1), "the other direction is free");
    }
}
