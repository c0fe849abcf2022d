//! Makes a restarted node take a later layout before it serves, if a peer has shown it one.
//!
//! After a restart, the core asks its neighbours whether its disk is an old backup. While it waits
//! for their answers, it drops `News`, the message that carries a layout. A node that was replaced
//! while it was down would thus not learn of that, and would answer gets from its outdated copies.
//! So the server holds back `News` with a later layout until the wait has ended.
//!
//! A neighbour's answer could end the wait before any `News` has arrived. So if an answer shows a
//! later layout, the server holds it back too, until the `News` is there. To the core, all this
//! looks like network delay.

use crate::node::Server;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{AnyLayout, Message};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The delayed messages.
#[derive(Debug, Default)]
pub(crate) struct MissedLayout {
    /// The `News` with the latest view so far.
    news: Option<(View, Input)>,
    /// The neighbours' answers to the check for an old disk.
    answers: BTreeMap<NodeId, Input>,
}

impl Server {
    /// Passes a peer's message from `address` to the core, or delays it.
    pub(crate) fn step_or_delay(&mut self, address: SocketAddr, input: Input) {
        let Input::Peer { from, view, message: Message::AnyLayout(message), .. } = &input else {
            return self.step(input);
        };
        let (from, view) = (*from, *view);
        let is_behind = self.base.node.is_verifying() && self.base.node.view().is_before(&view);
        if !is_behind || self.base.is_replaying() {
            return self.step(input);
        }
        let missed = &mut self.missed_layout;
        match message {
            AnyLayout::News(_) => {
                if missed.news.as_ref().is_none_or(|(known, _)| known.is_before(&view)) {
                    missed.news = Some((view, input));
                }
                self.deliver_answers();
            }
            AnyLayout::KnownMark { .. } if missed.news.is_none() => {
                missed.answers.insert(from, input);
                // Send the neighbour gossip that shows this node's older layout. The neighbour
                // answers with `News`, which carries the later layout.
                self.base.show_view(address);
            }
            _ => self.step(input),
        }
    }

    /// Passes the delayed messages to the core, if the check for an old disk has ended.
    pub(crate) fn deliver_delayed(&mut self) {
        if self.base.node.is_verifying() {
            return;
        }
        if let Some((_, news)) = self.missed_layout.news.take() {
            self.step(news);
        }
        self.deliver_answers();
    }

    fn deliver_answers(&mut self) {
        while let Some((_, answer)) = self.missed_layout.answers.pop_first() {
            self.step(answer);
        }
    }
}
