//! Injected faults, for tests: lost, duplicated and reordered datagrams, partitions, latency
//! between members, and a wrong clock. Off unless the configuration has a table `[faults]`.
//!
//! Loss, duplication and reordering are applied to each datagram as it is received, from members
//! and clients alike. Latency is drawn once for each message sent to another member, however many
//! datagrams the message takes (`carrier.rs`).

use anyhow::{Result, anyhow, ensure};
use dynamo_latency::{Delay, Draws, Latency, stream};
use dynamo_protocol::ids::NodeId;
use dynamo_transport::counters::Counters;
use dynamo_transport::leg::Leg;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

/// The longest time for which a datagram may be held back, in milliseconds.
pub(crate) const MAX_REORDER_MS: u64 = 1_000;

/// The longest injected latency, in milliseconds. A message that would take longer is dropped. The
/// limit has two reasons. First, tombstone removal assumes that every message arrives within
/// [`MIN_REAP_MS`](super::config::MIN_REAP_MS), even if reordering adds [`MAX_REORDER_MS`] to the
/// latency. Second, the transfer of a large frame gives up after 2 s without progress
/// (`src/transport/transfers.rs`).
pub(crate) const MAX_LATENCY_MS: f64 = 2_000.0;

/// The largest clock error that can be injected, in milliseconds: one year.
pub(crate) const MAX_CLOCK_ERROR_MS: u64 = 365 * 86_400_000;

/// The maximum number of datagrams held back at a time. Further ones pass without delay.
const MAX_HELD: usize = 16 * 1024;

/// The table `[faults]`. Probabilities are between 0 and 1.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct FaultConfig {
    /// Probability that a datagram is lost.
    pub loss: f64,
    /// Probability that a datagram arrives a second time, up to `reorder-ms` later.
    pub duplicate: f64,
    /// Probability that a datagram is held back, so that later ones overtake it.
    pub reorder: f64,
    /// The longest time for which a datagram is held back, in milliseconds.
    #[serde(default = "default_reorder_ms")]
    pub reorder_ms: u64,
    /// The size of the socket's receive buffer in bytes, including the kernel's overhead. Linux's
    /// default, 212992, is enough for about 90 full datagrams. If this is not set, the node asks
    /// for 4 MiB.
    pub receive_buffer: Option<usize>,
    /// Extra latency of messages to other members. The syntax is the same as in the input files of
    /// `dynamo simulate`. A path to a file of measured delays is relative to the working directory.
    pub latency: Option<Latency>,
    /// Network partitions: periods in which this node drops all datagrams from certain nodes.
    pub partitions: Vec<Partition>,
    /// How far the node's clock is ahead of the machine's, in milliseconds. Negative if it is
    /// behind.
    pub clock_ahead_ms: i64,
    /// Seed of the random faults. Each node derives its own sequence from it.
    pub seed: u64,
    /// When the faults stop, in milliseconds after the node's start. If this is not set, they never
    /// stop.
    pub until_ms: Option<u64>,
    /// A bug to inject into the disk, so that tests can check that it is detected.
    #[cfg(feature = "museum")]
    pub sabotage: Option<crate::disk::Sabotage>,
}

/// A period in which a node receives nothing from certain other nodes. If those nodes have a
/// matching entry, the network is split in two.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Partition {
    /// When the partition begins, in milliseconds after the node's start.
    pub from_ms: u64,
    /// When the partition ends, in milliseconds after the node's start.
    pub until_ms: u64,
    /// The nodes on the other side of the partition. This node drops their datagrams.
    pub others: Vec<SocketAddr>,
}

impl FaultConfig {
    /// Checks the ranges of all values.
    pub fn check(&self) -> Result<()> {
        for (name, chance) in
            [("loss", self.loss), ("duplicate", self.duplicate), ("reorder", self.reorder)]
        {
            ensure!((0.0..=1.0).contains(&chance), "in [faults] {name} is {chance}; use 0 to 1");
        }
        let (ms, most) = (self.reorder_ms, MAX_REORDER_MS);
        ensure!(ms <= most, "in [faults] reorder-ms is {ms}; use 0 to {most}");
        let ms = self.clock_ahead_ms;
        ensure!(
            ms.unsigned_abs() <= MAX_CLOCK_ERROR_MS,
            "in [faults] clock-ahead-ms is {ms}; use at most a year"
        );
        self.legs().map(drop)
    }

    fn legs(&self) -> Result<Option<[Delay; 4]>> {
        let legs = self.latency.as_ref().map(|latency| latency.legs(Path::new("")));
        legs.transpose().map_err(|error| anyhow!("in [faults] {error:#}"))
    }
}

#[derive(Debug)]
pub(super) struct Faults {
    pub(super) config: FaultConfig,
    dice: StdRng,
    started: Instant,
    until: Option<Instant>,
    pub(super) held: Held,
    /// One latency distribution for each kind of message ([`Leg`]): write, acknowledgement, read
    /// and response.
    pub(super) legs: Option<[Draws; 4]>,
    latency: Xoshiro256PlusPlus,
}

