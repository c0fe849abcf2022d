//! Keeps the gateway's book up to date: resolves the host names, and asks each address for its cluster.

use crate::Settings;
use crate::book::{Answers, Book, Identity};
use anyhow::{Result, bail};
use dynamo_client::internal::choose_address;
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_client::wire::codec::Frame;
use dynamo_client::wire::status::{Digests, Status};
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::thread;
use std::time::{Duration, Instant};

const EVERY: Duration = Duration::from_secs(3);

pub(crate) struct Lookups {
    book: RwLock<Book>,
    /// The nodes as the user wrote them.
    names: Vec<String>,
}

impl Lookups {
    /// Asks the nodes now, and then on a thread that ends with the result.
    pub(crate) fn start(
        settings: &Settings,
        names: Vec<String>,
        log: fn(&str),
    ) -> Result<Arc<Lookups>> {
        let book = RwLock::new(Book::new(&settings.nodes));
        let lookups = Arc::new(Lookups { book, names });
        let Some(caller) = settings.nodes.iter().find_map(|it| Caller::towards(*it).ok()) else {
            return Ok(lookups);
        };
        let mut caller = caller.sealed(settings.secrets.as_ref());
        lookups.update(&mut caller, &settings.nodes);
        let ours = lookups.book().nodes(0);
        if let Some(other) = settings.nodes.iter().find(|it| !ours.contains(it)) {
            bail!("{} and {other} are of different clusters; name the nodes of one", ours[0]);
        }
        let weak = Arc::downgrade(&lookups);
        thread::Builder::new().spawn(move || {
            loop {
                thread::sleep(EVERY);
                let Some(lookups) = weak.upgrade() else { return };
                for line in lookups.update(&mut caller, &lookups.resolve()) {
                    log(&line);
                }
            }
        })?;
        Ok(lookups)
    }

    pub(crate) fn book(&self) -> RwLockReadGuard<'_, Book> {
        self.book.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// A name keeps its address if the lookup fails, or still has that address.
    fn resolve(&self) -> Vec<SocketAddr> {
        let mut addresses = self.book().given();
        for (address, name) in addresses.iter_mut().zip(&self.names) {
            let found = Vec::from_iter(name.to_socket_addrs().into_iter().flatten());
            *address = choose_address(Some(*address), &found).unwrap_or(*address);
        }
        addresses
    }

    fn update(&self, caller: &mut Caller, resolved: &[SocketAddr]) -> Vec<String> {
        let mut answers = ask(caller, resolved);
        if !answers.is_empty()
            && answers.values().all(|it| self.book().is_foreign(Some(it.cluster)))
        {
            let members = self.book().members();
            answers.extend(ask(caller, &members));
        }
        self.book.write().unwrap_or_else(PoisonError::into_inner).update(resolved, &answers)
    }
}

fn ask(caller: &mut Caller, nodes: &[SocketAddr]) -> Answers {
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
            && let Some(identity) = identity(from, *status)
        {
            answers.insert(from, identity);
        }
    }
    answers
}

fn identity(node: SocketAddr, status: Status) -> Option<Identity> {
    let moved = status.moved(node);
    let known = status.members?.membership;
    let members =
        known.members().filter_map(|it| moved.get(&it.id).copied().or(it.address.parse().ok()));
    Some(Identity { cluster: known.cluster(), members: members.collect() })
}
