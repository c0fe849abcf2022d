//! Explains why a request failed, or why none can succeed.

use super::Explainer;
use super::facts::{Fact, Failure, Replica};
use super::requests::{Call, End, open_request};
use super::writes::replicas_of;
use crate::{Action, State};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::message::{Answer, AnyLayout, Message, Refusal};
use dynamo_protocol::node::OpenRequest;
use dynamo_scenario::{Property, Quorum};
use std::collections::BTreeSet;

impl Explainer<'_> {
    pub(super) fn add_failure(&mut self, call: &Call) {
        let Some((end, how)) = &call.end else { return };
        let failure = match *how {
            End::AnswerLost => Failure::AnswerLost,
            End::GaveUp(node) => Failure::Unanswered { node },
            End::Answer(node, Answer::OtherSession { .. }) => Failure::SessionForgotten { node },
            End::Answer(node, Answer::Refused(refusal)) => {
                let (node, place) = self.origin_of_answer(node, *end);
                Failure::Refused { node, reason: reason(refusal, self.run.before(place), node) }
            }
            End::Answer(node, Answer::QuorumUnavailable { got, need }) => {
                return self.add_missed_quorum(
                    call,
                    self.origin_of_answer(node, *end),
                    (got, need),
                );
            }
            End::Answer(node, Answer::TimedOut) => {
                let is_forward = |message: &Message| matches!(message, Message::AnyLayout(AnyLayout::Forward(put)) if put.id == call.id);
                let forward =
                    self.run.flights.iter().rfind(|it| it.sent <= *end && is_forward(&it.message));
                match forward.filter(|_| matches!(self.run.steps[*end].action, Action::Fire { .. }))
                {
                    Some(forward) => Failure::Forwarded { node, to: forward.to },
                    None => Failure::TimedOut { node },
                }
            }
            End::Answer(..) => return,
        };
        self.add(Fact::Failed { request: self.request(call), step: end + 1, failure });
    }

    /// The node and the step in which an answer arose, if `node` only passes it on in the step `end`.
    fn origin_of_answer(&self, node: NodeId, end: usize) -> (NodeId, usize) {
        match self.run.steps[end].flight.map(|it| &self.run.flights[it]) {
            Some(it) if matches!(it.message, Message::AnyLayout(AnyLayout::Forwarded { .. })) => {
                (it.from, it.sent)
            }
            _ => (node, end),
        }
    }

    /// Says which replicas the coordinator `node` had counted when it gave up in the step `place`.
    fn add_missed_quorum(
        &mut self,
        call: &Call,
        (node, place): (NodeId, usize),
        (got, need): (u8, u8),
    ) {
        let (run, state) = (self.run, self.run.before(place));
        let (Some(coordinator), Some((end, _))) = (state.up(node), &call.end) else { return };
        let key = &run.model.plan().keys()[call.key];
        let owners = coordinator.ring().preference_list(key).primaries();
        let replica = |node| Replica { node, is_fallback: !owners.contains(&node) };
        let mut asked = BTreeSet::from_iter(owners.iter().copied());
        let (mut is_repairing, mut replicas) = (false, Vec::new());
        match open_request(state, node, call.id) {
            Some(OpenRequest::Put { tally, .. }) => {
                asked.extend(tally.asked().filter(|it| it.home.is_none()).map(|it| it.node));
                replicas = replicas_of(&tally.replicas());
            }
            Some(OpenRequest::Get { copies, result, .. }) => {
                (is_repairing, replicas) =
                    (result.is_some(), copies.into_keys().map(replica).collect());
            }
            // The request fails at once, so only the coordinator can have counted.
            _ if got == 1 => replicas.push(replica(node)),
            _ => {}
        }
        let missing = Vec::from_iter(
            asked.into_iter().filter(|it| replicas.iter().all(|one| one.node != *it)),
        );
        let step = run.model.plan().step(call.client, call.index);
        let quorum = step.map_or(run.model.scenario().final_quorum(), |it| it.quorum);
        let level = quorum.and_then(Quorum::level).unwrap_or_default().words(call.put.is_some());
        let is_changing = coordinator.membership().is_some_and(|it| it.change().is_some());
        let zone = |node: &NodeId| run.model.scenario().placement.zone(node.0);
        let failure = if is_repairing {
            Failure::Unrepaired
        } else if replicas.len() == usize::from(got)
            && !is_changing
            && (level.is_empty() || zone(&node).is_none())
        {
            Failure::TooFew { need, replicas }
        } else if let Some(first) = missing.first() {
            let zone = zone(first).filter(|_| missing.iter().all(|it| zone(it) == zone(first)));
            let (missing, level) = (missing.clone(), level.trim().to_string());
            Failure::Missing { missing, zone: zone.map(|it| it.to_string()), level }
        } else {
            Failure::TimedOut { node }
        };
        self.add(Fact::Failed { request: self.request(call), step: end + 1, failure });
        for node in missing.into_iter().filter(|_| call.put.is_none()) {
            let is_refusal =
                |message: &Message| *message == AnyLayout::Refilling { id: call.id }.into();
            let refusal = run
                .flights
                .iter()
                .find(|it| it.from == node && it.sent <= place && is_refusal(&it.message));
            let asked =
                refusal.map(|it| it.sent).or((node == coordinator.id()).then_some(call.began));
            self.add_refill(node, key, asked);
        }
    }

    fn add_refill(&mut self, node: NodeId, key: &Key, place: Option<usize>) {
        let Some(place) = place else { return };
        if self
            .run
            .before(place)
            .up(node)
            .is_some_and(|it| it.is_refilling() && !it.copy_counts(key))
        {
            self.add(Fact::Refilling { node, step: place + 1 });
        }
    }

    /// Says why no request for `key` succeeds at the end of the run, with the nodes `down`.
    pub(super) fn add_shortage(&mut self, property: Property, key: &str, down: &[NodeId]) {
        let (run, key) = (self.run, Key::from(key));
        let Some(node) = run.last().nodes.iter().find_map(|it| it.up()) else { return };
        let (settings, list) = (node.settings(), node.ring().preference_list(&key));
        let need = if property == Property::AvailableWrites { settings.w } else { settings.r };
        let up = Vec::from_iter(list.primaries().iter().copied().filter(|it| !down.contains(it)));
        let has_fallbacks =
            run.model.scenario().asks_sloppily() && list.fallbacks().next().is_some();
        if up.len() < need.into() && !has_fallbacks && run.model.operators().is_empty() {
            self.add(Fact::Shortage { need, owners: list.primaries().to_vec() });
        } else if property == Property::AvailableReads {
            up.into_iter().for_each(|it| self.add_refill(it, &key, Some(run.steps.len())));
        }
    }
}

/// The reason that `node` gives for a refusal in `state`.
fn reason(refusal: Refusal, state: &State, node: NodeId) -> &'static str {
    match refusal {
        Refusal::Busy if state.up(node).is_some_and(|it| it.is_verifying()) => {
            "it was still checking its disk"
        }
        Refusal::Busy if state.up(node).is_some_and(|it| it.is_unconfirmed()) => {
            "no member had confirmed its layout"
        }
        Refusal::Busy => "it answered \"busy\"",
        Refusal::ForeignContext => "it did not accept the context",
        Refusal::NotAMember => "it did not serve as a member",
        Refusal::NotAnOwner => "it found no owner to take the put",
        Refusal::DiskFull => "its disk was full",
        Refusal::LevelTooHigh => "it found too few replicas for the level",
        Refusal::NoLevels => "it has no levels",
        Refusal::KeyTooLong
        | Refusal::ValueTooLong
        | Refusal::ObjectTooLarge
        | Refusal::TooManySiblings => "the request exceeded a limit",
    }
}
