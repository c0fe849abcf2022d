//! Replaces the store of a node, because it is that of an earlier version, or damaged.
//!
//! 1. A new log is built in `store.part`. If that fails or the process ends, the old store is as it
//!    was.
//! 2. `store.part` becomes `store.whole`. From here on, each start ends what is left to do.
//! 3. The old store gets out of the way, and `store.whole` becomes `store`.

use super::disk::STORE;
use super::files::{LogFiles, sync_folder};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_shell::log::{Generation, Log};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

const PART: &str = "store.part";
const WHOLE: &str = "store.whole";
/// The store of an earlier version, until it is removed.
const OLD: &str = "store.old";

/// Builds a log with these records, which continues after commit `number`. [`finish`] puts it in
/// the place of the store.
pub(super) fn build<E: From<io::Error>>(
    folder: &Path,
    life: Generation,
    number: u64,
    records: impl IntoIterator<Item = Result<(RecordKey, Record), E>>,
) -> Result<(), E> {
    let part = folder.join(PART);
    remove(&part)?;
    let copy = || {
        let mut log = Log::open(LogFiles::open(&part)?, None)?.log;
        log.begin_generation(life);
        log.take_over(number, records)
    };
    copy().inspect_err(|_| {
        // Remove the partial log: it may fill the disk.
        let _ = remove(&part);
    })?;
    fs::rename(part, folder.join(WHOLE))?;
    Ok(sync_folder(folder)?)
}

/// Replaces the store by a completely built log, even if an earlier process has built it.
pub(super) fn finish(folder: &Path) -> io::Result<()> {
    let (store, whole) = (folder.join(STORE), folder.join(WHOLE));
    if whole.exists() {
        if store.exists() {
            fs::rename(&store, out_of_the_way(folder))?;
        }
        fs::rename(whole, store)?;
        sync_folder(folder)?;
    }
    // An unfinished copy takes the room that the next attempt needs.
    remove(&folder.join(PART))?;
    remove(&folder.join(OLD))
}

/// Whether the store is that of formats 1 or 2.
pub(super) fn is_database(store: &Path) -> bool {
    store.join("version").exists() || store.join("keyspaces").exists()
}

/// Where the present store goes: a damaged one is kept.
fn out_of_the_way(folder: &Path) -> PathBuf {
    if is_database(&folder.join(STORE)) {
        return folder.join(OLD);
    }
    let mut names = (1..).map(|n: u32| folder.join(format!("{STORE}.damaged-{n}")));
    names.find(|name| !name.exists()).expect("one of 2^32 names is free")
}

fn remove(folder: &Path) -> io::Result<()> {
    if folder.exists() { fs::remove_dir_all(folder) } else { Ok(()) }
}
