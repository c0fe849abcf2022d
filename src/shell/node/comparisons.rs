//! Paces anti-entropy while the node has clients.
//!
//! Each compared subtree can lead to sixteen more, so a replica that lacks much would be sent a sixth of all keys at once.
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

impl Comparisons {
    /// Keeps the frame if it is a subtree, otherwise gives it back.
    pub(super) fn keep(&mut self, from: SocketAddr, frame: Frame) -> Option<Frame> {
        let Frame::Peer { message: Message::SameLayout(SameLayout::Subtree { path, .. }), .. } =
            &frame
        else {
            return Some(frame);
        };
        self.arrivals += 1;
        self.waiting.insert((path.nibbles().count(), self.arrivals), (from, frame));
        if self.waiting.len() > MAX_WAITING {
            self.waiting.pop_first();
        }
        None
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
