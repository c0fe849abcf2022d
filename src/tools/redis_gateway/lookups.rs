//! Keeps the gateway's list of node addresses (`Book`) up to date. A background thread resolves the
//! nodes' host names, and asks each address which cluster it belongs to.

use crate::Settings;
use anyhow::Result;
use dynamo_client::Client;
use dynamo_client::book::{Answers, Book, ask};
use dynamo_client::names::{Host, LOOK_UP_EVERY, Names};
use dynamo_client::pool;
use dynamo_client::pool::SharedTable;
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::membership::LayoutHash;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::thread;
use std::time::Duration;

pub(crate) struct Lookups {
    book: RwLock<Book>,
    names: Names,
    /// The routing table that all connections share, and the id of the cluster that it describes.
    table: Mutex<Option<(LayoutHash, Option<SharedTable>)>>,
}

impl Lookups {
    /// Resolves `hosts` and asks these nodes for their cluster. Then starts a thread that repeats
    /// this periodically, until the returned `Lookups` is dropped.
    pub(crate) fn start(
        settings: &Settings,
        hosts: &[Host],
        cluster: Option<&str>,
        log: fn(&str),
    ) -> Result<Arc<Lookups>> {
        let names = Names::watch(hosts);
        // If the user has named no cluster, wait until all host names are resolved. Even the
        // slowest name may reveal that the hosts belong to two different clusters, which is an
        // error.
        let are_all_known =
            names.wait(if cluster.is_some() { PING_TIMEOUT } else { Duration::MAX });
        let mut book = Book::new(&[], cluster);
        let Some(caller) = settings.nodes.iter().find_map(|it| Caller::towards(*it).ok()) else {
            book.update(&names.of_each(), &Answers::new());
            return Ok(Arc::new(Lookups {
                book: RwLock::new(book),
                names,
                table: Mutex::default(),
            }));
        };
        let mut caller = caller.sealed(settings.secrets.as_ref());
        let mut survey = |book: &mut Book| {
            let resolved = names.of_each();
            let answers = ask(&mut caller, &resolved.concat());
            book.update(&resolved, &answers);
            answers
        };
        let mut answers = survey(&mut book);
        if !are_all_known && book.cluster().is_none() {
            names.wait(Duration::MAX);
            answers = survey(&mut book);
        }
        book.check(&answers)?;
        let lookups = Arc::new(Lookups { book: RwLock::new(book), names, table: Mutex::default() });
        let (weak, mut warned) = (Arc::downgrade(&lookups), lookups.names.warnings());
        warned.iter().for_each(|line| log(line));
        thread::Builder::new().spawn(move || {
            loop {
                thread::sleep(LOOK_UP_EVERY);
                let Some(lookups) = weak.upgrade() else { return };
                let (resolved, warnings) = (lookups.names.of_each(), lookups.names.warnings());
                warnings.iter().filter(|it| !warned.contains(it)).for_each(|line| log(line));
                warned = warnings;
                let answers = lookups.ask(&mut caller, &resolved.concat());
                lookups.update(&resolved, &answers).iter().for_each(|line| log(line));
            }
        })?;
        Ok(lookups)
    }

    pub(crate) fn book(&self) -> RwLockReadGuard<'_, Book> {
        self.book.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records `cluster` as the gateway's cluster, if none is known yet. A connection can reach a
    /// node before any lookup has got an answer.
    pub(crate) fn meet(&self, cluster: LayoutHash) {
        self.book.write().unwrap_or_else(PoisonError::into_inner).meet(cluster);
    }

    /// Makes `client` use the routing table that all connections to its cluster share.
    pub(crate) fn share_table(&self, client: &mut Client) {
        let Some(cluster) = pool::cluster(client) else { return };
        let mut latest = self.table.lock().unwrap_or_else(PoisonError::into_inner);
        latest.take_if(|(its_cluster, _)| *its_cluster != cluster);
        let (_, table) = latest.get_or_insert((cluster, None));
        pool::share_table(client, table);
    }

    /// Asks the addresses `resolved` for their cluster. If all answers come from other clusters,
    /// also asks the known members of the gateway's cluster. The gateway must not switch to another
    /// cluster while its own still runs.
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

    fn update(&self, resolved: &[Vec<SocketAddr>], answers: &Answers) -> Vec<String> {
        self.book.write().unwrap_or_else(PoisonError::into_inner).update(resolved, answers)
    }
}
