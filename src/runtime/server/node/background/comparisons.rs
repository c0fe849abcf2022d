//! Paces anti-entropy comparisons while the node serves clients or receives large objects
//! (`inflow.rs`).
//!
//! Comparing one Merkle subtree can lead to four more comparisons. Without pacing, a replica that
//! lacks much data would be sent thousands of keys at once. It is safe to drop a subtree message:
//! it carries no objects, and the next exchange finds the same differences.

use super::inflow::{Inflow, Partners};
use crate::admission::MIN_PAUSE;
use crate::node::base::Base;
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
pub(crate) const BATCH: usize = 8;

/// Merkle tree comparisons are blocked while another member sends objects. This is the interval at
/// which the node checks whether they may continue.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// The longest time that a comparison stays blocked while another member sends objects. That member
/// might never stop sending.
const MAX_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Comparisons {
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

    pub(crate) fn deadline(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then_some(self.due)
    }

    /// Decides whether to delay a member's anti-entropy frame, which is a tree comparison or a
    /// request for an object. Returns the frame if the caller must handle it. Returns `None` if
    /// this function has queued or dropped it.
    pub(crate) fn pace(
        &mut self,
        base: &Base,
        inflow: &mut Inflow,
        from: SocketAddr,
        frame: Frame,
    ) -> Option<Frame> {
        match bound_message(&frame).filter(|_| base.trusts(from)) {
            Some(SameLayout::Subtree { path, .. })
                if base.admission.has_clients || !inflow.partners(base).include(from) =>
            {
                self.keep(path.nibbles().count(), from, frame);
            }
            Some(SameLayout::Subtree { .. }) => {
                return inflow.begins_comparison(base, from).then_some(frame);
            }
            Some(SameLayout::Roots { .. }) if !inflow.partners(base).include(from) => {
                if !base.node.store().is_full() {
                    self.keep(0, from, frame);
                }
            }
            Some(SameLayout::Roots { .. }) => {
                inflow.expect_objects(base, from);
                return Some(frame);
            }
            Some(SameLayout::Swap { object: None, .. })
                if base.endpoint.is_saturated(from, base.now.at) => {}
            _ => return Some(frame),
        }
        None
    }

    /// Returns whether a batch of queued comparisons is due. If so, also schedules the batch after it.
    pub(crate) fn begin_batch(&mut self, base: &Base) -> bool {
        let is_due = self.deadline().is_some_and(|due| due <= base.now.at);
        if is_due {
            self.due = base.now.at + base.admission.pause.max(MIN_PAUSE);
        }
        is_due
    }

    /// Removes and returns the next comparison of the batch. Returns `None` if none is queued, or if
    /// all are blocked.
    pub(crate) fn next(&mut self, base: &Base, inflow: &Inflow) -> Option<(SocketAddr, Frame)> {
        let now = base.now.at;
        let is_overdue = self.blocked.take_if(|at| *at + MAX_WAIT <= now).is_some();
        let next = self.take(if is_overdue { Partners::All } else { inflow.partners(base) });
        match next {
            Some(_) => {}
            None if self.waiting.is_empty() => self.blocked = None,
            None => {
                self.blocked.get_or_insert(now);
                self.due = now + LOOK_AGAIN;
            }
        }
        next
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
