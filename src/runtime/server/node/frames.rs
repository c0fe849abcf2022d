//! Passes each received frame to its handler. A frame that asks for heavy background work (*bulk
//! work*) is deferred until [`crate::admission`] allows more of that work.

use super::Server;
use super::closing::FAREWELL;
use super::repeats::Asker;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_transport::alias::INTRODUCTION;
use dynamo_transport::codec::Frame;
use std::net::SocketAddr;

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
        let Some(frame) = self.pace_comparison(from, frame) else { return };
        if !is_bulk(&frame) {
            return self.frame(from, frame);
        }
        // Drop a duplicate of a deferred request. The sender repeats a request if the answer is
        // late. Serving each duplicate would delay the other deferred requests.
        if self.deferred.iter().any(|(at, waiting)| (at, waiting) == (&from, &frame)) {
            return;
        }
        self.deferred.push_back((from, frame));
        self.serve_deferred();
        if !self.deferred.is_empty() {
            self.endpoint.counters.count("deferred");
        }
    }

    pub(super) fn serve_deferred(&mut self) {
        while (self.admission.next_bulk <= self.now.at || self.deferred.len() > MAX_DEFERRED)
            && let Some((from, frame)) = self.deferred.pop_front()
        {
            self.admission.bulk(self.now.at);
            self.frame(from, frame);
        }
    }

    pub(super) fn frame(&mut self, address: SocketAddr, frame: Frame) {
        self.keep_early_forward(address, &frame);
        self.dispatch(address, frame);
        self.renew_suspicions();
    }

    fn peer_message(&mut self, address: SocketAddr, from: NodeId, view: View, message: Message) {
        self.watch_layout(from, view, &message);
        if !self.admit_sender((from, address), view, &message) {
            return;
        }
        self.reception.end_silence(self.now.at);
        // Allow large frames from this non-member, because it may be a former member. Such a node
        // first gossips, and then hands off its objects, which may be large.
        if view.version > 0 && !self.trusts(address) {
            self.endpoint.admit_guest(address);
        }
        self.watch_rival(from, view, &message);
        if let Message::AnyLayout(AnyLayout::Forward(request)) = &message {
            self.repeat_answer(request.id, Asker::Forwarder(from), address);
            self.endpoint.counters.count("forwarded-puts");
        }
        if let Message::AnyLayout(AnyLayout::AskMark { .. }) = message {
            self.closing.restarted(from);
            self.aliases.forget(from);
        }
        if let Message::SameLayout(SameLayout::Handoff { key, .. }) = &message {
            self.watch_handoff(key);
        }
        self.reception.count_message(from);
        self.watch_founder(from, view);
        self.confirm(from, view, &message);
        self.watch_inflow(from, address, &message);
        let ambient = self.ambient();
        if message.is_answer() {
            self.heard(from)
        } else {
            self.overheard(from)
        }
        self.delays.heard(from, &mut self.timers, self.now.at);
        let is_page = matches!(message, Message::SameLayout(SameLayout::RefillPage { .. }));
        let answered = message.request().filter(|_| message.is_answer());
        let is_of_variant = message.custom().is_some();
        self.step_or_delay(address, Input::Peer { from, view, message, ambient });
        // Stop retransmitting to `from` if the request needs no further answer from it. If a user's
        // variant of the protocol holds the request open, stop only after an answer that the
        // variant has defined. An ordinary answer does not show that the variant's own message has
        // arrived.
        if let Some(id) = answered
            && (is_of_variant || !self.node.holds(id))
            && !self.node.needs_answer(id, from)
        {
            self.repeats.settled(from, id, self.now.at);
        }
        if is_page {
            self.retry_outlines(from);
        }
    }

    fn dispatch(&mut self, address: SocketAddr, frame: Frame) {
        match frame {
            Frame::Request(request) => self.request(address, request),
            Frame::Peer { from, .. } if from == self.node.id() => {
                self.endpoint.counters.count("refused-spoofed");
            }
            Frame::Peer { from, view, message } => self.peer_message(address, from, view, message),
            Frame::Outline(outline) => self.take_outline(address, outline),
            Frame::AskWhole { from, view, refill, after } => {
                let message = SameLayout::RefillAsk { refill, after }.into();
                self.serve_whole(address, Frame::Peer { from, view, message });
            }
            Frame::Ping { nonce: FAREWELL } if !self.hear_farewell(address) => {}
            // Ignore these frames while the node still checks whether its disk is an old backup.
            Frame::Ping { .. }
            | Frame::Examine { .. }
            | Frame::Command { .. }
            | Frame::Scan { .. }
            | Frame::Import { .. }
                if self.node.is_verifying() => {}
            Frame::Ping { nonce } => {
                let (node, clock_ms) = (self.name_in_pong(nonce), self.now.clock_us / 1000);
                self.notify(address);
                self.send_to(address, &Frame::Pong { nonce, node, clock_ms });
            }
            Frame::Examine { nonce, digests } => self.examine(address, nonce, digests),
            Frame::Pong { nonce: INTRODUCTION, node, .. } => self.learn_alias(address, node),
            Frame::Pong { nonce, node, .. } => self.pong(address, nonce, node),
            Frame::Command { nonce, command } => self.command(address, nonce, *command),
            Frame::Scan { nonce, scan } => {
                self.endpoint.counters.count("scanned-pages");
                let page = self.page(&scan);
                self.send_to(address, &Frame::Scanned { nonce, page });
            }
            Frame::Import { nonce, view, objects } => {
                self.endpoint.admit_guest(address);
                let result = self.import(view, objects);
                self.send_to(address, &Frame::Obeyed { nonce, result });
            }
            Frame::SeenWhole { nonce } => {
                // The sender (`dynamo status`) has found that all members are healthy and that
                // their replicas agree, so clear `has_lost_disk`. But keep the flag while this node
                // is fetching its data (refilling) or a member is declared down. Either may mean
                // that another disk was lost after the sender's check.
                let has_down = self.node.membership().is_some_and(|known| !known.down().is_empty());
                self.has_lost_disk &= self.node.is_refilling() || has_down;
                self.send_to(address, &Frame::Obeyed { nonce, result: Ok(()) });
            }
            Frame::Reply { .. }
            | Frame::Examined { .. }
            | Frame::Scanned { .. }
            | Frame::Obeyed { .. } => {
                self.endpoint.counters.count("refused-unexpected");
            }
        }
    }
}
