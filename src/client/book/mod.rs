//! A client's address book: the node addresses that the client was given, and the cluster to which
//! they must belong. It keeps requests away from an address that another cluster has taken over.
//! All connections of a Redis gateway share one book.
//!
//! The book switches to a new cluster only if all given nodes answer as members of the new cluster,
//! and no known member answers for the old one. If the user has named a cluster, the book never
//! accepts a cluster of another name.

mod addresses;
mod survey;

pub use addresses::Addresses;
pub use survey::{Answers, Identity, STRAGGLERS, ask, ask_until};

use crate::system;
use crate::wire::caller::Caller;
use anyhow::{Result, bail};
use dynamo_protocol::membership::LayoutHash;
use dynamo_transport::cluster::Cluster;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

/// One of the addresses that the client was given.
struct Entry {
    address: SocketAddr,
    /// The cluster of the node that last answered at this address; `None` if no node has answered
    /// yet.
    cluster: Option<LayoutHash>,
    is_silent: bool,
}

pub struct Book {
    /// For each host that the client was given, the addresses to which its name resolves.
    entries: Vec<Vec<Entry>>,
    /// The name or id that the cluster must have.
    wanted: Option<String>,
    cluster: Option<LayoutHash>,
    members: BTreeSet<SocketAddr>,
}

impl Book {
    pub fn new(nodes: &[SocketAddr], wanted: Option<&str>) -> Book {
        let entry = |&address| vec![Entry { address, cluster: None, is_silent: false }];
        let (entries, wanted) = (nodes.iter().map(entry).collect(), wanted.map(Into::into));
        Book { entries, wanted, cluster: None, members: BTreeSet::new() }
    }

    /// Asks the given nodes which cluster they belong to, and updates the book with the answers.
    /// Waits up to `timeout` for the first answer from an acceptable cluster. After that it waits
    /// only briefly for the others, so that a dead address causes little delay.
    pub fn survey(&mut self, caller: &mut Caller, timeout: Duration) -> Answers {
        let (nodes, began) = (self.given(), system::now());
        let answers = ask_until(caller, &nodes, timeout, |answers| {
            let is_found = answers.values().any(|it| self.accepts(&it.cluster));
            is_found.then(|| survey::patience(&nodes, answers, system::now() - began))
        });
        self.update_given(&answers);
        answers
    }

    /// Checks the `answers` of the first survey. Fails if the given addresses lead to two
    /// acceptable clusters, because it is then unclear which one the user means. Also fails if
    /// nodes answered, but none belongs to the cluster that the user named.
    pub fn check(&self, answers: &Answers) -> Result<()> {
        let answer = |it: &Entry| Some((it.address, &answers.get(&it.address)?.cluster));
        let (accepted, others): (Vec<_>, Vec<_>) =
            self.entries.iter().flatten().filter_map(answer).partition(|(_, it)| self.accepts(it));
        if let Some((one, first)) = accepted.first() {
            if let Some((other, second)) = accepted.iter().find(|(_, it)| it.id != first.id) {
                bail!(
                    "{one} and {other} are of different clusters, {first} and {second}; name the nodes of \
                     one, or choose one with --cluster"
                );
            }
        } else if let Some((wanted, (address, cluster))) = self.wanted.as_ref().zip(others.first())
        {
            return Err(unwanted(wanted, *address, cluster));
        }
        Ok(())
    }

    fn accepts(&self, cluster: &Cluster) -> bool {
        self.wanted.as_ref().is_none_or(|wanted| cluster.is_called(wanted))
    }

    pub fn cluster(&self) -> Option<LayoutHash> {
        self.cluster
    }

    /// Records `cluster` as the book's cluster, unless the book already has one.
    pub fn meet(&mut self, cluster: LayoutHash) {
        self.cluster.get_or_insert(cluster);
    }

    pub fn given(&self) -> Vec<SocketAddr> {
        self.entries.iter().flatten().map(|it| it.address).collect()
    }

