//! The sessions of a client, grouped by the clocks of the nodes.
//!
//! A node refuses a session that seems to begin too early or too late. So nodes whose clocks differ
//! cannot share a session. Usually all clocks agree, and there is one group. A node with a wrong
//! clock gets a group of its own, and does not disturb the puts to the others.

use super::session::Session;
use dynamo_protocol::ids::ClientId;
use std::collections::BTreeMap;
use std::net::SocketAddr;

#[derive(Debug)]
pub(super) struct Sessions {
    /// The groups of sessions, one group for each distinct clock. A group has two sessions for each
    /// put that can be in flight at the same time. No group is empty.
    groups: Vec<Vec<Session>>,
    /// For each node that has reported its clock, the index of its group in `groups`.
    group_of: BTreeMap<SocketAddr, usize>,
    /// For each node that has reported forgotten sessions, the highest forgotten session id. The
    /// entry is removed once the affected sessions of the node's group have been replaced.
    forgotten: BTreeMap<SocketAddr, ClientId>,
    /// Whether a put of the current batch must get a higher id than certain earlier puts
    /// (`Put::after`). Such batches use separate sessions, because their sequence numbers can jump
    /// to the timestamps that a Redis gateway uses as sequence numbers. In a shared session, later
    /// ordinary puts would continue from such a number, and the gateway would mistake their numbers
    /// for timestamps (`src/tools/redis_gateway/order.rs`).
    pub(super) is_ordered: bool,
}

impl Sessions {
    pub(super) fn new(first: Session) -> Sessions {
        let (group_of, forgotten) = Default::default();
        Sessions { groups: vec![vec![first]], group_of, forgotten, is_ordered: false }
    }

    /// Returns the session that all gets use. One session is enough, because nodes check the
    /// session only for puts.
    pub(super) fn of_gets(&mut self) -> &mut Session {
        &mut self.groups[0][0]
    }

    /// Returns the session for a put to `node`. `index` is the index of the put in its batch.
    pub(super) fn of_put(&mut self, node: SocketAddr, index: usize) -> &mut Session {
        self.renew_forgotten();
        let index = 2 * index + usize::from(self.is_ordered);
        let group = &mut self.groups[self.group_of.get(&node).copied().unwrap_or(0)];
        while group.len() <= index {
            group.push(group[0].fork());
        }
        &mut group[index]
    }

    pub(super) fn knows_clock_of(&self, node: SocketAddr) -> bool {
        self.group_of.contains_key(&node)
    }

    /// Assigns `node` to a group whose clock agrees with the node's clock, `clock_ms`. This may
    /// start new sessions, but does not change the id of a put that is already in flight.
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

    /// Records that `node` has forgotten all sessions up to `last`. The affected sessions are
    /// replaced only at the next put. The pong that follows this notice carries the node's clock,
    /// and may still move the node to another group.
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
}
