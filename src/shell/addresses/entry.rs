//! All that this node knows about the address of one node.

use super::layouts::Listed;
use std::collections::BTreeSet;
use std::net::SocketAddr;

#[derive(Debug, Default)]
pub(super) struct Entry {
    /// Whether the present or the next layout has the node.
    pub(super) is_member: bool,
    /// Its addresses in the present layout and in the next one.
    pub(super) listed: Listed,
    /// Its address under `[[nodes]]` in this node's file.
    pub(super) founder: Option<SocketAddr>,
    /// Where its host name or `[hosts]` leads.
    pub(super) host: Option<SocketAddr>,
    /// Its address in this node's plan.
    pub(super) staged: Option<SocketAddr>,
    /// Its address from an operator, while no plan could have it. It lasts until a layout moves the node.
    pub(super) given: Option<SocketAddr>,
    /// The source of its last message, unless its host name or a layout has moved it since.
    pub(super) heard: Option<SocketAddr>,
    /// Where messages to this member go. The book computes this from the other fields.
    pub(super) called: BTreeSet<SocketAddr>,
}

impl Entry {
    pub(super) fn file(&self) -> Option<SocketAddr> {
        self.host.or(self.founder).filter(is_real)
    }

    pub(super) fn lists(&self, address: SocketAddr) -> bool {
        self.listed.has(address)
    }

    pub(super) fn all_listed(&self) -> BTreeSet<SocketAddr> {
        [self.listed.present, self.listed.next].into_iter().flatten().filter(is_real).collect()
    }

    /// A founder's IP address may be stale, and belong to another node or to the member's old
    /// machine. So it gets only gossip, and is void once the member is heard elsewhere. An
    /// operator's address goes before it.
    pub(super) fn untried(&self) -> Option<SocketAddr> {
        self.given
            .or(self.file())
            .filter(|it| self.is_member && self.heard.is_none() && !self.called.contains(it))
    }

    /// Whether a commit has left this member without an address, and the file has none either.
    pub(super) fn is_nowhere(&self) -> bool {
        let is_blank = self.listed.present.is_some() && self.all_listed().is_empty();
        is_blank && self.founder.is_none() && self.host.is_none()
    }
}

pub(super) fn is_real(address: &SocketAddr) -> bool {
    !address.ip().is_unspecified()
}
