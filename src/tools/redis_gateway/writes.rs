//! Orders writes of the same key across all connections of a gateway.
//!
//! A client can give up on a slow write without closing its connection, and write the key again on
//! another connection. So a write waits until earlier slow writes of its key have finished. If an
//! earlier write was stored, the later write reads and replaces it. If its outcome is unknown, the
//! later write uses a higher request id. A write does not wait for an earlier write that is not yet
//! slow, but marks it as *overtaken*.

use dynamo_client::Key;
use dynamo_protocol::ids::{ClientId, RequestId};
use std::collections::HashMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A write counts as slow once it has run this long. Later writes of the same key wait for a slow
/// write. They do not wait for a fast one, so that a hot key can have many writes in progress.
pub(crate) const SLOW: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct Writes {
    /// The writes in progress, for each key.
    open: Mutex<HashMap<Key, Vec<Open>>>,
    doubted: Mutex<Doubted>,
}

/// The maximum number of keys in [`Doubted`]. When it is exceeded, the half of the keys with the
/// lowest timestamps is forgotten.
const MAX_DOUBTED: usize = 4096;

/// A summary of the request ids of puts whose outcome is unknown. Such a put may still appear as a
/// sibling, so later puts of its key must use higher ids.
#[derive(Default)]
struct Doubted {
    /// The highest session id among these puts.
    session: Option<ClientId>,
    /// For each key, the highest timestamp among these puts. It is kept per key, so that a
    /// timestamp from a wrong clock does not spread to other keys.
    timestamps: HashMap<Key, u64>,
}

struct Open {
    batch: Arc<Batch>,
    is_overtaken: bool,
}

struct Batch {
    began: Instant,
    has_ended: Mutex<bool>,
    ends: Condvar,
}

/// A guard that marks keys as being written until it is dropped.
pub(crate) struct Writing<'a> {
    writes: &'a Writes,
    keys: Vec<&'a Key>,
    batch: Arc<Batch>,
    /// The batches of writes that this batch must wait for. They share a key with this batch, and
    /// were already slow when it began. A batch waits only for older batches, so there is no
    /// deadlock.
    earlier: Vec<Arc<Batch>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Writes {
    /// Registers a batch of writes to `keys`, which must be distinct.
    pub(crate) fn begin<'a>(&'a self, keys: Vec<&'a Key>, began: Instant) -> Writing<'a> {
        let batch = Arc::new(Batch { began, has_ended: Mutex::new(false), ends: Condvar::new() });
        let (mut open, mut earlier) = (lock(&self.open), Vec::new());
        for &key in &keys {
            let others = open.entry(key.clone()).or_default();
            for other in others.iter_mut() {
                if other.batch.began + SLOW <= began {
                    earlier.push(other.batch.clone())
                } else {
                    other.is_overtaken = true
                }
            }
            others.push(Open { batch: batch.clone(), is_overtaken: false });
        }
        Writing { writes: self, keys, batch, earlier }
    }

    pub(crate) fn doubt(&self, key: &Key, id: RequestId) {
        let Doubted { session, timestamps } = &mut *lock(&self.doubted);
        *session = (*session).max(Some(id.client));
        let highest = timestamps.entry(key.clone()).or_default();
        *highest = id.sequence.max(*highest);
        if timestamps.len() > MAX_DOUBTED {
            let mut all = Vec::from_iter(timestamps.drain());
            all.sort_by_key(|(_, timestamp)| *timestamp);
            timestamps.extend(all.drain(MAX_DOUBTED / 2..));
        }
    }

    /// Returns the request id that a new put of `key` must exceed, so that it counts as later than
    /// all puts whose outcome is unknown. Returns `None` if there has been no such put.
    pub(crate) fn doubted(&self, key: &Key) -> Option<RequestId> {
        let Doubted { session, timestamps } = &*lock(&self.doubted);
        Some(RequestId { client: (*session)?, sequence: timestamps.get(key).copied().unwrap_or(0) })
    }
}

impl Writing<'_> {
    /// Whether a later write of `key` has begun without waiting for this write.
    pub(crate) fn is_overtaken(&self, key: &Key) -> bool {
        let is_it = |it: &Open| it.is_overtaken && Arc::ptr_eq(&it.batch, &self.batch);
        lock(&self.writes.open).get(key).is_some_and(|all| all.iter().any(is_it))
    }

    /// Waits for earlier slow writes of the same keys. Returns whether they all finished by
    /// `deadline`.
    pub(crate) fn wait(&self, deadline: Instant) -> bool {
        // Wait for the newest batch first. It usually finishes last, so this thread wakes only
        // once.
        self.earlier.iter().rev().all(|batch| {
            let left = deadline.saturating_duration_since(Instant::now());
            let waited = batch.ends.wait_timeout_while(lock(&batch.has_ended), left, |it| !*it);
            *waited.unwrap_or_else(PoisonError::into_inner).0
        })
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        let mut open = lock(&self.writes.open);
        for key in &self.keys {
            let Some((key, mut others)) = open.remove_entry(*key) else { continue };
            others.retain(|other| !Arc::ptr_eq(&other.batch, &self.batch));
            if !others.is_empty() {
                open.insert(key, others);
            }
        }
        drop(open);
        *lock(&self.batch.has_ended) = true;
        self.batch.ends.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_doubted_timestamp_binds_only_its_key_and_the_lowest_are_forgotten() {
        let (writes, most) = (Writes::default(), MAX_DOUBTED as u64);
        let key = |number: u64| Key::from(&*number.to_string());
        let doubt =
            |sequence| writes.doubt(&key(sequence), RequestId { client: ClientId(1), sequence });
        let bound = |number| writes.doubted(&key(number)).unwrap().sequence;
        (1..=most).for_each(doubt);
        assert_eq!([1, most, most + 1].map(bound), [1, most, 0]);
        doubt(most + 1);
        assert_eq!([1, most, most + 1].map(bound), [0, most, most + 1]);
    }

    #[test]
    fn a_write_waits_only_for_slow_writes_of_its_key() {
        let (writes, now, [a, b]) = (Writes::default(), Instant::now(), ["a", "b"].map(Key::from));
        let first = writes.begin(vec![&a], now);
        assert!(writes.begin(vec![&a], now + SLOW / 2).wait(now));
        assert!(writes.begin(vec![&b], now + SLOW).wait(now));
        let later = writes.begin(vec![&b, &a], now + SLOW);
        assert!(!later.wait(now));
        drop(first);
        assert!(later.wait(now));
        drop(later);
        assert!(lock(&writes.open).is_empty());
    }

    #[test]
    fn a_write_is_overtaken_only_by_a_later_one_that_does_not_wait() {
        let (writes, now, [a, b]) = (Writes::default(), Instant::now(), ["a", "b"].map(Key::from));
        let first = writes.begin(vec![&a, &b], now);
        assert!(!writes.begin(vec![&a], now + SLOW / 2).is_overtaken(&a));
        drop(writes.begin(vec![&b], now + SLOW));
        assert!(first.is_overtaken(&a) && !first.is_overtaken(&b));
    }
}
