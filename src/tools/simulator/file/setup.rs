//! The file format of `dynamo simulate`: cluster, network, machines, clients and faults. All times
//! are in milliseconds. `models/simulations/faults.toml` is an example with most of the keys.

use crate::file::changes::Changes;
use crate::file::steady::Steady;
use dynamo_latency::Delay;
pub use dynamo_latency::Latency;
pub use dynamo_properties::Property;
use dynamo_protocol::variant::Protocol;
use dynamo_server::cluster::ClusterTable;
use dynamo_server::delays::Lengths;
use dynamo_transport::endpoint::QUEUE_BYTES;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The maximum number of nodes in a simulation. A hash ring cannot have more members.
pub const MAX_NODES: u32 = dynamo_protocol::ring::MAX_MEMBERS as u32;

/// The maximum number of clients of a simulation.
pub const MAX_CLIENTS: u32 = 100_000;

/// The maximum number of keys of a simulation.
pub const MAX_KEYS: u32 = 10_000_000;

/// The largest difference between a clock and the true time.
pub const MAX_SKEW_MS: u64 = 1_000_000;

/// The longest simulated time: a week.
pub const MAX_MS: u64 = 7 * 24 * 3_600_000;

/// What to simulate: the content of a setup file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Simulation {
    /// A one-line title for the simulation.
    #[serde(default)]
    pub title: String,
    /// Number of nodes.
    pub nodes: u32,
    /// The name of each node. By default n0, n1, and so on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// The id of each node. Ids break ties when the ring assigns partitions to nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<u64>,
    /// The settings of the cluster, as in a node's configuration.
    pub cluster: ClusterTable,
    /// Whether nodes and clients seal (encrypt and authenticate) their datagrams.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sealed: bool,
    /// The durations of the protocol's timers.
    #[serde(default)]
    pub timers: Lengths,
    /// Latency and loss of messages.
    #[serde(default)]
    pub network: Network,
    /// Processing time, clocks and disks.
    #[serde(default)]
    pub machines: Machines,
    /// The clients and their requests.
    #[serde(default)]
    pub load: Load,
    /// Crashes, partitions and other faults.
    #[serde(default)]
    pub faults: Faults,
    /// How long the cluster may take to converge after the last fault has ended.
    #[serde(default = "settle_ms")]
    pub settle_ms: u64,
    /// Properties that must hold in this simulation, in addition to those that must hold by
    /// default.
    #[serde(default)]
    pub holds: Vec<Property>,
    /// Properties whose violation does not fail this simulation, although it would by default.
    #[serde(default)]
    pub may_fail: Vec<Property>,
    /// The changes of members and quorums during the run, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<Changes>,
    /// A write load that continues after the last fault. Without it, the clients stop then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steady: Option<Steady>,
    /// If set, the clients send their requests through the real client library. If not, the
    /// simulator's own simple clients send them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub library: Option<Library>,
    /// The folder against which relative paths are resolved. Such paths name files with measured
    /// delays.
    #[serde(skip)]
    pub folder: PathBuf,
    /// The protocol that the nodes run: the standard one, or a user's variant. A setup file cannot
    /// select a variant. Only a program that uses this crate can, by setting this field.
    #[serde(skip)]
    pub protocol: Protocol,
}

/// The table `[library]`, which has no keys. If the table is present, each simulated client runs
/// the real `Client` of the client library.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Library {}

/// Latency and loss of messages between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Network {
    /// The latency of a message.
    pub latency: Latency,
    /// The probability that a message is lost.
    pub loss: f64,
    /// Whether losses and duplicates continue after the other faults have ended. The replicas must
    /// converge in spite of them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays_lossy: bool,
    /// The probability that a message arrives twice, with independent latencies.
    pub duplicate: f64,
    /// The bandwidth of a node in each direction, in Mbit/s. Without it, there is no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mbit: Option<f64>,
    /// The one-way latency between a client and a node, for requests and for answers.
    pub client: Delay,
    /// Overrides of latency and loss for particular links, in one direction each. The first entry
    /// that matches a link applies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
}

/// The latency and loss of the links from one group of nodes to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Link {
    /// The senders; all nodes if empty.
    #[serde(default)]
    pub from: Vec<Target>,
    /// The receivers; all nodes if empty.
    #[serde(default)]
    pub to: Vec<Target>,
    /// The latency of a message on these links.
    pub latency: Latency,
    /// The probability that a message is lost.
    #[serde(default)]
    pub loss: f64,
}

