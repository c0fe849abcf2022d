//! Implements reads and writes for Redis clients, which have no notion of contexts or siblings.
//!
//! `SET` and `DEL` replace all current versions, with one exception. A connection remembers each
//! key's last `GET`. If another kind of client has written a value since then, the connection's next
//! `SET` replaces only what that `GET` read. If a key has siblings, `GET` shows the latest (`order.rs`).
//! `SET` reads the key first, and uses a request id higher than all that it finds. So a `GET` after
//! a `SET` shows the new value, even on a different connection. The id is also higher than that of
//! every put with an unknown outcome, because such a put may still appear as a sibling.
//!
//! A client may give up on a slow `SET` and write the key again. The slow `SET` could then read
//! that newer write and replace it. So the gateway checks the connection between the read and the
//! put. If the connection is still open, the client had not given up during the read. If the client
//! has closed only its sending half (`line.rs`), it probably still waits, but may have given up.
//! The put is then sent only if no newer write of the key has begun in the meantime.

use crate::Gateway;
use crate::line::Line;
use crate::lookups::Lookups;
use crate::order::{Shown, Timestamp, foreign_values, latest};
use crate::reads::{Versions, certain_versions, value_bytes, versions};
use crate::width::Width;
use crate::wire::{Outcome, Reply};
use crate::writes::{Writes, Writing};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use dynamo_client::{Client, ClientError, Context, Key, Put, PutError, Read, Value, pool};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::membership::LayoutHash;
use dynamo_protocol::message::Refusal;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// A connection remembers the contexts of at least this many keys, and at most twice as many.
const REMEMBERED: usize = 512;

/// The initial backoff before a request is retried. It doubles with each retry.
const BACK_OFF: Duration = Duration::from_millis(2);

const CLOSED: &str =
    "ERR not applied: the client has closed the connection; keep it open until the reply";

const BLOCKED: &str = "ERR not applied: an earlier write of the key has not ended; try again";

const CONFLICT: &str = "ERR the key has siblings that do not all come from SET; read them with DYNAMO.GET, and merge them with DYNAMO.SET";

/// A command on one key.
pub(crate) struct Access<'a> {
    pub(crate) key: Key,
    action: Action<'a>,
}

#[derive(Clone, Copy)]
pub(crate) enum Action<'a> {
    Get,
    Exists,
    Set(&'a [u8]),
    Delete,
}

impl<'a> Access<'a> {
    pub(crate) fn new(key: &[u8], action: Action<'a>) -> Access<'a> {
        Access { key: Key(key.into()), action }
    }

    fn is_write(&self) -> bool {
        matches!(self.action, Action::Set(_) | Action::Delete)
    }
}

/// A `SET` or `DEL` that has read its key, but has not finished its put yet.
struct Write {
    /// The index of this write's command in the batch.
    place: usize,
    put: Put,
    /// The "maybe applied" error of an earlier attempt, if there was one. It is reported instead of
    /// any later error.
    doubt: Option<String>,
    /// Whether the read found a value that was written after this write began. That newer write may
    /// have come through another gateway.
    is_overtaken: bool,
}

impl Write {
    fn fail(&self, why: String, outcomes: &mut [Outcome]) {
        outcomes[self.place] = Err(self.doubt.clone().unwrap_or(why));
    }
}

/// What a connection remembers of its last `GET` of a key.
struct LastGet {
    context: Context,
    /// The request ids of the values that this `GET` has read and that no `SET` has written.
    foreign: Vec<RequestId>,
}

pub(crate) struct Store<'a> {
    client: Client,
    lookups: &'a Lookups,
    connection: usize,
    /// The node addresses that were last given to `client`.
    nodes: Vec<SocketAddr>,
    /// The id of the cluster that the remembered contexts were read from.
    cluster: Option<LayoutHash>,
    line: Line,
    writes: &'a Writes,
    pub(crate) width: Width,
    timeout: Duration,
    /// When the gateway stops retrying the running commands.
    deadline: Instant,
    contexts: BTreeMap<Key, LastGet>,
    older_contexts: BTreeMap<Key, LastGet>,
}

