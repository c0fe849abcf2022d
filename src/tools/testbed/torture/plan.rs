//! Generates the plan of a torture run from its seed: each client's requests, and the node
//! failures. The same seed gives the same plan. But real clients may not finish all their steps,
//! and the operating system decides how they interleave.

use dynamo_protocol::settings::Settings;
use dynamo_udp::client::Recorder;
use dynamo_udp::faults::FaultConfig;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// The time between two outages of a long run.
const OUTAGE_EVERY: Duration = Duration::from_secs(15);

/// If a run lasts at least this long, a new node joins the cluster during the run.
const JOINS_FROM: Duration = Duration::from_secs(120);

/// The range of the clock error that is injected when a node restarts.
const CLOCK_ERROR_MS: RangeInclusive<i64> = -60_000..=60_000;

#[derive(Clone, Debug)]
pub struct Options {
    /// The path of the `dynamo` program, which is run as `dynamo node` for each node.
    pub binary: PathBuf,
    /// The folder for data and logs of the nodes. It must be empty.
    pub folder: PathBuf,
    pub nodes: u16,
    pub clients: u64,
    pub keys: u64,
    /// How long load and faults last.
    pub load: Duration,
    /// How long the cluster may take to converge after load and faults have ended.
    pub settle: Duration,
    /// The seed of all random choices in the plan.
    pub seed: u64,
    /// Whether the run kills and pauses nodes, partitions the network, and adds a node.
    pub outages: bool,
    pub cluster: Settings,
    /// The faults that the nodes inject into their own traffic.
    pub faults: FaultConfig,
    /// An optional recorder for all requests of the clients.
    pub recorder: Option<Recorder>,
}

impl Options {
    /// Returns the default options: five nodes with N=3, R=W=2 and a sloppy quorum, and four
    /// clients. Of all datagrams, 10 % are lost, 10 % duplicated and 10 % reordered.
    pub fn new(binary: PathBuf, folder: PathBuf, seed: u64) -> Options {
        let (loss, duplicate, reorder) = (0.1, 0.1, 0.1);
        let others = FaultConfig::default();
        let faults = FaultConfig { loss, duplicate, reorder, reorder_ms: 20, seed, ..others };
        Options {
            binary,
            folder,
            nodes: 5,
            clients: 4,
            keys: 20,
            load: Duration::from_secs(30),
            settle: Duration::from_secs(60),
            seed,
            outages: true,
            cluster: Settings::new(3, 2, 2),
            faults,
            recorder: None,
        }
    }

    /// Returns the planned failures, in order. Two nodes are killed within the first minute. After
    /// that, every `OUTAGE_EVERY`, a node is killed or paused, or the network is split. In runs of
    /// `JOINS_FROM` or more, one new node joins.
    ///
    /// At most one node is killed or paused at a time. Only one node in the whole run loses its
    /// disk, because with W=2 an acknowledged write is sure to survive only one lost disk.
    pub fn outages(&self) -> Vec<Outage> {
        if !self.outages || self.nodes < 2 {
            return Vec::new();
        }
        let mut dice = self.dice(u64::MAX);
        let first = dice.random_range(0..self.nodes);
        let second = (first + dice.random_range(1..self.nodes)) % self.nodes;
        let begins_erased = dice.random_bool(0.5);
        let [early, late] =
            if begins_erased { [Kind::Erase, Kind::Kill] } else { [Kind::Kill, Kind::Erase] };
        let begin = self.load.min(Duration::from_secs(60));
        let mut outage = |node: u16, kind, earliest: f64| {
            let at = begin.mul_f64(dice.random_range(earliest..earliest + 0.15));
            let back = at + begin.mul_f64(dice.random_range(0.1..0.2));
            let clock_ahead_ms = dice.random_range(CLOCK_ERROR_MS);
            Outage { node: node.into(), at, back, kind, clock_ahead_ms }
        };
        let mut all = vec![outage(first, early, 0.1), outage(second, late, 0.55)];
        let mut from = begin;
        while from + OUTAGE_EVERY <= self.load {
            let at = from + OUTAGE_EVERY.mul_f64(dice.random_range(0.0..0.4));
            let back = at + OUTAGE_EVERY.mul_f64(dice.random_range(0.1..0.5));
            let joins = self.load >= JOINS_FROM && all.len() == 3;
            let kind = match dice.random_range(0..3) {
                _ if joins => Kind::Join,
                0 => Kind::Kill,
                1 => Kind::Pause,
                _ => Kind::Split,
            };
            let node = dice.random_range(0..self.nodes).into();
            let clock_ahead_ms = dice.random_range(CLOCK_ERROR_MS);
            all.push(Outage { node, at, back, kind, clock_ahead_ms });
            from += OUTAGE_EVERY;
        }
        all
    }

