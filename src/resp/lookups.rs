//! Keeps the gateway's book up to date: resolves the host names, and asks each address for its cluster.

use crate::Settings;
use anyhow::Result;
use dynamo_client::internal::{Answers, Book, ask, choose_address};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::membership::LayoutHash;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::thread;
use std::time::Duration;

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
        cluster: Option<&str>,
        log: fn(&str),
    ) -> Result<Arc<Lookups>> {
        let book = RwLock::new(Book::new(&settings.nodes, cluster));
        let lookups = Arc::new(Lookups { book, names });
        let Some(caller) = settings.nodes.iter().find_map(|it| Caller::towards(*it).ok()) else {
            return Ok(lookups);
        };
        let mut caller = caller.sealed(settings.secrets.as_ref());
        let answers = ask(&mut caller, &settings.nodes);
        lookups.update(&settings.nodes, &answers);
        lookups.book().check(&answers)?;
        let weak = Arc::downgrade(&lookups);
        thread::Builder::new().spawn(move || {
            loop {
                thread::sleep(EVERY);
                let Some(lookups) = weak.upgrade() else { return };
                let resolved = lookups.resolve();
                for line in lookups.update(&resolved, &lookups.ask(&mut caller, &resolved)) {
                    log(&line);
                }
            }
        })?;
        Ok(lookups)
    }

    pub(crate) fn book(&self) -> RwLockReadGuard<'_, Book> {
        self.book.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a cluster that a connection has met before any lookup.
    pub(crate) fn meet(&self, cluster: LayoutHash) {
        self.book.write().unwrap_or_else(PoisonError::into_inner).meet(cluster);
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

    /// Also asks the known members, if only other clusters answer.
    fn ask(&self, caller: &mut Caller, resolved: &[SocketAddr]) -> Answers {
        let mut answers = ask(caller, resolved);
        if !answers.is_empty()
            && answers.values().all(|it| self.book().is_foreign(Some(it.cluster.id)))
        {
            let members = self.book().members();
            answers.extend(ask(caller, &members));
        }
        answers
    }

    fn update(&self, resolved: &[SocketAddr], answers: &Answers) -> Vec<String> {
        self.book.write().unwrap_or_else(PoisonError::into_inner).update(resolved, answers)
    }
}
