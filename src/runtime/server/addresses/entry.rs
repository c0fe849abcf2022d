//! An entry of the address book: the addresses that this node knows for one node, from all sources.

use super::layouts::Listed;
use std::collections::BTreeSet;
use std::net::SocketAddr;

#[derive(Debug, Default)]
pub(super) struct Entry {
    /// Whether the present or the next layout has the node.
    pub(super) is_member: bool,
    /// The node's addresses in the present layout and in the next one.
    pub(super) listed: Listed,
    /// The node's address under `[[nodes]]` in this node's configuration file, which lists the
    /// founding members.
    pub(super) founder: Option<SocketAddr>,
    /// The address that the node's host name resolves to, or its address under `[hosts]` in the
    /// configuration file.
    pub(super) host: Option<SocketAddr>,
    /// The node's new address in the plan that an operator has staged on this node, but not
    /// committed.
    pub(super) staged: Option<SocketAddr>,
    /// An address that an operator has given for the node during a layout change, when it could not
    /// be staged in a plan. It is dropped when a layout changes the node's address.
    pub(super) given: Option<SocketAddr>,
    /// The address that the node's last message came from. It is cleared when the node's host name
    /// or a layout points to a new address.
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

    /// Returns an extra address at which to look for a member that this node has not heard from. It
    /// is the address that an operator has given, or else the one in the configuration file.
    ///
    /// The file's IP address may be outdated, and belong to another node or to the member's old
    /// machine. So only gossip is sent there, and only until a message from the member arrives.
    pub(super) fn untried(&self) -> Option<SocketAddr> {
        self.given
            .or(self.file())
            .filter(|it| self.is_member && self.heard.is_none() && !self.called.contains(it))
    }

    /// Whether no address of this member is known. A committed layout lists it with the placeholder
    /// `0.0.0.0:0`, and the configuration file has no address for it.
    pub(super) fn is_nowhere(&self) -> bool {
        let is_blank = self.listed.present.is_some() && self.all_listed().is_empty();
        is_blank && self.founder.is_none() && self.host.is_none()
    }
}

pub(super) fn is_real(address: &SocketAddr) -> bool {
    !address.ip().is_unspecified()
}
