//! Computes the duration of each timer. The core specifies only a kind of [`Delay`], and this
//! module turns it into a duration, with backoff and jitter.

use super::timers::Timers;
use dynamo_protocol::door::{Delay, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::Message;
use dynamo_protocol::node::Node;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Add;
use std::time::Duration;

/// The longest interval between two attempts to hand off hints to an owner that does not answer.
pub const MAX_HANDOFF: Duration = Duration::from_secs(10);

/// A node begins at most this many anti-entropy exchanges within `exchange-ms`. In a cluster with
/// more members, the interval grows with their number.
const MAX_EXCHANGES: usize = 100;

/// The base lengths of the core's delays, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Lengths {
    /// How long a coordinator waits for the replicas to answer. A node that forwarded a put waits
    /// 2.5 times as long. The default is less than half of a client's timeout, so that a
    /// coordinator can also ask fallbacks before the client gives up.
    pub request_timeout_ms: u64,
    /// How long read repair waits for the remaining replicas after the client has its answer.
    pub straggler_timeout_ms: u64,
    /// The delay before hints are offered to their owner. While the owner does not answer, the
    /// delay doubles, up to [`MAX_HANDOFF`].
    pub handoff_ms: u64,
    /// How often a suspected node is pinged.
    pub retry_ms: u64,
    /// The average interval between two anti-entropy exchanges with the same node. Each interval is
    /// drawn at random between 50 % and 150 % of this value.
    pub exchange_ms: u64,
    /// The time between two rounds of the protocol that removes a tombstone. That protocol is safe
    /// only if every message arrives or is lost within this time.
    pub reap_ms: u64,
    /// How often a node gossips while the membership does not change (paper §4.8).
    pub gossip_ms: u64,
    /// The pause between two batches of cleanup after a layout change.
    pub settle_ms: u64,
}

impl Lengths {
    pub const DEFAULT: Lengths = Lengths {
        request_timeout_ms: 1_000,
        straggler_timeout_ms: 500,
        handoff_ms: 200,
        retry_ms: 1_000,
        exchange_ms: 2_000,
        reap_ms: 60_000,
        gossip_ms: 1_000,
        settle_ms: 5,
    };

    /// Returns each length with the name that it has in configuration files.
    pub fn named(&self) -> [(&'static str, u64); 8] {
        [
            ("request-timeout-ms", self.request_timeout_ms),
            ("straggler-timeout-ms", self.straggler_timeout_ms),
            ("handoff-ms", self.handoff_ms),
            ("retry-ms", self.retry_ms),
            ("exchange-ms", self.exchange_ms),
            ("reap-ms", self.reap_ms),
            ("gossip-ms", self.gossip_ms),
            ("settle-ms", self.settle_ms),
        ]
    }
}

impl Default for Lengths {
    fn default() -> Lengths {
        Lengths::DEFAULT
    }
}

/// Computes the durations of one node's timers, and keeps the state of their backoff.
#[derive(Debug)]
pub struct Delays {
    lengths: Lengths,
    /// The backoff of hinted handoff. For each node, counts how often the handoff timer was set
    /// since that node last sent a message.
    offers: BTreeMap<NodeId, u32>,
    /// The backoff of a refill. For each peer, holds the last request for a page of data, and how
    /// often that request was repeated.
    pulls: BTreeMap<NodeId, ((View, Message), u32)>,
}

impl Delays {
    pub fn new(lengths: Lengths) -> Delays {
        Delays { lengths, offers: BTreeMap::new(), pulls: BTreeMap::new() }
    }

    /// Returns the duration of `timer`. `chance` must return a random number from [0, 1).
    pub fn of(
        &mut self,
        node: &Node,
        timer: Timer,
        delay: Delay,
        chance: impl FnOnce() -> f64,
    ) -> Duration {
        match timer {
            // This put was forwarded. Its coordinator may have to ask fallbacks too, so wait long
            // enough for its answer.
            Timer::Request(id) if node.is_forwarded(id) => {
                ms(self.lengths.request_timeout_ms) * 5 / 2
            }
            // Retry sooner while the node fetches its missing data (refills). There are two
            // reasons: a page of that data needs many datagrams and is easily lost, and the node
            // serves no reads of that data until it has fetched it.
            Timer::Exchange(peer) if node.is_refilling() => self.until_next_pull(peer),
            Timer::Exchange(_) if node.ring().members() > MAX_EXCHANGES => {
                let (usual, members) = (self.usual(timer, delay, chance()), node.ring().members());
                usual * members as u32 / MAX_EXCHANGES as u32
            }
            _ => self.usual(timer, delay, chance()),
        }
    }

    /// Records that this node has asked `peer` for a page of a refill, and counts how often it has
    /// repeated the same request.
    pub(crate) fn pulls(&mut self, peer: NodeId, request: (View, Message)) {
        let repeats = match self.pulls.get(&peer) {
            Some((last, repeats)) if *last == request => repeats.saturating_add(1),
            _ => 0,
        };
        self.pulls.insert(peer, (request, repeats));
    }

