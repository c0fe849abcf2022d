//! The errors of a data folder, and how a full disk is recognised.

use crate::journal::words::of_name;
use crate::room;
use dynamo_protocol::store::RecordKey;
use std::io::{Error, ErrorKind};
use std::path::{Path, PathBuf};

/// If the store fails while fewer MiB than this are free, the error is reported as a full disk.
const NEXT_TO_NOTHING_MIB: u64 = 64;

/// Why a data folder cannot be used. The path in each variant is the folder.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// Another process has locked the folder.
    #[error("{0} is in use by another process; stop that one, or choose another data folder")]
    InUse(PathBuf),
    /// A file outside the store cannot be read or written.
    #[error("cannot use the data folder {0}: {1}; check its permissions, or choose another one")]
    Io(PathBuf, Error),
    /// A read or a write of the store failed.
    #[error(
        "the store in {0} failed: {1}; start the node again, so that it keeps what it can read and fetches \
         the rest from the other nodes"
    )]
    Failed(PathBuf, Error),
    /// The disk is full.
    #[error(
        "the disk of {0} is full, so the node cannot use its data ({1}); free some space, then start the node again"
    )]
    Full(PathBuf, Error),
    /// The folder was deleted while the node was running.
    #[error(
        "the data folder {0} was deleted while the node was running; start the node again, so that it \
         fetches its data from the other nodes"
    )]
    Deleted(PathBuf),
    /// This version cannot read the format of the records.
    #[error(
        "the data folder {0} was written by another version, whose records this one cannot read; nothing was \
         changed: start it with that version, or choose another data folder"
    )]
    OtherVersion(PathBuf),
    /// The store has an earlier format, and is too damaged to convert.
    #[error(
        "the data folder {0} has the format of an earlier version, and is damaged ({1}); start that version once, which \
         repairs it, or move the folder `store` in it away, so that the node fetches its data from the other nodes"
    )]
    NotMigrated(PathBuf, String),
    /// A record has a wrong checksum, or is ill-formed.
    #[error(
        "{record} in {folder} is damaged; start the node again, so that it keeps the \
         readable records and fetches the others from the other nodes"
    )]
    Damaged {
        /// The data folder.
        folder: PathBuf,
        /// A description of the record.
        record: String,
    },
    /// The store is damaged, and its repair needs the given number of free MiB.
    #[error(
        "the store in {0} is damaged, and its disk has no room to repair it; free {1} MiB, or move the folder `store` in \
         it to another disk, so that the node fetches its data from the other nodes"
    )]
    NoRoomToRepair(PathBuf, u64),
}

impl DiskError {
    /// Wraps an I/O error from a file outside the log, and recognises a full disk.
    pub(crate) fn io(folder: &Path, error: Error) -> DiskError {
        if is_of_full_disk(&error) {
            DiskError::Full(folder.into(), error)
        } else {
            DiskError::Io(folder.into(), error)
        }
    }
}

/// Describes a record for an error message. `name` is `None` if the record's name is unknown.
pub(super) fn describe(name: Option<&RecordKey>) -> String {
    match name {
        Some(RecordKey::Object(key)) => format!("the object of key {key}"),
        Some(name) => format!("the record {}", of_name(name)),
        None => "a record".into(),
    }
}

fn is_of_full_disk(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// Wraps an I/O error from the log, and recognises a full disk.
pub(super) fn failed(folder: &Path, error: Error) -> DiskError {
    let has_no_room = || room::free_mib(folder).is_some_and(|free| free < NEXT_TO_NOTHING_MIB);
    if is_of_full_disk(&error) || has_no_room() {
        DiskError::Full(folder.into(), error)
    } else {
        DiskError::Failed(folder.into(), error)
    }
}
