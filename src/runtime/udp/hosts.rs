//! Resolves the host names of members periodically. Background threads do the lookups, so a slow
//! name server never blocks the event loop.
//!
//! **The founding layout.** Until the first layout change, each node builds the layout from its
//! configuration file. The layout's hash covers the addresses, and nodes serve each other only if
//! their hashes are equal. But host names may resolve differently for a node than they did for the
//! running founders. So before it starts, a node asks the other initial members (*founders*) for
//! their layouts, and adopts the addresses of the majority. Its own lookups decide where it sends
//! datagrams, but do not change its layout. Nodes that start together cannot answer each other yet.
//! So a node also asks later, and restarts its core if the majority has a different layout.

use super::config::{JoinerConfig, NodeConfig};
use super::host_names::UNRESOLVED;
use super::recording::RecordedDisk;
use dynamo_client::names::{Host, LOOK_UP_EVERY, choose_address};
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::membership::{LayoutHash, Membership};
use dynamo_server::Server;
use dynamo_server::resolve_host;
use dynamo_transport::encryption::Secrets;
use dynamo_transport::status::{Digests, Members};
use mio::Waker;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;

/// The addresses in the cluster's initial layout, by node id. Only members with a host name are
/// listed.
pub(super) type Founding = BTreeMap<u64, SocketAddr>;

/// State shared between the lookup threads and the event loop. The threads stop when it is dropped.
#[derive(Debug, Default)]
struct Shared {
    /// The latest resolved address of each member, by member name. A failed lookup keeps the old
    /// address.
    addresses: BTreeMap<String, SocketAddr>,
    /// The result of the latest poll of the cluster's founding members: the addresses that most of
    /// them have in their initial layout.
    winner: Option<Founding>,
    /// Whether the cluster's layout has ever changed. If so, the layout is stored on disk, and the
    /// configuration file no longer determines it.
    has_changed: bool,
    has_news: bool,
}

#[derive(Debug)]
pub(super) struct Hosts {
    shared: Arc<Mutex<Shared>>,
    /// A copy of the node's configuration. The members' addresses in it are those of the initial
    /// layout that the node uses, and may differ from the addresses in the file.
    pub(super) config: NodeConfig,
    /// This node's own entry, with its real address, which may differ from the one in `config`.
    pub(super) me: JoinerConfig,
    pub(super) secrets: Option<Secrets>,
    /// The cluster's id. It does not depend on any address, so it is the same for all founders even
    /// if they have resolved the host names differently.
    cluster: Option<LayoutHash>,
}

