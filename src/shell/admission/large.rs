//! Admission by bytes, for requests that move more than one datagram.
//!
//! A node works on as many bytes as it has lately served in a quarter of the request timeout. More
//! would only make all requests late together. Further requests wait in the order of their arrival,
//! and are refused as busy after [`MAX_WAIT`]. A long put waits with its first pieces, so its value
//! crosses the link only if the node will store it.
//!
//! A request counts with the size of its key's object if that is larger than its value: replicas
//! send whole objects.

use super::key_hash;
use crate::recent::RecentBytes;
use crate::wire::codec::MAX_PIECE_BYTES;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{Answer, Operation, Request};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

/// The longest wait. It must be well below [`MAX_AGE`](crate::wire::transfers::MAX_AGE), when the
/// client gives up its transfer.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Interval between two looks at waiting requests while nothing else happens.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// This many requests are admitted whatever their size: one arrives while the other is replicated.
const MIN_REQUESTS: usize = 2;

/// An idle node admits this many bytes for each millisecond of the request timeout. They need half
/// of it at 10 Mbit/s.
const IDLE_BYTES_PER_MS: usize = 256;

/// The most bytes that are admitted, and the most bytes of values that wait.
const MAX_BYTES: usize = 32 * 1024 * 1024;

const MAX_WAITING: usize = 4096;

/// Keys whose sizes are remembered. Beyond, all are forgotten, and learned again.
const MAX_SIZES: usize = 4096;

/// A request that waits for admission.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) address: SocketAddr,
    /// Without context and value if it has an `upload`.
    pub(crate) request: Request,
    /// The name of the frame, if the rest of it is still with the client.
    pub(crate) upload: Option<u64>,
    pub(crate) bytes: usize,
    pub(crate) since: Duration,
}

#[derive(Debug)]
pub(crate) struct LargeRequests {
    timeout: Duration,
    waiting: VecDeque<Queued>,
    waiting_bytes: usize,
    /// The bytes of each admitted request, and the time of its admission or arrival.
    admitted: BTreeMap<RequestId, (usize, Duration)>,
    admitted_bytes: usize,
    served: RecentBytes,
    /// The sizes of large objects, by the hashes of their keys.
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
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            admitted: BTreeMap::new(),
            admitted_bytes: 0,
            served: RecentBytes::new(timeout / 4, Duration::ZERO),
            sizes: BTreeMap::new(),
        }
    }

    /// The bytes that the request will probably move to or from each replica.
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

    /// A whole request has arrived. Returns whether it was admitted with its first pieces.
    pub(crate) fn has_arrived(&mut self, id: RequestId, now: Duration) -> bool {
        self.admitted.get_mut(&id).map(|(_, since)| *since = now).is_some()
    }

    /// Lets a request wait. Returns it if too many wait.
    pub(crate) fn push(&mut self, queued: Queued) -> Option<Queued> {
        let bytes = self.waiting_bytes + value_bytes(&queued.request);
        if self.waiting.len() >= MAX_WAITING || bytes > MAX_BYTES {
            return Some(queued);
        }
        self.waiting_bytes = bytes;
        self.waiting.push_back(queued);
        None
    }

    /// The next request whose wait is over, and whether it is admitted. A node that `closes` admits
    /// none.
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
        let limit = self.served.get(now).max(idle).min(MAX_BYTES);
        let fits =
            |it: &Self| it.admitted.len() < MIN_REQUESTS || it.admitted_bytes + bytes <= limit;
        if !fits(self) {
            // A slow or vanished client must not keep others out.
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

    /// The numbers of requests that are admitted and refused now.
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
