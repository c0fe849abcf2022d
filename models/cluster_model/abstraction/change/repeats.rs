//! Decides whether a request that a replica drops for its view is sent again. The protocol code decides that.
//!
//! Usually the replica and the coordinator gossip, and the coordinator then repeats the request or restarts
//! it in a new view. The request can then stay in flight (`views.rs`). But a replica that has withdrawn a
//! change ignores the joiner, and a fallback may have handed its copy of the put off. Such a request is lost
//! without a fault, and the search has that loss too.

use crate::abstraction::caches::{Caches, cached};
use crate::abstraction::steps::{Meet, Packets};
use crate::abstraction::{AbstractState, Abstraction};
use crate::packed::parts::Packet;
use crate::rules::network::is_gossip;
use crate::state::event::Event;
use crate::state::hashed::long_fingerprint;
use crate::state::{Envelope, Hashed};
use dynamo_protocol::door::Ambient;
use dynamo_protocol::message::AnyLayout;
use std::collections::{BTreeMap, VecDeque};

/// A request counts as lost if the nodes have not served it within this many messages.
const MAX_MESSAGES: usize = 256;

#[derive(Clone, Copy)]
enum Order {
    OldestFirst,
    NewestFirst,
}

impl Abstraction {
    /// Takes a step that loses a request, for each of `waiting` that would not be sent again. The receivers
    /// of `waiting` have other views.
    pub(in crate::abstraction) fn lose_unrepeated(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        waiting: &[Packet],
        meet: &mut Meet<'_>,
    ) {
        let host = |node: u8| state.real.hosts[usize::from(node)];
        for &packet in waiting {
            // The coordinator keeps one list of all peers that are behind, so they are tried together.
            let mut dropped = Packets::from_slice(waiting);
            dropped.retain(|other| other.from() == packet.from());
            let receivers = Vec::from_iter(dropped.iter().map(|all| (all.number, host(all.to()))));
            let read = long_fingerprint(&(packet.number, host(packet.from()), receivers));
            let ask = |_: &mut Caches| {
                let orders = [Order::OldestFirst, Order::NewestFirst];
                orders.into_iter().all(|order| self.is_served(state, packet, &dropped, order))
            };
            if !cached(caches, |all| &mut all.repeated, read, ask) {
                let mut after = state.clone();
                self.take(&mut after.real, packet);
                meet(None, true, after);
            }
        }
    }

    /// Delivers the requests `dropped`, and then all that their sender and their receivers send each other.
    /// Returns whether `packet` arrives in its view after all, or its sender has got another view.
    fn is_served(
        &self,
        state: &AbstractState,
        packet: Packet,
        dropped: &[Packet],
        order: Order,
    ) -> bool {
        let request = self.real.envelope(packet.number);
        let nodes = dropped.iter().map(|other| other.to()).chain([packet.from()]);
        let mut hosts = BTreeMap::from_iter(
            nodes.map(|node| (u64::from(node), self.host(state, node).clone())),
        );
        let mut network =
            VecDeque::from_iter(dropped.iter().map(|all| self.real.envelope(all.number).clone()));
        // The order of the packets depends on the threads of the search.
        network.make_contiguous().sort();
        for _ in 0..MAX_MESSAGES {
            let next = match order {
                Order::OldestFirst => network.pop_front(),
                Order::NewestFirst => network.pop_back(),
            };
            let Some(next) = next else { break };
            let Some(receiver) = hosts.get_mut(&next.to.0) else { continue };
            if !is_gossip(&next.message) && receiver.up().is_some_and(|up| up.view() == next.view) {
                if (next.to, next.message.request()) == (request.to, request.message.request()) {
                    return true;
                }
                continue;
            }
            let event = Event::Message(next, Ambient::default());
            let Some(step) = self.model().handled(receiver, &event) else { continue };
            *receiver = step.host.clone();
            network.extend(step.sent.iter().cloned());
        }
        hosts[&request.from.0].up().is_some_and(|sender| sender.view() != request.view)
    }

    /// Whether the sender of `packet` sends its request again, when it hears that the receiver was behind
    /// and has caught up. The sender may change while that gossip travels, so [`Self::is_served`] is not enough.
    pub(super) fn would_repeat(&self, state: &AbstractState, packet: Packet) -> bool {
        let sent = self.real.envelope(packet.number);
        let mut sender = self.host(state, packet.from()).clone();
        let Some(present) = sender.up().and_then(|node| node.membership()).cloned() else {
            return false;
        };
        if sent.view == self.founding().view() {
            return true;
        }
        let mut is_repeated = false;
        for known in [self.founding(), &present] {
            let message = AnyLayout::Gossip { digest: known.digest(), done: false, asks: false };
            let (from, to, view) = (sent.to, sent.from, known.view());
            let gossip = Envelope { from, to, view, message: message.into(), ..(**sent).clone() };
            let event = Event::Message(Hashed::new(gossip), Ambient::default());
            let Some(step) = self.model().handled(&sender, &event) else { return false };
            is_repeated |= step.sent.iter().any(|again| {
                again.to == sent.to && again.message.request() == sent.message.request()
            });
            sender = step.host.clone();
        }
        is_repeated
    }
}
