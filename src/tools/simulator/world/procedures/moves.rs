//! Simulates moving nodes to new addresses, and the operator's edits of their configuration files.

use super::id;
use crate::file::procedure::Procedure;
use crate::parts::places::Place;
use crate::world::World;
use std::net::SocketAddr;

impl World {
    pub(crate) fn address_of(&self, node: u32) -> SocketAddr {
        self.places.address(Place::Node(self.hosts[node as usize].place))
    }

    /// Writes the founders' addresses into the first layout, as a real configuration file does.
    /// This is done only in runs that need the addresses: if nodes move, or if the clients use the
    /// client library, which routes requests by the layout.
    pub(crate) fn write_addresses(&mut self) {
        let moves = |it: &Procedure| matches!(it, Procedure::MoveFounder | Procedure::MoveAll);
        if self.sockets.is_some() || self.operator.changes.procedures.iter().any(moves) {
            self.files
                .founders()
                .into_iter()
                .for_each(|(node, at)| self.files.set_address(node, at));
            self.follow_files();
        }
    }

    pub(super) fn follow_files(&mut self) {
        self.layouts.latest = self.files.membership().clone();
    }

    /// Corrects the configuration file of each former member that warns of outdated addresses in
    /// it, and restarts that node. Until then, the node does not hand off its hints.
    pub(crate) fn correct_stale_files(&mut self) {
        for node in 0..self.setup.nodes {
            let host = &self.hosts[node as usize];
            if host.is_up()
                && host.server.withholds_hints()
                && self.operator.runbook.corrected.insert(node)
            {
                self.counters.count("stale-files");
                for member in self.member_numbers() {
                    self.files.set_address(id(member), self.address_of(member));
                }
                self.stop(node);
                self.boot(node);
            }
        }
    }

    /// Stops `node`, gives it a new address, and writes that address into the configuration files
    /// of all nodes.
    pub(super) fn relocate(&mut self, node: u32) {
        self.stop(node);
        self.places.replace(self.hosts[node as usize].place);
        self.files.set_address(id(node), self.address_of(node));
    }

    /// Moves all `members` to new addresses, and starts them there. They start with the flag
    /// `--restored`, unless the cluster has ever removed tombstones.
    pub(super) fn relocate_all(&mut self, members: &[u32]) {
        members.iter().for_each(|node| self.relocate(*node));
        members.iter().for_each(|node| self.boot_as(*node, !self.files.has_reaped));
    }
}
