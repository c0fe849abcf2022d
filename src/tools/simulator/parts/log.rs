//! Runs the node's real write-ahead log on simulated files (`log = true` in `[machines]`).
//!
//! Every commit goes to the log. A crash may destroy pages that were not synced, and the node
//! restarts with the records that the log recovers. Between crashes the node reads its records from
//! memory (`disk.rs`).

use crate::base::random::uniform;
use crate::parts::disk::Disk;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use dynamo_server::storage::Log;
use dynamo_server::storage::files::Files;
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::BTreeMap;
use std::io::{ErrorKind, Result};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const PAGE_BYTES: usize = 4096;

const NEVER_FAILS: &str = "simulated files have no errors";

/// A simulated file. The log only appends, so the synced part is always the first `synced` bytes.
#[derive(Debug, Default)]
struct File {
    bytes: Vec<u8>,
    synced: usize,
}

#[derive(Clone, Debug, Default)]
struct Folder(Arc<Mutex<BTreeMap<u64, File>>>);

#[derive(Debug)]
pub(crate) struct SimulatedLog {
    folder: Folder,
    log: Log<Folder>,
}

impl SimulatedLog {
    pub(crate) fn new() -> SimulatedLog {
        let folder = Folder::default();
        SimulatedLog { log: Log::open(folder.clone(), None).expect(NEVER_FAILS).log, folder }
    }

    /// Appends all uncommitted writes of `disk` to the log, as one atomic entry.
    pub(crate) fn commit(&mut self, disk: &Disk, syncs: bool) {
        for (name, record) in disk.uncommitted() {
            match record {
                Some(record) => self.log.put(name.clone(), record),
                None => self.log.remove(name),
            }
        }
        self.log.commit(syncs).expect(NEVER_FAILS);
    }

    pub(crate) fn flush(&mut self) {
        self.log.flush().expect(NEVER_FAILS);
    }

    /// Corrupts the first file of the log with `mutate`, and then runs recovery. The log must be
    /// synced before. Returns the recovered records, and whether recovery has detected the damage.
    pub(crate) fn mutated(
        &self,
        versioning: Versioning,
        mutate: &mut dyn FnMut(&mut Vec<u8>),
    ) -> (BTreeMap<RecordKey, Record>, bool) {
        self.folder.with(1, |file| mutate(&mut file.bytes)).expect(NEVER_FAILS);
        let last = self.log.last();
        let answered = Some((last.life, last.number));
        let opened =
            Log::open_as(self.folder.clone(), answered, Some(versioning)).expect(NEVER_FAILS);
        let found = opened.last.map(|found| (found.life, found.number));
        (opened.log.readable().collect(), opened.has_gap || found != answered)
    }

    /// Simulates a power failure: each page that was not synced is zeroed with probability 1/2.
    /// Returns the number of zeroed pages, and the records that the log recovers.
    pub(crate) fn crash(
        &mut self,
        random: &mut Xoshiro256PlusPlus,
    ) -> (usize, BTreeMap<RecordKey, Record>) {
        let mut torn = 0;
        for File { bytes, synced } in self.folder.files().values_mut() {
            let mut at = std::mem::replace(synced, bytes.len());
            while at < bytes.len() {
                let end = (at + 1).next_multiple_of(PAGE_BYTES).min(bytes.len());
                if uniform(random) < 0.5 {
                    bytes[at..end].fill(0);
                    torn += 1;
                }
                at = end;
            }
        }
        let last = self.log.last();
        let answered = Some((last.life, last.durable));
        self.log = Log::open(self.folder.clone(), answered).expect(NEVER_FAILS).log;
        (torn, self.log.readable().collect())
    }
}

impl Folder {
    fn files(&self) -> MutexGuard<'_, BTreeMap<u64, File>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with<R>(&self, number: u64, change: impl FnOnce(&mut File) -> R) -> Result<R> {
        self.files().get_mut(&number).map(change).ok_or(ErrorKind::NotFound.into())
    }
}

impl Files for Folder {
    fn list(&self) -> Result<BTreeMap<u64, u64>> {
        Ok(self.files().iter().map(|(number, file)| (*number, file.bytes.len() as u64)).collect())
    }

    fn create(&mut self, number: u64) -> Result<()> {
        self.files().insert(number, File::default());
        Ok(())
    }

    fn read(&self, number: u64, at: u64, length: usize) -> Result<Vec<u8>> {
        let range = at as usize..at as usize + length;
        let bytes = self.with(number, |file| file.bytes.get(range).map(<[u8]>::to_vec))?;
        bytes.ok_or(ErrorKind::UnexpectedEof.into())
    }

    fn write(&mut self, number: u64, at: u64, bytes: &[u8]) -> Result<()> {
        let (at, end) = (at as usize, at as usize + bytes.len());
        self.with(number, |file| {
            file.bytes.resize(file.bytes.len().max(end), 0);
            file.bytes[at..end].copy_from_slice(bytes);
            file.synced = file.synced.min(at);
        })
    }

    fn sync(&mut self, number: u64) -> Result<()> {
        self.with(number, |file| file.synced = file.bytes.len())
    }

    fn cut(&mut self, number: u64, length: u64) -> Result<()> {
        self.with(number, |file| file.bytes.truncate(length as usize))?;
        self.sync(number)
    }

    fn remove(&mut self, number: u64) -> Result<()> {
        self.files().remove(&number);
        Ok(())
    }
}
