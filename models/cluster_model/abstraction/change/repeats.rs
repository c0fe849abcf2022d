//! Decides whether a coordinator resends a request that a replica has dropped because their views
//! of the layout differ. It finds the answer by running the protocol code.
//!
//! Usually the replica and the coordinator gossip, and the coordinator then repeats the request or
//! restarts it in a new view. The model can then leave the request in flight (`views.rs`). But
//! there are exceptions. A replica that has withdrawn a change ignores the joining node, and a
//! fallback may already have handed off its copy of the put. Such a request is lost without any
//! fault, so the search includes a step that loses it.

use crate::abstraction::caches::{Caches, cached};
use crate::abstraction::steps::{Meet, Packets};
use crate::abstraction::{AbstractState, Abstraction};
use crate::packed::parts::Packet;
use crate::state::event::Event;
use crate::state::hashed::long_fingerprint;
use crate::state::{Envelope, Hashed};
use dynamo_protocol::door::Ambient;
use dynamo_protocol::message::AnyLayout;
use std::collections::{BTreeMap, VecDeque};

/// The maximum number of messages that `is_served` delivers while it waits for a dropped request to
/// be sent again. After that many, the request counts as lost.
const MAX_MESSAGES: usize = 256;

#[derive(Clone, Copy)]
enum Order {
    OldestFirst,
    NewestFirst,
}

impl Abstraction {
    /// Calls `meet` with one successor for each request in `waiting` that its sender would not
    /// resend. In that successor, the request is lost without a fault. `waiting` has the requests
    /// in flight that their receivers would drop, because they have another view of the layout.
    pub(in crate::abstraction) fn lose_unrepeated(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        waiting: &[Packet],
        meet: &mut Meet<'_>,
    ) {
        let host = |node: u8| state.real.hosts[usize::from(node)];
        for &packet in waiting {
            // Simulate all dropped requests of this coordinator together. They can affect each
            // other, because the coordinator keeps a single list of the peers that are behind.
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

    /// Simulates the recovery from dropped requests. It delivers the requests `dropped`, and then
    /// all messages that their sender and their receivers exchange, in the given `order`.
    ///
    /// Returns true if the request in `packet` then reaches its receiver in the right view. Also
    /// returns true if the sender moves to another view, which restarts the request.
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
        // Sort the messages, to make the result deterministic. Their order in `dropped` depends on
        // the timing of the search's threads.
        network.make_contiguous().sort();
        for _ in 0..MAX_MESSAGES {
            let next = match order {
                Order::OldestFirst => network.pop_front(),
                Order::NewestFirst => network.pop_back(),
            };
            let Some(next) = next else { break };
            let Some(receiver) = hosts.get_mut(&next.to.0) else { continue };
            if !next.message.is_gossip() && receiver.up().is_some_and(|up| up.view() == next.view) {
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

    /// Whether the sender of `packet` would resend its request after two gossip messages: one that
    /// says that the receiver is behind, and one that says that it has caught up.
    ///
    /// [`Self::is_served`] does not answer this. It runs the whole exchange at once, but in a real
    /// run the sender's state may change while the gossip is in flight.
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