impl Faults {
    pub(super) fn new(config: FaultConfig, node: NodeId, now: Instant) -> Result<Faults> {
        // Mix the node's id into the seed, so that nodes with the same `seed` setting draw
        // different numbers.
        let seed = config.seed.wrapping_add(node.0.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let until = config.until_ms.map(|ms| now + Duration::from_millis(ms));
        let (dice, latency) = (StdRng::seed_from_u64(seed), stream(config.seed, node.0));
        let legs = config.legs()?.map(|legs| legs.map(Draws::new));
        Ok(Faults { config, dice, started: now, until, held: Held::default(), legs, latency })
    }

    /// The extra latency of a message sent to a member now; `None` if the message is dropped.
    pub(super) fn latency(&mut self, leg: Leg, now: Instant) -> Option<Duration> {
        let are_on = self.are_on(now);
        let Some(legs) = self.legs.as_mut().filter(|_| are_on) else { return Some(Duration::ZERO) };
        let ms = legs[leg as usize].next(&mut self.latency);
        (ms <= MAX_LATENCY_MS).then(|| Duration::from_secs_f64(ms / 1000.0))
    }

    pub(super) fn are_on(&self, now: Instant) -> bool {
        self.until.is_none_or(|until| now < until)
    }

    /// Applies the injected faults to a received datagram. Returns whether the node should handle
    /// it now.
    pub(super) fn let_in(
        &mut self,
        from: SocketAddr,
        datagram: &[u8],
        now: Instant,
        counters: &mut Counters,
    ) -> bool {
        if !self.are_on(now) {
            return true;
        }
        if self.is_cut_off(from, now) {
            counters.count("faults-cut-off");
            return false;
        }
        if self.dice.random_bool(self.config.loss) {
            counters.count("faults-lost");
            return false;
        }
        if self.dice.random_bool(self.config.duplicate) && self.hold(from, datagram, now) {
            counters.count("faults-duplicated");
        }
        if self.dice.random_bool(self.config.reorder) && self.hold(from, datagram, now) {
            counters.count("faults-held-back");
            return false;
        }
        true
    }

    fn is_cut_off(&self, from: SocketAddr, now: Instant) -> bool {
        let ms = now.duration_since(self.started).as_millis() as u64;
        let hides = |partition: &Partition| {
            (partition.from_ms..partition.until_ms).contains(&ms)
                && partition.others.contains(&from)
        };
        self.config.partitions.iter().any(hides)
    }

    fn hold(&mut self, from: SocketAddr, datagram: &[u8], now: Instant) -> bool {
        let is_room = !self.held.is_full();
        if is_room {
            let ms = self.dice.random_range(0..=self.config.reorder_ms);
            self.held.hold(now + Duration::from_millis(ms), from, datagram.to_vec());
        }
        is_room
    }
}

/// Datagrams that are held back, each with its sender or receiver.
#[derive(Debug, Default)]
pub(super) struct Held {
    /// The held datagrams, sorted by due time and then by insertion order.
    queue: BTreeMap<(Instant, u64), (SocketAddr, Vec<u8>)>,
    next: u64,
}

impl Held {
    pub(super) fn is_full(&self) -> bool {
        self.queue.len() >= MAX_HELD
    }

    pub(super) fn hold(&mut self, due: Instant, address: SocketAddr, datagram: Vec<u8>) {
        self.next += 1;
        self.queue.insert((due, self.next), (address, datagram));
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.queue.first_key_value().map(|((due, _), _)| *due)
    }

