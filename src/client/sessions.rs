//! The sessions of a client, grouped by the clocks of the nodes.
//!
//! A node refuses a session that seems to begin too early or too late. So nodes whose clocks differ
//! cannot share a session. Usually all clocks agree, and there is one group. A node with a wrong
//! clock gets a group of its own, and does not disturb the puts to the others.

use super::session::Session;
use dynamo_protocol::ids::{ClientId, RequestId};
use std::collections::BTreeMap;
use std::net::SocketAddr;

#[derive(Debug)]
pub(super) struct Sessions {
    /// Each group has one session for each put that can be in flight. No group is empty.
    groups: Vec<Vec<Session>>,
    /// The index of the group of each node that has told its clock.
    group_of: BTreeMap<SocketAddr, usize>,
    /// The last session that each node has forgotten, until the node's group has taken note of it.
    forgotten: BTreeMap<SocketAddr, ClientId>,
}

impl Sessions {
    pub(super) fn new(first: Session) -> Sessions {
        let (group_of, forgotten) = Default::default();
        Sessions { groups: vec![vec![first]], group_of, forgotten }
    }

    /// Returns the session of all gets. They can share it, because nodes check only the sessions of puts.
    pub(super) fn of_gets(&mut self) -> &mut Session {
        &mut self.groups[0][0]
    }

    /// Returns the session for a put to `node`. `place` is the index of the put in its batch.
    pub(super) fn of_put(&mut self, node: SocketAddr, place: usize) -> &mut Session {
        self.renew_forgotten();
        let group = &mut self.groups[self.group_of.get(&node).copied().unwrap_or(0)];
        while group.len() <= place {
            group.push(group[0].fork());
        }
        &mut group[place]
    }

    pub(super) fn knows_clock_of(&self, node: SocketAddr) -> bool {
        self.group_of.contains_key(&node)
    }

    /// Moves `node` to a group that fits its clock, `clock_ms`. A put in flight keeps its id.
    pub(super) fn compare_clocks(&mut self, node: SocketAddr, clock_ms: u64) {
        self.group_of.remove(&node);
        let fitting = self.groups.iter().position(|group| group[0].fits(clock_ms));
        let index = fitting.unwrap_or_else(|| self.unused_group());
        self.group_of.insert(node, index);
        for session in &mut self.groups[index] {
            session.compare_clocks(clock_ms);
        }
    }

    /// Returns the index of a group that no node uses, and adds such a group if there is none.
    fn unused_group(&mut self) -> usize {
        for index in 0..self.groups.len() {
            if self.group_of.values().all(|used| *used != index) {
                return index;
            }
        }
        self.groups.push(vec![Session::new()]);
        self.groups.len() - 1
    }

    /// Records that `node` has forgotten all sessions up to `last`. Their renewal waits for the next put,
    /// because the pong that follows this notice may move the node to another group.
    pub(super) fn note_forgotten(&mut self, node: SocketAddr, last: ClientId) {
        self.forgotten.insert(node, last);
    }

    fn renew_forgotten(&mut self) {
        self.forgotten.retain(|node, last| {
            let Some(&index) = self.group_of.get(node) else { return true };
            self.groups[index].iter_mut().for_each(|session| session.outlive(*last));
            false
        });
    }

    /// Makes the ids of later single requests exceed `id`, as far as the clocks allow.
    pub(super) fn continue_after(&mut self, id: RequestId) {
        for group in &mut self.groups {
            group[0].pass(id.client);
        }
    }
}
