//! The list of suspects: nodes that recently failed to answer a ping, or that have reported a stall
//! (their process paused recently and may pause again). All clients of a process share the list, so
//! that only the first client has to wait for a dead node.
//!
//! Suspicion only changes the order in which a client tries nodes. So suspecting a healthy node
//! does not make a request fail.

use crate::system;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The longest interval between pings to a suspected node. The first ones come sooner, because the
/// cause may have been a lost datagram. Requests never wait for these pings.
const PROBE_EVERY: Duration = Duration::from_millis(250);

const FIRST_PROBE: Duration = Duration::from_millis(5);

/// A suspect is forgotten if no client has pinged it for this long.
const FORGET_AFTER: Duration = Duration::from_secs(60);

/// How long clients try a node last after it has reported a stall. The period starts again whenever
/// the node repeats that report, for example with its answer to a ping.
const AVOID_FOR: Duration = Duration::from_secs(3);

#[derive(Debug)]
struct Suspect {
    since: Instant,
    pinged: Instant,
    is_silent: bool,
    /// The time until which clients avoid the node because it has reported a stall.
    stalls: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Suspects(BTreeMap<SocketAddr, Suspect>);

#[derive(Clone, Debug, Default)]
pub(super) struct SharedSuspects(Arc<Mutex<Suspects>>);

impl SharedSuspects {
    pub(super) fn of_process() -> SharedSuspects {
        static SHARED: LazyLock<SharedSuspects> = LazyLock::new(SharedSuspects::default);
        system::simulated(|_| SharedSuspects::default()).unwrap_or_else(|| SHARED.clone())
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Suspects> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Suspects {
    fn entry(&mut self, node: SocketAddr, now: Instant) -> &mut Suspect {
        self.0.retain(|_, suspect| now < suspect.pinged + FORGET_AFTER);
        let new = Suspect { since: now, pinged: now, is_silent: false, stalls: now };
        self.0.entry(node).or_insert(new)
    }

    pub(super) fn add(&mut self, node: SocketAddr, now: Instant) {
        self.entry(node, now).is_silent = true;
    }

    pub(super) fn stalls(&mut self, node: SocketAddr, now: Instant) {
        self.entry(node, now).stalls = now + AVOID_FOR;
    }

    pub(super) fn heard(&mut self, node: SocketAddr, now: Instant) {
        match self.0.get_mut(&node) {
            Some(suspect) if now < suspect.stalls => suspect.is_silent = false,
            _ => _ = self.0.remove(&node),
        }
    }

    pub(super) fn is_silent(&self, node: SocketAddr) -> bool {
        self.0.get(&node).is_some_and(|suspect| suspect.is_silent)
    }

    pub(super) fn is_stalling(&self, node: SocketAddr, now: Instant) -> bool {
        self.0.get(&node).is_some_and(|suspect| now < suspect.stalls)
    }

    /// Moves the suspects to the end of `nodes`, the silent ones last. Returns the suspects that are
    /// due for a ping, which the caller must send.
    pub(super) fn demote(&mut self, nodes: &mut [SocketAddr], now: Instant) -> Vec<SocketAddr> {
        if self.0.is_empty() {
            return Vec::new();
        }
        nodes.sort_by_key(|node| (self.is_silent(*node), self.is_stalling(*node, now)));
        let mut due = Vec::new();
        for (node, suspect) in &mut self.0 {
            let interval = PROBE_EVERY.min(suspect.pinged - suspect.since + FIRST_PROBE);
            if now >= suspect.pinged + interval && nodes.contains(node) {
                suspect.pinged = now;
                due.push(*node);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspect_comes_last_and_is_pinged_now_and_then_until_it_answers() {
        let [a, b, c] = [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        let (mut suspects, now) = (Suspects(BTreeMap::new()), Instant::now());
        let order = |suspects: &mut Suspects, now| {
            let mut nodes = [a, b, c];
            let due = suspects.demote(&mut nodes, now);
            (nodes, due)
        };
        suspects.add(a, now);
        assert_eq!(order(&mut suspects, now), ([b, c, a], vec![]));
        assert_eq!(order(&mut suspects, now + PROBE_EVERY), ([b, c, a], vec![a]));
        assert_eq!(order(&mut suspects, now + PROBE_EVERY), ([b, c, a], vec![]));
        suspects.heard(a, now);
        assert_eq!(order(&mut suspects, now), ([a, b, c], vec![]));
        suspects.stalls(b, now);
        suspects.heard(b, now);
        assert_eq!(order(&mut suspects, now).0, [a, c, b], "an answer does not end a stall");
        assert_eq!(order(&mut suspects, now + AVOID_FOR).0, [a, b, c]);
        suspects.add(a, now);
        suspects.add(b, now + FORGET_AFTER);
        assert!(!suspects.is_silent(a));
    }
}