fn locked(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Hosts {
    /// Prepares the periodic lookup of the host names in `config`. Also asks the cluster's founding
    /// members which addresses their initial layout has, and adopts the most common answer.
    pub(super) fn new(config: &NodeConfig, secrets: Option<Secrets>) -> anyhow::Result<Hosts> {
        let named = config.nodes.iter().filter(|node| config.hosts.contains_key(&node.name));
        let resolved = named.filter(|node| node.address != UNRESOLVED);
        let literal =
            config.hosts.iter().filter_map(|(name, it)| Some((name.clone(), it.parse().ok()?)));
        let literal = literal.filter(|(name, _)| name != config.name());
        let addresses =
            resolved.map(|node| (node.name.clone(), node.address)).chain(literal).collect();
        let cluster = config.protocol()?.founding().map(|it| it.cluster());
        let votes = votes(config, &addresses, cluster, secrets.as_ref());
        let shared =
            Arc::new(Mutex::new(Shared { addresses, has_news: true, ..Shared::default() }));
        let mut hosts =
            Hosts { shared, config: config.clone(), me: config.me()?, secrets, cluster };
        if let Some(founding) = winner(votes) {
            hosts.adopt(&founding);
        }
        Ok(hosts)
    }

    fn adopt(&mut self, founding: &Founding) {
        for node in &mut self.config.nodes {
            node.address = founding.get(&node.id).copied().unwrap_or(node.address);
        }
    }

    /// Starts the lookup threads. They wake the event loop when they have a new result.
    pub(super) fn watch(&self, waker: &Arc<Waker>) -> std::io::Result<()> {
        let cluster = self.cluster;
        let others = self.config.hosts.iter().filter(|(name, _)| *name != self.config.name());
        for (name, host) in others {
            let (name, host, mut has_warned) = (name.clone(), host.clone(), false);
            let secrets = self.secrets.clone();
            repeat(Arc::downgrade(&self.shared), waker.clone(), move |shared| {
                let found = host.parse().map(|it: Host| it.look_up()).unwrap_or_default();
                if found.is_empty() && !has_warned {
                    tracing::warn!(
                        "the host name {host} of {name} does not resolve: this node keeps trying"
                    );
                }
                has_warned = found.is_empty();
                let known = locked(shared).addresses.get(&name).copied();
                let chosen = follow_member(known, &found, |address| {
                    member_at(address, cluster, secrets.as_ref())
                        .is_some_and(|it| it.me.name == name)
                });
                locked(shared).addresses.extend(chosen.map(|address| (name.clone(), address)));
            })?;
        }
        if founding_of(&self.config).is_empty() {
            return Ok(());
        }
        let (config, secrets) = (self.config.clone(), self.secrets.clone());
        let mut mine = founding_of(&config);
        repeat(Arc::downgrade(&self.shared), waker.clone(), move |shared| {
            let addresses =
                Some(locked(shared)).filter(|it| !it.has_changed).map(|it| it.addresses.clone());
            let Some(addresses) = addresses else { return };
            let votes = votes(&config, &addresses, cluster, secrets.as_ref());
            mine = winner([votes, vec![mine.clone()]].concat()).unwrap_or_default();
            locked(shared).winner = Some(mine.clone());
        })
    }

    /// Gives the members' latest resolved addresses to a server that is starting.
    pub(super) fn locate(&self, server: &mut Server) {
        for (name, address) in &locked(&self.shared).addresses {
            resolve_host(server, name, *address);
        }
    }

    /// Passes the members' newly resolved addresses to `server`. Returns true if the founding
    /// members have chosen a different initial layout than this node. The caller must then restart
    /// the protocol core with [`Hosts::config`].
    pub(super) fn tell(&mut self, server: &mut Server<RecordedDisk>) -> bool {
        let mut shared = locked(&self.shared);
        if !std::mem::take(&mut shared.has_news) {
            return false;
        }
        let Some(membership) = server.node().membership().cloned() else { return false };
        for (name, address) in &shared.addresses {
            resolve_host(server, name, *address);
        }
        shared.has_changed = membership.version() > 0 || membership.change().is_some();
        let winner = shared.winner.take().filter(|_| !shared.has_changed);
        let winner = winner.filter(|winner| *winner != founding_of(&self.config));
        drop(shared);
        winner.inspect(|winner| self.adopt(winner)).is_some()
    }
}

/// Does `work` at once and then at intervals, on a thread of its own, until `shared` is dropped.
fn repeat(
    shared: Weak<Mutex<Shared>>,
    waker: Arc<Waker>,
    mut work: impl FnMut(&Mutex<Shared>) + Send + 'static,
) -> std::io::Result<()> {
    let run = move || {
        while let Some(shared) = shared.upgrade() {
            work(&shared);
            locked(&shared).has_news = true;
            // Ignore a failure. The event loop then sees the result at its next datagram or timer.
            let _ = waker.wake();
            drop(shared);
            thread::sleep(LOOK_UP_EVERY);
        }
    };
    thread::Builder::new().spawn(run).map(drop)
}

/// Chooses a member's address among `found`, the addresses that its host name resolves to.
///
/// Keeps the `known` address if it is still listed, unless the member is silent there and answers
/// at another one, which the callback `answers` tests. Only addresses of the same IP version are
/// tried, because a node's socket can reach only one version.
fn follow_member(
    known: Option<SocketAddr>,
    found: &[SocketAddr],
    answers: impl Fn(SocketAddr) -> bool,
) -> Option<SocketAddr> {
    let usual = choose_address(known, found)?;
    let is_other = |it: &SocketAddr| *it != usual && it.is_ipv4() == usual.is_ipv4();
    if !found.iter().any(is_other) || answers(usual) {
        return Some(usual);
    }
    found.iter().copied().filter(is_other).find(|it| answers(*it)).or(Some(usual))
}

/// Asks the node at `address` for its identity and its view of the membership. Returns `None` if
/// nothing answers, or if the node does not belong to `cluster`.
fn member_at(
    address: SocketAddr,
    cluster: Option<LayoutHash>,
    secrets: Option<&Secrets>,
) -> Option<Box<Members>> {
    let mut caller = Caller::towards(address).ok()?.sealed(secrets);
    let its = caller.examine(address, Digests::Layout, PING_TIMEOUT).ok()??.members?;
    (Some(its.membership.cluster()) == cluster).then_some(its)
}

/// Returns the addresses that `config` has for the initial members with host names. The result is
/// empty for a node that joins later: such a node gets its layout from the first member that
/// contacts it.
fn founding_of(config: &NodeConfig) -> Founding {
    let founders = config.nodes.iter().filter(|_| config.joiner.is_none());
    let named = founders.filter(|node| config.hosts.contains_key(&node.name));
    named.map(|node| (node.id, node.address)).collect()
}

/// Asks the cluster's other initial members for their initial layouts. Returns one layout for each
/// member that answers. Ignores an answer from an unexpected node, because a stale DNS record may
/// lead to any other node.
fn votes(
    config: &NodeConfig,
    addresses: &BTreeMap<String, SocketAddr>,
    cluster: Option<LayoutHash>,
    secrets: Option<&Secrets>,
) -> Vec<Founding> {
    let mine = founding_of(config);
    let of_membership = |theirs: &Membership| {
        let address =
            |id| theirs.current().members().iter().find(|it| it.id.0 == id)?.address.parse().ok();
        let founding = mine.keys().map(|id| Some((*id, address(*id)?)));
        founding.collect::<Option<Founding>>().filter(|_| theirs.version() == 0)
    };
    let ask = |(id, address): (u64, SocketAddr)| {
        let its = member_at(address, cluster, secrets).filter(|it| it.me.id.0 == id)?;
        of_membership(&its.membership)
    };
    let others = config.nodes.iter().filter(|node| node.name != config.name() && !mine.is_empty());
    let others = others.map(|it| (it.id, addresses.get(&it.name).copied().unwrap_or(it.address)));
    thread::scope(|scope| {
        let spawn = |node| thread::Builder::new().spawn_scoped(scope, move || ask(node)).ok();
        let asked = Vec::from_iter(others.filter(|(_, at)| *at != UNRESOLVED).filter_map(spawn));
        asked.into_iter().filter_map(|thread| thread.join().ok()?).collect()
    })
}

/// Returns the layout that occurs most often in `votes`. In a tie, the layout with more resolved
/// host names wins, so that all nodes choose the same one.
fn winner(votes: Vec<Founding>) -> Option<Founding> {
    let count = |one: &Founding| votes.iter().filter(|other| *other == one).count();
    let resolved = |one: &Founding| one.values().filter(|address| **address != UNRESOLVED).count();
    votes.iter().max_by_key(|one| (count(one), resolved(one), *one)).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    #[test]
    fn a_name_keeps_its_address_while_it_has_it() {
        assert_eq!(choose_address(Some(at(2)), &[at(1), at(2)]), Some(at(2)));
        assert_eq!(choose_address(Some(at(3)), &[at(1), at(2)]), Some(at(1)));
        assert_eq!(choose_address(Some(at(3)), &[]), None);
    }

    #[test]
    fn a_silent_member_is_followed_to_another_address_of_its_name() {
        let found = [at(1), at(2), at(3)];
        assert_eq!(follow_member(Some(at(2)), &found, |_| true), Some(at(2)));
        assert_eq!(follow_member(Some(at(2)), &found, |it| it == at(3)), Some(at(3)));
        assert_eq!(follow_member(Some(at(2)), &found, |_| false), Some(at(2)));
    }

    #[test]
    fn the_majority_wins_and_a_tie_ends_the_same_at_all_nodes() {
        let [none, one, other] = [UNRESOLVED, at(1), at(2)].map(|it| Founding::from([(0, it)]));
        let vote = |all: &[&Founding]| winner(all.iter().copied().cloned().collect()).unwrap();
        assert_eq!(vote(&[&none, &one, &none]), none);
        assert_eq!(vote(&[&one, &none]), one);
        assert_eq!(vote(&[&one, &other]), vote(&[&other, &one]));
    }
}
