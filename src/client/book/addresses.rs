//! Where a client finds the members of its cluster.
//!
//! The layout of a restored copy has the addresses of its original, which may still run. Only a
//! node's address book can tell. So [`Addresses`] come from a node's status, and never from a layout.

use crate::wire::status::Status;
use dynamo_protocol::ids::NodeId;
use dynamo_shell::addresses::of_layouts;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    /// A member has two addresses while a change moves it, and none if the node cannot find it.
    members: BTreeMap<NodeId, BTreeSet<SocketAddr>>,
    /// The members for which the node has corrected its layouts.
    moved: BTreeSet<NodeId>,
}

impl Addresses {
    /// Reads the address book of the node at `asked`. `status` must answer `Digests::Layout`.
    pub fn told_by(asked: SocketAddr, status: &Status) -> Addresses {
        let Some(known) = status.members.as_ref().map(|it| &it.membership) else {
            return Addresses::default();
        };
        let next = known.change().map(|change| &change.layout);
        let mut members = of_layouts([known.current()].into_iter().chain(next));
        let mut moved = BTreeSet::new();
        for (node, address) in status.moved(asked) {
            members.insert(node, [address].into());
            moved.insert(node);
        }
        for addresses in members.values_mut() {
            addresses.retain(|it| it.port() != 0);
        }
        Addresses { members, moved }
    }

    pub fn of(&self, node: NodeId) -> impl Iterator<Item = SocketAddr> {
        self.members.get(&node).into_iter().flatten().copied()
    }

    pub fn all(&self) -> impl Iterator<Item = SocketAddr> {
        self.members.values().flatten().copied()
    }

    /// Takes the corrections of another node, and returns whether any is new. A member moves only
    /// once, so that a caller does not retry forever if nodes disagree about its address.
    pub(crate) fn correct(&mut self, other: &Addresses) -> bool {
        let mut has_news = false;
        for &node in &other.moved {
            let is_found = self.of(node).next().is_none() && other.of(node).next().is_some();
            if self.moved.insert(node) || is_found {
                self.members.insert(node, other.of(node).collect());
                has_news = true;
            }
        }
        has_news
    }
}
