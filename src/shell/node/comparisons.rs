//! Paces anti-entropy while the node has clients, or receives large objects (`inflow.rs`).
//!
//! Each compared subtree can lead to four more, so a replica that lacks much would be sent
//! thousands of keys at once. Subtrees carry no objects, and the next exchange finds what was
//! dropped.

use super::Shell;
use super::inflow::Partners;
use crate::admission::MIN_PAUSE;
use crate::wire::codec::Frame;
use dynamo_protocol::message::{Message, SameLayout};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// Subtrees that wait. Beyond, the one nearest to a root is dropped.
const MAX_WAITING: usize = 1024;

/// Subtrees between two pauses: about as many keys as a page of a refill has.
const BATCH: usize = 8;

/// Interval between two looks at comparisons that wait for another member's objects.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// After this time a comparison no longer waits for another member's objects, which may never end.
const MAX_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Comparisons {
    /// By depth and arrival. The last is served first: only leaves lead to repairs, and old
    /// subtrees are outdated.
    waiting: BTreeMap<(usize, u64), (SocketAddr, Frame)>,
    arrivals: u64,
    due: Duration,
    /// Since when comparisons wait for another member's objects.
    blocked: Option<Duration>,
}

fn bound_message(frame: &Frame) -> Option<&SameLayout> {
    match frame {
        Frame::Peer { message: Message::SameLayout(message), .. } => Some(message),
        _ => None,
    }
}

impl Comparisons {
    /// Takes the deepest comparison with one of these members.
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

impl Shell {
    /// Handles, keeps or drops a member's comparison, or its question for an object. Returns any
    /// other frame.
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

    /// Compares roots or a subtree, unless the link has no room for the objects that the core would
    /// read and send.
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
