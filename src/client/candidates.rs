//! Decides which nodes a client asks for a key, and keeps the client's layout up to date.

use super::outgoing::Outgoing;
use super::watch::Event;
use super::{Candidates, Client, Key, Level, distinct};
use crate::system;
use crate::wire::caller::PING_TIMEOUT;
use dynamo_transport::codec::Frame;
use dynamo_transport::status::{Digests, Status};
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
        // By default, try first those owners that the user gave to the client: the user may have
        // chosen them because they are near. A partition-aware client keeps the order of the
        // preference list.
        let given = self.given_nodes();
        let preferred = if self.is_partition_aware { &[][..] } else { &given };
        let nodes = routing.order_from(preferred, key, &given, system::now());
        let mut nodes = self.suspects_last(nodes)?;
        // Skip a suspected member that the user did not name and that is not known to answer. It
        // may be unreachable from this network, so it gets only pings until it answers one.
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

    /// Requests the layout from a node if a refresh is due. Waits for the answer only if the client
    /// has never asked before, or knows that its layout is out of date.
    fn poll_layout(&mut self) -> Result<()> {
        let Some(routing) = &mut self.routing else { return Ok(()) };
        let (is_outdated, now) = (routing.is_outdated(), system::now());
        let draw = |count: usize| system::random() as usize % count.max(1);
        let Some(drawn) = routing.next_poll(&self.nodes, now, draw) else { return Ok(()) };
        // Request the first layout from a node that the user gave. Only such a node is sure to
        // belong to the right cluster and to be reachable.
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

    /// Sends the layout request `examine` to the first of `nodes`, and waits for the layout. If
    /// that node does not answer pings, asks the next one. Gives up after `PING_TIMEOUT` in total.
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

    /// Updates the client's list of members and its layout from the `status` that `node` has sent.
    /// Ignores the status if the node belongs to another cluster.
    pub(super) fn learn_layout(&mut self, node: SocketAddr, status: &Status) {
        if !self.learn_members(node, status) {
            return;
        }
        let Some(routing) = &mut self.routing else { return };
        let own = own_address(status);
        let takes_addresses = self.is_partition_aware || own == Some(node);
        routing.learn(node, status, takes_addresses, system::now());
        if let Some(own) = own.filter(|_| !takes_addresses) {
            self.probe_aliases(node, own, status);
        }
    }
}

/// Returns the address that a node reports as its own in `status`.
fn own_address(status: &Status) -> Option<SocketAddr> {
    // Use `members.me`, which comes from the node's configuration file, and not the layout. The
    // layout does not list a former member, and still has the old address of a member that moved.
    status.members.as_ref()?.me.address.parse().ok()
}
