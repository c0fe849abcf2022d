//! A load generator for this store, Redis and etcd. Each client is a thread with one request at a
//! time.
//!
//! In an open loop, operations follow a fixed schedule, and latency counts from the scheduled time.
//! A stall therefore counts for every operation that it delays (no coordinated omission). A closed
//! loop finds the highest rate, but hides stalls.

pub mod etcd;
pub(crate) mod plot;
pub mod redis;
pub mod stores;
mod workload;

pub use workload::{BenchOperation, Distribution, Workload};

use anyhow::{Result, ensure};
use hdrhistogram::Histogram;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use stores::BenchStore;
use workload::Ranks;

/// The prefix of all keys that the benchmark writes.
pub(crate) const PREFIX: &str = "dynamo-bench:";

const MAX_SCAN: usize = 100;

const WARM_UP_READS: usize = 16;

/// With a fixed request rate, operations can fall behind schedule. To send them, the benchmark may
/// run past its end: for its planned duration again, or for this time if that is longer.
const MIN_GRACE: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, clap::Args, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Load {
    /// The mix of operations: a YCSB workload, or inserts only
    #[arg(long, default_value = "a")]
    pub workload: Workload,
    /// The distribution of requests over keys
    #[arg(long, default_value = "zipfian")]
    pub distribution: Distribution,
    /// Number of keys to write before the measurement
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    pub keys: u64,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(..=1 << 20))]
    pub value_bytes: u32,
    /// Number of clients. Each sends one request at a time
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=4096))]
    pub clients: u16,
    /// Send this many operations per second, on a fixed schedule (an open loop) [default: as fast
    /// as the store answers]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub rate: Option<u32>,
    /// How long to measure, in seconds
    #[arg(long, default_value_t = 10.0)]
    pub seconds: f64,
    /// Random seed. The same seed gives the same operations on the same keys
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
}

/// Counts and latencies of one kind of operation. The latencies include failed operations.
pub struct RequestCounts {
    pub(crate) latency_us: Histogram<u64>,
    pub failed: u64,
    pub error: Option<String>,
}

impl Default for RequestCounts {
    fn default() -> RequestCounts {
        RequestCounts { latency_us: Histogram::new(2).expect("two digits"), failed: 0, error: None }
    }
}

pub struct BenchResult {
    pub seconds: f64,
    pub tallies: BTreeMap<BenchOperation, RequestCounts>,
    /// The number of operations that were never sent, because the clients fell too far behind the
    /// fixed request rate.
    pub unsent: u64,
}

/// Returns the key with this number. Consecutive numbers give keys that are far apart in key order,
/// so that popular keys are not adjacent.
fn key(number: u64) -> String {
    format!("{PREFIX}{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

pub(crate) struct Bench<'a> {
    pub(crate) load: &'a Load,
    pub(crate) stop: &'a AtomicBool,
    /// The progress bar, which advances by one for each operation.
    pub(crate) progress: &'a indicatif::ProgressBar,
}

impl Bench<'_> {
    /// Opens the connections before the measurement. Each client reads several keys, because a
    /// partition-aware client picks the node by the key.
    pub(crate) fn warm_up(&self, clients: &mut [Box<dyn BenchStore>]) -> Result<()> {
        let read = |store: &mut dyn BenchStore| {
            (0..WARM_UP_READS)
                .take_while(|_| !self.stop.load(Relaxed))
                .try_for_each(|_| store.perform(BenchOperation::Read, &key(rand::random()), &[], 0))
        };
        in_parallel(clients, &read).into_iter().collect()
    }

    /// Writes every key once.
    pub(crate) fn fill(&self, clients: &mut [Box<dyn BenchStore>]) -> Result<()> {
        let (next, value) = (AtomicU64::new(0), self.value());
        let fill = |store: &mut dyn BenchStore| {
            while let number = next.fetch_add(1, Relaxed)
                && number < self.load.keys
            {
                ensure!(!self.stop.load(Relaxed), "interrupted");
                let mut write = || store.perform(BenchOperation::Update, &key(number), &value, 0);
                write().or_else(|_| write())?;
                self.progress.inc(1);
            }
            Ok(())
        };
        in_parallel(clients, &fill).into_iter().collect()
    }

    pub(crate) fn measure(&self, clients: &mut [Box<dyn BenchStore>]) -> BenchResult {
        let (load, value, keys) = (self.load, self.value(), Keys::new(self.load));
        let (next, length) = (AtomicU64::new(0), Duration::from_secs_f64(load.seconds));
        let (began, longest) = (Instant::now(), length + length.max(MIN_GRACE));
        let work = |store: &mut dyn BenchStore| {
            let mut tallies: BTreeMap<BenchOperation, RequestCounts> = BTreeMap::new();
            loop {
                let (number, now) = (next.fetch_add(1, Relaxed), began.elapsed());
                let due = load.rate.map_or(now, |rate| Duration::from_secs(number) / rate);
                if due >= length || now >= longest || !self.wait_until(began + due) {
                    return tallies;
                }
                let random = &mut SmallRng::seed_from_u64(load.seed.rotate_left(40) ^ number);
                let operation = load.workload.draw(random);
                let key = keys.draw(operation, random);
                let result =
                    store.perform(operation, &key, &value, random.random_range(1..=MAX_SCAN));
                let tally = tallies.entry(operation).or_default();
                tally.latency_us += (began + due).elapsed().as_micros() as u64;
                if let Err(error) = result {
                    (tally.failed, tally.error) = (tally.failed + 1, Some(format!("{error:#}")));
                }
                self.progress.inc(1);
            }
        };
        let mut tallies: BTreeMap<BenchOperation, RequestCounts> = BTreeMap::new();
        for (operation, its) in in_parallel(clients, &work).into_iter().flatten() {
            let all = tallies.entry(operation).or_default();
            all.latency_us += its.latency_us;
            (all.failed, all.error) = (all.failed + its.failed, all.error.take().or(its.error));
        }
        let is_whole = self.wait_until(began + length);
        let due = f64::from(load.rate.filter(|_| is_whole).unwrap_or(0)) * load.seconds;
        let unsent =
            (due as u64).saturating_sub(tallies.values().map(|it| it.latency_us.len()).sum());
        BenchResult { seconds: began.elapsed().as_secs_f64(), tallies, unsent }
    }

    /// Sleeps until `due`. Returns false after Ctrl-C.
    fn wait_until(&self, due: Instant) -> bool {
        while !self.stop.load(Relaxed) {
            let Some(left) = due.checked_duration_since(Instant::now()) else { return true };
            std::thread::sleep(left.min(Duration::from_millis(100)));
        }
        false
    }

    fn value(&self) -> Vec<u8> {
        vec![b'v'; self.load.value_bytes as usize]
    }
}

