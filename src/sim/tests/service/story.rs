//! One seeded run: clients read old keys and write new ones, before and during a fault.

use super::{Fault, Network, address};
use dynamo_client::internal::simulate;
use dynamo_client::{Client, Count, Key, Put, Read, Value};
use std::cell::{RefCell, RefMut};
use std::rc::Rc;
use std::time::Duration;

const OLD_KEYS: usize = 16;

/// The service level of the paper.
const LATE: Duration = Duration::from_millis(300);

/// The failure detector needs up to 1.5 s.
const KNOWN_AFTER: Duration = Duration::from_millis(1_600);

/// The shortest time for which a node is down. No peer suspects it by then.
const QUICK_RESTART: Duration = Duration::from_millis(100);

/// The index of the client whose puts are forwarded.
const SERVER_DRIVEN: usize = 3;

/// All that went wrong in a run.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Findings {
    /// Gets of a key that all owners have had for long, which found nothing.
    missing: Vec<String>,
    /// Healthy nodes that have suspected a healthy node, with that node.
    suspicions: Vec<(usize, usize)>,
    /// Requests that failed or were late, although the fault could be known.
    noticed: Vec<String>,
}

pub(super) struct Story {
    network: Rc<RefCell<Network>>,
    clients: Vec<Client>,
    fault: Option<Fault>,
    /// Whether a forwarder can know the fault. It learns of no stall and no forgotten session.
    forwarders_know: bool,
    findings: Findings,
}

fn old_key(number: usize) -> Key {
    Key::from(format!("old-{number}").as_str())
}

impl Story {
    /// Starts a cluster without loss, and waits until its nodes have met.
    pub(super) fn new(seed: u64, nodes: usize) -> Story {
        let network = Rc::new(RefCell::new(Network::new(seed, nodes)));
        std::mem::forget(simulate(network.clone()));
        network.borrow_mut().wait(Duration::from_secs(1));
        let (clients, fault, findings) = Default::default();
        Story { network, clients, fault, forwarders_know: true, findings }
    }

    pub(super) fn network(&self) -> RefMut<'_, Network> {
        self.network.borrow_mut()
    }

    /// A client that is given all nodes, and prefers `node`.
    pub(super) fn client(&self, node: usize) -> Client {
        let nodes = self.network().nodes();
        let given = Vec::from_iter((0..nodes).map(|next| address((node + next) % nodes)));
        Client::connect(&given).unwrap()
    }

    pub(super) fn run(seed: u64) -> Findings {
        let nodes = [5, 3, 5, 4, 7][seed as usize % 5];
        let mut story = Story::new(seed, nodes);
        story.write_old_keys();
        let victim = story.network().draw(nodes);
        story.add_clients(victim);
        let loss = [1, 10, 20, 20][story.network().draw(4)];
        story.network().loss_per_mille = loss;
        story.load(Duration::from_millis(500), true);
        let stopped = Duration::from_millis(350 + story.network().draw(600) as u64);
        let fault = match seed % 6 {
            0..=2 => Fault::Dead,
            3 => Fault::Slow(stopped),
            kind => Fault::Deaf { hears_clients: kind == 4 },
        };
        (story.fault, story.forwarders_know) = (Some(fault), !matches!(seed % 6, 1..=3));
        story.network().set_fault(victim, fault);
        story.load(if seed % 6 == 2 { QUICK_RESTART } else { KNOWN_AFTER }, false);
        if matches!(seed % 6, 1 | 2) {
            story.network().replace_disk(victim);
        }
        story.load(Duration::from_secs(3), true);
        let suspicions = std::mem::take(&mut story.network().suspicions).into_iter();
        let healthy = suspicions.filter(|(node, suspect)| *node != victim && *suspect != victim);
        Findings { suspicions: healthy.collect(), ..story.findings }
    }

    fn write_old_keys(&mut self) {
        let mut client = self.client(0);
        client.set_write_level(Count::All);
        for number in 0..OLD_KEYS {
            client.put(&old_key(number), Value::from("old"), None).unwrap();
        }
    }

    /// Two clients prefer the victim. With the level `one`, a single fallback makes a quorum.
    fn add_clients(&mut self, victim: usize) {
        let mut hasty = self.client(victim + 1).server_driven();
        hasty.set_read_level(Count::Number(1));
        let aware = self.client(victim).partition_aware();
        self.clients = vec![self.client(victim), self.client(victim + 2), aware, hasty];
    }

    /// Sends one request after another. `is_known` says whether the fault can be known.
    fn load(&mut self, time: Duration, is_known: bool) {
        let end = self.network().now + time;
        while self.network().now < end {
            let [client, key, pause_ms, kind] = {
                let mut network = self.network();
                [self.clients.len(), OLD_KEYS, 12, 2].map(|count| network.draw(count))
            };
            self.network().wait(Duration::from_millis(pause_ms as u64));
            let began = self.network().now;
            let result = if kind == 0 { self.get(client, key) } else { self.put(client, began) };
            let took = self.network().now - began;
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

    /// Puts one new key, or sometimes a batch.
    fn put(&mut self, client: usize, now: Duration) -> Result<&'static str, String> {
        let count = [1, 1, 1, 4][self.network().draw(4)];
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
