//! Checks the source address of a peer's message, and handles messages from unknown addresses.

use super::Base;
use crate::addresses::Sender;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Membership, View};
use dynamo_protocol::message::{AnyLayout, Message};
use std::net::SocketAddr;
use std::time::Duration;

/// How long the status reports that a member's request was dropped for its wrong source address. If
/// the problem lasts, anti-entropy requests renew the report even in an idle cluster.
const REPORT_FOR: Duration = Duration::from_secs(5);

impl Base {
    /// Checks a message that claims to be from the node `from`, and has come from `address`.
    /// Returns whether the message may be passed to the core.
    pub(crate) fn admit_sender(
        &mut self,
        (from, address): (NodeId, SocketAddr),
        view: View,
        message: &Message,
    ) -> bool {
        if let Message::AnyLayout(AnyLayout::News(news)) = message
            && !self.book.knows(from, address)
            && self.displaces_a_member(news)
        {
            self.refuse_address(from, address);
            return false;
        }
        if self.book.admit(from, address, message) != Sender::Refused {
            return true;
        }
        self.refuse_address(from, address);
        let me = self.me.id;
        if self.book.heard(me).is_some_and(|own| self.book.lists(me, own)) {
            self.observed.misheard.insert(from);
        }
        // The sender has a later layout, which may give it this new address. Show the sender this
        // node's older version, so that it replies with its layout.
        let is_gossip = matches!(message, Message::AnyLayout(AnyLayout::Gossip { .. }));
        if is_gossip && self.node.view().is_before(&view) {
            self.show_view(address);
        }
        // Report only dropped messages that concern data. Dropped gossip is harmless: it may come
        // from a restored copy of the cluster that tries an address from its configuration file.
        if matches!(message, Message::SameLayout(_)) && view == self.node.view() {
            let now = self.now.at;
            self.observed.dropped.retain(|_, (_, at)| now < *at + REPORT_FOR);
            self.observed.dropped.insert(from, (address, now));
        }
        false
    }

    /// Returns the known addresses of the members whose messages have come from a wrong address
    /// since the last call. `Sources` then sends to these members from this node's own address
    /// again.
    ///
    /// The result is empty unless the layout lists this node's real address. Otherwise the members
    /// accept this node's messages only from the address at which they contact it.
    pub(crate) fn take_misheard(&mut self) -> Vec<SocketAddr> {
        let mut addresses = Vec::new();
        while let Some(node) = self.observed.misheard.pop_first() {
            addresses.extend(self.book.of(node).iter());
        }
        addresses
    }

    /// Returns the members whose requests this node has recently dropped because of their source
    /// address, each with that address. Omits a member if this node now accepts the address.
    pub(crate) fn dropped_senders(&self) -> impl Iterator<Item = (NodeId, SocketAddr)> + '_ {
        self.observed.dropped.iter().filter_map(|(node, (address, at))| {
            let lasts = self.now.at < *at + REPORT_FOR && !self.book.knows(*node, *address);
            lasts.then_some((*node, *address))
        })
    }

    /// Whether the membership `news` gives a new address to a member that still answers at its old
    /// address. Such a membership probably comes from a restored copy of the cluster. If the member
    /// has really moved, it soon stops answering at the old address, and the result becomes false.
    fn displaces_a_member(&self, news: &Membership) -> bool {
        let mine = self.node.view();
        let has_only_its_file = self.node.is_unconfirmed() && mine.version == 0;
        if !self.node.is_member() || has_only_its_file || news.view().is_before(&mine) {
            return false;
        }
        self.book.displaced_by(news).into_iter().any(|it| !self.detector.is_silent(it))
    }

    /// Drops a message that claims to be from a member but comes from the wrong address. Logs a
    /// warning the first time. The member may really have moved to that address, and all its
    /// messages are then lost.
    pub(crate) fn refuse_address(&mut self, from: NodeId, address: SocketAddr) {
        let is_first = !std::mem::replace(&mut self.observed.wrong_address, true);
        self.endpoint.counters.count("refused-spoofed");
        let member =
            self.node.membership().and_then(|known| known.members().find(|m| m.id == from));
        if let Some(member) = member.filter(|_| is_first) {
            tracing::warn!(
                "messages of {} come from {address}, and are dropped: this node knows it at {}; give it the same address in \
                 the files of all nodes (under [hosts] if it is no founder) and restart them, or use `dynamo admin address`",
                member.name,
                member.address
            );
        }
    }
}
