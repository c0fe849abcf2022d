//! Converts the store of an earlier version into a log. Formats 1 and 2 kept the records in a
//! `fjall` database.

use super::disk::{DiskError, STORE};
use super::replace::{build, finish, is_database};
use super::watermark::Watermark;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_server::storage::records::{Unread, decode_key, decode_record};
use dynamo_server::storage::{Commit, Generation};
use fjall::{Database, KeyspaceCreateOptions};
use std::fs;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

/// The folder in which earlier versions built a repaired database.
const REPAIRED: &str = "store.new";

/// The key of the record with the last commit. It sorts after all other keys.
const COMMIT: &[u8] = &[0xff];

/// Converts the folder `store` from the old database format to a log, if it holds such a
/// database.
pub(super) fn migrate(folder: &Path) -> Result<(), DiskError> {
    let io = |error| DiskError::io(folder, error);
    let (store, repaired) = (folder.join(STORE), folder.join(REPAIRED));
    if !store.exists() && repaired.exists() {
        // An earlier version of this program was stopped just before the last step of a repair. Do
        // that step now.
        fs::rename(repaired, &store).map_err(io)?;
    }
    if !is_database(&store) {
        return Ok(());
    }
    tracing::info!("the data in {} gets the format of this version", folder.display());
    let watermark = Watermark::read(folder).map_err(io)?;
    let copied = catch_unwind(AssertUnwindSafe(|| copy(folder, &store, watermark)));
    let copied = copied.unwrap_or_else(|_| Err(Failure::Damaged("its files are damaged".into())));
    copied.map_err(|failure| match failure {
        Failure::OtherVersion => DiskError::OtherVersion(folder.into()),
        Failure::Io(error) => io(error),
        Failure::Damaged(why) => DiskError::NotMigrated(folder.into(), why),
    })?;
    finish(folder).map_err(io)
}

enum Failure {
    Io(io::Error),
    Damaged(String),
    OtherVersion,
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Io(error)
    }
}

impl From<fjall::Error> for Failure {
    fn from(error: fjall::Error) -> Failure {
        Failure::Damaged(error.to_string())
    }
}

fn copy(folder: &Path, store: &Path, watermark: Watermark) -> Result<(), Failure> {
    let database = Database::builder(store).worker_threads(1).open()?;
    let old = database.keyspace("records", KeyspaceCreateOptions::default)?;
    let last = old.get(COMMIT)?.and_then(|bytes| numbers(&bytes));
    // If acknowledged commits are missing, give the new log a generation number that differs from
    // the one in the watermark file. The node then detects the loss when it starts.
    let life =
        last.filter(|_| !watermark.exceeds(last)).map_or(Generation::default(), |last| last.life);
    let records = old.iter().filter_map(|entry| match entry.into_inner() {
        Ok((name, content)) => read(&name, &content).transpose(),
        Err(error) => Some(Err(error.into())),
    });
    build(folder, life, last.map_or(0, |last| last.number), records)
}

/// Decodes a record of the old database. Returns `None` for a record that the log does not need.
fn read(name: &[u8], content: &[u8]) -> Result<Option<(RecordKey, Record)>, Failure> {
    if name == COMMIT {
        return Ok(None);
    }
    let key = decode_key(name).ok_or(Failure::OtherVersion)?;
    // Skip Merkle trees: they are kept in memory now.
    if matches!(key, RecordKey::Tree { .. }) {
        return Ok(None);
    }
    match decode_record(name, content) {
        Ok(record) => Ok(Some((key, record))),
        Err(Unread::OtherVersion) => Err(Failure::OtherVersion),
        Err(Unread::Damaged) => Err(Failure::Damaged("it holds damaged records".into())),
    }
}

fn numbers(bytes: &[u8]) -> Option<Commit> {
    let (numbers, _) = bytes.as_chunks::<8>();
    let [life, number, durable] = numbers.try_into().ok()?;
    let [life, number, durable] = [life, number, durable].map(u64::from_le_bytes);
    Some(Commit { life: Generation(life), number, durable })
}