    /// Returns the infinite, seeded sequence of requests for client number `client`.
    pub fn steps(&self, client: u64) -> impl Iterator<Item = LoadStep> + use<> {
        let (mut dice, keys) = (self.dice(client), self.keys);
        std::iter::repeat_with(move || {
            let task = match dice.random_range(0..100) {
                0..40 => Task::Get,
                40..75 => Task::Put,
                75..88 => Task::BlindPut,
                _ => Task::Delete,
            };
            let key = dice.random_range(0..keys);
            let bytes = if dice.random_bool(0.03) { 3_000 } else { 20 };
            LoadStep { task, key, bytes, elsewhere: dice.random_bool(0.1) }
        })
    }

    pub(super) fn dice(&self, stream: u64) -> StdRng {
        // Each `stream` number gets its own random sequence. Multiply it by a large odd constant,
        // or else seed 1 with stream 2 would give the same sequence as seed 2 with stream 1.
        StdRng::seed_from_u64(self.seed.wrapping_add(stream.wrapping_mul(0xd1b5_4a32_d192_ed03)))
    }
}

/// A planned event of a torture run: a node failure, a network partition, or the join of a new
/// node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    pub node: usize,
    /// When the outage begins, measured from the start of the load.
    pub at: Duration,
    /// When the outage ends, measured from the start of the load.
    pub back: Duration,
    pub kind: Kind,
    /// How far the node's clock is ahead after a restart, in milliseconds. Negative means behind.
    pub clock_ahead_ms: i64,
}

impl Outage {
    /// Whether this event kills the node's process and restarts it.
    pub fn restarts(&self) -> bool {
        matches!(self.kind, Kind::Kill | Kind::Erase)
    }

    /// Whether `node` is on the minority side of this network partition. That side contains
    /// `self.node`. In a cluster of five or more `nodes`, it also contains the next node.
    pub(crate) fn is_far(&self, node: usize, nodes: usize) -> bool {
        node == self.node || (nodes >= 5 && node == (self.node + 1) % nodes)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The node's process is killed (SIGKILL) and restarted.
    Kill,
    /// Like [`Kind::Kill`], but the node's data is erased before the restart.
    Erase,
    /// The node's process is paused (SIGSTOP) and resumed. To the node, its clock and timers seem
    /// to jump.
    Pause,
    /// A network partition splits the nodes into two groups.
    Split,
    /// A new node joins the cluster. No node goes down.
    Join,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadStep {
    pub task: Task,
    pub key: u64,
    /// The minimum length of the value.
    pub bytes: usize,
    /// Whether the client switches to another node first.
    pub elsewhere: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Task {
    Get,
    /// A put that replaces the versions that the client last read. A client that has not read the
    /// key yet sends a get first.
    Put,
    BlindPut,
    /// A delete of the versions that the client last read. A client that has not read the key yet
    /// sends a get first.
    Delete,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(seed: u64) -> Options {
        Options::new("b".into(), "f".into(), seed)
    }

    #[test]
    fn the_plan_depends_only_on_the_seed() {
        let steps = |seed, client| options(seed).steps(client).take(500).collect::<Vec<_>>();
        assert_eq!(steps(1, 2), steps(1, 2));
        assert_ne!(steps(1, 2), steps(2, 2));
        assert_ne!(steps(1, 2), steps(1, 1));
        assert_eq!(options(7).outages(), options(7).outages());
        for task in [Task::Get, Task::Put, Task::BlindPut, Task::Delete] {
            assert!(steps(1, 0).iter().any(|step| step.task == task), "{task:?}");
        }
    }

    #[test]
    fn one_disk_is_lost_and_one_node_is_down_at_a_time() {
        for seed in 0..200 {
            let mut options = options(seed);
            options.load = Duration::from_secs(30 + 10 * seed);
            let all = options.outages();
            assert!(all.len() >= 2 && all[0].node != all[1].node && all[0].node < 5);
            assert_eq!(all.iter().filter(|outage| outage.kind == Kind::Erase).count(), 1);
            assert!(all.iter().all(|outage| outage.at < outage.back && outage.back < options.load));
            assert!(all.windows(2).all(|pair| pair[0].back < pair[1].at));
        }
    }
}
