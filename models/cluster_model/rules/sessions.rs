//! The sessions of clients. A node that has lost writes *forgets* all sessions that began before its
//! restart, and fails their puts.
//!
//! Real session ids grow with time. The model keeps the part of that order which a node can
//! observe: a session that begins after such a restart has a higher id than all forgotten ones. A
//! session begins with its first request. So no verdict depends on the order of the clients in the
//! scenario's file.
//!
//! A client begins a new session after a request whose result is unknown. It may also do so before
//! any put, as `dynamo put` does. That matters only if a node has forgotten the old session, so
//! only then does the model offer [`Action::NewSession`](crate::state::Action::NewSession).
//!
//! A client addresses each put to an *alias*: a second id of the node, which a crash changes. So
//! the first put after a restart may end as `timed-out`, without any effect. To a property, this
//! looks like a put to a dead node, so it is modelled only if the scenario asks about outcomes.

use super::ClusterModel;
use crate::state::plan::{first_session_above, request_id};
use crate::state::{Client, State};
use dynamo_protocol::ids::{ClientId, NodeId};

impl Client {
    fn has_used_session(&self) -> bool {
        self.waiting.is_some() || self.done > self.session_start
    }

    pub(crate) fn is_session_forgotten(&self) -> bool {
        self.unforgotten_session > self.session
    }

    /// Begins a session that no node has seen or forgotten.
    pub(crate) fn begin_session(&mut self) {
        self.session = self.done.max(self.session + 1).max(self.unforgotten_session);
        (self.session_start, self.unforgotten_session) = (self.done, 0);
    }
}

impl ClusterModel {
    /// Records which clients may still use the id (*alias*) that `node` had before this restart.
    pub(super) fn note_stale_aliases(&self, state: &mut State, node: NodeId) {
        if self.scenario().outcomes.is_empty() && !self.seeks_outcome() {
            return;
        }
        for client in 0..self.plan().clients() {
            let done = usize::from(state.run.clients[client].done);
            let has_written = (0..done).any(|step| self.plan().put(client, step).is_some());
            if has_written && self.plan().writes_later(client, done) {
                state.run.clients[client].stale_aliases |= 1 << node.0;
            }
        }
    }

    /// Tells the clients which sessions `node` has forgotten at its restart. A client whose session
    /// is still unused gets a higher id for it, because that session has not begun yet.
    pub(super) fn note_forgotten_sessions(&self, state: &mut State, node: NodeId) {
        let latest = latest_session(state);
        // A node unaware that its disk was restored forgets these sessions once it finds out.
        let forgotten = if self.faults().hides_restores() {
            Some(latest)
        } else {
            state.up(node).and_then(|node| node.forgotten_sessions())
        };
        let keeps_sessions = self.keeps_sessions || self.faults().has_effects_of_format_2;
        let Some(forgotten) = forgotten.filter(|_| !keeps_sessions) else { return };
        for client in 0..self.plan().clients() {
            let script = &state.run.clients[client];
            let unforgotten = first_session_above(client, forgotten.min(latest));
            if unforgotten > script.session.max(script.unforgotten_session)
                && self.plan().writes_later(client, script.done.into())
            {
                let script = &mut *state.run.clients[client];
                script.unforgotten_session = unforgotten;
                if !script.has_used_session() {
                    script.begin_session();
                }
            }
        }
    }
}

/// Returns the highest id among the client sessions that have sent a request.
pub(super) fn latest_session(state: &State) -> ClientId {
    let mut latest = ClientId(0);
    for (client, script) in state.run.clients.iter().enumerate() {
        let unused = u8::from(!script.has_used_session());
        if let Some(session) = script.session.checked_sub(unused) {
            latest = latest.max(request_id(client, session, 0).client);
        }
    }
    latest
}
