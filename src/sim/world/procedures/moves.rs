//! Nodes that move to other machines, and the addresses in the nodes' files.

use super::id;
use crate::file::procedure::Procedure;
use crate::parts::places::Place;
use crate::world::World;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, Member};
use dynamo_shell::internal::withholds_hints;
use std::collections::BTreeMap;
use std::net::SocketAddr;

#[derive(Default)]
pub(crate) struct Moves {
    /// How often each place has got a new machine. That machine has the next port, and the old links.
    counts: BTreeMap<u32, u16>,
    /// The table `[hosts]` of all files.
    pub(crate) hosts: BTreeMap<NodeId, SocketAddr>,
    /// Whether nodes start with `--restored`.
    pub(crate) is_restoring: bool,
}

/// The address of `member` in its layout. A founder that has none is at its first place.
pub(super) fn listed(member: &Member) -> SocketAddr {
    member.address.parse().unwrap_or(Place::Node(member.id.0 as u32).address())
}

impl World {
    pub(crate) fn address(&self, place: Place) -> SocketAddr {
        let mut address = place.address();
        if let Place::Node(place) = place {
            address.set_port(address.port() + self.moves.counts.get(&place).unwrap_or(&0));
        }
        address
    }

    pub(crate) fn address_of(&self, node: u32) -> SocketAddr {
        self.address(Place::Node(self.hosts[node as usize].place))
    }

    pub(super) fn founding(&self) -> &Layout {
        self.config.founding().expect("a setup has members").current()
    }

    pub(crate) fn founders_in_files(&self) -> BTreeMap<NodeId, SocketAddr> {
        self.founding().members().iter().map(|it| (it.id, listed(it))).collect()
    }

    /// The founders and `[hosts]`.
    pub(crate) fn addresses_in_files(&self) -> BTreeMap<NodeId, SocketAddr> {
        let mut all = self.founders_in_files();
        all.extend(&self.moves.hosts);
        all
    }

    /// Gives the founding layout its addresses, as a real file does. Only nodes that move need them, and
    /// the client library, which routes by the layout.
    pub(crate) fn write_addresses(&mut self) {
        let moves = |it: &Procedure| matches!(it, Procedure::MoveFounder | Procedure::MoveAll);
        if self.sockets.is_some() || self.operator.changes.procedures.iter().any(moves) {
            self.founders_in_files().into_iter().for_each(|(node, at)| self.edit_files(node, at));
            self.follow_files();
        }
    }

    pub(super) fn follow_files(&mut self) {
        self.latest = self.config.founding().expect("a setup has members").clone();
    }

    fn edit_files(&mut self, node: NodeId, address: SocketAddr) {
        match self.founding().readdress(node, address.to_string()) {
            Ok(founding) => _ = self.configure(*self.config.settings(), founding),
            Err(_) => _ = self.moves.hosts.insert(node, address),
        }
    }

    /// Obeys the warning of each former member whose file has only stale addresses.
    pub(crate) fn correct_stale_files(&mut self) {
        for node in 0..self.setup.nodes {
            let host = &self.hosts[node as usize];
            if host.is_up()
                && withholds_hints(&host.shell)
                && self.operator.runbook.corrected.insert(node)
            {
                self.counters.count("stale-files");
                for member in self.member_numbers() {
                    self.edit_files(id(member), self.address_of(member));
                }
                self.stop(node);
                self.boot(node);
            }
        }
    }

    /// Stops `node`, gives it a new address, and writes that into all files.
    pub(super) fn relocate(&mut self, node: u32) {
        self.stop(node);
        *self.moves.counts.entry(self.hosts[node as usize].place).or_default() += 1;
        self.edit_files(id(node), self.address_of(node));
    }

    /// Starts all members on new machines. Without reaping, their disks count as restored.
    pub(super) fn relocate_all(&mut self, members: &[u32]) {
        members.iter().for_each(|node| self.relocate(*node));
        self.moves.is_restoring = !self.has_reaped;
        members.iter().for_each(|node| self.boot(*node));
        self.moves.is_restoring = false;
    }
}
