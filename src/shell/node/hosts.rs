//! Takes the addresses that only the driver knows: those of host names, and that of the socket.

use super::Shell;
use crate::addresses::{AddressBook, Socket};
use crate::wire::endpoint::Endpoint;
use dynamo_protocol::ids::NodeId;
use std::net::{IpAddr, SocketAddr};

impl Shell {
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

/// Tells the node where its socket is bound. `is_local` says whether the machine has an IP address.
pub fn listen(shell: &mut Shell, bound: SocketAddr, is_local: fn(IpAddr) -> bool) {
    shell.book.listen(Socket { bound, is_local });
}

/// Tells the endpoint the addresses of the members.
pub(super) fn trust(book: &AddressBook, endpoint: &mut Endpoint) {
    endpoint.trusted = Some(book.trusted());
    if let Some(seal) = &mut endpoint.seal {
        seal.members = Some(book.places());
    }
}