/// Processing time, clocks and disks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Machines {
    /// The processing time of one datagram. A node processes all waiting datagrams, then commits,
    /// and then answers.
    pub processing: Delay,
    /// How long the disk needs for a commit. After a crash during a commit, either all of its
    /// writes survive or none.
    pub commit: Delay,
    /// The largest difference between a node's clock and the true time, in either direction.
    pub clock_skew_ms: u64,
    /// The capacity of a node's send queue for large messages, in KiB. The node refuses requests
    /// while the queue is full.
    pub queue_kib: usize,
    /// The memory limit of each node, in KiB; by default there is none. The limit is lifted when
    /// the faults end. Half of the memory is for keys, which take about 300 bytes each.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_kib: Option<u64>,
    /// The longest time until a buffered write is on disk.
    pub flush_ms: u64,
    /// Whether nodes run the real write-ahead log on simulated files. A crash may then destroy
    /// pages that were not synced.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub log: bool,
}

/// The clients and their requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Load {
    /// Number of clients. Each has one request at a time.
    pub clients: u32,
    /// The zones of the clients, assigned round-robin. A partition that cuts off all nodes of a
    /// zone also cuts off that zone's clients. Clients without a zone reach every running node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    /// The total number of requests per second (open loop). Any free client sends the next request.
    /// If this is `None`, each client continues when its previous request is answered (closed
    /// loop).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
    /// How long a client waits between an answer and its next request. It applies only if `rate` is
    /// not set.
    pub think: Delay,
    /// Whether the clients work in rounds: a client continues only when all clients are done.
    pub batches: bool,
    /// How long the clients send requests.
    pub duration_ms: u64,
    /// The clients stop after this many requests, even if `duration_ms` has not passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requests: Option<u64>,
    /// Number of keys.
    pub keys: u32,
    /// How clients choose a key.
    pub choice: Choice,
    /// How clients choose a node.
    pub contact: Contact,
    /// How long a client waits for an answer. After a timeout, the client starts a new session.
    pub timeout_ms: u64,
    /// Length of a value in bytes.
    pub value_bytes: u32,
    /// How clients choose an operation.
    pub mix: Mix,
    /// Delays at which to measure staleness. If the list is not empty, clients ignore `mix` and
    /// repeat one task. They put a new key, wait for one of these delays after the acknowledgement,
    /// and get the key. The results can be compared with the PBS staleness model.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub probes_ms: Vec<f64>,
}

/// The node that a client sends its request to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Contact {
    /// A random node, as if a load balancer chose it (paper §6.4, server-driven coordination).
    Random,
    /// A random owner of the key, as if the client knew the ring (client-driven coordination).
    Owner,
    /// The first node of the key's preference list.
    First,
    /// A random node of the client's zone.
    Zone,
    /// Always the node with this number.
    Node(u32),
}

/// How clients choose a key.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Choice {
    /// All keys with the same probability.
    Uniform,
    /// A few popular keys receive a fixed share of the requests. They are the first `keys` keys.
    Hotspot {
        /// Number of popular keys.
        keys: u32,
        /// The share of requests that go to the popular keys, from 0 to 1.
        share: f64,
    },
    /// Zipf's law: the k-th key has the weight 1 / k^s. The field is the exponent s.
    Zipf(f64),
}

/// The relative frequencies of the clients' operations. An operation that the file's table omits
/// has weight 0. If the file omits the whole table, the default mix applies.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Mix {
    /// The relative frequency of gets.
    #[serde(default)]
    pub get: f64,
    /// The relative frequency of puts. Such a put replaces the values that the session last read
    /// from the key. If it has not read the key yet, it first sends a get.
    #[serde(default)]
    pub put: f64,
    /// The relative frequency of updates. An update is a get and then a put that replaces the get's
    /// result, as with the shopping cart in the paper's §4.4.
    #[serde(default)]
    pub update: f64,
    /// The relative frequency of puts without a context.
    #[serde(default)]
    pub blind: f64,
    /// The relative frequency of deletes. A delete first reads the key, unless the session has just
    /// done so, and removes the values that it has read.
    #[serde(default)]
    pub delete: f64,
}

/// The faults. They happen while the clients send requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Faults {
    /// Nodes crash and start again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crashes: Option<Crashes>,
    /// The network is partitioned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partitions: Option<Partitions>,
    /// Links delay all messages until the fault ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clogs: Option<Every>,
    /// Nodes need more time for each input.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slowness: Option<Slowness>,
    /// Single faults at fixed times.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<ScheduledFault>,
}

/// A random fault that repeats.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Every {
    /// The mean time between two of these faults. The times are exponentially distributed.
    pub every_ms: f64,
    /// How long the fault lasts.
    pub lasts: Delay,
}

