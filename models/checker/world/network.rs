//! The network: which messages can be delivered, lost or duplicated, and what a node's effects change outside
//! the node.

use super::ClusterModel;
use super::action::Action;
use super::kind::Kind;
use super::memo::Event;
use super::state::{Envelope, State};
use crate::scenario::{Fault, FaultCounts};
use crate::seal::Sealed;
use dynamo_protocol::door::{Effect, Effects, Timer};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::{Answer, AnyLayout, Message, SameLayout};
use dynamo_protocol::policy::Wrong;
use smallvec::SmallVec;
use std::collections::BTreeSet;

impl ClusterModel {
    pub(super) fn network_actions(&self, state: &State, actions: &mut Vec<Action>) {
        let left = self.faults().left(state.spent);
        for envelope in &state.network {
            let cut_off = state.is_cut_off(envelope.from, envelope.to);
            let arrives = state.up(envelope.to).is_some() && !cut_off;
            fates(arrives, envelope.orphan, left, |kind| {
                actions.extend(Action::of_message(kind).map(|action| action(envelope.clone())));
            });
        }
    }

    pub(super) fn deliver(&self, state: &State, envelope: Sealed<Envelope>) -> (NodeId, Event) {
        let (to, ambient) = (envelope.to, self.ambient(state, envelope.to));
        (to, Event::Message(envelope, ambient))
    }

    /// Keeps messages that can have no effect any more in the network until they arrive or are lost. Verdicts
    /// are the same. But the final read waits for an empty network, so it comes later.
    #[must_use]
    pub fn with_the_dead(mut self) -> ClusterModel {
        self.keeps_the_dead = true;
        self
    }

    /// Removes messages that can have no effect any more, so that states which differ only in them become
    /// one:
    ///
    /// - answers to a finished request, and reads whose answer would be one. A finished request stays
    ///   finished: a client sends a get only once, and a repeated put is recognised by its session, or
    ///   refused by a node whose disk may have lost the session. Such a message could still clear a
    ///   suspicion, but the timer that retries a suspect can do that at any time;
    /// - comparisons of Merkle trees that the receiver would not answer now. If the trees differ later, the
    ///   next exchange finds it;
    /// - messages whose view makes them useless ([`ClusterModel::view_matters`]).
    pub(super) fn bury_the_dead(&self, state: &mut State) {
        if !self.buries() {
            return;
        }
        if state.network.iter().any(|envelope| compares_trees(&envelope.message)) {
            let mut network = std::mem::take(&mut state.network);
            let matters = |envelope: &Sealed<Envelope>| {
                !compares_trees(&envelope.message) || self.is_answered(state, envelope)
            };
            network.retain(|envelope| matters(envelope));
            state.network = network;
        }
        if self.scenario().membership.is_some() {
            let mut network = std::mem::take(&mut state.network);
            let matters = |envelope: &Sealed<Envelope>| self.view_matters(state, envelope);
            network.retain(|envelope| matters(envelope));
            state.network = network;
        }
        let nodes = &state.nodes;
        let waits =
            |node: NodeId, id| nodes[node.0 as usize].up().is_some_and(|node| node.is_pending(id));
        state.network.retain(|envelope| match &envelope.message {
            Message::SameLayout(SameLayout::Read { id, .. }) => waits(envelope.from, *id),
            message if message.is_answer() => {
                message.request().is_none_or(|id| waits(envelope.to, id))
            }
            _ => true,
        });
    }

    pub(super) fn buries(&self) -> bool {
        !self.keeps_the_dead && !self.may_begin_again()
    }

    /// Whether a finished put may be coordinated again by the same node. This takes a repeated message, and a
    /// policy of the museum under which a node with an empty disk does not refuse old sessions.
    fn may_begin_again(&self) -> bool {
        let policy = self.config().policy();
        self.faults()[Fault::Duplicate] + self.faults()[Fault::RepeatedPut] > 0
            && (policy.has(Wrong::EmptyDiskFoundsCluster) || policy.has(Wrong::EmptyDiskIgnored))
    }
}

/// Offers what can happen to a message that can arrive now, or cannot.
#[inline(always)]
pub(super) fn fates(
    arrives: bool,
    is_orphan: bool,
    left: FaultCounts,
    mut offer: impl FnMut(Kind),
) {
    if arrives {
        offer(Kind::Deliver);
    }
    if !arrives || is_orphan {
        offer(Kind::Lose);
    } else if left[Fault::Drop] > 0 {
        offer(Kind::Drop);
    }
    if arrives && left[Fault::Duplicate] > 0 {
        offer(Kind::Duplicate);
    }
}

pub(super) fn compares_trees(message: &Message) -> bool {
    matches!(message, Message::SameLayout(SameLayout::Roots { .. } | SameLayout::Subtree { .. }))
}

pub(super) fn is_gossip(message: &Message) -> bool {
    matches!(message, Message::AnyLayout(AnyLayout::Gossip { .. } | AnyLayout::News(_)))
}

/// Whether a message belongs to an exchange between two owners, or to a refill.
pub(super) fn is_exchange(message: &Message) -> bool {
    use SameLayout::{RefillAsk, RefillPage, Roots, Subtree, Swap};
    let Message::SameLayout(message) = message else { return false };
    matches!(
        message,
        Roots { .. } | Subtree { .. } | Swap { .. } | RefillAsk { .. } | RefillPage { .. }
    )
}

/// The answers that a step gives to clients. A change of the layout can finish several requests at once.
pub(super) type Replies<'a> = SmallVec<[(RequestId, &'a Answer); 1]>;

/// Applies the effects of a step, and returns the answers to clients.
pub(super) fn apply<'a>(
    effects: &'a Effects,
    from: NodeId,
    timers: &mut BTreeSet<Timer>,
    state: &mut State,
) -> Replies<'a> {
    set_timers(effects, timers);
    let sent: Vec<_> = sent(effects, from).collect();
    release(effects, &sent, from, state)
}

pub(super) fn set_timers(effects: &Effects, timers: &mut BTreeSet<Timer>) {
    for effect in &effects.0 {
        match effect {
            Effect::SetTimer { timer, .. } => {
                timers.insert(*timer);
            }
            Effect::CancelTimer(timer) => {
                timers.remove(timer);
            }
            _ => {}
        }
    }
}

pub(super) fn sent(effects: &Effects, from: NodeId) -> impl Iterator<Item = Sealed<Envelope>> {
    effects.0.iter().filter_map(move |effect| match effect {
        Effect::Send { to, view, message } => {
            let (to, view, message) = (*to, *view, message.clone());
            Some(Sealed::new(Envelope { from, to, view, message, orphan: false, dying: 0 }))
        }
        _ => None,
    })
}

/// Applies effects outside the node, and returns the answers to clients. `sent` are the messages of these
/// effects, already sealed.
pub(super) fn release<'a>(
    effects: &'a Effects,
    sent: &[Sealed<Envelope>],
    from: NodeId,
    state: &mut State,
) -> Replies<'a> {
    let (mut sent, mut replies) = (sent.iter(), Replies::new());
    for effect in &effects.0 {
        match effect {
            Effect::Send { .. } => {
                sent.next().into_iter().for_each(|it| state.put_in_flight(it.clone()))
            }
            Effect::Reply { id, answer } => replies.push((*id, answer)),
            Effect::SetTimer { timer: Timer::Reap, .. } => state.let_die(from),
            Effect::SetTimer { .. } | Effect::CancelTimer(_) | Effect::Note(_) => {}
        }
    }
    replies
}
