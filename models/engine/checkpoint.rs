//! Checkpoints: save an in-memory search to a file, so that it can be resumed.
//!
//! A checkpoint contains no whole states. For each state, it stores the parent and the index of the
//! action that first led to the state. A resumed search replays these actions to rebuild the
//! unexpanded states (`resume.rs`). That is faster than searching again.

use crate::clock::Instant;
use crate::ledger::Ledger;
use std::fs;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::NamedTempFile;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// The file in which a search in memory saves its progress.
#[derive(Clone, Debug)]
pub struct Checkpoint {
    path: PathBuf,
    key: String,
    is_eager: bool,
}

/// Why a checkpoint cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CheckpointError {
    /// A file operation failed.
    #[error("cannot {what} {}: {error}", path.display())]
    Io {
        /// The operation, such as `read` or `write`.
        what: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The error from the operating system.
        error: io::Error,
    },
    /// The checkpoint file has a wrong checksum or format, or was written for a different key.
    #[error("{} is not a checkpoint, or is damaged: remove it to start again", .0.display())]
    Damaged(PathBuf),
}

/// Minimum time between two checkpoints.
const SELDOM: Duration = Duration::from_secs(60);

/// Writing checkpoints may take at most 1/`SHARE` of the running time.
const SHARE: u32 = 20;

/// Bytes of the checksum at the end of the file.
const SUM: usize = size_of::<u64>();

impl Checkpoint {
    /// Creates the checkpoint of the search that `key` identifies. Each key has its own file in
    /// `folder`.
    pub fn new(folder: &Path, key: &str) -> Checkpoint {
        let name = &blake3::hash(key.as_bytes()).to_hex()[..16];
        let path = folder.join(format!("{name}.checkpoint"));
        Checkpoint { path, key: key.into(), is_eager: false }
    }

    /// Makes the search write this checkpoint after every batch of states, with no minimum time
    /// between writes.
    #[must_use]
    pub fn eager(self) -> Checkpoint {
        Checkpoint { is_eager: true, ..self }
    }

    /// Returns a separate checkpoint for the pass `name`. A check can consist of several searches
    /// (passes), and each needs its own file.
    pub(crate) fn part(&self, name: &str) -> Checkpoint {
        let folder = self.path.parent().unwrap_or(Path::new("."));
        Checkpoint {
            is_eager: self.is_eager,
            ..Checkpoint::new(folder, &format!("{}{name}", self.key))
        }
    }

    pub(crate) fn load(&self) -> Result<Option<Ledger>, CheckpointError> {
        let bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(self.io("read", error)),
        };
        let (kept, sum) = bytes.split_at(bytes.len().saturating_sub(SUM));
        let is_whole = sum == xxh3_64(kept).to_le_bytes();
        let kept = if is_whole { postcard::from_bytes(kept).ok() } else { None };
        match kept {
            Some((key, ledger))
                if self.key == String::as_str(&key) && Ledger::is_possible(&ledger) =>
            {
                let mut ledger: Ledger = ledger;
                ledger.visited.find_places();
                Ok(Some(ledger))
            }
            _ => Err(self.damaged()),
        }
    }

    /// Writes the checkpoint and replaces the old file atomically. If the process is killed, either
    /// the old or the new checkpoint is there.
    pub(crate) fn save(&self, ledger: &Ledger) -> Result<(), CheckpointError> {
        self.write(ledger).map_err(|error| self.io("write", error))
    }

    fn write(&self, ledger: &Ledger) -> io::Result<()> {
        let folder = self.path.parent().unwrap_or(Path::new("."));
        fs::create_dir_all(folder)?;
        let file = NamedTempFile::new_in(folder)?;
        let mut to = BufWriter::new(Summed { to: file, sum: Xxh3::new(), failed: None });
        if let Err(error) = postcard::to_io(&(&self.key, ledger), &mut to) {
            return Err(to.get_mut().failed.take().unwrap_or_else(|| io::Error::other(error)));
        }
        let Summed { to: mut file, sum, .. } =
            to.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.write_all(&sum.digest().to_le_bytes())?;
        file.as_file().sync_all()?;
        file.persist(&self.path)?;
        Ok(())
    }

    pub(crate) fn damaged(&self) -> CheckpointError {
        CheckpointError::Damaged(self.path.clone())
    }

    fn io(&self, what: &'static str, error: io::Error) -> CheckpointError {
        CheckpointError::Io { what, path: self.path.clone(), error }
    }
}

/// A writer that computes the checksum and keeps the I/O error, which `postcard` does not report.
struct Summed {
    to: NamedTempFile,
    sum: Xxh3,
    failed: Option<io::Error>,
}

impl Write for Summed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.to.write(bytes).map_err(|error| {
            let kind = error.kind();
            self.failed = Some(error);
            kind
        })?;
        self.sum.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

pub(crate) struct CheckpointWriter {
    checkpoint: Checkpoint,
    /// The number of expanded states that the saved checkpoint records. `None` if no checkpoint is
    /// saved.
    pub(crate) kept: Option<u32>,
    /// When the last checkpoint was written, and how long that took.
    last: (Instant, Duration),
    failed: Option<String>,
}

impl CheckpointWriter {
    pub(crate) fn new(checkpoint: Checkpoint, kept: Option<u32>) -> CheckpointWriter {
        let last = (Instant::now(), Duration::ZERO);
        CheckpointWriter { checkpoint, kept, last, failed: None }
    }

    pub(crate) fn is_due(&self) -> bool {
        let (at, took) = self.last;
        self.checkpoint.is_eager || at.elapsed() >= SELDOM.max(SHARE * took)
    }

    /// Writes a checkpoint. If that fails, the search continues, and the next write tries again.
    pub(crate) fn keep(&mut self, ledger: &Ledger) {
        let began = Instant::now();
        self.failed = self.checkpoint.save(ledger).err().map(|error| error.to_string());
        self.last = (Instant::now(), began.elapsed());
        if self.failed.is_none() {
            self.kept = Some(ledger.expanded);
        }
    }

    pub(crate) fn why_not(self) -> Option<String> {
        let nothing = || "its first state could not be checked within the limits".into();
        self.failed.or_else(|| self.kept.is_none().then(nothing))
    }
}
