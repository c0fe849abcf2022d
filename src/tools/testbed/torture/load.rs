//! A client of `dynamo torture`: carries out the steps of the plan, and records what it read and
//! wrote.

use super::judge::{Returned, Write, WriteResult};
use super::plan::{LoadStep, Options, Task};
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_protocol::ids::{Key, RequestId, Value};
use dynamo_protocol::quorum::level::Count;
use dynamo_protocol::versions::Context;
use dynamo_udp::client::{Client, PutError, Read, Recorder};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// How long a client waits for an answer. This is longer than two of the coordinator's request
/// timeouts.
const TIMEOUT: Duration = Duration::from_millis(600);

/// How many times a client retries a write whose outcome is unknown. Each retry is a new write.
const RETRIES: usize = 1;

#[derive(Debug, Default)]
pub(super) struct ClientLog {
    pub(super) writes: Vec<Write>,
    pub(super) returned: Returned,
    /// The number of operations, by their result.
    pub(super) operations: BTreeMap<String, u64>,
}

/// A client, and its latest read of each key.
pub(super) struct Worker {
    name: u64,
    client: Client,
    known: BTreeMap<u64, (Context, BTreeSet<RequestId>)>,
    pub(super) done: ClientLog,
}

impl Worker {
    /// Creates client number `name`, which sends its requests to `nodes`.
    pub(super) fn new(
        name: u64,
        nodes: &[SocketAddr],
        options: &Options,
    ) -> anyhow::Result<Worker> {
        let mut nodes = nodes.to_vec();
        let first = name as usize % nodes.len();
        nodes.rotate_left(first);
        let client = Client::connect(&nodes)?.with_timeout(TIMEOUT);
        // Make every third client server-driven, so that the run also exercises puts that a node
        // forwards to an owner.
        let client = if name.is_multiple_of(3) { client.server_driven() } else { client };
        let client = recorded(options.recorder.as_ref(), &name.to_string(), client);
        Ok(Worker { name, client, known: BTreeMap::new(), done: ClientLog::default() })
    }

    /// Sets this client's consistency level from its number. Of every four clients, one uses
    /// `quorum`, one uses `all`, and two keep the cluster's default.
    pub(super) fn choose_level(&mut self) {
        if let Some(count) = [Count::Quorum, Count::All].get(self.name as usize % 4) {
            self.client.set_read_level(*count);
            self.client.set_write_level(*count);
        }
    }

    pub(super) fn step(&mut self, step: LoadStep) {
        if step.elsewhere {
            self.client.next_node();
        }
        match step.task {
            Task::Get => self.get(step.key),
            Task::BlindPut => self.write(step, None, true),
            Task::Put | Task::Delete => {
                if !self.known.contains_key(&step.key) {
                    self.get(step.key);
                }
                if let Some(known) = self.known.get(&step.key).cloned() {
                    self.write(step, Some(known), step.task == Task::Put);
                }
            }
        }
    }

    fn get(&mut self, key: u64) {
        let read = self.client.get(&name_of(key));
        self.count(match &read {
            Ok(Read::Found { .. }) => "get found",
            Ok(Read::NotFound { .. }) => "get not-found",
            Ok(Read::QuorumUnavailable { .. }) => "get quorum-unavailable",
            Ok(Read::TimedOut) => "get timed-out",
            Err(_) => "get failed",
        });
        if let Some((context, siblings)) = read.ok().and_then(siblings) {
            for (id, value) in &siblings {
                self.done.returned.insert((*id, fingerprint(&(name_of(key), value))));
            }
            self.known.insert(key, (context, siblings.into_keys().collect()));
        }
    }

    /// Sends a put, or a delete if `is_put` is false. `known` is the client's latest read of the
    /// key, which supplies the context. The client keeps that read afterwards, so its next write
    /// may use a stale context.
    fn write(
        &mut self,
        step: LoadStep,
        known: Option<(Context, BTreeSet<RequestId>)>,
        is_put: bool,
    ) {
        let (context, read) = known.map_or((None, BTreeSet::new()), |(c, read)| (Some(c), read));
        let key = name_of(step.key);
        for _ in 0..=RETRIES {
            let value = is_put.then(|| self.fresh_value(step.bytes));
            let told = match value.clone() {
                Some(value) => self.client.put(&key, value, context.clone()),
                None => self.client.delete(&key, context.clone()),
            };
            let outcome = match &told {
                Ok(_) => WriteResult::Acknowledged,
                Err(PutError::MaybeApplied(_)) => WriteResult::Maybe,
                Err(_) => WriteResult::NotApplied,
            };
            let result = match outcome {
                WriteResult::Acknowledged => "stored",
                WriteResult::Maybe => "maybe",
                WriteResult::NotApplied => "not-applied",
            };
            self.count(&format!("{} {result}", if is_put { "put" } else { "delete" }));
            if let Err(PutError::NobodyThere | PutError::NotSent(_)) = told {
                return;
            }
            let (id, key, read) = (self.client.last_request(), key.clone(), read.clone());
            self.done.writes.push(Write { id, key, value, read, outcome });
            if let Err(PutError::Refused(_)) = told {
                // The node may have refused because the key reached a size limit. Forget the old
                // context, so that the next write reads the key again first.
                self.known.remove(&step.key);
            }
            // Retry only if the outcome is unknown (`Maybe`). The client library has then switched
            // to a different node.
            if outcome != WriteResult::Maybe {
                return;
            }
        }
    }

    /// A value that no other write has.
    fn fresh_value(&self, bytes: usize) -> Value {
        let (name, number) = (self.name, self.done.writes.len());
        Value::from(format!("{:.<bytes$}", format!("{name}-{number}")).as_str())
    }

    fn count(&mut self, what: &str) {
        *self.done.operations.entry(what.into()).or_default() += 1;
    }
}

/// Attaches `recorder` to `client`, if there is a recorder.
pub(super) fn recorded(recorder: Option<&Recorder>, name: &str, client: Client) -> Client {
    match recorder {
        Some(recorder) => client.with_recorder(recorder.of(name)),
        None => client,
    }
}

pub(super) fn name_of(key: u64) -> Key {
    Key::from(format!("key-{key}").as_str())
}

/// The versions that a read returned, tombstones included; `None` if there was no quorum.
pub fn siblings(read: Read) -> Option<(Context, BTreeMap<RequestId, Option<Value>>)> {
    match read {
        Read::Found { siblings, context, .. } => {
            Some((context, siblings.into_iter().map(|s| (s.by, s.value)).collect()))
        }
        Read::NotFound { deletes, context, .. } => {
            Some((context, deletes.into_iter().map(|id| (id, None)).collect()))
        }
        Read::QuorumUnavailable { .. } | Read::TimedOut => None,
    }
}
