//! Partial-order reduction. If a step commutes with everything else that can happen, now or later, and no
//! property depends on when it happens, the model offers this step alone (an *ample set* of one). The steps
//! themselves do not change: each trace of the reduced space is a trace of the whole space, but perhaps not a
//! shortest one.
//!
//! Two conditions must hold. First, the budget of faults is spent: no message is dropped or duplicated any
//! more, no node crashes, no disk is lost, no partition begins, and no timer fires early. Second, the
//! scenario has a single put: an owner either has no copy of the key, or the whole object for good. Then
//! these steps commute with all others:
//!
//! - at an owner that has the object: it is sent the object again, it is read, it serves a page, or it takes
//!   a page that does not decide whether its copy counts;
//! - a replica's answer to a put whose client has its answer already;
//! - a copy for a get that needs all missing copies, or whose result no further copy changes;
//! - the straggler timer of a get, if every owner has the object or is sure to be sent it: read repair has
//!   nothing to add.
//!
//! A step is excluded if its sender is suspected, because the message clears the suspicion, and that changes
//! whom the next request asks. It is also excluded if it writes to the disk (a page may update the record of
//! the refill), or if it answers a client while the history is part of the state.
//!
//! No such step can delay another for ever, because each leaves fewer steps to take. It is the only step that
//! is taken, and no fault, so agreement can be reached after it exactly if it could be reached before. That
//! is why `converges` may be judged, too. In general, partial-order reduction is sound for properties of
//! single runs, and not for AG EF. But it preserves all of CTL* without next if at each state either one step
//! is taken alone or all are (Gerth, Kuiper, Peled and Penczek, "A partial order approach to branching time
//! logic model checking", Information and Computation 150, 1999).

