//! Admission control for large requests, which need more than one datagram. It limits their total
//! size.
//!
//! A node admits only as many bytes at once as it has recently served in a quarter of the request
//! timeout. Admitting more would make all requests late. Further requests wait in order of arrival,
//! and are refused as busy after [`MAX_WAIT`]. While a large put waits, the client has sent only
//! its first fragments. The client sends the rest of the value only after the node admits the put.
//!
//! A request's size is that of its value or that of the key's stored object, whichever is larger,
//! because replicas send whole objects.

use super::key_hash;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_transport::codec::MAX_PIECE_BYTES;
use dynamo_transport::recent::RecentBytes;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

/// The longest time that a request waits for admission. It must be well below
/// [`MAX_AGE`](dynamo_transport::transfers::MAX_AGE), after which the client gives up its transfer.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// The interval at which an otherwise idle node checks its waiting requests.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// While fewer than this many large requests are in progress, a node admits a request of any size.
/// The value 2 lets the node receive one request while it replicates another.
const MIN_REQUESTS: usize = 2;

/// Sets the lowest limit on admitted bytes, which applies to a node that was idle: this value times
/// the request timeout in milliseconds. A 10 Mbit/s link carries 1,250 bytes per millisecond, so it
/// needs about a fifth of the timeout to transfer the admitted bytes once.
const IDLE_BYTES_PER_MS: usize = 256;

/// The limit on the total size of the admitted requests, in bytes. The values of the waiting
/// requests have a separate limit of the same size.
pub(super) const MAX_BYTES: usize = 32 * 1024 * 1024;

const MAX_WAITING: usize = 4096;

/// The maximum number of keys whose object sizes are remembered. At the limit, all sizes are
/// forgotten and then learned again.
const MAX_SIZES: usize = 4096;

/// A request that waits for admission.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) address: SocketAddr,
    /// The request. If `upload` is set, its context and value have not arrived yet.
    pub(crate) request: Request,
    /// The id of the request's frame, if the client has not yet sent the rest of the frame.
    pub(crate) upload: Option<u64>,
    pub(crate) bytes: usize,
    pub(crate) since: Duration,
}

#[derive(Debug)]
pub(crate) struct LargeRequests {
    timeout: Duration,
    /// [`MAX_BYTES`], or less on a node with little memory.
    pub(super) max_bytes: usize,
    waiting: VecDeque<Queued>,
    waiting_bytes: usize,
    /// For each admitted request, its size in bytes and a start time. The start time is set at
    /// admission, and again when the request has arrived completely.
    admitted: BTreeMap<RequestId, (usize, Duration)>,
    admitted_bytes: usize,
    served: RecentBytes,
    /// The sizes of large objects, indexed by key hash.
    sizes: BTreeMap<u32, usize>,
}

pub(crate) fn is_large(bytes: usize) -> bool {
    bytes > MAX_PIECE_BYTES
}

fn value_bytes(request: &Request) -> usize {
    match &request.operation {
        Operation::Put { value: Some(value), .. } => value.0.len(),
        _ => 0,
    }
}

impl LargeRequests {
    pub(crate) fn new(timeout: Duration) -> LargeRequests {
        LargeRequests {
            timeout,
            max_bytes: MAX_BYTES,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            admitted: BTreeMap::new(),
            admitted_bytes: 0,
            served: RecentBytes::new(timeout / 4, Duration::ZERO),
            sizes: BTreeMap::new(),
        }
    }

    /// Estimates how many bytes the request will move to or from each replica.
    pub(crate) fn bytes_of(&self, request: &Request) -> usize {
        let hash = (!self.sizes.is_empty()).then(|| key_hash(&request.key));
        let object = hash.and_then(|hash| self.sizes.get(&hash));
        value_bytes(request).max(object.copied().unwrap_or(0))
    }

    pub(crate) fn learn_size(&mut self, key_hash: u32, bytes: usize) {
        if !is_large(bytes) {
            self.sizes.remove(&key_hash);
            return;
        }
        if self.sizes.len() >= MAX_SIZES {
            self.sizes.clear();
        }
        self.sizes.insert(key_hash, bytes);
    }

    /// Records that all of a request has arrived. Returns true if the request was already admitted
    /// when its first fragments arrived.
    pub(crate) fn has_arrived(&mut self, id: RequestId, now: Duration) -> bool {
        self.admitted.get_mut(&id).map(|(_, since)| *since = now).is_some()
    }

    /// Adds a request to the queue. If the queue is full, returns the request instead.
    pub(crate) fn push(&mut self, queued: Queued) -> Option<Queued> {
        let bytes = self.waiting_bytes + value_bytes(&queued.request);
        if self.waiting.len() >= MAX_WAITING || bytes > self.max_bytes {
            return Some(queued);
        }
        self.waiting_bytes = bytes;
        self.waiting.push_back(queued);
        None
    }

