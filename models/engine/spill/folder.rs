//! Manages the files of one worker: data files (`segments.rs`), and the checkpoints (`ledger.rs`)
//! that refer to them. Each combination of search, worker and number of workers has its own folder.
//! So workers can use one shared file system, or separate ones.

use super::SpillError;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The folder in which a search on disk keeps its files.
#[derive(Clone, Debug)]
pub struct Spill {
    folder: PathBuf,
    pub(super) key: String,
    pub(super) sizes: Sizes,
}

/// Tuning parameters. They do not affect results.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sizes {
    /// The least time between two checkpoints.
    pub(super) pause: Duration,
    /// A list of data segments stays in memory up to this size. A larger list is written to a file.
    pub(super) in_memory_bytes: u64,
    /// The memory limit for state fingerprints that wait to be compared with those of visited
    /// states. Further fingerprints wait on disk.
    pub(super) inbox_bytes: u64,
    pub(super) chunk_states: u64,
    /// The number of fingerprint look-ups that a worker does between two checks of the search's
    /// limits.
    pub(super) pass_queries: u64,
}

/// The maximum number of states in a chunk. A chunk is the unit in which workers store and expand
/// states.
pub(super) const CHUNK: u64 = 1 << 16;

const USUAL: Sizes = Sizes {
    pause: Duration::from_secs(1),
    in_memory_bytes: 1 << 20,
    inbox_bytes: 1 << 30,
    chunk_states: CHUNK,
    pass_queries: 1 << 20,
};

const TINY: Sizes = Sizes {
    pause: Duration::ZERO,
    in_memory_bytes: 64,
    inbox_bytes: 512,
    chunk_states: 8,
    pass_queries: 32,
};

impl Spill {
    /// Keeps the files of a search below `folder`. A later search with the same `key` resumes from
    /// these files, so `key` must identify everything that the result depends on.
    pub fn new(folder: &Path, key: &str) -> Spill {
        Spill { folder: folder.into(), key: key.into(), sizes: USUAL }
    }

    /// For tests: makes a small search behave like a large one. It splits the states into many
    /// chunks, uses real files, and writes a checkpoint after each breadth-first level.
    #[must_use]
    pub fn eager(self) -> Spill {
        Spill { sizes: TINY, ..self }
    }

    /// Returns the settings for the pass `name`. A query can consist of several searches (passes),
    /// and each needs its own files.
    pub(crate) fn part(&self, name: &str) -> Spill {
        Spill { key: format!("{}{name}", self.key), ..self.clone() }
    }
}

pub(super) struct Folder {
    pub(super) path: PathBuf,
    pub(super) sizes: Sizes,
    _lock: File,
}

pub(super) const LOCK: &str = "lock";

impl Folder {
    pub(super) fn open(spill: &Spill, index: usize, size: usize) -> Result<Folder, SpillError> {
        let question = &blake3::hash(spill.key.as_bytes()).to_hex()[..16];
        let path = spill.folder.join(format!("{question}-{index}-of-{size}"));
        let lock = fs::create_dir_all(&path).and_then(|()| File::create(path.join(LOCK)));
        let lock = lock.map_err(io("write in", &spill.folder))?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => Err(SpillError::Taken(path)),
            // Ignore other locking errors, because some cluster file systems do not support locks.
            _ => Ok(Folder { path, sizes: spill.sizes, _lock: lock }),
        }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    pub(super) fn names(&self) -> Result<Vec<String>, SpillError> {
        let name =
            |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into());
        let names = fs::read_dir(&self.path).and_then(|entries| entries.map(name).collect());
        names.map_err(io("read", &self.path))
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), SpillError> {
        let path = self.path(name);
        fs::remove_file(&path).map_err(io("remove", &path))
    }
}

pub(super) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SpillError {
    move |error| SpillError::Io { what, path: path.into(), error }
}
