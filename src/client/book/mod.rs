//! The addresses that a client was given, and the cluster that they must lead to. All connections of
//! a gateway share one book.
//!
//! The book follows a new cluster only if all its addresses answer as the new one, and no known
//! member answers as the old one.

mod addresses;

pub use addresses::Addresses;

use crate::wire::caller::{Caller, PING_TIMEOUT};
use crate::wire::codec::Frame;
use crate::wire::status::{Digests, Status};
use dynamo_protocol::membership::LayoutHash;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Instant;

/// What a node says about its cluster.
pub struct Identity {
    pub cluster: LayoutHash,
    pub members: Addresses,
}

impl Identity {
    /// Reads the answer of the node at `asked` to `Digests::Layout`.
    pub fn of(asked: SocketAddr, status: &Status) -> Option<Identity> {
        let cluster = status.members.as_ref()?.membership.cluster();
        Some(Identity { cluster, members: Addresses::told_by(asked, status) })
    }
}

pub type Answers = BTreeMap<SocketAddr, Identity>;

/// One of the nodes that the client was given.
struct Entry {
    address: SocketAddr,
    /// The cluster that last answered there.
    cluster: Option<LayoutHash>,
    is_silent: bool,
}

pub struct Book {
    entries: Vec<Entry>,
    cluster: Option<LayoutHash>,
    members: BTreeSet<SocketAddr>,
}

impl Book {
    pub fn new(nodes: &[SocketAddr]) -> Book {
        let entry = |&address| Entry { address, cluster: None, is_silent: false };
        Book { entries: nodes.iter().map(entry).collect(), cluster: None, members: BTreeSet::new() }
    }

    pub fn cluster(&self) -> Option<LayoutHash> {
        self.cluster
    }

    /// Keeps `cluster`, if it is the first.
    pub fn meet(&mut self, cluster: LayoutHash) {
        self.cluster.get_or_insert(cluster);
    }

    pub fn given(&self) -> Vec<SocketAddr> {
        self.entries.iter().map(|it| it.address).collect()
    }

    pub fn members(&self) -> Vec<SocketAddr> {
        self.members.iter().copied().collect()
    }

    /// The addresses for a connection. To spread the load, each begins at another node that answers.
    pub fn nodes(&self, connection: usize) -> Vec<SocketAddr> {
        let ours = self.entries.iter().filter(|it| !self.is_foreign(it.cluster));
        let (silent, mut answering): (Vec<_>, Vec<_>) = ours.partition(|it| it.is_silent);
        let first = connection.checked_rem(answering.len()).unwrap_or(0);
        answering.rotate_left(first);
        answering.into_iter().chain(silent).map(|it| it.address).collect()
    }

    pub fn is_foreign(&self, cluster: Option<LayoutHash>) -> bool {
        cluster.is_some() && cluster != self.cluster
    }

    /// Takes the addresses to which the given names lead now, and the answers from there and from
    /// known members. Returns the lines for the log.
    pub fn update(&mut self, resolved: &[SocketAddr], answers: &Answers) -> Vec<String> {
        let mut log = Vec::new();
        let cluster_at = |address: &SocketAddr| answers.get(address).map(|it| it.cluster);
        let first = resolved.iter().find_map(cluster_at);
        let is_gone = answers.values().all(|it| Some(it.cluster) != self.cluster);
        if self.cluster.is_none() {
            self.cluster = first;
        } else if is_gone && first.is_some() && resolved.iter().all(|at| cluster_at(at) == first) {
            self.cluster = first;
            log.push("all nodes belong to another cluster now, and the gateway follows it".into());
        }
        let ours = Vec::from_iter(answers.values().filter(|it| Some(it.cluster) == self.cluster));
        if !ours.is_empty() {
            self.members = ours.iter().flat_map(|it| it.members.all()).collect();
        }
        for (entry, &address) in self.entries.iter_mut().zip(resolved) {
            let cluster = cluster_at(&address);
            entry.is_silent = cluster.is_none();
            if entry.is_silent || (entry.address, entry.cluster) == (address, cluster) {
                continue;
            }
            if cluster != self.cluster {
                log.push(format!(
                    "the node at {address} is of another cluster, and gets no requests"
                ));
            } else if entry.address != address {
                log.push(format!("the host name of {} leads to {address} now", entry.address));
            }
            (entry.address, entry.cluster) = (address, cluster);
        }
        log
    }
}

/// Asks all `nodes` at once.
pub fn ask(caller: &mut Caller, nodes: &[SocketAddr]) -> Answers {
    let (asked, deadline) = (rand::random(), Instant::now() + PING_TIMEOUT);
    for node in nodes {
        // A node that cannot be asked counts as silent.
        _ = caller.queue(*node, &Frame::Examine { nonce: asked, digests: Digests::Layout });
    }
    let mut answers = Answers::new();
    while nodes.iter().any(|it| !answers.contains_key(it))
        && let Ok(Some((from, frame))) = caller.receive(deadline)
    {
        if let Frame::Examined { nonce, status } = frame
            && nonce == asked
            && let Some(identity) = Identity::of(from, &status)
        {
            answers.insert(from, identity);
        }
    }
    answers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    /// `answers` has ports and their clusters. Returns the ports in use afterwards.
    fn after(book: &mut Book, resolved: [u16; 2], answers: &[(u16, u8)]) -> Vec<u16> {
        let identity =
            |it| Identity { cluster: LayoutHash([it; _]), members: Addresses::default() };
        let answers = answers.iter().map(|&(port, it)| (at(port), identity(it))).collect();
        book.update(&resolved.map(at), &answers);
        book.nodes(0).iter().map(SocketAddr::port).collect()
    }

    #[test]
    fn a_name_is_followed_once_the_cluster_answers_there() {
        let book = &mut Book::new(&[at(1), at(2)]);
        assert_eq!(after(book, [3, 2], &[(2, 7)]), [2, 1]);
        assert_eq!(after(book, [3, 2], &[(2, 7), (3, 8)]), [2]);
        assert_eq!(after(book, [3, 2], &[(2, 7)]), [2], "silence does not make it ours");
        assert_eq!(after(book, [3, 2], &[(2, 7), (3, 7)]), [3, 2]);
    }

    #[test]
    fn another_cluster_is_followed_only_if_the_old_one_is_gone_and_all_addresses_agree() {
        let book = &mut Book::new(&[at(1), at(2)]);
        assert_eq!(after(book, [1, 2], &[(1, 7)]), [1, 2]);
        assert_eq!(after(book, [1, 2], &[(1, 8)]), [2]);
        assert!(after(book, [1, 2], &[(1, 8), (2, 9)]).is_empty());
        assert!(after(book, [1, 2], &[(1, 8), (2, 8), (3, 7)]).is_empty());
        assert_eq!(after(book, [1, 2], &[(1, 8), (2, 8)]), [1, 2]);
    }
}
