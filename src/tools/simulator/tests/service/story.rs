//! A random test run (`Story`) that records what clients notice of one faulty node. The clients
//! read existing keys and write new ones, before and during the fault.

use super::{client, started};
use dynamo_client::{Client, Count, Key, Put, Read, Value};
use dynamo_simulator::{LibraryCluster, NodeFault};
use std::time::Duration;

const OLD_KEYS: usize = 16;

/// A request that takes longer than this counts as late. The Dynamo paper uses 300 ms in its
/// example of a service level agreement.
const LATE: Duration = Duration::from_millis(300);

/// The time after which the cluster must have detected a fault. The failure detector needs up to
/// 1.5 s.
const KNOWN_AFTER: Duration = Duration::from_millis(1_600);

/// The downtime of a node that restarts quickly. It is so short that no peer suspects the node.
const QUICK_RESTART: Duration = Duration::from_millis(100);

/// The index in `Story::clients` of the client that does not route by key. Its node forwards its
/// puts to an owner.
const SERVER_DRIVEN: usize = 3;

/// All that went wrong in a run.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Findings {
    /// Gets that found nothing, although all owners stored the key before the fault.
    missing: Vec<String>,
    /// False suspicions, as pairs of a healthy node and the healthy peer that it suspected.
    suspicions: Vec<(u32, u32)>,
    /// Requests that failed or were late, either before the fault or after there was enough time to
    /// detect it.
    noticed: Vec<String>,
}

pub(super) struct Story {
    clients: Vec<Client>,
    cluster: LibraryCluster,
    fault: Option<NodeFault>,
    /// Whether a node that forwards puts can detect this run's fault. It cannot detect that the
    /// coordinator stalls, or has lost its client sessions with its disk. If false, failures and
    /// delays of the client `SERVER_DRIVEN` are tolerated.
    forwarders_know: bool,
    findings: Findings,
}

fn old_key(number: usize) -> Key {
    Key::from(format!("old-{number}").as_str())
}

impl Story {
    pub(super) fn run(seed: u64) -> Findings {
        let nodes = [5, 3, 5, 4, 7][seed as usize % 5];
        let (cluster, (clients, fault, findings)) = (started(seed, nodes), Default::default());
        let mut story = Story { clients, cluster, fault, forwarders_know: true, findings };
        story.write_old_keys();
        let victim = story.cluster.draw(nodes as usize) as u32;
        story.add_clients(victim);
        let loss = [0.001, 0.01, 0.02, 0.02][story.cluster.draw(4)];
        story.cluster.set_loss(loss);
        story.load(Duration::from_millis(500), true);
        let stopped = Duration::from_millis(350 + story.cluster.draw(600) as u64);
        let fault = match seed % 6 {
            0..=2 => NodeFault::Dead,
            3 => NodeFault::Stalls(stopped),
            kind => NodeFault::Deaf { hears_clients: kind == 4 },
        };
        (story.fault, story.forwarders_know) = (Some(fault), !matches!(seed % 6, 1..=3));
        story.cluster.set_fault(victim, fault);
        story.load(if seed % 6 == 2 { QUICK_RESTART } else { KNOWN_AFTER }, false);
        if matches!(seed % 6, 1 | 2) {
            story.cluster.replace_disk(victim);
        }
        story.load(Duration::from_secs(3), true);
        let suspicions = story.cluster.suspicions().into_iter();
        let healthy = suspicions.filter(|(node, suspect)| *node != victim && *suspect != victim);
        Findings { suspicions: healthy.collect(), ..story.findings }
    }

    fn write_old_keys(&mut self) {
        let mut client = client(&self.cluster, 0);
        client.set_write_level(Count::All);
        for number in 0..OLD_KEYS {
            client.put(&old_key(number), Value::from("old"), None).unwrap();
        }
    }

    /// Creates four clients, two of which prefer `victim`, the node that will fail. The last client
    /// reads with R=1, so that the answer of a single fallback node could make it miss a key.
    fn add_clients(&mut self, victim: u32) {
        let mut hasty = client(&self.cluster, victim + 1).server_driven();
        hasty.set_read_level(Count::Number(1));
        let aware = client(&self.cluster, victim).partition_aware();
        self.clients =
            vec![client(&self.cluster, victim), client(&self.cluster, victim + 2), aware, hasty];
    }

    /// Sends random requests, one at a time, for the duration `time`. Failed and late requests
    /// count as findings only if `is_known` is true. The caller passes false just after the fault
    /// begins, when it cannot have been detected yet.
    fn load(&mut self, time: Duration, is_known: bool) {
        let end = self.cluster.now() + time;
        while self.cluster.now() < end {
            let [client, key, pause_ms, kind] =
                [self.clients.len(), OLD_KEYS, 12, 2].map(|count| self.cluster.draw(count));
            self.cluster.wait(Duration::from_millis(pause_ms as u64));
            let began = self.cluster.now();
            let result = if kind == 0 { self.get(client, key) } else { self.put(client, began) };
            let took = self.cluster.now() - began;
            let is_known = is_known && (client != SERVER_DRIVEN || self.forwarders_know);
            if is_known && (result.is_err() || took > LATE) {
                let what = format!("{:?}: client {client} at {began:.3?}", self.fault);
                self.findings.noticed.push(format!("{what}: {result:?} after {took:.0?}"));
            }
        }
    }

    fn get(&mut self, client: usize, key: usize) -> Result<&'static str, String> {
        match self.clients[client].get(&old_key(key)) {
            Ok(Read::Found { .. }) => Ok("found"),
            Ok(read @ Read::NotFound { .. }) => {
                self.findings.missing.push(format!("client {client}: {read:?}"));
                Ok("missing")
            }
            other => Err(format!("{other:?}")),
        }
    }

    /// Puts one new key, or in a quarter of the calls a batch of four new keys.
    fn put(&mut self, client: usize, now: Duration) -> Result<&'static str, String> {
        let count = [1, 1, 1, 4][self.cluster.draw(4)];
        let puts = Vec::from_iter((0..count).map(|number| Put {
            key: Key::from(format!("new-{}-{number}", now.as_micros()).as_str()),
            value: Some(Value::from("new")),
            context: None,
            after: Vec::new(),
        }));
        let results = self.clients[client].put_all(&Vec::from_iter(&puts));
        let error = results.into_iter().find_map(|(_, result)| result.err());
        error.map_or(Ok("stored"), |error| Err(error.to_string()))
    }
}
