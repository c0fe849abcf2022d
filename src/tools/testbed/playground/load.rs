//! Generates load on real nodes. Each client is a thread with one request at a time, like a
//! simulated client.

use super::{Shared, locked, results};
use crate::torture::siblings;
use anyhow::{Result, ensure};
use dynamo_properties::history::{History, Write};
use dynamo_protocol::message::Answer;
use dynamo_protocol::versions::Context;
use dynamo_simulator::live::Finished;
use dynamo_simulator::pbs::Histogram;
use dynamo_simulator::{Keys, Simulation, Staleness};
use dynamo_udp::client::{Client, Key, Value};
use dynamo_web::cluster::name_of_result;
use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The maximum number of clients. Each is a thread.
const MAX_CLIENTS: u32 = 200;

/// The state that the clients share: their counts and their recorded writes.
pub(super) struct LoadState {
    /// The number of clients that still run.
    pub(super) running: u32,
    pub(super) finished: Vec<Finished>,
    pub(super) latency: [Histogram; 2],
    pub(super) staleness: Staleness,
    history: History,
    /// Maps each value to the write that stored it. No two writes have the same value.
    writes: HashMap<Value, Write>,
    /// When the latest write of each key was acknowledged.
    acknowledged: BTreeMap<u32, Instant>,
    began: Instant,
}

impl LoadState {
    pub(super) fn new(keys: u32) -> LoadState {
        LoadState {
            running: 0,
            finished: Vec::new(),
            latency: Default::default(),
            staleness: Staleness::default(),
            history: History::new(keys as usize),
            writes: HashMap::new(),
            acknowledged: BTreeMap::new(),
            began: Instant::now(),
        }
    }

    fn finish(&mut self, key: u32, is_get: bool, called: Instant, result: &'static str) {
        let took_ms = called.elapsed().as_secs_f64() * 1000.0;
        let at_ms = called.duration_since(self.began).as_secs_f64() * 1000.0;
        if matches!(result, "puts-stored" | "gets-found" | "gets-not-found") {
            self.latency[usize::from(!is_get)].record(took_ms);
        }
        self.finished.push(Finished { at_ms, took_ms, key, is_get, result });
    }
}

/// How long a client waits for an answer. It must wait longer than a coordinator does, or it would
/// give up before it hears of a missed quorum.
pub(super) fn client_timeout(setup: &Simulation) -> Duration {
    Duration::from_millis(setup.load.timeout_ms)
}

/// Starts the client threads of `setup.load`. They send `count` requests in total.
pub(super) fn start(shared: &Arc<Shared>, setup: &Simulation, count: u64) -> Result<()> {
    let clients = setup.load.clients;
    ensure!(
        clients <= MAX_CLIENTS,
        "{clients} requests at a time are too many for real nodes here: use up to {MAX_CLIENTS}"
    );
    let mut loaded = locked(&shared.loaded);
    ensure!(loaded.running == 0, "the requests before these are still on their way");
    let addresses: Vec<SocketAddr> =
        locked(&shared.nodes).iter().map(|seen| seen.address).collect();
    let left = Arc::new(AtomicU64::new(count));
    let gets = setup.load.mix.get / (setup.load.mix.get + setup.load.mix.put);
    for number in 0..clients {
        let keys = Keys::new(setup, 0, number.into())?;
        let mut nodes = addresses.clone();
        nodes.rotate_left(number as usize % addresses.len());
        let client = Client::connect(&nodes)?.server_driven().with_timeout(client_timeout(setup));
        let shared = Arc::clone(shared);
        let worker = Worker { shared, client, keys, gets, known: BTreeMap::new() };
        let left = Arc::clone(&left);
        thread::spawn(move || worker.run(&left));
        loaded.running += 1;
    }
    Ok(())
}

struct Worker {
    shared: Arc<Shared>,
    client: Client,
    keys: Keys,
    /// The probability that the client's next operation is a get.
    gets: f64,
    /// This client's latest read of each key: the context, and the writes that it returned. The
    /// next put of the key uses this context, and removes the entry.
    known: BTreeMap<u32, (Context, Vec<Write>)>,
}

impl Worker {
    fn run(mut self, left: &AtomicU64) {
        let take = |left: u64| left.checked_sub(1);
        while let Ok(number) = left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, take)
            && !self.shared.has_ended.load(Ordering::Relaxed)
        {
            let key = self.keys.draw();
            let is_get = rand::random::<f64>() < self.gets;
            if is_get || !self.known.contains_key(&key) {
                self.get(key);
            }
            if !is_get {
                self.put(key, number);
            }
            // The next request goes to another node, as behind a load balancer.
            self.client.next_node();
        }
        locked(&self.shared.loaded).running -= 1;
    }

    fn get(&mut self, key: u32) {
        let begun = locked(&self.shared.loaded).history.begin(key);
        let called = Instant::now();
        let read = self.client.get(&name(key));
        let mut loaded = locked(&self.shared.loaded);
        loaded.finish(key, true, called, name_of_result(&results::of_get(&read)));
        let Some((context, siblings)) = read.ok().and_then(siblings) else { return };
        let values = siblings.values().flatten();
        let returned: Vec<Write> =
            values.filter_map(|value| loaded.writes.get(value).copied()).collect();
        if let Some(at) = loaded.acknowledged.get(&key).filter(|at| **at <= called) {
            let since_ms = called.duration_since(*at).as_secs_f64() * 1000.0;
            let is_regular = loaded.history.is_regular(key, &begun, &returned);
            loaded.staleness.record(since_ms, is_regular);
        }
        self.known.insert(key, (context, returned));
    }

    fn put(&mut self, key: u32, number: u64) {
        let (context, read) = match self.known.remove(&key) {
            Some((context, read)) => (Some(context), read),
            None => (None, Vec::new()),
        };
        let value = Value::from(format!("{number}-{:x}", rand::random::<u64>()).as_str());
        let write = {
            let mut loaded = locked(&self.shared.loaded);
            let write = loaded.history.call(key, &read);
            loaded.writes.insert(value.clone(), write);
            write
        };
        let called = Instant::now();
        let result = results::of_put(self.client.put(&name(key), value, context));
        let mut loaded = locked(&self.shared.loaded);
        loaded.finish(key, false, called, name_of_result(&result));
        if matches!(result, Ok(Answer::Stored { .. })) {
            loaded.history.acknowledge(write);
            loaded.acknowledged.insert(key, Instant::now());
        }
    }
}

fn name(key: u32) -> Key {
    Key::from(format!("k{key}").as_str())
}
