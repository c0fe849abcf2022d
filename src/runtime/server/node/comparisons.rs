//! Paces anti-entropy comparisons while the node serves clients or receives large objects
//! (`inflow.rs`).
//!
//! Comparing one Merkle subtree can lead to four more comparisons. Without pacing, a replica that
//! lacks much data would be sent thousands of keys at once. It is safe to drop a subtree message:
//! it carries no objects, and the next exchange finds the same differences.

use super::Server;
use super::inflow::Partners;
use crate::admission::MIN_PAUSE;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_transport::codec::Frame;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum number of queued comparisons of Merkle subtrees. At the limit, the comparison whose
/// subtree is nearest to the root of its tree is dropped.
const MAX_WAITING: usize = 1024;

/// The number of Merkle subtrees that the node compares before it pauses. Together they contain
/// about as many keys as one page of a refill (a node's fetch of its missing data).
const BATCH: usize = 8;

/// Merkle tree comparisons are blocked while another member sends objects. This is the interval at
/// which the node checks whether they may continue.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// The longest time that a comparison stays blocked while another member sends objects. That member
/// might never stop sending.
const MAX_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Comparisons {
    /// Queued comparisons of Merkle subtrees, keyed by `(depth, arrival number)`. The deepest goes
    /// first, because only leaves lead to repairs. At equal depth the newest goes first, because
    /// older hashes may be outdated.
    waiting: BTreeMap<(usize, u64), (SocketAddr, Frame)>,
    arrivals: u64,
    due: Duration,
    /// When the queued tree comparisons became blocked because another member is sending objects.
    blocked: Option<Duration>,
}

fn bound_message(frame: &Frame) -> Option<&SameLayout> {
    match frame {
        Frame::Peer { message: Message::SameLayout(message), .. } => Some(message),
        _ => None,
    }
}

impl Comparisons {
    /// Removes and returns the deepest queued comparison whose sender is among `partners`.
    fn take(&mut self, partners: Partners) -> Option<(SocketAddr, Frame)> {
        let mut waiting = self.waiting.iter().rev();
        let place = *waiting.find(|(_, (from, _))| partners.include(*from))?.0;
        self.waiting.remove(&place)
    }

    fn keep(&mut self, depth: usize, from: SocketAddr, frame: Frame) {
        self.arrivals += 1;
        self.waiting.insert((depth, self.arrivals), (from, frame));
        if self.waiting.len() > MAX_WAITING {
            self.waiting.pop_first();
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then_some(self.due)
    }
}

impl Server {
    /// Decides whether to delay a member's anti-entropy frame, which is a tree comparison or a
    /// request for an object. Returns the frame if the caller must handle it. Returns `None` if
    /// this function has handled, queued or dropped it.
    pub(super) fn pace_comparison(&mut self, from: SocketAddr, frame: Frame) -> Option<Frame> {
        match bound_message(&frame).filter(|_| self.trusts(from)) {
            Some(SameLayout::Subtree { path, .. })
                if self.admission.has_clients || !self.partners().include(from) =>
            {
                self.comparisons.keep(path.nibbles().count(), from, frame);
            }
            Some(SameLayout::Subtree { .. }) => self.compare(from, frame),
            Some(SameLayout::Roots { .. }) if !self.partners().include(from) => {
                if !self.node.store().is_full() {
                    self.comparisons.keep(0, from, frame);
                }
            }
            Some(SameLayout::Roots { .. }) => {
                self.expect_objects(from);
                return Some(frame);
            }
            Some(SameLayout::Swap { object: None, .. })
                if self.endpoint.is_saturated(from, self.now.at) => {}
            _ => return Some(frame),
        }
        None
    }

    /// Passes a comparison of Merkle roots or subtrees to the core. Drops it if the link is
    /// saturated, because the core would read objects that cannot be sent.
    fn compare(&mut self, from: SocketAddr, frame: Frame) {
        if !self.endpoint.is_saturated(from, self.now.at) {
            self.expect_objects(from);
            self.frame(from, frame);
        }
    }

    pub(super) fn compare_on(&mut self) {
        let now = self.now.at;
        if self.comparisons.deadline().is_none_or(|due| now < due) {
            return;
        }
        self.comparisons.due = now + self.admission.pause.max(MIN_PAUSE);
        for _ in 0..BATCH {
            let is_overdue = self.comparisons.blocked.take_if(|at| *at + MAX_WAIT <= now).is_some();
            let partners = if is_overdue { Partners::All } else { self.partners() };
            match self.comparisons.take(partners) {
                Some((from, frame)) => self.compare(from, frame),
                None if self.comparisons.waiting.is_empty() => {
                    self.comparisons.blocked = None;
                    return;
                }
                None => {
                    self.comparisons.blocked.get_or_insert(now);
                    self.comparisons.due = now + LOOK_AGAIN;
                    return;
                }
            }
        }
        self.endpoint.counters.count("deferred");
        self.admission.has_backlog();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beyond_the_limit_the_subtree_nearest_to_a_root_is_dropped() {
        let (mut all, from) = (Comparisons::default(), ([127, 0, 0, 1], 1).into());
        let mut keep = |depth| {
            all.keep(depth, from, Frame::Ping { nonce: 0 });
            (all.waiting.len(), all.waiting.first_key_value().map(|((depth, _), _)| *depth))
        };
        (1..MAX_WAITING).for_each(|_| _ = keep(2));
        assert_eq!(keep(0), (MAX_WAITING, Some(0)));
        assert_eq!(keep(1), (MAX_WAITING, Some(1)));
    }
}