    pub(super) fn pop_due(&mut self, now: Instant) -> Option<(SocketAddr, Vec<u8>)> {
        let first = self.queue.first_entry().filter(|entry| entry.key().0 <= now);
        first.map(|entry| entry.remove())
    }
}

fn default_reorder_ms() -> u64 {
    20
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from() -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], 9))
    }

    /// Feeds numbered datagrams through the faults of `config`. Returns their numbers in the order
    /// in which a node would handle them.
    fn arrivals(config: &FaultConfig, node: u64, datagrams: u32) -> Vec<u32> {
        let (start, mut counters) = (Instant::now(), Counters::default());
        let mut faults = Faults::new(config.clone(), NodeId(node), start).unwrap();
        let mut seen = Vec::new();
        for ms in 0..datagrams + 2_000 {
            let now = start + Duration::from_millis(ms.into());
            while let Some((_, bytes)) = faults.held.pop_due(now) {
                seen.push(u32::from_le_bytes(bytes.try_into().unwrap()));
            }
            if ms < datagrams && faults.let_in(from(), &ms.to_le_bytes(), now, &mut counters) {
                seen.push(ms);
            }
        }
        assert_eq!(faults.held.next_due(), None);
        seen
    }

    #[test]
    fn faults_have_their_probability_and_depend_on_the_seed() {
        let none = FaultConfig { reorder_ms: 20, ..FaultConfig::default() };
        assert_eq!(arrivals(&none, 1, 1000), (0..1000).collect::<Vec<_>>());
        let lossy = FaultConfig { loss: 0.1, ..none.clone() };
        let left = arrivals(&lossy, 1, 10_000).len();
        assert!((8_800..9_200).contains(&left), "{left}");
        let double = FaultConfig { duplicate: 0.1, ..none.clone() };
        let all = arrivals(&double, 1, 10_000).len();
        assert!((10_800..11_200).contains(&all), "{all}");
        let mixed = FaultConfig { reorder: 0.1, ..none.clone() };
        let order = arrivals(&mixed, 1, 10_000);
        assert_eq!(order.len(), 10_000);
        assert!(!order.is_sorted());
        assert_eq!(order, arrivals(&mixed, 1, 10_000), "one seed, one fate");
        assert_ne!(order, arrivals(&mixed, 2, 10_000), "each node has its own");
    }

    #[test]
    fn faults_end_when_they_should() {
        let config = FaultConfig { loss: 1.0, until_ms: Some(500), ..FaultConfig::default() };
        assert_eq!(arrivals(&config, 1, 1000), (500..1000).collect::<Vec<_>>());
        let mut slow = slow("lnkd-disk", Some(500), 1);
        let start = slow.until.unwrap() - Duration::from_millis(500);
        let of = |slow: &mut Faults, ms| slow.latency(Leg::Read, start + Duration::from_millis(ms));
        assert!(of(&mut slow, 499) > Some(Duration::ZERO));
        assert_eq!(of(&mut slow, 500), Some(Duration::ZERO));
    }

    #[test]
    fn a_partition_hides_the_nodes_on_its_other_side_for_its_time() {
        let part = |others| Partition { from_ms: 200, until_ms: 500, others };
        let cut = |others| FaultConfig { partitions: vec![part(others)], ..FaultConfig::default() };
        let expected: Vec<u32> = (0..200).chain(500..1000).collect();
        assert_eq!(arrivals(&cut(vec![from()]), 1, 1000), expected);
        let other = SocketAddr::from(([127, 0, 0, 1], 8));
        assert_eq!(arrivals(&cut(vec![other]), 1, 1000).len(), 1000);
    }

    fn slow(latency: &str, until_ms: Option<u64>, node: u64) -> Faults {
        let latency = Some(Latency::Legs(latency.into()));
        let config = FaultConfig { latency, until_ms, seed: 7, ..FaultConfig::default() };
        Faults::new(config, NodeId(node), Instant::now()).unwrap()
    }

    #[test]
    fn datagrams_wait_exactly_for_the_drawn_latency() {
        let start = Instant::now();
        let (mut faults, mut random) = (slow("exponential:0.1:1", None, 3), stream(7, 3));
        let legs = [Leg::Write, Leg::Acknowledgement, Leg::Read, Leg::Answer];
        let mut draws = [0.1, 1.0, 1.0, 1.0].map(|rate| Draws::new(Delay::Exponential { rate }));
        let (mut held, mut dues) = (Held::default(), Vec::new());
        for i in 0..8_000u32 {
            let leg = i as usize % 4;
            let latency = faults.latency(legs[leg], start).unwrap();
            let drawn = draws[leg].next(&mut random);
            assert!((latency.as_secs_f64() * 1000.0 - drawn).abs() < 1e-6);
            held.hold(start + latency, from(), i.to_le_bytes().into());
            dues.push((start + latency, i));
        }
        let mean = |leg: u32| {
            let of_leg = dues.iter().filter(|(_, i)| i % 4 == leg);
            of_leg.map(|(due, _)| (*due - start).as_secs_f64()).sum::<f64>() * 1000.0 / 2_000.0
        };
        // The mean of the drawn delays must be within five standard deviations of the expected
        // mean.
        for (leg, ms) in (0..).zip([10.0, 1.0, 1.0, 1.0]) {
            assert!((mean(leg) / ms - 1.0).abs() < 5.0 / 2_000f64.sqrt(), "{leg}: {}", mean(leg));
        }
        // No datagram is released even a nanosecond early, and all are released in order of their
        // due times.
        dues.sort();
        for (due, i) in dues {
            assert_eq!(held.next_due(), Some(due));
            assert_eq!(held.pop_due(due - Duration::from_nanos(1)), None);
            assert_eq!(held.pop_due(due), Some((from(), i.to_le_bytes().into())));
        }
        assert_eq!(held.next_due(), None);
        let first = |node| slow("lnkd-disk", None, node).latency(Leg::Write, start);
        assert!(first(1) == first(1) && first(1) != first(2), "each node has its own");
    }

    #[test]
    fn messages_over_the_longest_latency_are_dropped() {
        let of = |ms: f64| {
            let latency = Some(Latency::All(Delay::Constant(ms)));
            let config = FaultConfig { latency, ..FaultConfig::default() };
            let mut faults = Faults::new(config, NodeId(0), Instant::now()).unwrap();
            faults.latency(Leg::Write, Instant::now())
        };
        assert_eq!(of(MAX_LATENCY_MS), Some(Duration::from_secs(2)));
        assert_eq!(of(MAX_LATENCY_MS + 0.1), None);
        assert_eq!(of(1e9), None);
    }
}
