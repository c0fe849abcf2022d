//! Checks a cluster using only the answers that each client saw, without the global order of
//! operations. The Stateright actor model needs this, because no single actor knows the global
//! order.
//!
//! The answers are replayed in the cluster model, in an order in which each get comes after the
//! puts that it returned. The result is exact for properties that depend only on each client's own
//! order and on the reads-from relation. `regular` and `linearizable` depend on real-time order, so
//! they are not checked here.

use crate::rules::ClusterModel;
use crate::rules::answers::Answered;
use crate::state::{Network, Nodes, State, Violated};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, Request};
use dynamo_scenario::{Property, Subject};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    pub answers: Vec<Answer>,
    /// Whether the client has already sent the request that follows `answers`. If so, a node may
    /// have handled that request.
    pub has_called: bool,
}

impl ClusterModel {
    /// Whether `property` can be evaluated in one state, without the global order of client
    /// operations.
    pub fn is_observable(property: Property) -> bool {
        let needs_history = matches!(
            property,
            Property::Regular
                | Property::Linearizable
                | Property::NotTheOutcome
                | Property::NoFalseFailure
                | Property::Refines
                | Property::NoSiblings
                | Property::NoLostItem
                | Property::NoReturnedItem
        );
        !needs_history && !property.is_about_continuations()
    }

    /// Builds a state of the cluster model from these nodes, messages and clients. Evaluates each
    /// property that does not need the global order of operations. A wrong answer counts as a
    /// violation even if it was not the last answer.
    pub fn observed(&self, nodes: Nodes, mut network: Network, clients: &[Seen]) -> State {
        network.sort();
        let mut state = self.blank(nodes, network);
        let mut violated = Violated::default();
        self.call_all(&mut state, clients);
        while let Some((client, answer)) = self.next_answer(&state, clients) {
            let id = self.current_id(&state.run, client);
            let Some(answered) = self.answer(&mut state, id, answer) else { break };
            self.judge_seen(&state, &answered, &mut violated);
            self.call_all(&mut state, clients);
        }
        let of_stores = self.asked().filter(|property| property.subject() == Subject::Stores);
        self.judge_anew(&mut state, of_stores);
        state.violated = state.violated.with(violated);
        state
    }

    /// Returns the request that `client` sends next, after it has received `answers`. Returns
    /// `None` if the client has no request left.
    pub fn next_request(&self, client: usize, answers: &[Answer]) -> Option<Request> {
        self.plan().step(client, answers.len())?;
        let mut state = self.blank(Nodes::new(), Network::new());
        for answer in answers {
            let step = usize::from(state.run.clients[client].done);
            self.replay_call(&mut state, client, step);
            let id = self.current_id(&state.run, client);
            self.answer(&mut state, id, answer);
        }
        Some(self.request(&state, client))
    }

    /// Records in `state` that each client has sent its next request, if `clients` shows that it
    /// did. Requests without an answer are recorded too, because another client may already have
    /// read the value of an unanswered put.
    fn call_all(&self, state: &mut State, clients: &[Seen]) {
        for (client, seen) in clients.iter().enumerate() {
            let step = usize::from(state.run.clients[client].done);
            let called = step < seen.answers.len() || seen.has_called;
            if called && state.run.clients[client].waiting.is_none() {
                self.replay_call(state, client, step);
            }
        }
    }

    /// Finds the next answer that can be replayed, and the client that received it. A get's answer
    /// must wait until every put that it returned has been started in `state`.
    fn next_answer<'a>(&self, state: &State, clients: &'a [Seen]) -> Option<(usize, &'a Answer)> {
        clients.iter().enumerate().find_map(|(client, seen)| {
            let answer = seen.answers.get(usize::from(state.run.clients[client].done))?;
            let unknown = self.returned(answer).without(state.run.ghost.called);
            unknown.is_empty().then_some((client, answer))
        })
    }

    fn judge_seen(&self, state: &State, answered: &Answered, violated: &mut Violated) {
        let about_answers = [Property::ReadYourWrites, Property::MonotonicReads];
        for property in self.asked().filter(|property| about_answers.contains(property)) {
            if !self.answer_is_right(property, state, answered) {
                violated.judge(property, false);
            }
        }
    }

    fn replay_call(&self, state: &mut State, client: usize, step: usize) {
        if let Some(next) = self.plan().step(client, step) {
            let node = NodeId(next.contact.unwrap_or(0).into());
            self.begin(state, client, node);
        }
    }
}
