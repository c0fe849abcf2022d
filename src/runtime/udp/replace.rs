//! Replaces a node's store safely when it is damaged or has an earlier format.
//!
//! 1. A new log is built in `store.part`. If that fails or the process stops, the old store is
//!    unchanged.
//! 2. `store.part` is renamed to `store.whole`. After an interruption from here on, the next start
//!    finishes the replacement.
//! 3. The old store is moved aside, and `store.whole` is renamed to `store`.

use super::disk::STORE;
use super::files::{LogFiles, sync_folder};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_server::storage::{Generation, Log};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

const PART: &str = "store.part";
const WHOLE: &str = "store.whole";
/// A store in an earlier format is moved to this folder before it is deleted.
const OLD: &str = "store.old";

/// Builds a new log that contains `records`. The log's commit numbers continue after `number`.
/// [`finish`] then replaces the store with this log.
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
        // Remove the incomplete log, because it may have filled the disk.
        let _ = remove(&part);
    })?;
    fs::rename(part, folder.join(WHOLE))?;
    Ok(sync_folder(folder)?)
}

/// Replaces the store with the new log in `store.whole`, if there is one. An earlier, interrupted
/// process may have built that log.
pub(super) fn finish(folder: &Path) -> io::Result<()> {
    let (store, whole) = (folder.join(STORE), folder.join(WHOLE));
    if whole.exists() {
        if store.exists() {
            fs::rename(&store, out_of_the_way(folder))?;
        }
        fs::rename(whole, store)?;
        sync_folder(folder)?;
    }
    // Remove any unfinished copy, because the next attempt needs the space.
    remove(&folder.join(PART))?;
    remove(&folder.join(OLD))
}

/// Whether `store` is a database of format 1 or 2, and not a log.
pub(super) fn is_database(store: &Path) -> bool {
    store.join("version").exists() || store.join("keyspaces").exists()
}

/// Returns the path to which the current store is moved. An old-format store goes to `store.old`
/// and is then removed. A damaged log is kept as `store.damaged-N`.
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
