//! Decides which nodes a client asks for a key, and keeps the client's layout up to date.

use super::outgoing::Outgoing;
use super::watch::Event;
use super::{Candidates, Client, Key, Level, distinct};
use crate::system;
use crate::wire::caller::PING_TIMEOUT;
use crate::wire::codec::Frame;
use crate::wire::status::{Digests, Status};
use std::io::Result;
use std::net::SocketAddr;

impl Client {
    /// Returns the nodes to ask for `key`, in the order in which to try them.
    pub(super) fn candidates(&mut self, key: &Key, is_put: bool) -> Result<Candidates> {
        if !self.finds_cluster() {
            return Ok(Candidates::new());
        }
        self.poll_layout()?;
        let is_local = self.level(is_put).is_some_and(Level::is_local);
        let Some(routing) = self.routing.as_ref().filter(|_| !is_local) else {
            return self.suspects_last(self.given_nodes());
        };
        // The user may have chosen the given nodes because they are near.
        let given = self.given_nodes();
        let preferred = if self.is_partition_aware { &[][..] } else { &given };
        let nodes = routing.order_from(preferred, (key, is_put), &given, system::now());
        let mut nodes = self.suspects_last(nodes)?;
        // A member that this client cannot reach gets only pings.
        let is_known = |node| self.nodes.contains(&node) || self.heard.contains_key(&node);
        nodes.retain(|node| is_known(*node) || !self.suspects.lock().is_silent(*node));
        Ok(nodes)
    }

    /// Returns the nodes that the client was given, rotated so that the preferred node is first.
    fn given_nodes(&self) -> Candidates {
        let mut nodes = Candidates::from_slice(&self.nodes);
        nodes.rotate_left(self.nodes.iter().position(|it| *it == self.preferred).unwrap_or(0));
        nodes
    }

    /// Moves suspected nodes to the end of `nodes`, and pings them periodically. Does not wait for
    /// their answers, which are read during later requests.
    fn suspects_last(&mut self, mut nodes: Candidates) -> Result<Candidates> {
        let due = self.suspects.lock().demote(&mut nodes, system::now());
        for node in due {
            self.caller.queue(node, &Frame::Ping { nonce: system::random() })?;
        }
        Ok(nodes)
    }

    /// Asks for the layout if it is time. Waits for the answer only if the client needs a new one.
    fn poll_layout(&mut self) -> Result<()> {
        let Some(routing) = &mut self.routing else { return Ok(()) };
        let (is_outdated, now) = (routing.is_outdated(), system::now());
        let draw = |count: usize| system::random() as usize % count.max(1);
        let Some(drawn) = routing.next_poll(&self.nodes, now, draw) else { return Ok(()) };
        // Only a given node is sure to be of this cluster, and within reach.
        let first = if routing.view().is_none() { self.preferred } else { drawn };
        let others = self.heard.keys().copied().chain(self.given_nodes());
        let nodes = distinct(&Vec::from_iter([first].into_iter().chain(others)));
        let nodes = self.suspects_last(nodes.into())?;
        let examine = Frame::Examine { nonce: system::random(), digests: Digests::Layout };
        if is_outdated {
            return self.await_layout(nodes, &examine);
        }
        nodes.first().map_or(Ok(()), |node| self.caller.queue(*node, &examine))
    }

    /// Sends `examine` to one of `nodes` after the other, while they leave their pings unanswered.
    fn await_layout(&mut self, nodes: Candidates, examine: &Frame) -> Result<()> {
        let (before, deadline) = (self.refreshes(), system::now() + PING_TIMEOUT);
        for node in nodes {
            self.caller.queue(node, examine)?;
            let mut watch = [self.send_and_watch(node, [Outgoing::Frame(examine.clone())].into())];
            while !watch[0].is_suspected {
                let event = self.listen(&mut watch, deadline, |_, _| false)?;
                if matches!(event, Event::Deadline) || self.refreshes() > before {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Takes the members and the layout from the `status` of `node`, if it is of this cluster.
    pub(super) fn learn_layout(&mut self, node: SocketAddr, status: &Status) {
        if !self.learn_members(node, status) {
            return;
        }
        let Some(routing) = &mut self.routing else { return };
        let takes_addresses = self.is_partition_aware || is_own_address(node, status);
        routing.learn(node, status, takes_addresses, system::now());
    }
}

/// Returns whether `asked` is the address that the node with this `status` has in its cluster. If it is
/// not, a tunnel or an address translation is in between. The addresses of the layout then belong to
/// another network, and here they may lead to another cluster that was founded from the same files.
fn is_own_address(asked: SocketAddr, status: &Status) -> bool {
    // The address comes from the node's file, because the layout lacks a former member, and has the old
    // address of a moved one.
    status.members.as_ref().is_some_and(|members| members.me.address.parse() == Ok(asked))
}
