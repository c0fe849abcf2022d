//! Passes each received frame to its handler.

use super::Server;
use super::closing::FAREWELL;
use super::requests::{Asker, name_in_pong};
use super::status::Examination;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_transport::alias::INTRODUCTION;
use dynamo_transport::codec::Frame;
use std::net::SocketAddr;

impl Server {
    pub(super) fn frame(&mut self, address: SocketAddr, frame: Frame) {
        self.repeats.keep_early_forward(&self.base, address, &frame);
        self.dispatch(address, frame);
        self.renew_suspicions();
    }

    fn peer_message(&mut self, address: SocketAddr, from: NodeId, view: View, message: Message) {
        self.founders.watch_layout(&self.base, from, view, &message);
        if !self.base.admit_sender((from, address), view, &message) {
            return;
        }
        self.reception.end_silence(self.base.now.at);
        // Allow large frames from this non-member, because it may be a former member. Such a node
        // first gossips, and then hands off its objects, which may be large.
        if view.version > 0 && !self.base.trusts(address) {
            self.base.endpoint.admit_guest(address);
        }
        self.monitor.rivals.watch(&self.base, from, view, &message);
        if let Message::AnyLayout(AnyLayout::Forward(request)) = &message {
            self.repeats.repeat_answer(&mut self.base, request.id, Asker::Forwarder(from), address);
            self.base.endpoint.counters.count("forwarded-puts");
        }
        if let Message::AnyLayout(AnyLayout::AskMark { .. }) = message {
            self.closing.restarted(from);
            self.aliases.forget(from);
        }
        if let Message::SameLayout(SameLayout::Handoff { key, .. }) = &message {
            self.background.pages.watch_handoff(key);
        }
        self.reception.count_message(from);
        self.founders.watch_founder(&self.base, from, view);
        self.monitor.confirmations.compare_roots(&self.base, from, view, &message);
        self.background.inflow.watch_received(&self.base, from, address, &message);
        let ambient = self.base.ambient();
        if message.is_answer() {
            self.base.detector.heard(from)
        } else {
            self.overheard(from)
        }
        self.base.delays.heard(from, &mut self.base.timers, self.base.now.at);
        let is_page = matches!(message, Message::SameLayout(SameLayout::RefillPage { .. }));
        let answered = message.request().filter(|_| message.is_answer());
        let is_of_variant = message.custom().is_some();
        self.step_or_delay(address, Input::Peer { from, view, message, ambient });
        // Stop retransmitting to `from` if the request needs no further answer from it. If a user's
        // variant of the protocol holds the request open, stop only after an answer that the
        // variant has defined. An ordinary answer does not show that the variant's own message has
        // arrived.
        if let Some(id) = answered
            && (is_of_variant || !self.base.node.holds(id))
            && !self.base.node.needs_answer(id, from)
        {
            self.repeats.settled(from, id, self.base.now.at);
        }
        if is_page {
            for (address, outline) in self.background.outlines.take_delayed(from) {
                self.take_outline(address, outline);
            }
        }
    }

    fn dispatch(&mut self, address: SocketAddr, frame: Frame) {
        match frame {
            Frame::Request(request) => self.request(address, request),
            Frame::Peer { from, .. } if from == self.base.node.id() => {
                self.base.endpoint.counters.count("refused-spoofed");
            }
            Frame::Peer { from, view, message } => self.peer_message(address, from, view, message),
            Frame::Outline(outline) => self.take_outline(address, outline),
            Frame::AskWhole { from, view, refill, after } => {
                let message = SameLayout::RefillAsk { refill, after }.into();
                self.serve_whole(address, Frame::Peer { from, view, message });
            }
            Frame::Ping { nonce: FAREWELL } if !self.closing.hear_farewell(&self.base, address) => {
            }
            // Ignore these frames while the node still checks whether its disk is an old backup.
            Frame::Ping { .. }
            | Frame::Examine { .. }
            | Frame::Command { .. }
            | Frame::Scan { .. }
            | Frame::Import { .. }
                if self.base.node.is_verifying() => {}
            Frame::Ping { nonce } => {
                let (node, clock_ms) =
                    (name_in_pong(&self.base, nonce), self.base.now.clock_us / 1000);
                self.notices.notify(&mut self.base, &self.aliases, address);
                self.base.send_to(address, &Frame::Pong { nonce, node, clock_ms });
            }
            Frame::Examine { nonce, digests } => {
                if let Some(asked) =
                    self.monitor.examinations.begin(&mut self.base, address, nonce, digests)
                {
                    self.send_status(&asked);
                }
            }
            Frame::Pong { nonce: INTRODUCTION, node, .. } => {
                if let Some(member) = self.aliases.learn(&mut self.base, address, node) {
                    self.repeats.address_forwards(&mut self.base, &self.aliases, member, node);
                }
            }
            Frame::Pong { nonce, node, .. } => self.pong(address, nonce, node),
            Frame::Command { nonce, command } => self.command(address, nonce, *command),
            Frame::Scan { nonce, scan } => {
                self.base.endpoint.counters.count("scanned-pages");
                let page = self.background.pages.page(&mut self.base, &scan);
                self.base.send_to(address, &Frame::Scanned { nonce, page });
            }
            Frame::Import { nonce, view, objects } => {
                self.base.endpoint.admit_guest(address);
                let result = self.import(view, objects);
                self.base.send_to(address, &Frame::Obeyed { nonce, result });
            }
            Frame::SeenWhole { nonce } => {
                // The sender (`dynamo status`) has found that all members are healthy and that
                // their replicas agree, so clear `has_lost_disk`. But keep the flag while this node
                // is fetching its data (refilling) or a member is declared down. Either may mean
                // that another disk was lost after the sender's check.
                let has_down =
                    self.base.node.membership().is_some_and(|known| !known.down().is_empty());
                self.base.has_lost_disk &= self.base.node.is_refilling() || has_down;
                self.base.send_to(address, &Frame::Obeyed { nonce, result: Ok(()) });
            }
            Frame::Reply { .. }
            | Frame::Examined { .. }
            | Frame::Scanned { .. }
            | Frame::Obeyed { .. } => {
                self.base.endpoint.counters.count("refused-unexpected");
            }
        }
    }

    /// Answers a status request whose records are all read.
    pub(super) fn send_status(&mut self, asked: &Examination) {
        let status = Box::new(self.health().status(&asked.census));
        self.base.send_to(asked.address, &Frame::Examined { nonce: asked.nonce, status });
    }
}