struct Keys<'a> {
    load: &'a Load,
    ranks: Ranks,
    /// The number of the first key that the workload inserts. It is random, so that two benchmark
    /// runs do not insert the same key. Otherwise the second run's put, which has no context, would
    /// create a sibling.
    first_new: u64,
    inserted: AtomicU64,
}

impl Keys<'_> {
    fn new(load: &Load) -> Keys<'_> {
        let (ranks, first_new) =
            (Ranks::new(load.distribution, load.keys), rand::random::<u64>() / 2);
        Keys { load, ranks, first_new, inserted: AtomicU64::new(0) }
    }

    fn draw(&self, operation: BenchOperation, random: &mut SmallRng) -> String {
        if operation == BenchOperation::Insert {
            return key(self.first_new + self.inserted.fetch_add(1, Relaxed));
        }
        // In workload D the newest keys are the most popular, so put the inserted keys first in the
        // order of popularity. A read may pick a key whose insert is still in flight.
        let new = if self.load.workload == Workload::D { self.inserted.load(Relaxed) } else { 0 };
        let rank = self.ranks.draw(random);
        key(if rank < new { self.first_new + new - 1 - rank } else { rank - new })
    }
}

fn in_parallel<T: Send>(
    clients: &mut [Box<dyn BenchStore>],
    work: &(dyn Fn(&mut dyn BenchStore) -> T + Sync),
) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads =
            Vec::from_iter(clients.iter_mut().map(|store| scope.spawn(|| work(&mut **store))));
        threads.into_iter().map(|thread| thread.join().expect("a client does not panic")).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A store that stalls at its first request.
    struct Stalling(Duration);

    impl BenchStore for Stalling {
        fn perform(&mut self, _: BenchOperation, _: &str, _: &[u8], _: usize) -> Result<()> {
            std::thread::sleep(std::mem::take(&mut self.0));
            Ok(())
        }
    }

    /// The test asserts only a lower bound on latency, so a slow machine cannot fail it.
    #[test]
    fn an_open_loop_charges_a_stall_to_all_that_had_to_wait() {
        let (workload, distribution) = (Workload::C, Distribution::Uniform);
        let load = &Load {
            workload,
            distribution,
            keys: 1,
            value_bytes: 1,
            clients: 1,
            rate: Some(1000),
            seconds: 0.1,
            seed: 0,
        };
        let bench = Bench {
            load,
            stop: &AtomicBool::new(false),
            progress: &indicatif::ProgressBar::hidden(),
        };
        let outcome = bench.measure(&mut [Box::new(Stalling(Duration::from_millis(200)))]);
        let reads = &outcome.tallies[&BenchOperation::Read].latency_us;
        assert!(reads.len() + outcome.unsent == 100 && reads.min() >= 99_000);
    }
}