    /// Removes the next request that need not wait any longer. Returns it with `true` if it is
    /// admitted, or `false` if it is refused. If the node is shutting down (`closes`), all requests
    /// are refused.
    pub(crate) fn pop(&mut self, now: Duration, closes: bool) -> Option<(Queued, bool)> {
        let &Queued { bytes, since, .. } = self.waiting.front()?;
        let is_admitted = !closes && self.has_room(bytes, now);
        if !is_admitted && !closes && now < since + MAX_WAIT.min(self.timeout) {
            return None;
        }
        let queued = self.waiting.pop_front()?;
        self.waiting_bytes -= value_bytes(&queued.request);
        if is_admitted {
            self.end(queued.request.id);
            self.admitted.insert(queued.request.id, (bytes, now));
            self.admitted_bytes += bytes;
        }
        Some((queued, is_admitted))
    }

    fn has_room(&mut self, bytes: usize, now: Duration) -> bool {
        let idle = IDLE_BYTES_PER_MS.saturating_mul(self.timeout.as_millis() as usize);
        let limit = self.served.get(now).max(idle).min(self.max_bytes);
        let fits =
            |it: &Self| it.admitted.len() < MIN_REQUESTS || it.admitted_bytes + bytes <= limit;
        if !fits(self) {
            // Stop counting requests older than the timeout, so that a slow or vanished client
            // cannot block other clients.
            self.admitted.retain(|_, (_, since)| now < *since + self.timeout);
            self.admitted_bytes = self.admitted.values().map(|(bytes, _)| bytes).sum();
        }
        fits(self)
    }

    pub(crate) fn answered(
        &mut self,
        id: RequestId,
        key_hash: u32,
        answer: &Answer,
        now: Duration,
    ) {
        match answer {
            Answer::Stored { .. } => {}
            Answer::NotFound { .. } => self.learn_size(key_hash, 0),
            Answer::Found { siblings, .. } => {
                let values = siblings.iter().filter_map(|written| written.value.as_ref());
                self.learn_size(key_hash, values.map(|value| value.0.len()).sum());
            }
            _ => {
                self.end(id);
                return;
            }
        }
        self.served(id, now);
    }

    fn served(&mut self, id: RequestId, now: Duration) {
        if let Some(bytes) = self.end(id) {
            self.served.add(bytes, now);
        }
    }

    pub(crate) fn end(&mut self, id: RequestId) -> Option<usize> {
        let (bytes, _) = self.admitted.remove(&id)?;
        self.admitted_bytes -= bytes;
        Some(bytes)
    }

    pub(crate) fn deadline(&self, now: Duration) -> Option<Duration> {
        (!self.waiting.is_empty()).then(|| now + LOOK_AGAIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::{ClientId, Key, Value};

    const SECOND: Duration = Duration::from_secs(1);

    fn put(client: u64, bytes: usize) -> Queued {
        let operation = Operation::Put { context: None, value: Some(Value(vec![0; bytes])) };
        let id = RequestId { client: ClientId(client), sequence: 1 };
        let request = Request { id, key: Key::from("k"), operation, quorum: None };
        let address = ([127, 0, 0, 1], 1).into();
        Queued { address, request, upload: None, bytes, since: Duration::ZERO }
    }

    /// Pops all requests whose wait is over. Returns the counts `(admitted, refused)`.
    fn drain(large: &mut LargeRequests, now: Duration) -> (usize, usize) {
        let all = Vec::from_iter(std::iter::from_fn(|| large.pop(now, false)));
        let admitted = all.iter().filter(|(_, is_admitted)| *is_admitted).count();
        (admitted, all.len() - admitted)
    }

    #[test]
    fn the_limit_follows_what_was_served_and_the_rest_is_refused_after_its_wait() {
        let mut large = LargeRequests::new(SECOND);
        assert!((0..20).all(|client| large.push(put(client, 1 << 20)).is_none()));
        assert_eq!(drain(&mut large, Duration::ZERO), (MIN_REQUESTS, 0));
        for served in [0..2, 2..4] {
            served.clone().for_each(|client| large.served(put(client, 0).request.id, SECOND / 10));
            assert_eq!(drain(&mut large, SECOND / 10), (served.end as usize, 0));
        }
        assert_eq!(drain(&mut large, MAX_WAIT), (0, 12));
        assert!(large.push(put(20, 1 << 20)).is_none());
        assert_eq!(drain(&mut large, 2 * SECOND), (1, 0), "requests without an end count no more");
    }

    #[test]
    fn waiting_requests_are_limited_in_number_and_bytes() {
        for (count, bytes) in [(MAX_WAITING, 1), (32, MAX_BYTES / 32)] {
            let mut large = LargeRequests::new(SECOND);
            assert!((0..count).all(|_| large.push(put(1, bytes)).is_none()));
            assert!(large.push(put(1, 1)).is_some());
        }
    }

    #[test]
    fn a_small_put_counts_with_the_siblings_of_its_key() {
        let (mut large, request) = (LargeRequests::new(SECOND), put(1, 10).request);
        large.learn_size(key_hash(&request.key), 640_000);
        assert_eq!(large.bytes_of(&request), 640_000);
        large.learn_size(key_hash(&request.key), 20);
        assert_eq!(large.bytes_of(&request), 10);
        for key in 0..=MAX_SIZES {
            large.learn_size(key as u32, 2_000);
        }
        assert_eq!(large.sizes.len(), 1);
    }
}
