//! The results of simulated runs. They consist of counts, so results can be added in any order.

use crate::file::setup::Property;
use crate::pbs::Histogram;
use crate::results::service::Service;
use dynamo_transport::traffic::BYTES;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The results of one run, or the sum of many.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Outcome {
    /// Number of runs.
    pub runs: u64,
    /// Number of simulated events.
    pub events: u64,
    /// Number of datagrams.
    pub packets: u64,
    /// The number of tasks that clients began. A task is one request, or a pair such as a get
    /// followed by a put.
    pub requests: u64,
    /// Simulated time until the clients stopped, in nanoseconds.
    pub load_ns: u64,
    /// The time from when the clients stopped until the replicas converged, in simulated
    /// milliseconds. Each run adds one value.
    pub settled_ms: Histogram,
    /// What the clients saw in each phase, including their failed requests.
    #[serde(default)]
    pub service: Service,
    /// Latency of answered gets, in milliseconds.
    pub get_ms: Histogram,
    /// Latency of answered puts, in milliseconds.
    pub put_ms: Histogram,
    /// Number of siblings in each answered get.
    pub siblings: Tally,
    /// A histogram of the size of each key's version vector (its number of actors), after
    /// convergence.
    #[serde(default)]
    pub actors: Tally,
    /// A histogram over the gets that measure staleness (probes): how many of the replicas that
    /// answered already had the new value.
    #[serde(default)]
    pub fresh_copies: Tally,
    /// The numbers of all gets and of stale gets, grouped by the time since the key's latest
    /// acknowledged write.
    pub staleness: Staleness,
    /// The measured staleness for each delay in the setting `probes-ms`.
    pub probes: Vec<Probe>,
    /// Named counters of answers to clients, of events that the protocol core reports, and of
    /// faults.
    pub counts: BTreeMap<String, u64>,
    /// The properties that were violated.
    pub violations: BTreeMap<Property, Violation>,
}

/// A measurement of staleness. Each get is sent a fixed time after a put was acknowledged. This
/// type counts how many of these gets returned the put's value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Probe {
    /// The time between acknowledgement and get, in milliseconds.
    pub after_ms: f64,
    /// Number of gets.
    pub gets: u64,
    /// Number of gets that returned the value of the put.
    pub fresh: u64,
}

/// The violations of one property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Violation {
    /// Number of runs with a violation.
    pub runs: u64,
    /// Number of violations in all runs.
    pub times: u64,
    /// The lowest seed with a violation.
    pub seed: u64,
    /// The time of the first violation in the run with `seed`, in simulated milliseconds.
    pub at_ms: f64,
    /// A description of the first violation in the run with `seed`.
    pub what: String,
}

/// A histogram of small integers: entry `i` counts how often `i` occurred.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally(pub Vec<u64>);

impl Tally {
    pub(crate) fn record(&mut self, number: usize) {
        if self.0.len() <= number {
            self.0.resize(number + 1, 0);
        }
        self.0[number] += 1;
    }

    fn add(&mut self, other: &Tally) {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        self.0.iter_mut().zip(&other.0).for_each(|(mine, theirs)| *mine += theirs);
    }
}

/// The upper bounds of the buckets of [`Staleness`], in milliseconds. A get's bucket depends on its
/// age: the time since the key's latest write was acknowledged. An extra bucket counts all greater
/// ages.
pub const AGES_MS: [f64; 16] = [
    0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0, 200.0, 500.0, 1_000.0, 2_000.0, 5_000.0,
    10_000.0,
];

/// Counts answered gets, and the stale ones among them, by age. A get's age is the time from the
/// key's latest acknowledged write to the start of the get. A get is stale if it violates
/// `regular`. Gets of keys without an acknowledged write are not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staleness {
    /// The number of gets, grouped by the time since the key's latest write was acknowledged.
    /// [`AGES_MS`] defines the groups.
    pub gets: [u64; AGES_MS.len() + 1],
    /// The number of stale gets (those that violate `regular`), in the same groups as `gets`.
    pub stale: [u64; AGES_MS.len() + 1],
}

