//! Receives from the driver the addresses that the server cannot find without I/O: the resolved host
//! names of other nodes.

use super::Server;
use crate::addresses::AddressBook;
use dynamo_protocol::ids::NodeId;
use dynamo_transport::endpoint::Endpoint;
use std::net::SocketAddr;

impl Server {
    /// Applies the table `[hosts]` of the configuration file: each member that is named there is
    /// contacted at the address given there.
    pub(super) fn follow_hosts(&mut self) {
        let Some(membership) = self.node.membership() else { return };
        for (node, address) in self.book.hosts_of(membership) {
            self.relocate(node, address);
        }
    }

    /// Records the address that a node's host name resolves to. Key ownership and the layout do not
    /// change.
    pub fn relocate(&mut self, node: NodeId, address: SocketAddr) {
        if !self.book.resolve(node, address) {
            return;
        }
        trust(&self.book, &mut self.endpoint);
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
}

/// Tells the server the address of the node called `name`, according to the configuration file. The
/// address comes from a resolved host name, or from the table `[hosts]`.
pub fn resolve_host(server: &mut Server, name: &str, address: SocketAddr) {
    let founding = server.config.founding();
    match founding.and_then(|all| all.members().find(|it| it.name == name)) {
        Some(founder) => server.relocate(founder.id, address),
        None => {
            server.book.add_host(name, address);
            server.follow_hosts();
        }
    }
}

/// Tells the endpoint the addresses of the members.
pub(super) fn trust(book: &AddressBook, endpoint: &mut Endpoint) {
    endpoint.trusted = Some(book.trusted());
    if let Some(encryption) = &mut endpoint.encryption {
        encryption.members = Some(book.places());
    }
}
