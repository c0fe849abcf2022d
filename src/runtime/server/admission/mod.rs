//! Admission control by the latency of clients' requests (paper §6.5).
//!
//! Ten times a second the node looks at the requests that it has answered, and adjusts two values:
//!
//! - the *allowance*: how many requests one address, or one key, may have in progress. It halves
//!   while most requests miss the target latency. So requests from a greedy client or for a hot key
//!   get `Busy` at once, and other requests are served.
//! - the *pause* between two pieces of bulk work. A piece is a page of a refill, scan or import, a
//!   batch of hints or of cleanup after a layout change, or a Merkle tree comparison. The pause
//!   doubles while requests are slower than they are without bulk work. It has an upper bound, so
//!   that the work finishes under any load. The bound is higher during a layout change, because no
//!   copy is missing then.
//!
//! The network travel time between this node and a request's replicas is not a sign of load, so it
//! does not count towards the target latency.
//!
//! Both mechanisms only refuse, delay or drop work, which the checked model allows at any time.
//! `large.rs` also limits the bytes in progress.

pub(crate) mod large;

use dynamo_protocol::ids::{Key, RequestId};
use dynamo_protocol::limits::MAX_OBJECT_BYTES;
use foldhash::HashMap;
use large::LargeRequests;
use std::net::SocketAddr;
use std::time::Duration;

const WINDOW: Duration = Duration::from_millis(100);

/// The node counts as idle if it answers fewer requests than this in one `WINDOW`.
const MIN_ANSWERS: u32 = 10;

pub(crate) const MIN_ALLOWANCE: usize = 32;
pub const MAX_ALLOWANCE: usize = 1024;

pub(crate) const MIN_PAUSE: Duration = Duration::from_millis(1);
pub(crate) const MAX_PAUSE: Duration = Duration::from_millis(16);

/// During a layout change, the pause between two pieces of background work may grow to this many
/// times the mean request latency. The limit scales with latency because on a slow machine each
/// piece takes longer too.
const LATENCIES_A_PAUSE: u32 = 4;

/// The longest pause between two pieces of background work during a layout change. A request of
/// `dynamo export` may be queued behind eight other pieces, and waits one pause for each. That
/// total must stay below 3 s, the export's default timeout.
const MAX_PAUSE_IN_CHANGE: Duration = Duration::from_millis(200);

/// While background work runs, the baseline latency (`Admission::usual`) is a moving average over
/// this many measurement windows, which is about a minute.
const AGING_WINDOWS: u32 = 512;

/// The node limits concurrent requests per group of keys, and this is the number of groups. A key's
/// hash selects its group. When a hot key is throttled, so are the other keys in its group.
const KEY_GROUPS: u32 = 1024;

/// A client's request that has no answer yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiting {
    pub(crate) address: SocketAddr,
    pub(crate) is_put: bool,
    pub(crate) since: Duration,
    pub(crate) key_hash: u32,
}

pub(crate) fn key_hash(key: &Key) -> u32 {
    crc32fast::hash(&key.0)
}

#[derive(Clone, Copy, Debug, Default)]
struct Window {
    began: Duration,
    answers: u32,
    slow: u32,
    /// The sum of the latencies of the requests answered in this window. Each latency is capped at
    /// the target latency, because the latency of a request that timed out does not measure the
    /// load.
    latencies: Duration,
    /// The sum of the estimated network travel times of the requests answered in this window. This
    /// part of the latency is caused by the distance to the replicas, not by load.
    travel: Duration,
    has_bulk: bool,
}

#[derive(Debug)]
pub(crate) struct Admission {
    target: Duration,
    waiting: HashMap<RequestId, Waiting>,
    of_address: HashMap<SocketAddr, usize>,
    of_group: Vec<u16>,
    pub(crate) large: LargeRequests,
    window: Window,
    /// The baseline latency: a moving average of the request latency when background work does not
    /// slow the requests down.
    usual: Option<Duration>,
    /// Whether the node answered at least `MIN_ANSWERS` requests in the last window.
    pub(crate) has_clients: bool,
    /// Whether a layout change or its cleanup is in progress, and no member is declared down. Puts
    /// are slower then, so the change counts as background work.
    pub(crate) is_changing: bool,
    pub(crate) allowance: usize,
    pub(crate) pause: Duration,
    /// The earliest time at which the next piece of background work may begin.
    pub(crate) next_bulk: Duration,
}

impl Admission {
    /// Sets the target latency to a twentieth of `request_timeout`. By default that gives the
    /// paper's 50 ms.
    pub(crate) fn new(request_timeout: Duration) -> Admission {
        Admission {
            target: request_timeout / 20,
            waiting: HashMap::default(),
            of_address: HashMap::default(),
            of_group: vec![0; KEY_GROUPS as usize],
            large: LargeRequests::new(request_timeout),
            window: Window::default(),
            usual: None,
            has_clients: false,
            is_changing: false,
            allowance: MAX_ALLOWANCE,
            pause: Duration::ZERO,
            next_bulk: Duration::ZERO,
        }
    }

