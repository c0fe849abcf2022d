//! Binds a client to one cluster: the first that answers, or the one that the user names. The
//! client switches to another cluster only if the old one is gone; `book/mod.rs` has the rule.

use super::book::{self, Book, Identity};
use super::{Client, POLL_EVERY};
use crate::system;
use crate::wire::caller::PING_TIMEOUT;
use dynamo_protocol::membership::LayoutHash;
use dynamo_transport::codec::Frame;
use dynamo_transport::status::{Digests, Status};
use std::io::Result;
use std::net::SocketAddr;
use std::time::Instant;

/// The known members of the client's cluster, and when the client last asked for them. The client
/// does not switch to another cluster while one of these members still answers for the old one.
#[derive(Debug, Default)]
pub(super) struct Members {
    addresses: Vec<SocketAddr>,
    asked: Option<Instant>,
}

impl Client {
    /// Makes the client accept only one cluster. `name` is either the cluster's id, or the name in
    /// the `[cluster]` section of its configuration. Nodes of other clusters count as dead.
    #[must_use]
    pub fn with_cluster(mut self, name: &str) -> Client {
        self.wanted = Some(name.into());
        self.follow(None);
        self
    }

    /// Returns whether the client may send requests. If the user has named a cluster and the client
    /// has not found it yet, first asks the given nodes, and returns false unless that cluster
    /// answers.
    pub(super) fn finds_cluster(&mut self) -> bool {
        if self.wanted.is_none() || self.caller.cluster().is_some() {
            return true;
        }
        let mut book = Book::new(&self.nodes, self.wanted.as_deref());
        let round_trips = if self.is_sealed { 2 } else { 1 };
        let answers = book.survey(&mut self.caller, PING_TIMEOUT * round_trips);
        if let Err(why) = book.check(&answers) {
            tracing::warn!("{why}");
            return false;
        }
        self.follow(book.cluster());
        book.cluster().is_some()
    }

    /// Queues a request to `node` for the list of members, at most once in `POLL_EVERY`. The answer
    /// is read while the client waits for a get or put. Only a server-driven client needs this,
    /// because other clients learn the members together with the layout.
    pub(super) fn poll_members(&mut self, node: SocketAddr) -> Result<()> {
        let Some(members) = self.members.as_mut().filter(|_| self.routing.is_none()) else {
            return Ok(());
        };
        if members.asked.is_some_and(|at| system::now() - at < POLL_EVERY) {
            return Ok(());
        }
        members.asked = Some(system::now());
        self.caller
            .queue(node, &Frame::Examine { nonce: system::random(), digests: Digests::Layout })
    }

    /// Stores the members that `node` lists in its `status`, and binds the client to that cluster.
    /// Returns false, and changes nothing, if the client is already bound to another cluster.
    pub(super) fn learn_members(&mut self, node: SocketAddr, status: &Status) -> bool {
        let Some(identity) = Identity::of(node, status) else { return true };
        if self.caller.cluster().is_some_and(|ours| ours != identity.cluster.id) {
            return false;
        }
        self.caller.keep_to(Some(identity.cluster.id));
        if let Some(members) = &mut self.members {
            members.addresses = identity.members.all().collect();
        }
        true
    }

    /// Switches the client to a new cluster if all given nodes now belong to it and no known member
    /// answers for the old one. Returns whether it switched. Call this after a request that no node
    /// has answered.
    pub(super) fn follows_new_cluster(&mut self) -> bool {
        let (Some(members), Some(old)) = (&mut self.members, self.caller.cluster()) else {
            return false;
        };
        if !self.nodes.iter().all(|node| self.caller.is_foreign(*node)) {
            return false;
        }
        let mut book = Book::new(&self.nodes, self.wanted.as_deref());
        book.meet(old);
        let asked = [&self.nodes[..], &members.addresses].concat();
        book.update_given(&book::ask(&mut self.caller, &asked));
        if book.cluster() == Some(old) {
            return false;
        }
        tracing::warn!("all nodes belong to another cluster now, and the client follows it");
        members.addresses = book.members();
        self.follow(book.cluster());
        true
    }

    fn follow(&mut self, cluster: Option<LayoutHash>) {
        self.caller.keep_to(cluster);
        self.aliases.clear();
        self.alias_probe = None;
        if let Some(routing) = &mut self.routing {
            routing.forget();
        }
    }
}
