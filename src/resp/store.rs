//! Gets and puts for clients that know neither contexts nor siblings.
//!
//! A connection remembers the context of each key's last `GET`, and its next `SET` replaces only what that has read. Without
//! one, `SET` replaces what is there. Of siblings, `GET` shows the one with the highest request id. `SET` reads first, and
//! takes an id above those that it finds: so a `GET` after a `SET` shows its value, whichever connection of a pool has sent it.
//! It also takes an id above that of each put in doubt, which may yet turn up as a sibling.

use crate::Gateway;
use crate::commands::Outcome;
use crate::wire::Reply;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use dynamo_node::client::{Client, ClientError, Context, Key, PutError, Read, Value};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::Refusal;
use dynamo_protocol::versions::Written;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A connection remembers the contexts of at least so many keys, and at most twice as many.
const REMEMBERED: usize = 512;

/// The most bytes of values in the reply to `MGET`.
const MAX_REPLY_BYTES: usize = 16 << 20;

/// The time before a request is tried again. It doubles.
const BACK_OFF: Duration = Duration::from_millis(2);

/// The highest id of a put that may be applied, among all connections of a gateway.
#[derive(Clone, Default)]
pub(crate) struct Doubted(Arc<Mutex<Option<RequestId>>>);

impl Doubted {
    fn lock(&self) -> MutexGuard<'_, Option<RequestId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct Store {
    client: Client,
    doubted: Doubted,
    /// How long to try a request again.
    persistence: Duration,
    contexts: BTreeMap<Key, Context>,
    older_contexts: BTreeMap<Key, Context>,
}

/// The value that `GET` shows.
pub(crate) fn shown<'a>(siblings: impl IntoIterator<Item = &'a Written>) -> Option<&'a Value> {
    siblings.into_iter().max_by_key(|written| written.by)?.value.as_ref()
}

impl Store {
    pub(crate) fn new(gateway: &Gateway, connection: usize) -> Outcome<Store> {
        let settings = &gateway.settings;
        // Connections begin at different nodes.
        let mut nodes = settings.nodes.clone();
        nodes.rotate_left(connection.checked_rem(settings.nodes.len()).unwrap_or(0));
        let mut client = Client::connect(&nodes).map_err(|error| format!("ERR {error}"))?;
        if let Some(secrets) = &settings.secrets {
            client = client.with_secrets(secrets);
        }
        let (client, persistence) = (client.with_timeout(settings.timeout), 2 * settings.timeout);
        Ok(Store {
            client,
            doubted: gateway.doubted.clone(),
            persistence,
            contexts: BTreeMap::new(),
            older_contexts: BTreeMap::new(),
        })
    }

    pub(crate) fn get(&mut self, key: &[u8]) -> Outcome {
        let key = Key(key.into());
        let (siblings, context) = self.read(&key)?;
        if self.contexts.len() == REMEMBERED {
            self.older_contexts = std::mem::take(&mut self.contexts);
        }
        self.contexts.insert(key, context);
        Ok(reply(shown(&siblings)))
    }

    pub(crate) fn get_all(&mut self, keys: &[&[u8]]) -> Outcome {
        let (mut all, mut bytes) = (Vec::new(), 0);
        for key in keys {
            all.push(self.get(key)?);
            if let Some(Reply::Bytes(value)) = all.last() {
                bytes += value.len();
            }
            if bytes > MAX_REPLY_BYTES {
                return Err(format!(
                    "ERR the values have more than {MAX_REPLY_BYTES} bytes; ask for fewer"
                ));
            }
        }
        Ok(Reply::List(all))
    }

    pub(crate) fn exists(&mut self, key: &[u8]) -> Outcome<bool> {
        Ok(shown(&self.read(&Key(key.into()))?.0).is_some())
    }

