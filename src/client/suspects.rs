//! The list of suspects: nodes that recently failed to answer a ping. All clients of a process
//! share the list, so that only the first client has to wait for a dead node.
//!
//! Suspicion only changes the order in which a client tries nodes. So suspecting a healthy node
//! does not make a request fail.

use crate::system;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The interval between pings to a suspected node. Requests never wait for these pings.
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// A suspect is forgotten if no client has pinged it for this long.
const FORGET_AFTER: Duration = Duration::from_secs(60);

/// Each suspect, and when it was last pinged.
#[derive(Debug, Default)]
pub(super) struct Suspects(BTreeMap<SocketAddr, Instant>);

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
    pub(super) fn add(&mut self, node: SocketAddr, now: Instant) {
        self.0.retain(|_, pinged| now < *pinged + FORGET_AFTER);
        self.0.insert(node, now);
    }

    pub(super) fn remove(&mut self, node: SocketAddr) {
        self.0.remove(&node);
    }

    pub(super) fn contains(&self, node: SocketAddr) -> bool {
        self.0.contains_key(&node)
    }

    /// Moves the suspects to the end of `nodes`. Returns the suspects that are due for a ping,
    /// which the caller must send.
    pub(super) fn demote(&mut self, nodes: &mut [SocketAddr], now: Instant) -> Vec<SocketAddr> {
        if self.0.is_empty() {
            return Vec::new();
        }
        nodes.sort_by_key(|node| self.contains(*node));
        let mut due = Vec::new();
        for (node, pinged) in &mut self.0 {
            if now >= *pinged + PROBE_EVERY && nodes.contains(node) {
                *pinged = now;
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
        suspects.remove(a);
        assert_eq!(order(&mut suspects, now), ([a, b, c], vec![]));
        suspects.add(a, now);
        suspects.add(b, now + FORGET_AFTER);
        assert!(!suspects.contains(a));
    }
}
