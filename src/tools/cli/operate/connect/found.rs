//! Determines which cluster a command is meant for, before the command sends any request. It asks
//! the given addresses for their cluster, so that a wrong address cannot lead a write to another
//! cluster.

use super::{NODES, Sealing};
use anyhow::{Context as _, Result};
use dynamo_client::wire::caller::PING_TIMEOUT;
use dynamo_protocol::membership::LayoutHash;
use dynamo_udp::client::book::{Answers, Book};
use dynamo_udp::client::names::{Host, Names};
use dynamo_udp::client::pool;
use dynamo_udp::client::{Bulk, Client};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

#[derive(clap::Args)]
pub(crate) struct Wanted {
    /// Accept only the cluster with this `name` in [cluster], or with this id
    #[arg(long = "cluster", value_name = "NAME", env = "DYNAMO_CLUSTER", global = true)]
    cluster: Option<String>,
}

impl Wanted {
    pub(crate) fn name(&self) -> Option<&str> {
        self.cluster.as_deref().filter(|name| !name.is_empty())
    }

    /// Waits briefly for the DNS lookups of the given hosts, and returns whether all have finished.
    /// Without `--cluster`, the first host determines which cluster is meant, so this waits for the
    /// lookup of that host without a time limit.
    pub(crate) fn await_names(&self, names: &Names) -> bool {
        if self.name().is_none() {
            names.wait_for_first(1, Duration::MAX);
        }
        names.wait(PING_TIMEOUT)
    }
}

/// The nodes that a command may use.
#[derive(Default)]
pub(crate) struct Found {
    /// The given addresses, except those at which another cluster answered. Empty if the nodes were
    /// asked for their cluster and none answered.
    pub(crate) nodes: Vec<SocketAddr>,
    pub(crate) cluster: Option<LayoutHash>,
    /// What the nodes of `cluster` answered when they were asked for their cluster, by address.
    pub(crate) answers: Answers,
    /// The nodes that are known to be running, because they answered that question or a later one.
    pub(crate) alive: Vec<SocketAddr>,
}

impl Found {
    /// Resolves the hosts in `names`, and asks them for their cluster if there can be any doubt.
    /// Waits up to `timeout` for the first answer. Fails, as for bad input, if the addresses lead
    /// to two different clusters, or only to clusters that `--cluster` does not name.
    pub(crate) fn among(
        names: &Names,
        wanted: &Wanted,
        sealing: &Sealing,
        timeout: Duration,
    ) -> Result<Found> {
        // The default addresses are exempt from the test that all nodes belong to one cluster,
        // because several local clusters may each use some of the default ports.
        let is_default = names.hosts().iter().map(Host::to_string).eq(NODES);
        let mut found = Found::default();
        // Some DNS lookups are slow. First try the addresses that are already known, and wait for
        // the other lookups only if these addresses do not lead to the cluster.
        if !wanted.await_names(names) {
            found = match Found::check(&names.addresses(), wanted, sealing, timeout) {
                Err(_) if wanted.name().is_some() => Found::default(),
                checked => checked?,
            };
        }
        if found.nodes.is_empty() {
            names.wait(Duration::MAX);
            found.nodes = names.addresses();
            if wanted.name().is_some() || (found.nodes.len() > 1 && !is_default) {
                found = Found::check(&found.nodes, wanted, sealing, timeout)?;
            }
        }
        names.warnings().into_iter().for_each(crate::tell);
        Ok(found)
    }

    fn check(
        given: &[SocketAddr],
        wanted: &Wanted,
        sealing: &Sealing,
        timeout: Duration,
    ) -> Result<Found> {
        let mut book = Book::new(given, wanted.name());
        let mut answers = book.survey(&mut sealing.caller(NOBODY)?, timeout);
        book.check(&answers)?;
        answers.retain(|_, it| !book.is_foreign(Some(it.cluster.id)));
        let nodes = if answers.is_empty() { Vec::new() } else { book.nodes(0) };
        Ok(Found {
            nodes,
            cluster: book.cluster(),
            alive: answers.keys().copied().collect(),
            answers,
        })
    }

    pub(crate) fn client(&self, sealing: &Sealing, timeout: Duration) -> Result<Client> {
        let first = self.nodes.first().copied().unwrap_or(NOBODY);
        let client = Client::connect(&[&[first], &self.nodes[..]].concat());
        let client = client.context("cannot connect")?.with_timeout(timeout);
        let mut client = sealing.secrets.iter().fold(client, Client::with_secrets);
        pool::set_nodes(&mut client, &self.nodes);
        pool::set_alive(&mut client, &self.alive);
        if self.cluster.is_some() {
            pool::set_cluster(&mut client, self.cluster);
        }
        Ok(client)
    }

    pub(crate) fn bulk(&self, sealing: &Sealing, timeout: Duration) -> Result<Bulk> {
        Bulk::connect_to(self.cluster, &self.nodes, sealing.secrets.as_ref(), timeout)
    }
}

/// A placeholder address (loopback, port 0) at which no node can listen. Use it to create a
/// `Caller` or a client before the real addresses are known. The `Caller` starts with a loopback
/// socket, and opens other sockets when it needs them.
pub(crate) const NOBODY: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