/// Nodes crash and start again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Crashes {
    /// The mean time between two crashes. The times are exponentially distributed.
    pub every_ms: f64,
    /// How long a node is down.
    pub lasts: Delay,
    /// The maximum number of nodes that are down at the same time.
    #[serde(default = "one")]
    pub at_a_time: u32,
    /// The probability that a crash also destroys the node's disk.
    #[serde(default)]
    pub erase: f64,
    /// The maximum number of disks that are lost in the whole run.
    #[serde(default)]
    pub disk_losses: u32,
}

/// Random partitions into two sides.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Partitions {
    /// The mean time between two partitions. The times are exponentially distributed.
    pub every_ms: f64,
    /// How long the fault lasts.
    pub lasts: Delay,
    /// The probability that a partition blocks messages in only one direction.
    #[serde(default)]
    pub one_way: f64,
}

/// Nodes need more time for each input.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Slowness {
    /// The mean time between two of these faults. The times are exponentially distributed.
    pub every_ms: f64,
    /// How long the fault lasts.
    pub lasts: Delay,
    /// The additional time that a slow node needs for each input.
    pub extra_ms: f64,
}

/// One node, or all nodes of one zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected the number of a node, or the name of a node or a zone")]
pub enum Target {
    /// The node with this number. The first node has the number 0.
    Node(u32),
    /// The nodes of the zone with this name, or else the node with this name.
    Name(String),
}

impl From<u32> for Target {
    fn from(node: u32) -> Target {
        Target::Node(node)
    }
}

/// One fault at a given time. Exactly one of the optional fields must be set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ScheduledFault {
    /// When the fault begins.
    pub at_ms: f64,
    /// How long the fault lasts.
    pub for_ms: f64,
    /// This node crashes, and restarts when the fault ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash: Option<Target>,
    /// This node crashes and loses its disk. It restarts when the fault ends. If all members have
    /// lost their disks, the simulated operator founds the cluster again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erase: Option<Target>,
    /// Messages from the listed nodes to all other nodes are lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mute: Option<Vec<Target>>,
    /// Messages to the listed nodes from all other nodes are lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deafen: Option<Vec<Target>>,
    /// Messages between these nodes and the others are lost in both directions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<Vec<Target>>,
    /// A link, as (sender, receiver). Its messages are delayed until the fault ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clog: Option<(Target, Target)>,
    /// A slow node, as (node, extra milliseconds for each input).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow: Option<(Target, f64)>,
}

impl Faults {
    /// Returns one entry for each kind of repeating random fault: the mean time between two faults,
    /// and the distribution of their duration.
    pub(crate) fn repeated(&self) -> [Option<(f64, &Delay)>; 4] {
        [
            self.crashes.as_ref().map(|fault| (fault.every_ms, &fault.lasts)),
            self.partitions.as_ref().map(|fault| (fault.every_ms, &fault.lasts)),
            self.clogs.as_ref().map(|fault| (fault.every_ms, &fault.lasts)),
            self.slowness.as_ref().map(|fault| (fault.every_ms, &fault.lasts)),
        ]
    }
}

impl Default for Network {
    fn default() -> Network {
        let latency = Latency::All(Delay::Uniform { low: 1.0, high: 10.0 });
        let (loss, duplicate, client) = (0.0, 0.0, Delay::Constant(0.0));
        let (mbit, links) = (None, Vec::new());
        Network { latency, loss, stays_lossy: false, duplicate, mbit, client, links }
    }
}

impl Default for Machines {
    fn default() -> Machines {
        Machines {
            processing: Delay::Constant(0.0),
            commit: Delay::Constant(0.0),
            clock_skew_ms: 0,
            queue_kib: QUEUE_BYTES >> 10,
            memory_kib: None,
            flush_ms: 1_000,
            log: false,
        }
    }
}

impl Default for Load {
    fn default() -> Load {
        Load {
            clients: 5,
            zones: Vec::new(),
            rate: None,
            think: Delay::Exponential { rate: 0.05 },
            batches: false,
            duration_ms: 10_000,
            requests: None,
            keys: 20,
            choice: Choice::Uniform,
            contact: Contact::Random,
            timeout_ms: 3_000,
            value_bytes: 16,
            mix: Mix::default(),
            probes_ms: Vec::new(),
        }
    }
}

impl Default for Mix {
    fn default() -> Mix {
        Mix { get: 40.0, put: 20.0, update: 20.0, blind: 10.0, delete: 10.0 }
    }
}

fn settle_ms() -> u64 {
    120_000
}

fn one() -> u32 {
    1
}
