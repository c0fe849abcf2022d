//! Paces anti-entropy while the node has clients.
//!
//! Each compared subtree can lead to four more, so a replica that lacks much would be sent thousands of keys at once.
//! Subtrees carry no objects, and the next exchange finds what was dropped.

use super::Shell;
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

#[derive(Debug, Default)]
pub(super) struct Comparisons {
    /// By depth and arrival. The last is served first: only leaves lead to repairs, and old subtrees are outdated.
    waiting: BTreeMap<(usize, u64), (SocketAddr, Frame)>,
    arrivals: u64,
    due: Duration,
}

/// `None` if the frame is no subtree.
pub(super) fn depth_of_subtree(frame: &Frame) -> Option<usize> {
    match frame {
        Frame::Peer { message: Message::SameLayout(SameLayout::Subtree { path, .. }), .. } => {
            Some(path.nibbles().count())
        }
        _ => None,
    }
}

impl Comparisons {
    pub(super) fn keep(&mut self, depth: usize, from: SocketAddr, frame: Frame) {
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
    pub(super) fn compare_on(&mut self) {
        if self.comparisons.deadline().is_none_or(|due| self.now.at < due) {
            return;
        }
        self.comparisons.due = self.now.at + self.admission.pause.max(MIN_PAUSE);
        for _ in 0..BATCH {
            let Some((_, (from, frame))) = self.comparisons.waiting.pop_last() else { return };
            self.frame(from, frame);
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