    /// Writes or deletes a key, and returns whether it had a value. A put that may be applied is repeated with the same
    /// context: at worst its value is there twice.
    pub(crate) fn set(&mut self, key: &[u8], value: Option<&[u8]>) -> Outcome<bool> {
        let key = Key(key.into());
        let (siblings, present) = self.read(&key)?;
        if value.is_none() && siblings.iter().all(|written| written.value.is_none()) {
            return Ok(false);
        }
        let remembered = self.contexts.get(&key).or(self.older_contexts.get(&key));
        let mut context = remembered.unwrap_or(&present).clone();
        if !context.descends(&present) {
            siblings.iter().for_each(|written| self.client.continue_after(written.by));
        }
        let (mut again, mut doubt) = (self.attempts(), None);
        while let Err(error) = self.write(&key, Some(context.clone()), value) {
            let can_succeed = match &error {
                // The clients of this key never merge siblings, so they mean to overwrite.
                PutError::Refused(Refusal::TooManySiblings | Refusal::ObjectTooLarge) => {
                    self.read(&key).map(|(_, present)| context = present).is_ok()
                }
                PutError::MaybeApplied(_) => {
                    doubt = Some(failure(&error));
                    true
                }
                other => matches!(other, PutError::Refused(Refusal::Busy)),
            };
            if !(can_succeed && again()) {
                return Err(doubt.unwrap_or_else(|| failure(&error)));
            }
        }
        self.contexts.remove(&key);
        self.older_contexts.remove(&key);
        Ok(shown(&siblings).is_some())
    }

    /// The context, then each sibling, the one that `GET` shows first.
    pub(crate) fn siblings(&mut self, key: &[u8]) -> Outcome {
        let (mut siblings, context) = self.read(&Key(key.into()))?;
        siblings.sort_by_key(|written| written.by);
        let context = postcard::to_allocvec(&context).map_err(|error| format!("ERR {error}"))?;
        let values = siblings.iter().rev().map(|written| reply(written.value.as_ref()));
        Ok(Reply::List(
            [Reply::text(BASE64_STANDARD.encode(context))].into_iter().chain(values).collect(),
        ))
    }

    /// One put, never repeated. An empty context replaces nothing.
    pub(crate) fn put(&mut self, key: &[u8], context: &[u8], value: Option<&[u8]>) -> Outcome {
        let decoded =
            BASE64_STANDARD.decode(context).ok().and_then(|it| postcard::from_bytes(&it).ok());
        if decoded.is_none() && !context.is_empty() {
            return Err("ERR this is no context of DYNAMO.GET".into());
        }
        self.write(&Key(key.into()), decoded, value).map(|()| Reply::OK).map_err(|it| failure(&it))
    }

    fn read(&mut self, key: &Key) -> Outcome<(Vec<Written>, Context)> {
        let mut again = self.attempts();
        loop {
            return match self.client.get(key) {
                Ok(Read::Found { siblings, context, .. }) => Ok((siblings, context)),
                Ok(Read::NotFound { deletes, context, .. }) => Ok((
                    deletes.into_iter().map(|by| Written { by, value: None }).collect(),
                    context,
                )),
                Ok(_) => Err("CLUSTERDOWN too few nodes answer".into()),
                Err(ClientError::Refused(Refusal::Busy)) if again() => continue,
                Err(error) => Err(format!("ERR {error}")),
            };
        }
    }

    fn write(
        &mut self,
        key: &Key,
        context: Option<Context>,
        value: Option<&[u8]>,
    ) -> Result<(), PutError> {
        self.doubted.lock().iter().for_each(|id| self.client.continue_after(*id));
        let result = match value {
            Some(value) => self.client.put(key, Value(value.into()), context),
            None => self.client.delete(key, context),
        };
        if let Err(PutError::MaybeApplied(_)) = result {
            let mut highest = self.doubted.lock();
            *highest = highest.max(Some(self.client.last_request()));
        }
        result.map(drop)
    }

    /// Each call waits for the next attempt, or returns false.
    fn attempts(&self) -> impl FnMut() -> bool + use<> {
        let (deadline, mut pause) = (Instant::now() + self.persistence, BACK_OFF);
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
