//! Implements the [`Store`] trait with a client of a real cluster, so that application code that
//! was model-checked also runs against real nodes.

use super::{Client, Context, Failed, Key, PutError, Read, Store, Value, values_among};
use dynamo_protocol::message::Replicas;
use dynamo_protocol::versions::Written;
use std::collections::{BTreeMap, BTreeSet};

/// An adapter that lets a [`Client`] serve as a [`Store`]. It remembers the context of each key
/// that it has read, and uses it for later writes of that key. Create a new adapter for each
/// independent task, just as the model checker keeps separate contexts for each client.
#[derive(Debug)]
#[non_exhaustive]
pub struct ClientStore<'a> {
    client: &'a mut Client,
    contexts: BTreeMap<String, Context>,
    /// The keys that were read, and have been neither put nor deleted since.
    just_read: BTreeSet<String>,
    last_failure: Option<String>,
}

impl Client {
    /// Wraps this client in a [`Store`] that has no contexts yet.
    pub fn store(&mut self) -> ClientStore<'_> {
        let (contexts, just_read) = Default::default();
        ClientStore { client: self, contexts, just_read, last_failure: None }
    }
}

impl ClientStore<'_> {
    /// The cause of the latest failure, as a sentence for a log.
    pub fn last_failure(&self) -> Option<&str> {
        self.last_failure.as_deref()
    }

    fn fail(&mut self, failed: Failed, cause: impl ToString) -> Failed {
        self.last_failure = Some(cause.to_string());
        failed
    }

    fn end_write(&mut self, result: Result<Replicas, PutError>) -> Result<(), Failed> {
        match result {
            Ok(_) => Ok(()),
            Err(error @ PutError::MaybeApplied(_)) => Err(self.fail(Failed::MaybeApplied, error)),
            Err(error @ (PutError::Refused(_) | PutError::NobodyThere | PutError::NotSent(_))) => {
                Err(self.fail(Failed::NotApplied, error))
            }
        }
    }
}

impl Store for ClientStore<'_> {
    /// Reads a key. Besides the usual failures, this also fails if only fallbacks have answered and
    /// they have found nothing ([`Read::is_in_doubt`]), because the key may still have a value.
    fn get(&mut self, key: &str) -> Result<Vec<String>, Failed> {
        let read = self.client.get(&Key::from(key));
        let (siblings, context) = match read {
            Ok(read) if read.is_in_doubt() => {
                return Err(self.fail(Failed::NotApplied, "no owner of the key has answered"));
            }
            Ok(Read::Found { siblings, context, .. }) => (siblings, context),
            Ok(Read::NotFound { context, .. }) => (Vec::new(), context),
            Ok(Read::QuorumUnavailable { got, need }) => {
                let cause = format!("only {got} of {need} replicas answered");
                return Err(self.fail(Failed::NotApplied, cause));
            }
            Ok(Read::TimedOut) => return Err(self.fail(Failed::NotApplied, "no node answered")),
            Err(error) => return Err(self.fail(Failed::NotApplied, error)),
        };
        // Fail before storing the context if a value is not text. With this context, the next put
        // would overwrite a value that the application has never seen.
        let values = texts(&siblings).ok_or_else(|| self.fail(Failed::NotText, Failed::NotText))?;
        self.contexts.insert(key.into(), context);
        self.just_read.insert(key.into());
        Ok(values)
    }

    fn put(&mut self, key: &str, value: &str) -> Result<(), Failed> {
        self.just_read.remove(key);
        let context = self.contexts.get(key).cloned();
        let result = self.client.put(&Key::from(key), Value::from(value), context);
        self.end_write(result)
    }

    fn delete(&mut self, key: &str) -> Result<(), Failed> {
        if !self.just_read.contains(key) {
            self.get(key)?;
        }
        let result = self.client.delete(&Key::from(key), self.contexts.get(key).cloned());
        self.end_write(result)?;
        self.just_read.remove(key);
        Ok(())
    }
}

/// Returns the values of `siblings` as sorted strings, or `None` if one is not UTF-8.
fn texts(siblings: &[Written]) -> Option<Vec<String>> {
    let mut values = Vec::new();
    for Value(bytes) in values_among(siblings) {
        values.push(String::from_utf8(bytes.clone()).ok()?);
    }
    values.sort();
    Some(values)
}
