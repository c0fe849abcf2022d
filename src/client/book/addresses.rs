//! The network addresses at which a client reaches the members of its cluster.
//!
//! The addresses in a layout can be wrong. For example, a cluster that was restored from a backup
//! has the layout of the original cluster, which may still run at those addresses. Only the nodes
//! know where their peers really are. So [`Addresses`] are always built from a node's status, which
//! includes that knowledge, and never from a layout alone.

use dynamo_protocol::ids::NodeId;
use dynamo_transport::status::Status;
use dynamo_transport::status::of_layouts;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    /// The addresses of each member. A member has two while a layout change alters its address, and
    /// none if the reporting node does not know where it is.
    members: BTreeMap<NodeId, BTreeSet<SocketAddr>>,
    /// The members whose address differs from the one in the layout, according to a node's report.
    moved: BTreeSet<NodeId>,
}

impl Addresses {
    /// Builds the members' addresses from the `status` of the node at `asked`. It starts with the
    /// addresses in the node's layouts, and replaces those that the node reports as moved. `status`
    /// must be the answer to a request with `Digests::Layout`.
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

    /// Adopts the addresses that `other` reports as moved, and returns whether any of them is new.
    /// A member's known address is replaced at most once. Otherwise a caller that retries after
    /// each correction would loop forever if two nodes disagree about an address.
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