    pub fn members(&self) -> Vec<SocketAddr> {
        self.members.iter().copied().collect()
    }

    /// Returns the addresses that the connection with this number should try, in order. Nodes that
    /// have answered come first, and nodes of other clusters are omitted. The number rotates the
    /// order of the answering nodes, so that connections spread their load.
    pub fn nodes(&self, connection: usize) -> Vec<SocketAddr> {
        if self.wanted.is_some() && self.cluster.is_none() {
            return Vec::new();
        }
        let ours = self.entries.iter().flatten().filter(|it| !self.is_foreign(it.cluster));
        let (silent, mut answering): (Vec<_>, Vec<_>) = ours.partition(|it| it.is_silent);
        let first = connection.checked_rem(answering.len()).unwrap_or(0);
        answering.rotate_left(first);
        answering.into_iter().chain(silent).map(|it| it.address).collect()
    }

    pub fn is_foreign(&self, cluster: Option<LayoutHash>) -> bool {
        cluster.is_some() && cluster != self.cluster
    }

    /// Like [`Book::update`], but keeps the current addresses instead of taking newly resolved
    /// ones.
    pub(crate) fn update_given(&mut self, answers: &Answers) {
        let addresses = |entries: &Vec<Entry>| entries.iter().map(|it| it.address).collect();
        self.update(&Vec::from_iter(self.entries.iter().map(addresses)), answers);
    }

    /// Updates the book after its host names were resolved again. `resolved` has the current
    /// addresses of each given host. `answers` has the answers from those addresses and from the
    /// known members. Returns log messages that describe what has changed.
    pub fn update(&mut self, resolved: &[Vec<SocketAddr>], answers: &Answers) -> Vec<String> {
        let mut log = Vec::new();
        let answered = || resolved.iter().flatten().filter_map(|at| answers.get(at));
        let first = answered().find(|it| self.accepts(&it.cluster)).map(|it| it.cluster.id);
        let is_gone = answers.values().all(|it| Some(it.cluster.id) != self.cluster);
        let all_agree =
            resolved.iter().all(|found| found.iter().any(|at| answers.contains_key(at)))
                && answered().all(|it| Some(it.cluster.id) == first);
        if self.cluster.is_none() {
            self.cluster = first;
        } else if is_gone && first.is_some() && all_agree {
            self.cluster = first;
            log.push("all nodes belong to another cluster now, and the gateway follows it".into());
        }
        let ours =
            Vec::from_iter(answers.values().filter(|it| Some(it.cluster.id) == self.cluster));
        if !ours.is_empty() {
            self.members = ours.iter().flat_map(|it| it.members.all()).collect();
        }
        self.entries.resize_with(resolved.len(), Vec::new);
        for (index, found) in resolved.iter().enumerate() {
            self.entries[index] = self.follow_name(&self.entries[index], found, answers, &mut log);
        }
        log
    }

    /// Returns the updated entries of one host name, which now resolves to the addresses `found`.
    /// The `old` addresses stay in use until a node answers at one of the new ones, so that a wrong
    /// or failed DNS lookup does not cut the client off.
    fn follow_name(
        &self,
        old: &[Entry],
        found: &[SocketAddr],
        answers: &Answers,
        log: &mut Vec<String>,
    ) -> Vec<Entry> {
        if !old.is_empty() && !found.iter().any(|at| answers.contains_key(at)) {
            return old.iter().map(|it| Entry { is_silent: true, ..*it }).collect();
        }
        let mut entries = Vec::new();
        for &address in found {
            let before = old.iter().find(|it| it.address == address);
            let known = before.and_then(|it| it.cluster);
            let cluster = answers.get(&address).map(|it| it.cluster.id);
            if cluster != known && self.is_foreign(cluster) {
                log.push(format!(
                    "the node at {address} is of another cluster, and gets no requests"
                ));
            } else if let Some(first) = old.first().filter(|_| before.is_none()) {
                log.push(format!("the host name of {} leads to {address} now", first.address));
            }
            entries.push(Entry {
                address,
                cluster: cluster.or(known),
                is_silent: cluster.is_none(),
            });
        }
        entries
    }
}