use super::ClusterModel;
use super::action::Action;
use super::ahead::looks_ahead;
use super::disk::Disk;
use super::memo::{Event, Handled};
use super::state::{Envelope, Host, State};
use crate::scenario::{Durability, Fault, FaultCounts, Op, Step, Versioning};
use crate::seal::Sealed;
use dynamo_protocol::door::{Effect, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{RecordKey, Store};
use std::sync::Arc;

impl ClusterModel {
    /// Turns on partial-order reduction. Verdicts do not change. Without effect if it is not known to be
    /// sound for the scenario: see [`ClusterModel::is_reduced`].
    #[must_use]
    pub fn reduced(mut self) -> ClusterModel {
        self.reduced = self.can_be_reduced();
        self.owners = self.config.ring().preference_list(&self.plan().keys()[0]).primaries().into();
        self
    }

    pub fn is_reduced(&self) -> bool {
        self.reduced
    }

    /// Whether the scenario is one for which the reasoning at the head of this file holds. Verdicts may be
    /// wrong if one of these conditions is removed.
    fn can_be_reduced(&self) -> bool {
        let scenario = self.scenario();
        let cluster = &scenario.cluster;
        let is_simple = |step: &Step| match step.op {
            Op::Get => true,
            Op::Put | Op::PutBlind => step.contact.is_some(),
            Op::Delete => false,
        };
        self.plan().puts() == 1
            && self.plan().keys().len() == 1
            && scenario.clients.iter().flatten().all(is_simple)
            && scenario.membership.is_none()
            && scenario.begins_empty()
            && cluster.versioning == Versioning::Dotted
            && cluster.durability == Durability::Durable
            && !scenario.faults.restored_disks
            && scenario.faults[Fault::FullDisk] == 0
            && scenario.faults[Fault::RepeatedPut] == 0
            && !cluster.anti_entropy
            && !cluster.reap
            && !scenario.expect.iter().any(|(property, _)| looks_ahead(property))
    }

    /// A step that can be taken alone at a state, if there is one. The other steps are still possible after
    /// it.
    pub(super) fn ample(&self, state: &State) -> Option<Action> {
        if !self.reduced || self.faults().left(state.spent) != FaultCounts::default() {
            return None;
        }
        let mut arrive = state.network.iter().filter(|envelope| is_sure(state, envelope));
        let delivery = arrive.find(|envelope| self.commutes(state, envelope));
        let deliver = |envelope: &Sealed<Envelope>| Action::Deliver(envelope.clone());
        delivery.map(deliver).or_else(|| self.idle_straggler(state))
    }

    /// Whether the delivery of a message commutes with all other steps. The message must be sure to arrive.
    fn commutes(&self, state: &State, envelope: &Sealed<Envelope>) -> bool {
        let host = state.host(envelope.to);
        let Some(node) = host.up() else { return false };
        if node.suspects().any(|suspect| suspect == envelope.from) {
            return false;
        }
        let has_it = self.has_it(host);
        match &envelope.message {
            Message::SameLayout(SameLayout::Replicate { .. })
            | Message::SameLayout(SameLayout::Confirm { .. })
            | Message::AnyLayout(AnyLayout::Repair { .. })
            | Message::SameLayout(SameLayout::Handoff { .. }) => {
                has_it && self.leaves_disk(state, envelope).is_some()
            }
            Message::SameLayout(SameLayout::RefillAsk { .. }) => {
                has_it && !node.is_refilling() && self.leaves_disk(state, envelope).is_some()
            }
            Message::SameLayout(SameLayout::Read { .. }) => {
                let shows = |sent: &Sealed<Envelope>| {
                    matches!(sent.message, Message::AnyLayout(AnyLayout::Copy { .. }))
                };
                let served = self.leaves_disk(state, envelope).filter(|_| has_it);
                served.is_some_and(|handled| handled.sent.iter().all(shows))
            }
            Message::SameLayout(SameLayout::RefillPage { lost: None, .. }) => {
                has_it && !self.decides(state, envelope)
            }
            Message::AnyLayout(AnyLayout::Replicated { id }) => {
                node.is_answered(*id) && self.leaves_disk(state, envelope).is_some()
            }
            Message::AnyLayout(AnyLayout::Copy { id, object }) => {
                // The sender answered that it has no object, and still has none: the get will send it a
                // repair. If it has the object by now, the repair changes nothing.
                let is_stale = object.is_none() && !self.has_it(state.host(envelope.from));
                let may = node.takes_copies_in_any_order(*id)
                    || (node.only_repairs_are_open(*id) && !is_stale);
                let answers = |effect: &Effect| matches!(effect, Effect::Reply { .. });
                let handled = self.leaves_disk(state, envelope).filter(|_| may);
                let is_seen =
                    |handled: &Handled| self.has_history() && handled.effects.0.iter().any(answers);
                handled.is_some_and(|handled| !is_seen(&handled))
            }
            _ => false,
        }
    }

    fn has_it(&self, host: &Host) -> bool {
        let key = &self.plan().keys()[0];
        let owns = host.up().is_some_and(|node| self.owners.contains(&node.id()));
        owns && host.disk().get(&RecordKey::Object(key.clone())).is_some()
    }

    /// The result of delivering a message; `None` if the receiver writes to its disk.
    fn leaves_disk(&self, state: &State, envelope: &Sealed<Envelope>) -> Option<Arc<Handled>> {
        let (node, event) = self.deliver(state, envelope.clone());
        let host = state.host(node);
        let handled = self.handled(host, &event)?;
        // Compare by value, not with `untouched_since`: two threads may compute the same step and get equal
        // disks at different places in memory. Then the set of states would depend on which thread was first.
        (handled.host.disk() == host.disk()).then_some(handled)
    }

    /// Whether a page completes a refill, or makes the receiver's copy of the key count for reads.
    fn decides(&self, state: &State, page: &Sealed<Envelope>) -> bool {
        let key = &self.plan().keys()[0];
        let counts =
            |host: &Host| host.up().map(|node| (node.copy_counts(key), !node.is_refilling()));
        let (node, event) = self.deliver(state, page.clone());
        let handled = self.handled(state.host(node), &event);
        handled.is_none_or(|handled| counts(&handled.host) != counts(state.host(node)))
    }

    /// The straggler timer of a get that has nothing to repair, if one is set.
    fn idle_straggler(&self, state: &State) -> Option<Action> {
        let timers = (0..)
            .zip(&state.nodes)
            .flat_map(|(node, host)| host.timers.iter().map(move |&timer| (NodeId(node), timer)));
        let of_get = |timer: Timer| match timer {
            Timer::Straggler(id) => self.plan().put_of_request(id).is_none(),
            _ => false,
        };
        let mut idle = timers.filter(|(node, timer)| {
            of_get(*timer)
                && self.is_everywhere(state)
                && self.ends_in_silence(state, *node, *timer)
        });
        let (node, timer) = idle.next()?;
        Some(Action::Fire { node, timer, premature: false })
    }

    /// Whether a timer does not change the disk of its node.
    fn ends_in_silence(&self, state: &State, node: NodeId, timer: Timer) -> bool {
        let host = state.host(node);
        let handled = self.handled(host, &Event::Timer(timer));
        handled.is_some_and(|handled| handled.host.disk() == host.disk())
    }

    /// Whether every owner has the object, or is sure to be sent it.
    fn is_everywhere(&self, state: &State) -> bool {
        if state.run.ghost.called.is_empty() {
            return self.will_reach_all(state);
        }
        let key = &self.plan().keys()[0];
        let brings = |envelope: &&Sealed<Envelope>| {
            let message = &envelope.message;
            is_sure(state, envelope) && message.key() == Some(key) && message.objects().count() > 0
        };
        let served = |owner: NodeId| state.network.iter().filter(brings).any(|it| it.to == owner);
        self.owners.iter().all(|&owner| self.has_it(state.host(owner)) || served(owner))
    }

    /// Whether a put that is not called yet will reach all owners: all nodes are up and connected, and its
    /// coordinator suspects no node and has no open request that could make it suspect one.
    fn will_reach_all(&self, state: &State) -> bool {
        let mut steps = self.scenario().clients.iter().flatten();
        let put = steps.find(|step| step.op != Op::Get);
        let contact = put.and_then(|put| put.contact).map(|contact| NodeId(contact.into()));
        let trusts_all =
            |node: &Node<Disk>| node.suspects().next().is_none() && node.pending().next().is_none();
        state.far_side == 0
            && state.nodes.iter().all(|host| host.up().is_some())
            && contact.and_then(|contact| state.up(contact)).is_some_and(trusts_all)
    }
}

/// Whether a message is sure to arrive: its receiver is up and not cut off, and its sender has not crashed.
fn is_sure(state: &State, envelope: &Envelope) -> bool {
    let Envelope { from, to, orphan, .. } = envelope;
    !orphan && state.up(*to).is_some() && !state.is_cut_off(*from, *to)
}