impl Store<'_> {
    pub(crate) fn new(gateway: &Gateway, connection: usize, line: Line) -> Outcome<Store<'_>> {
        let settings = &gateway.settings;
        let mut client =
            Client::connect(&settings.nodes).map_err(|error| format!("ERR {error}"))?;
        if let Some(secrets) = &settings.secrets {
            client = client.with_secrets(secrets);
        }
        if gateway.is_server_driven {
            client = client.server_driven();
        }
        Ok(Store {
            client: client.with_timeout(settings.timeout),
            lookups: &gateway.lookups,
            connection,
            nodes: settings.nodes.clone(),
            cluster: None,
            line,
            writes: &gateway.writes,
            width: Width::default(),
            timeout: settings.timeout,
            deadline: Instant::now(),
            contexts: BTreeMap::new(),
            older_contexts: BTreeMap::new(),
        })
    }

    /// Updates the client with the gateway's current node addresses and cluster (`Book`). Returns
    /// whether the client has so far talked to a different cluster. In that case the remembered
    /// contexts are invalid, and are dropped.
    fn follow_book(&mut self) -> bool {
        let met = pool::cluster(&self.client);
        if let (None, Some(met)) = (self.cluster, met) {
            self.lookups.meet(met);
        }
        let book = self.lookups.book();
        let nodes = book.nodes(self.connection);
        if nodes != self.nodes {
            pool::set_nodes(&mut self.client, &nodes);
            self.nodes = nodes;
        }
        self.cluster = book.cluster();
        pool::set_cluster(&mut self.client, self.cluster);
        self.lookups.share_table(&mut self.client);
        if book.is_foreign(met) {
            self.forget_contexts();
        }
        book.is_foreign(met)
    }

    pub(crate) fn forget_contexts(&mut self) {
        self.contexts.clear();
        self.older_contexts.clear();
    }

    fn forget_context(&mut self, key: &Key) {
        self.contexts.remove(key);
        self.older_contexts.remove(key);
    }

    /// Sets the deadline for the next commands. If they include `writes`, the cluster client also
    /// stops waiting for the nodes at that deadline. Otherwise a write could still be running after
    /// the Redis library has timed out and sent it again.
    fn start_timeout(&mut self, writes: bool) {
        self.deadline = Instant::now() + self.timeout;
        pool::set_deadline(&mut self.client, writes.then_some(self.deadline));
    }

    /// Runs commands on distinct keys: all reads together, then all puts.
    pub(crate) fn run_batch(&mut self, batch: &[&Access<'_>]) -> Vec<Outcome> {
        let began = Timestamp::now();
        let written = Vec::from_iter(batch.iter().filter(|it| it.is_write()).map(|it| &it.key));
        let writing = (!written.is_empty()).then(|| self.writes.begin(written, Instant::now()));
        self.start_timeout(writing.is_some());
        if writing.is_some() {
            // Check before the read whether the client has closed its sending half of the
            // connection. If the gateway noticed that only after a slow read, it would have to
            // probe the connection.
            self.line.poll();
        }
        let may_write = writing.as_ref().is_none_or(|it| it.wait(self.deadline));
        let reads = self.read_all(&Vec::from_iter(batch.iter().map(|it| it.key.clone())));
        let (mut outcomes, mut writes) = (Vec::with_capacity(batch.len()), Vec::new());
        for (index, (access, read)) in batch.iter().zip(reads).enumerate() {
            // A `SET` may go on even if its read is in doubt (only fallbacks answered, and found
            // nothing). Its put then replaces no version, and its reply does not depend on the
            // read.
            let is_set = matches!(access.action, Action::Set(_));
            outcomes.push(match if is_set { versions(read) } else { certain_versions(read) } {
                _ if access.is_write() && !may_write => Err(BLOCKED.into()),
                Ok(versions) => {
                    let (reply, write) = self.prepare(index, access, versions, began);
                    writes.extend(write);
                    reply
                }
                Err(why) => Err(why),
            });
        }
        if let Some(writing) = &writing {
            self.write_all(writing, writes, &mut outcomes);
        }
        self.line.hold_back(&outcomes[0]);
        outcomes
    }

    /// Decides what a command does, given the `versions` that were read for its key. Returns the
    /// reply, and possibly a write. The reply may be sent only after that write succeeds.
    fn prepare(
        &mut self,
        place: usize,
        access: &Access<'_>,
        versions: Versions,
        began: Timestamp,
    ) -> (Outcome, Option<Write>) {
        let ((siblings, present), key) = (versions, &access.key);
        let shown = Shown::of(&siblings);
        let existed = Reply::Number(shown.exists().into());
        let (reply, value) = match access.action {
            Action::Get => {
                let value = match shown {
                    Shown::Conflict => return (Err(CONFLICT.into()), None),
                    Shown::Missing => None,
                    Shown::Value(value) => Some(value),
                };
                if self.contexts.len() == REMEMBERED {
                    self.older_contexts = std::mem::take(&mut self.contexts);
                }
                let foreign = foreign_values(&siblings).collect();
                self.contexts.insert(key.clone(), LastGet { context: present, foreign });
                return (Ok(reply(value)), None);
            }
            Action::Set(value) => (Reply::OK, Some(Value(value.into()))),
            Action::Delete if siblings.iter().any(|it| it.value.is_some()) => (existed, None),
            Action::Delete | Action::Exists => return (Ok(existed), None),
        };
        // Replace all versions: `GET` would hide an older sibling, but every backup would contain
        // it. The exception: a `SET` keeps values that a non-Redis client has written since this
        // connection's last `GET`, because that client expects a conflict.
        let last_get = self.contexts.get(key).or(self.older_contexts.get(key));
        let (context, mut after) = match value.as_ref().and(last_get) {
            Some(get) if get.context.descends(&present) => (get.context.clone(), Vec::new()),
            Some(get) if foreign_values(&siblings).any(|id| !get.foreign.contains(&id)) => {
                (get.context.clone(), siblings.iter().map(|written| written.by).collect())
            }
            _ => (present, Vec::new()),
        };
        after.push(began.as_bound());
        let is_overtaken = siblings.iter().any(|it| began.is_overtaken_by(it));
        let put = Put { key: key.clone(), value, context: Some(context), after };
        (Ok(reply), Some(Write { place, put, doubt: None, is_overtaken }))
    }

    /// Sends the puts, and stores an error in `outcomes` for each that fails. A put with an unknown
    /// outcome is retried with the same context, so at worst its value is stored twice.
    fn write_all(
        &mut self,
        writing: &Writing<'_>,
        mut writes: Vec<Write>,
        outcomes: &mut [Outcome],
    ) {
        let mut again = self.attempts();
        while !writes.is_empty() {
            // Drop each write whose client has given up, because the client may have written the
            // key again since then. The abandoned write could hide that newer value, or replace it
            // under last-writer-wins. This holds even if the read found no value for the key.
            if !self.line.is_open() {
                let mut abandon = |all, outcomes: &mut [Outcome]| {
                    let is_it = |it: &mut Write| {
                        all || it.is_overtaken || writing.is_overtaken(&it.put.key)
                    };
                    writes.extract_if(.., is_it).for_each(|it| it.fail(CLOSED.into(), outcomes));
                };
                // First fail the overtaken writes, and only then probe the connection. The probe
                // sends the first byte of the first reply, so it must know whether that reply is an
                // error.
                abandon(false, outcomes);
                abandon(self.line.has_given_up(&outcomes[0]), outcomes);
            }
            for Write { put, .. } in &mut writes {
                put.after.extend(self.writes.doubted(&put.key));
            }
            let results =
                self.put_all(&Vec::from_iter(writes.iter().map(|it| &it.put)), &outcomes[0]);
            let mut failed = Vec::new();
            for (mut write, result) in writes.drain(..).zip(results) {
                match result {
                    Ok(()) => self.forget_context(&write.put.key),
                    Err(error) if self.can_repeat(&mut write, &error) => {
                        failed.push((write, error))
                    }
                    Err(error) => write.fail(failure(&error), outcomes),
                }
            }
            if !failed.is_empty() && again() {
                writes.extend(failed.into_iter().map(|(write, _)| write))
            } else {
                failed.iter().for_each(|(write, error)| write.fail(failure(error), outcomes))
            }
        }
    }

    /// Returns whether retrying the put after `error` can succeed, and updates `write` for that
    /// retry.
    fn can_repeat(&mut self, write: &mut Write, error: &PutError) -> bool {
        match error {
            // The key has reached its size or sibling limit. Redis clients never merge siblings,
            // and intend to overwrite. So retry with a context that replaces all current versions.
            PutError::Refused(Refusal::TooManySiblings | Refusal::ObjectTooLarge) => self
                .read(&write.put.key)
                .map(|(_, present)| write.put.context = Some(present))
                .is_ok(),
            PutError::MaybeApplied(_) => {
                write.doubt = Some(failure(error));
                true
            }
            other => matches!(other, PutError::Refused(Refusal::Busy)),
        }
    }

    /// Implements `DYNAMO.GET`: returns the key's context, then all siblings. The first sibling is
    /// the one that `GET` shows, if it shows one.
    pub(crate) fn siblings(&mut self, key: &[u8]) -> Outcome {
        self.start_timeout(false);
        let key = Key(key.into());
        let (mut siblings, context) = self.read(&key)?;
        self.forget_context(&key);
        let first = match Shown::of(&siblings) {
            Shown::Value(value) => {
                latest(siblings.iter().filter(|written| written.value.as_ref() == Some(value)))
            }
            Shown::Missing | Shown::Conflict => latest(&siblings),
        };
        let first = first.map(|written| written.by);
        siblings.sort_by_key(|written| (Some(written.by) == first, written.by));
        let context = postcard::to_allocvec(&context).map_err(|error| format!("ERR {error}"))?;
        let values = siblings.iter().rev().map(|written| reply(written.value.as_ref()));
        Ok(Reply::List(
            [Reply::text(BASE64_STANDARD.encode(context))].into_iter().chain(values).collect(),
        ))
    }

    /// Implements `DYNAMO.SET` and `DYNAMO.DEL`: sends one put with the client's context, and never
    /// retries it. With an empty context, a put replaces nothing, and a delete reads the key first.
    pub(crate) fn put(&mut self, key: &[u8], context: &[u8], value: Option<&[u8]>) -> Outcome {
        let decoded =
            BASE64_STANDARD.decode(context).ok().and_then(|it| postcard::from_bytes(&it).ok());
        if decoded.is_none() && !context.is_empty() {
            return Err("ERR this is no context of DYNAMO.GET".into());
        }
        let (key, value) = (Key(key.into()), value.map(|value| Value(value.into())));
        self.forget_context(&key);
        self.start_timeout(true);
        if self.lookups.book().cluster().is_none() {
            // The gateway does not know its cluster yet. Read the key first, because any node's
            // answer identifies the cluster, even if the read reaches no quorum.
            _ = self.read(&key);
        }
        let writing = self.writes.begin(vec![&key], Instant::now());
        self.line.poll();
        if !writing.wait(self.deadline) {
            return Err(BLOCKED.into());
        }
        // `after` is empty, so this put gets no timestamp, unlike a `SET` (see `order.rs`). If the
        // put ends up with a different sibling, `GET` then reports a conflict, and does not
        // silently show only one of the two.
        let put = Put { key: key.clone(), value, context: decoded, after: Vec::new() };
        self.put_all(&[&put], &Ok(Reply::OK))
            .remove(0)
            .map(|()| Reply::OK)
            .map_err(|error| failure(&error))
    }

    fn read(&mut self, key: &Key) -> Outcome<Versions> {
        certain_versions(self.read_all(std::slice::from_ref(key)).remove(0))
    }

    /// Reads all keys concurrently. Retries the reads that are refused as busy.
    fn read_all(&mut self, keys: &[Key]) -> Vec<Result<Read, ClientError>> {
        self.follow_book();
        let is_busy = |read: &_| matches!(read, Err(ClientError::Refused(Refusal::Busy)));
        let mut again = self.attempts();
        let mut get_all = |keys: &[Key]| {
            self.client.get_all(keys).unwrap_or_else(|error| {
                keys.iter().map(|_| Err(ClientError::Io(error.kind().into()))).collect()
            })
        };
        let mut reads = get_all(keys);
        while reads.iter().any(is_busy) && again() {
            let refused = keys.iter().zip(&mut reads).filter(|(_, read)| is_busy(read));
            let (keys, places): (Vec<Key>, Vec<_>) =
                refused.map(|(key, it)| (key.clone(), it)).unzip();
            places.into_iter().zip(get_all(&keys)).for_each(|(slot, read)| *slot = read);
        }
        if self.cluster.is_none() && self.follow_book() {
            return self.read_all(keys);
        }
        self.width.adjust(reads.iter().flatten().map(value_bytes).max().unwrap_or(0));
        reads
    }

    /// Sends the puts, and keeps trying only until the deadline or until the Redis client gives up.
    /// `expected` is the reply that this client waits for; a probe of the connection sends its
    /// first byte.
    fn put_all(&mut self, puts: &[&Put], expected: &Outcome) -> Vec<Result<(), PutError>> {
        if self.follow_book() {
            // The gateway has switched to another cluster, so fail the puts. Their contexts come
            // from the old cluster, and an earlier attempt may already have been applied there.
            return puts.iter().map(|_| Err(PutError::NobodyThere)).collect();
        }
        let note = |((id, result), put): ((_, Result<_, _>), &&Put)| {
            if let Err(PutError::MaybeApplied(_)) = result {
                self.writes.doubt(&put.key, id);
            }
            result.map(drop)
        };
        let is_wanted = || Instant::now() < self.deadline && !self.line.has_given_up(expected);
        self.client.put_all_while(puts, &is_wanted).into_iter().zip(puts).map(note).collect()
    }

    /// Returns a backoff function. Each call sleeps and returns true, or returns false if no time
    /// is left for another attempt.
    fn attempts(&self) -> impl FnMut() -> bool + use<> {
        let (deadline, mut pause) = (self.deadline, BACK_OFF);
        move || {
            let has_time = Instant::now() + pause < deadline;
            if has_time {
                std::thread::sleep(pause.mul_f64(rand::random()));
                pause = (pause * 2).min(64 * BACK_OFF);
            }
            has_time
        }
    }
}

fn reply(value: Option<&Value>) -> Reply {
    value.map_or(Reply::Nil, |value| Reply::Bytes(value.0.clone()))
}

fn failure(error: &PutError) -> String {
    match error {
        PutError::MaybeApplied(_) => format!("MAYBEAPPLIED {error}"),
        PutError::NobodyThere => format!("CLUSTERDOWN {error}"),
        PutError::Refused(_) | PutError::NotSent(_) => format!("ERR {error}"),
    }
}