/// Returns the error for the case that no node of the `wanted` cluster answers, but the node at
/// `address` answers for another `cluster`.
pub fn unwanted(wanted: &str, address: SocketAddr, cluster: &Cluster) -> anyhow::Error {
    anyhow::anyhow!(
        "no node answers as the cluster {wanted:?}, and {address} is of the cluster {cluster}; correct the \
         addresses or the name"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    /// Builds survey answers from pairs of a port and a cluster number. Cluster 7, for example,
    /// gets the name "c7".
    fn answered(answers: &[(u16, u8)]) -> Answers {
        let cluster = |it| Cluster { id: LayoutHash([it; _]), name: Some(format!("c{it}")) };
        let identity = |it| Identity { cluster: cluster(it), ..Identity::default() };
        answers.iter().map(|&(port, it)| (at(port), identity(it))).collect()
    }

    /// Updates `book` as if its two hosts had resolved to the ports `resolved` and `answers` had
    /// arrived. Returns the ports that a connection would then use.
    fn after(book: &mut Book, resolved: [u16; 2], answers: &[(u16, u8)]) -> Vec<u16> {
        book.update(&resolved.map(|port| vec![at(port)]), &answered(answers));
        book.nodes(0).iter().map(SocketAddr::port).collect()
    }

    #[test]
    fn a_name_is_followed_once_the_cluster_answers_there() {
        let book = &mut Book::new(&[at(1), at(2)], None);
        assert_eq!(after(book, [3, 2], &[(2, 7)]), [2, 1]);
        assert_eq!(after(book, [3, 2], &[(2, 7), (3, 8)]), [2]);
        assert_eq!(after(book, [3, 2], &[(2, 7)]), [2], "silence does not make it ours");
        assert_eq!(after(book, [3, 2], &[(2, 7), (3, 7)]), [3, 2]);
    }

    #[test]
    fn another_cluster_is_followed_only_if_the_old_one_is_gone_and_all_addresses_agree() {
        let book = &mut Book::new(&[at(1), at(2)], None);
        assert_eq!(after(book, [1, 2], &[(1, 7)]), [1, 2]);
        assert_eq!(after(book, [1, 2], &[(1, 8)]), [2]);
        assert!(after(book, [1, 2], &[(1, 8), (2, 9)]).is_empty());
        assert!(after(book, [1, 2], &[(1, 8), (2, 8), (3, 7)]).is_empty());
        assert_eq!(after(book, [1, 2], &[(1, 8), (2, 8)]), [1, 2]);
    }

    #[test]
    fn every_address_of_a_name_is_used() {
        let mut book = Book::new(&[], None);
        let resolved = [vec![at(1), at(2), at(3)], Vec::new()];
        book.update(&resolved, &answered(&[(2, 7), (3, 7)]));
        assert_eq!(book.nodes(0), [2, 3, 1].map(at));
        book.update(&[vec![at(4), at(3)], vec![at(5)]], &answered(&[(3, 7), (5, 7)]));
        assert_eq!(book.nodes(0), [3, 5, 4].map(at));
    }

    #[test]
    fn a_named_cluster_is_the_only_one() {
        for wanted in ["c7", "07070707"] {
            let book = &mut Book::new(&[at(1), at(2)], Some(wanted));
            assert!(after(book, [1, 2], &[(1, 8)]).is_empty());
            assert!(book.check(&answered(&[(1, 8)])).is_err());
            assert_eq!(after(book, [1, 2], &[(1, 8), (2, 7)]), [2]);
            assert!(book.check(&answered(&[(1, 8), (2, 7)])).is_ok());
            assert!(after(book, [1, 2], &[(1, 8), (2, 8)]).is_empty());
        }
    }
}