    /// Scales the byte limit of large requests to the size of the send queue, `queue_bytes`.
    pub(crate) fn within(mut self, queue_bytes: usize) -> Admission {
        self.large.max_bytes = (queue_bytes / 4).clamp(MAX_OBJECT_BYTES, large::MAX_BYTES);
        self
    }

    /// Whether another request fits while the open requests hold `open_bytes` of objects. The limit
    /// in `large.rs` is not enough, because a get is admitted before its object's size is known.
    pub(crate) fn has_room_beside(&self, open_bytes: usize) -> bool {
        open_bytes < 2 * self.large.max_bytes
    }

    /// Counts a request as in progress until `end` is called. Returns false if its address or its
    /// key now has too many requests in progress.
    pub(crate) fn begin(
        &mut self,
        id: RequestId,
        address: SocketAddr,
        key: &Key,
        is_put: bool,
        since: Duration,
    ) -> bool {
        self.end(id);
        let key_hash = key_hash(key);
        self.waiting.insert(id, Waiting { address, is_put, since, key_hash });
        let of_address = self.of_address.entry(address).or_default();
        let of_key = &mut self.of_group[(key_hash % KEY_GROUPS) as usize];
        (*of_address, *of_key) = (*of_address + 1, *of_key + 1);
        usize::from(*of_key).max(*of_address) <= self.allowance
    }