impl Staleness {
    /// Counts a get. `since_ms` is the time since the key's latest acknowledgement.
    pub fn record(&mut self, since_ms: f64, is_regular: bool) {
        let class = AGES_MS.partition_point(|end| *end <= since_ms);
        self.gets[class] += 1;
        self.stale[class] += u64::from(!is_regular);
    }
}

/// The kinds of injected faults that an [`Outcome`] counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    Crash,
    DiskLoss,
    Clog,
    SlowNode,
    Partition,
    OneWayPartition,
}

impl FaultKind {
    /// Returns the name under which [`Outcome::counts`] counts this kind of fault.
    pub(crate) fn counter(self) -> &'static str {
        match self {
            FaultKind::Crash => "faults-crashes",
            FaultKind::DiskLoss => "faults-lost-disks",
            FaultKind::Clog => "faults-clogs",
            FaultKind::SlowNode => "faults-slow-nodes",
            FaultKind::Partition => "faults-partitions",
            FaultKind::OneWayPartition => "faults-one-way-partitions",
        }
    }
}

impl Outcome {
    /// How many faults of this kind were injected.
    pub fn faults(&self, kind: FaultKind) -> u64 {
        self.counts.get(kind.counter()).copied().unwrap_or(0)
    }

    /// How many requests failed, or got no answer in time.
    pub fn failures(&self) -> u64 {
        let names = ["quorum-unavailable", "timed-out", "refused", "given-up"];
        names.iter().filter_map(|name| self.counts.get(*name)).sum()
    }

    /// The bytes that the nodes have sent, by the kind of message. Headers of fragments and of the
    /// encryption do not count.
    pub fn bytes(&self) -> BTreeMap<&str, u64> {
        let counts = self.counts.iter();
        counts.filter_map(|(name, bytes)| Some((name.strip_prefix(BYTES)?, *bytes))).collect()
    }

    pub(crate) fn add(&mut self, name: &str, more: u64) {
        match self.counts.get_mut(name) {
            Some(count) => *count += more,
            None => _ = self.counts.insert(name.into(), more),
        }
    }

    pub(crate) fn probe(&mut self, after_ms: f64, probe: usize, is_fresh: bool) {
        let probes = &mut self.probes;
        probes.resize(probes.len().max(probe + 1), Probe::default());
        let Probe { gets, fresh, .. } = probes[probe];
        probes[probe] = Probe { after_ms, gets: gets + 1, fresh: fresh + u64::from(is_fresh) };
    }

    /// Adds the results of other runs.
    pub fn merge(&mut self, other: &Outcome) {
        if self.runs == 0 {
            self.service = other.service.clone();
        } else if other.runs > 0 {
            self.service.add(&other.service);
        }
        self.runs += other.runs;
        self.events += other.events;
        self.packets += other.packets;
        self.requests += other.requests;
        self.load_ns = self.load_ns.saturating_add(other.load_ns);
        self.settled_ms.add(&other.settled_ms);
        self.get_ms.add(&other.get_ms);
        self.put_ms.add(&other.put_ms);
        self.siblings.add(&other.siblings);
        self.actors.add(&other.actors);
        self.fresh_copies.add(&other.fresh_copies);
        for class in 0..self.staleness.gets.len() {
            self.staleness.gets[class] += other.staleness.gets[class];
            self.staleness.stale[class] += other.staleness.stale[class];
        }
        self.probes.resize(self.probes.len().max(other.probes.len()), Probe::default());
        for (mine, theirs) in self.probes.iter_mut().zip(&other.probes) {
            let (gets, fresh) = (mine.gets + theirs.gets, mine.fresh + theirs.fresh);
            *mine = Probe { after_ms: mine.after_ms.max(theirs.after_ms), gets, fresh };
        }
        for (name, count) in &other.counts {
            self.add(name, *count);
        }
        for (property, theirs) in &other.violations {
            let mine = self.violations.entry(*property).or_insert_with(|| Violation {
                runs: 0,
                times: 0,
                ..theirs.clone()
            });
            let (runs, times) = (mine.runs + theirs.runs, mine.times + theirs.times);
            if theirs.seed < mine.seed {
                *mine = theirs.clone();
            }
            (mine.runs, mine.times) = (runs, times);
        }
    }
}