    /// Returns the delay before this node asks `peer` again for a page of a refill. The delay
    /// doubles with each repetition, up to `exchange_ms`. Each repetition makes the peer read the
    /// page again, which would slow a slow peer down further.
    fn until_next_pull(&self, peer: NodeId) -> Duration {
        let repeats = self.pulls.get(&peer).map_or(0, |it| it.1);
        ms(self.lengths.exchange_ms) / 8 * (1 << repeats.min(3))
    }

    fn usual(&mut self, timer: Timer, delay: Delay, chance: f64) -> Duration {
        let lengths = &self.lengths;
        match (delay, timer) {
            (Delay::Handoff, Timer::Handoff(home)) => {
                let offers = self.offers.entry(home).or_default();
                let handoff = ms(lengths.handoff_ms);
                let doubled = handoff.saturating_mul(2u32.saturating_pow(*offers));
                *offers += 1;
                doubled.min(MAX_HANDOFF.max(handoff))
            }
            (Delay::Request, _) => ms(lengths.request_timeout_ms),
            (Delay::Straggler, _) => ms(lengths.straggler_timeout_ms),
            (Delay::Handoff, _) => ms(lengths.handoff_ms),
            (Delay::Retry, _) => ms(lengths.retry_ms),
            // Add jitter, so that nodes that started together do not all run anti-entropy at the
            // same time.
            (Delay::Exchange, _) => ms(lengths.exchange_ms).mul_f64(0.5 + chance),
            (Delay::Reap, _) => ms(lengths.reap_ms),
            // This delay is not used for each peer separately. The server has one gossip clock for
            // all peers (`gossip.rs`).
            (Delay::Gossip, _) => ms(lengths.gossip_ms),
            (Delay::Settle, _) => ms(lengths.settle_ms),
            (Delay::Ms(length), _) => ms(length.into()),
        }
    }

    /// Records that a message has arrived from `node`. Resets the handoff backoff, so that hints
    /// for `node` are offered again soon.
    pub fn heard<T>(&mut self, node: NodeId, timers: &mut Timers<T>, now: T)
    where
        T: Copy + Ord + Add<Duration, Output = T>,
    {
        if self.offers.remove(&node).is_some() {
            let soon = now + ms(self.lengths.handoff_ms);
            timers.bring_forward(Timer::Handoff(node), soon);
        }
    }
}

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays(handoff_ms: u64) -> Delays {
        Delays::new(Lengths { handoff_ms, ..Lengths::DEFAULT })
    }

    #[test]
    fn offers_to_a_silent_home_back_off() {
        let (mut delays, mut timers, now) =
            (delays(200), Timers::<Duration>::default(), Duration::ZERO);
        let home = NodeId(1);
        let offer = |delays: &mut Delays| delays.usual(Timer::Handoff(home), Delay::Handoff, 0.0);
        let waits: Vec<u128> = (0..8).map(|_| offer(&mut delays).as_millis()).collect();
        assert_eq!(waits, [200, 400, 800, 1600, 3200, 6400, 10_000, 10_000]);
        assert!((0..100).all(|_| offer(&mut delays) == MAX_HANDOFF));
        assert_eq!(offer(&mut delays), MAX_HANDOFF);
        timers.set(Timer::Handoff(home), now + MAX_HANDOFF);
        delays.heard(NodeId(2), &mut timers, now);
        assert_eq!(timers.next_deadline(), Some(now + MAX_HANDOFF), "another node spoke");
        delays.heard(home, &mut timers, now);
        assert_eq!(timers.next_deadline(), Some(now + Duration::from_millis(200)));
        assert_eq!(offer(&mut delays).as_millis(), 200);
    }

    #[test]
    fn requests_for_the_same_page_back_off() {
        use dynamo_protocol::message::{RefillId, SameLayout};
        let mut delays = delays(1);
        let refill = RefillId {
            life: dynamo_protocol::versions::Incarnation(1),
            only_gained: false,
            losses: 0,
        };
        let waits = ["a", "a", "a", "a", "a", "b"].map(|key| {
            let ask = SameLayout::RefillAsk { refill, after: Some(key.into()) };
            delays.pulls(NodeId(1), (View::default(), ask.into()));
            delays.until_next_pull(NodeId(1)).as_millis()
        });
        assert_eq!(waits, [250, 500, 1000, 2000, 2000, 250]);
    }

    #[test]
    fn exchanges_are_not_in_step() {
        let mut delays = delays(1);
        let timer = Timer::Exchange(NodeId(1));
        let drawn = [0.0, 0.5, 1.0].map(|chance| delays.usual(timer, Delay::Exchange, chance));
        assert_eq!(drawn.map(|length| length.as_millis()), [1000, 2000, 3000]);
    }
}
