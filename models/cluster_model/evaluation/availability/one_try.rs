//! A fast way to prove that the request which tests availability cannot succeed. The full search in
//! `mod.rs` lets the client retry, and each retry multiplies its states. This search sends the
//! request only once.
//!
//! On a fixed layout, a failed attempt helps a later one only because the nodes then suspect the
//! crashed peers. So this search lets the contacted node and the coordinator suspect any set of
//! crashed nodes in advance. It proves nothing if an attempt makes a node suspect a running peer,
//! or if a full disk keeps a peer from responding.

use super::{Question, down, members};
use crate::rules::ClusterModel;
use crate::state::event::Event;
use crate::state::hashed::fingerprint;
use crate::state::{Action, State};
use dynamo_engine::Known;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::policy::Policy;
use std::collections::HashSet;

impl ClusterModel {
    /// Whether the request `question` fails in every run from `start`, however often the client
    /// retries. The result `true` is certain, but `false` can also mean that this test cannot tell.
    pub(super) fn every_try_fails(&self, start: &State, question: Question, known: &Known) -> bool {
        if !self.retries_only_suspect() || start.nodes.iter().any(|it| it.disk().is_full) {
            return false;
        }
        let (mut seen, mut work) = (HashSet::new(), vec![start.clone()]);
        while let Some(state) = work.pop() {
            if suspects_a_running_peer(start, &state) {
                return false;
            }
            let has_failed = state.run.clients[self.plan().clients()].done > 0;
            if has_failed || !seen.insert(fingerprint(&state)) {
                continue;
            }
            for (after, succeeds) in self.steps_of_a_try(&state, question).into_iter().rev() {
                if succeeds == Some(true) {
                    return false;
                }
                work.push(after);
            }
            if !known.may_go_on(seen.len()) {
                return false;
            }
        }
        true
    }

    /// Whether a failed attempt can affect a later one only through the suspicions that it leaves.
    /// That is false if the layout can change, because a request also spreads the layout. It is
    /// also false with `disk-check`, because a request makes a node ask its neighbours about its
    /// disk again.
    fn retries_only_suspect(&self) -> bool {
        let scenario = self.scenario();
        self.prunes()
            && scenario.membership.is_none()
            && !scenario.faults.disk_check
            && scenario.cluster.policy == Policy::default()
            && self.variant().is_shipped()
    }

    fn steps_of_a_try(&self, state: &State, question: Question) -> Vec<(State, Option<bool>)> {
        let mut next = Vec::new();
        if self.may_ask(state) {
            for node in state.nodes.iter().filter_map(|host| host.up()) {
                for state in self.with_any_dead_suspects(state, node.id()) {
                    next.push(self.ask_fresh(&state, node.id(), question));
                }
            }
        }
        for action in self.free_actions(state) {
            if let Action::Deliver(sent) = &action
                && let Message::AnyLayout(AnyLayout::Forward(_)) = sent.message
            {
                let all = self.with_any_dead_suspects(state, sent.to);
                next.extend(all.iter().map(|state| self.go_on(state, &action)));
            } else {
                next.push(self.go_on(state, &action));
            }
        }
        next
    }

    fn with_any_dead_suspects(&self, state: &State, node: NodeId) -> Vec<State> {
        let mut all = vec![state.clone()];
        for peer in members(down(state)) {
            for state in all.clone() {
                all.push(self.let_handle(state, node, Event::Suspect(peer)).0);
            }
        }
        all
    }
}

/// Whether some node in `now` suspects a running peer that it did not yet suspect in `start`.
fn suspects_a_running_peer(start: &State, now: &State) -> bool {
    let is_old = |node, peer| start.up(node).is_some_and(|it| it.suspects().any(|it| it == peer));
    now.nodes
        .iter()
        .filter_map(|host| host.up())
        .any(|node| node.suspects().any(|peer| now.up(peer).is_some() && !is_old(node.id(), peer)))
}
