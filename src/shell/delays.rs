//! How long the core's timers run. The core names a [`Delay`]; this file turns it into a duration,
//! with backoff and jitter.

use super::timers::Timers;
use dynamo_protocol::door::{Delay, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::node::Node;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Add;
use std::time::Duration;

/// The longest time between two offers of hints to a home that does not answer.
pub const MAX_HANDOFF: Duration = Duration::from_secs(10);

/// The base lengths of the core's delays, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Lengths {
    /// How long a coordinator waits for the nodes that it asked. A node that forwarded a put waits
    /// 2.5 times as long. The default is less than half of a client's timeout, so that a sloppy
    /// quorum can ask fallbacks and still answer in time.
    pub request_timeout_ms: u64,
    /// How long read repair waits for the replicas that the answer did not need.
    pub straggler_timeout_ms: u64,
    /// How long until hints are offered to a home that answers. While it does not answer, the time
    /// doubles, up to [`MAX_HANDOFF`].
    pub handoff_ms: u64,
    /// How often a suspected node is pinged.
    pub retry_ms: u64,
    /// The average time between two comparisons of copies with the same node. Each time is drawn
    /// between 50 % and 150 % of it.
    pub exchange_ms: u64,
    /// How long a node waits between the rounds that remove a tombstone. No message may live
    /// longer.
    pub reap_ms: u64,
    /// How often a node gossips while the membership does not change (paper §4.8).
    pub gossip_ms: u64,
    /// How long a node waits between two batches of the work that a change of the layout leaves
    /// behind.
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

    /// All lengths with their names in files.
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

/// The delays of one node, with the state of their backoff.
#[derive(Debug)]
pub struct Delays {
    lengths: Lengths,
    /// How often the handoff timer was set since the home last sent a message.
    offers: BTreeMap<NodeId, u32>,
}

impl Delays {
    pub fn new(lengths: Lengths) -> Delays {
        Delays { lengths, offers: BTreeMap::new() }
    }

    /// How long `timer` runs. `chance` draws a number from [0, 1).
    pub fn of(
        &mut self,
        node: &Node,
        timer: Timer,
        delay: Delay,
        chance: impl FnOnce() -> f64,
    ) -> Duration {
        match timer {
            // The other node may have to ask fallbacks, and must still be able to answer in time.
            Timer::Request(id) if node.is_forwarded(id) => {
                ms(self.lengths.request_timeout_ms) * 5 / 2
            }
            // Ask for the next page soon if one is lost: reads wait for a refilling node, and a
            // page takes many datagrams.
            Timer::Exchange(_) if node.is_refilling() => ms(self.lengths.exchange_ms) / 8,
            _ => self.usual(timer, delay, chance()),
        }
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
            // Jitter, so that nodes that were started together do not all exchange at once.
            (Delay::Exchange, _) => ms(lengths.exchange_ms).mul_f64(0.5 + chance),
            (Delay::Reap, _) => ms(lengths.reap_ms),
            // All peers share one clock: see `gossip.rs`.
            (Delay::Gossip, _) => ms(lengths.gossip_ms),
            (Delay::Settle, _) => ms(lengths.settle_ms),
        }
    }

    /// A message has come from `node`: offer its hints soon again.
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
    fn exchanges_are_not_in_step() {
        let mut delays = delays(1);
        let timer = Timer::Exchange(NodeId(1));
        let drawn = [0.0, 0.5, 1.0].map(|chance| delays.usual(timer, Delay::Exchange, chance));
        assert_eq!(drawn.map(|length| length.as_millis()), [1000, 2000, 3000]);
    }
}
