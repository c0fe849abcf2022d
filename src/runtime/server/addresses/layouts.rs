//! A pair of values: one for the present layout, and one for the next layout of a change.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::ring::Layout;
use std::net::SocketAddr;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Layouts<T> {
    pub(super) present: T,
    /// The value for the layout that the change in progress leads to.
    pub(super) next: T,
}

impl Layouts<bool> {
    pub(super) const BOTH: Layouts<bool> = Layouts { present: true, next: true };
}

/// A node's address in each layout that has the node.
pub(super) type Listed = Layouts<Option<SocketAddr>>;

impl Listed {
    pub(super) fn of(membership: &Membership, node: NodeId) -> Listed {
        Layouts {
            present: address_in(membership.current(), node),
            next: membership.change().and_then(|change| address_in(&change.layout, node)),
        }
    }

    pub(super) fn has(self, address: SocketAddr) -> bool {
        self.present == Some(address) || self.next == Some(address)
    }
}

pub(super) fn address_in(layout: &Layout, node: NodeId) -> Option<SocketAddr> {
    layout.members().iter().find(|member| member.id == node)?.address.parse().ok()
}
