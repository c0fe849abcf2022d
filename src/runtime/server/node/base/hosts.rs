//! Records the IP addresses of other nodes' host names. The driver resolves these names, because
//! the server does no I/O.

use super::Base;
use dynamo_protocol::ids::NodeId;
use std::net::SocketAddr;

impl Base {
    /// Applies the table `[hosts]` of the configuration file: each member that is named there is
    /// contacted at the address given there.
    pub(crate) fn follow_hosts(&mut self) {
        let Some(membership) = self.node.membership() else { return };
        for (node, address) in self.book.hosts_of(membership) {
            self.relocate(node, address);
        }
    }

    /// Records the address that a node's host name resolves to. Key ownership and the layout do not
    /// change.
    pub(crate) fn relocate(&mut self, node: NodeId, address: SocketAddr) {
        if !self.book.resolve(node, address) {
            return;
        }
        self.trust_members();
        let member = self.node.membership().and_then(|all| all.members().find(|it| it.id == node));
        if let Some(member) = member.filter(|_| !self.book.lists(node, address)) {
            tracing::warn!(
                "the host name of {name} leads to {address}, and this node follows it; the layout \
                 has {} until `dynamo admin address {name} {address}` and `commit`",
                member.address,
                name = member.name,
            );
        }
    }

    /// Records the address that the configuration file gives the node called `name`.
    pub(crate) fn resolve_host(&mut self, name: &str, address: SocketAddr) {
        let founding = self.config.founding();
        match founding.and_then(|all| all.members().find(|member| member.name == name)) {
            Some(founder) => self.relocate(founder.id, address),
            None => {
                self.book.add_host(name, address);
                self.follow_hosts();
            }
        }
    }

    /// Tells the endpoint the addresses of the members.
    pub(crate) fn trust_members(&mut self) {
        self.endpoint.trusted = Some(self.book.trusted());
        if let Some(encryption) = &mut self.endpoint.encryption {
            encryption.members = Some(self.book.places());
        }
    }
}