    pub(crate) fn end(&mut self, id: RequestId) -> Option<Waiting> {
        let waiting = self.waiting.remove(&id)?;
        self.of_group[(waiting.key_hash % KEY_GROUPS) as usize] -= 1;
        match self.of_address.get_mut(&waiting.address) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.of_address.remove(&waiting.address),
        }
        Some(waiting)
    }

    pub(crate) fn end_all(&mut self) {
        self.waiting.clear();
        self.of_address.clear();
        self.of_group.fill(0);
    }

    /// Whether the node's queues are about as short as admission control can make them, so that
    /// pings measure the network and not the load. That is so if few requests are in progress, or
    /// if the limit on them (`allowance`) is near its minimum. The test allows a margin, because
    /// each window with few answers raises that limit.
    pub(crate) fn is_calm(&self) -> bool {
        self.waiting.len() <= MIN_ALLOWANCE || self.allowance <= 4 * MIN_ALLOWANCE
    }

    /// Records the `latency` of an answered request. `distance` is the round-trip time to the
    /// request's farthest replica, without any time spent in queues.
    pub(crate) fn answered(&mut self, latency: Duration, distance: Duration) {
        // Add the travel time to the target latency. Allow two round trips, which a forwarded put
        // needs. Cap the sum at 16 targets, which is four fifths of the request timeout: such a
        // request is slow at any distance.
        let travel = (2 * distance).min(15 * self.target);
        let target = self.target + travel;
        self.window.travel += travel;
        self.window.answers += 1;
        self.window.slow += u32::from(latency > target);
        self.window.latencies += latency.min(target);
    }

    /// Records that background work runs in the current measurement window. Unlike `bulk`, this
    /// does not delay the next piece of work: the caller does that itself.
    pub(crate) fn has_backlog(&mut self) {
        self.window.has_bulk = true;
    }

    /// Records that a piece of background work starts now. The next piece may start only after a
    /// pause.
    pub(crate) fn bulk(&mut self, now: Duration) {
        (self.window.has_bulk, self.next_bulk) = (true, now + self.pause);
    }

    pub(crate) fn adjust(&mut self, now: Duration) {
        if now < self.window.began + WINDOW {
            return;
        }
        let window =
            std::mem::replace(&mut self.window, Window { began: now, ..Window::default() });
        let mean = (window.answers >= MIN_ANSWERS).then(|| window.latencies / window.answers);
        self.has_clients = mean.is_some();
        let is_congested = mean.is_some() && window.slow > window.answers / 2;
        self.allowance = if is_congested {
            MIN_ALLOWANCE.max(self.allowance / 2)
        } else {
            MAX_ALLOWANCE.min(self.allowance + MIN_ALLOWANCE)
        };
        // Background work counts as disturbing clients if their mean latency is more than 25 %
        // above the usual latency. While the usual latency is unknown, any mean latency counts as
        // too high.
        let has_bulk = window.has_bulk || self.is_changing;
        let is_disturbed = has_bulk && mean > self.usual.map(|usual| usual * 5 / 4);
        let pause = if is_congested || is_disturbed {
            MIN_PAUSE.max(self.pause * 2)
        } else {
            self.pause.saturating_sub(MIN_PAUSE.max(self.pause / 16))
        };
        let work_time =
            mean.unwrap_or_default().saturating_sub(window.travel / window.answers.max(1));
        let bound = if self.is_changing { work_time * LATENCIES_A_PAUSE } else { MAX_PAUSE };
        let bound = bound.clamp(MAX_PAUSE, MAX_PAUSE_IN_CHANGE);
        self.pause = pause.min(bound);
        let Some(mean) = mean else { return };
        if !has_bulk {
            self.usual = Some((self.usual.unwrap_or(mean) * 7 + mean) / 8);
        } else if self.pause == bound || Some(mean) < self.usual {
            // Let the baseline adapt slowly, because routes and loads change during long background
            // work. If even the longest pause does not lower the latency, the work is not the
            // cause, and must not be throttled for ever.
            self.usual =
                Some((self.usual.unwrap_or_default() * (AGING_WINDOWS - 1) + mean) / AGING_WINDOWS);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::ClientId;

    /// Simulates four seconds in which each request takes `latency_ms`. Returns the resulting limit
    /// on concurrent requests, and the pause in background work.
    fn serve(
        node: &mut Admission,
        answers: u32,
        latency_ms: u64,
        has_bulk: bool,
    ) -> (usize, Duration) {
        serve_at(Duration::ZERO, node, answers, latency_ms, has_bulk)
    }

    fn serve_at(
        distance: Duration,
        node: &mut Admission,
        answers: u32,
        latency_ms: u64,
        has_bulk: bool,
    ) -> (usize, Duration) {
        for _ in 0..40 {
            (0..answers).for_each(|_| node.answered(Duration::from_millis(latency_ms), distance));
            node.window.has_bulk = has_bulk;
            node.adjust(node.window.began + WINDOW);
        }
        (node.allowance, node.pause)
    }

    #[test]
    fn bulk_work_yields_only_while_it_slows_clients() {
        let (node, free) =
            (&mut Admission::new(Duration::from_secs(1)), (MAX_ALLOWANCE, Duration::ZERO));
        assert_eq!(serve(node, 100, 4, false), free);
        assert_eq!(serve(node, 100, 5, true), free);
        assert_eq!(serve(node, 100, 6, true), (MAX_ALLOWANCE, MAX_PAUSE));
        assert_eq!(serve(node, 100, 51, false), (MIN_ALLOWANCE, MAX_PAUSE));
        assert_eq!(serve(node, 0, 0, true), free);
    }

    #[test]
    fn a_change_yields_for_four_latencies_and_does_not_become_usual() {
        let node = &mut Admission::new(Duration::from_secs(2));
        serve(node, 100, 20, false);
        node.is_changing = true;
        for (latency_ms, pause_ms) in [(40, 160), (30, 120), (50, 200), (51, 200), (3, 0)] {
            let pause = serve(node, 100, latency_ms, false).1;
            assert_eq!(pause, Duration::from_millis(pause_ms), "at {latency_ms} ms");
        }
        node.is_changing = false;
        assert_eq!(serve(node, 100, 40, true).1, MAX_PAUSE);
    }

    #[test]
    fn the_usual_latency_follows_a_lasting_change_during_bulk_work() {
        let node = &mut Admission::new(Duration::from_secs(1));
        serve(node, 100, 4, false);
        let mut pauses = |latency_ms| [(); 40].map(|()| serve(node, 100, latency_ms, true).1);
        assert!(matches!(pauses(40), [MAX_PAUSE, .., Duration::ZERO]));
        pauses(4);
        assert_eq!(pauses(20)[0], MAX_PAUSE);
    }

    #[test]
    fn distance_is_no_congestion() {
        let node = &mut Admission::new(Duration::from_secs(1));
        let far = Duration::from_millis(150);
        assert_eq!(serve_at(far, node, 100, 150, false), (MAX_ALLOWANCE, Duration::ZERO));
        node.is_changing = true;
        assert_eq!(serve_at(far, node, 100, 300, true), (MAX_ALLOWANCE, MAX_PAUSE));
        assert_eq!(serve_at(far, node, 100, 351, true), (MIN_ALLOWANCE, MAX_PAUSE_IN_CHANGE));
    }

    #[test]
    fn a_greedy_address_and_a_hot_key_leave_room_for_others() {
        let id = |number: usize| RequestId { client: ClientId(number as u64), sequence: 1 };
        for (latency_ms, allowed) in [(50, MAX_ALLOWANCE), (51, MIN_ALLOWANCE)] {
            let mut node = Admission::new(Duration::from_secs(1));
            serve(&mut node, 100, latency_ms, false);
            let mut ask = |number, port, key| {
                let address = ([127, 0, 0, 1], port).into();
                node.begin(id(number), address, &Key::from(key), true, Duration::ZERO)
            };
            assert!((0..allowed).all(|number| ask(number, 1, "hot")));
            assert!(!ask(allowed, 1, "cold") && !ask(allowed + 1, 2, "hot"));
            assert!(ask(allowed + 2, 2, "cold"));
            (0..allowed + 3).for_each(|number| _ = node.end(id(number)));
            assert!(node.of_address.is_empty() && node.of_group.iter().all(|count| *count == 0));
        }
    }
}
