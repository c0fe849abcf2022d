//! Manages the files of one worker: data files (`segments.rs`), and the checkpoints (`ledger.rs`)
//! that refer to them. Each combination of search, worker and number of workers has its own folder.
//! So workers can use one shared file system, or separate ones.

use super::SpillError;
use super::ledger::Ledger;
use super::paths::CHUNK;
use super::segments::encode;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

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
    #[doc(hidden)]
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
    path: PathBuf,
    pub(super) sizes: Sizes,
    _lock: File,
}

const LOCK: &str = "lock";
const LEDGER: &str = "ledger-";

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

    fn names(&self) -> Result<Vec<String>, SpillError> {
        let name =
            |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into());
        let names = fs::read_dir(&self.path).and_then(|entries| entries.map(name).collect());
        names.map_err(io("read", &self.path))
    }

    /// Lists the checkpoints in this folder. Each is identified by the number of breadth-first
    /// levels that the search had completed.
    pub(super) fn checkpoints(&self) -> Result<Vec<u32>, SpillError> {
        let levels = |name: &String| name.strip_prefix(LEDGER)?.parse().ok();
        Ok(self.names()?.iter().filter_map(levels).collect())
    }

    pub(super) fn load(&self, levels: u32) -> Result<Ledger, SpillError> {
        let path = self.path(&format!("{LEDGER}{levels}"));
        let bytes = fs::read(&path).map_err(io("read", &path))?;
        let whole = bytes.split_last_chunk().filter(|(it, sum)| xxh3_64(it).to_le_bytes() == **sum);
        whole.and_then(|(it, _)| postcard::from_bytes(it).ok()).ok_or(SpillError::Damaged(path))
    }

    /// Writes `ledger` as a checkpoint file. The write is atomic: after a crash, the file is either
    /// complete or absent.
    pub(super) fn save(&self, ledger: &Ledger) -> Result<(), SpillError> {
        let (draft, path) = (self.path("draft"), self.path(&format!("{LEDGER}{}", ledger.levels)));
        let mut bytes = encode(ledger);
        bytes.extend(xxh3_64(&bytes).to_le_bytes());
        let save = || {
            let mut file = File::create(&draft)?;
            file.write_all(&bytes)?;
            file.sync_all()?;
            fs::rename(&draft, &path)?;
            if cfg!(unix) { File::open(&self.path)?.sync_all() } else { Ok(()) }
        };
        save().map_err(io("write", &path))
    }

    /// Removes all files that the checkpoint `ledger` does not need. Old checkpoint files are
    /// removed first, so that a crash cannot leave a checkpoint that refers to a missing file.
    pub(super) fn keep_only(&self, ledger: &Ledger) -> Result<(), SpillError> {
        let own = format!("{LEDGER}{}", ledger.levels);
        let segment_lists = ledger.segment_lists();
        let needed: Vec<&String> =
            segment_lists.flat_map(|list| &list.file).chain([&own]).collect();
        let mut names = self.names()?;
        names.retain(|name| name != LOCK && !needed.contains(&name));
        names.sort_by_key(|name| !name.starts_with(LEDGER));
        names.iter().try_for_each(|name| self.remove(name))
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), SpillError> {
        let path = self.path(name);
        fs::remove_file(&path).map_err(io("remove", &path))
    }
}

pub(super) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SpillError {
    move |error| SpillError::Io { what, path: path.into(), error }
}
