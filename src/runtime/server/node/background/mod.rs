//! Paces background work, so that it does not slow down client requests. A frame that asks for
//! heavy work (*bulk work*) is deferred until [`crate::admission`] allows more of that work.
//!
//! | file | what it does |
//! |---|---|
//! | `comparisons.rs`, `inflow.rs` | pace anti-entropy |
//! | `outlines.rs` | avoids sending a large object twice in a refill |
//! | `offers.rs` | paces hinted handoff |
//! | `scans.rs` | paces the cleanup and the rebuild of indexes |
//! | `bulk/` | serves the pages of `dynamo keys` and `dynamo export` |

mod bulk;
mod comparisons;
mod inflow;
mod offers;
mod outlines;
mod scans;

pub(super) use bulk::{CENSUS, name_after};

use super::Server;
use bulk::{Pages, outgrows_limits};
use comparisons::Comparisons;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::Key;
use dynamo_protocol::membership::{Phase, View};
use dynamo_protocol::message::{Message, Refusal, SameLayout};
use dynamo_protocol::versions::Object;
use dynamo_transport::codec::{Frame, Outline};
use dynamo_transport::scan::MAX_OBJECTS;
use inflow::Inflow;
use offers::Offers;
use outlines::Outlines;
use scans::Scans;
use std::collections::VecDeque;
use std::net::SocketAddr;

#[derive(Debug, Default)]
pub(super) struct Background {
    /// Requests for heavy background work. They wait until admission control allows more of it.
    pub(super) deferred: VecDeque<(SocketAddr, Frame)>,
    pub(super) comparisons: Comparisons,
    pub(super) inflow: Inflow,
    pub(super) outlines: Outlines,
    pub(super) offers: Offers,
    pub(super) scans: Scans,
    pub(super) pages: Pages,
}

/// The maximum number of frames that wait to start background work. If one more arrives, the oldest
/// frame is served immediately.
const MAX_DEFERRED: usize = 8;

/// Whether the frame asks for heavy background work, and may be deferred.
///
/// Never defer a frame that carries a peer's object. If it were deferred, a later request to vote
/// on removing a tombstone could overtake the object.
fn is_bulk(frame: &Frame) -> bool {
    match frame {
        Frame::Peer { message, .. } => {
            matches!(message, Message::SameLayout(SameLayout::RefillAsk { .. }))
        }
        // Do not defer a scan of hints, because there are usually none to read. The scan is still
        // slowed down enough: after each page of hints it asks for a page of objects, and that
        // request is deferred.
        Frame::Scan { scan, .. } => !scan.hints,
        Frame::Import { .. } | Frame::AskWhole { .. } => true,
        _ => false,
    }
}

impl Server {
    pub(super) fn admit(&mut self, from: SocketAddr, frame: Frame) {
        let Some(frame) =
            self.background.comparisons.pace(&self.base, &mut self.background.inflow, from, frame)
        else {
            return;
        };
        if !is_bulk(&frame) {
            return self.frame(from, frame);
        }
        // Drop a duplicate of a deferred request. The sender repeats a request if the answer is
        // late. Serving each duplicate would delay the other deferred requests.
        if self.background.deferred.iter().any(|(at, waiting)| (at, waiting) == (&from, &frame)) {
            return;
        }
        self.background.deferred.push_back((from, frame));
        self.serve_deferred();
        if !self.background.deferred.is_empty() {
            self.base.endpoint.counters.count("deferred");
        }
    }

    pub(super) fn serve_deferred(&mut self) {
        while (self.base.admission.next_bulk <= self.base.now.at
            || self.background.deferred.len() > MAX_DEFERRED)
            && let Some((from, frame)) = self.background.deferred.pop_front()
        {
            self.base.admission.bulk(self.base.now.at);
            self.frame(from, frame);
        }
    }

    /// Runs the next batch of the queued comparisons of Merkle trees, if it is due.
    pub(super) fn compare_on(&mut self) {
        if !self.background.comparisons.begin_batch(&self.base) {
            return;
        }
        for _ in 0..comparisons::BATCH {
            let Some((from, frame)) =
                self.background.comparisons.next(&self.base, &self.background.inflow)
            else {
                return;
            };
            if self.background.inflow.begins_comparison(&self.base, from) {
                self.frame(from, frame);
            }
        }
        self.base.endpoint.counters.count("deferred");
        self.base.admission.has_backlog();
    }

    pub(super) fn take_outline(&mut self, address: SocketAddr, outline: Box<Outline>) {
        if let Some(page) = self.background.outlines.page_of(&mut self.base, address, outline) {
            self.frame(address, page);
        }
    }

    pub(super) fn serve_whole(&mut self, address: SocketAddr, question: Frame) {
        self.background.outlines.sends_whole = true;
        self.frame(address, question);
        self.background.outlines.sends_whole = false;
    }

    /// Merges imported objects durably. Refuses during a layout change, because a new owner may
    /// already have copied these keys and would miss the import.
    pub(super) fn import(&mut self, view: View, objects: Vec<(Key, Object)>) -> Result<(), String> {
        if view != self.base.node.view() || view.phase != Phase::Settled {
            return Err(
                "the layout changes; wait until `dynamo admin status` shows no change".into()
            );
        }
        if self.base.node.is_unconfirmed() {
            return Err("no member has confirmed the node's layout; wait until it is ready".into());
        }
        if self.base.node.store().is_full() {
            return Err(Refusal::DiskFull.to_string());
        }
        if objects.len() > MAX_OBJECTS {
            return Err(format!("more than {MAX_OBJECTS} objects came at once"));
        }
        let expected = self.base.observed.imported + objects.len() as u64;
        for (key, object) in objects {
            if outgrows_limits(&self.base, &key, &object) {
                return Err(format!(
                    "{key} would have too many or too large siblings; merge them first"
                ));
            }
            self.step(Input::Import { key, object });
        }
        let is_whole = self.base.observed.imported == expected;
        is_whole.then_some(()).ok_or_else(|| "an object does not fit this node or cluster".into())
    }
}
