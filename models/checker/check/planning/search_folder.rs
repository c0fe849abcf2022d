//! The temporary folder of a search on disk. The next search removes the folder of a killed one.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use tempfile::TempDir;

/// The start of the name of a search's temporary folder.
const PREFIX: &str = "dynamo-states-";
/// The file that a search keeps locked while it uses its temporary folder.
const LOCK: &str = "in-use";

/// A folder for the states of one search, which is removed when this value is dropped.
#[derive(Debug)]
pub struct SearchFolder {
    folder: TempDir,
    _lock: Option<File>,
}

impl SearchFolder {
    /// Creates the folder in `parent`, and first removes those that killed searches have left there.
    pub fn new_in(parent: &Path) -> io::Result<SearchFolder> {
        fs::create_dir_all(parent)?;
        remove_abandoned(parent);
        let folder = TempDir::with_prefix_in(PREFIX, parent)?;
        // Ignore a failure: on a file system without locks, no search removes another's folder.
        let lock = File::create(folder.path().join(LOCK)).inspect(|file| _ = file.lock());
        Ok(SearchFolder { folder, _lock: lock.ok() })
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Removes the temporary folders that killed searches have left in `parent`.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let folder = entry.path();
        // A search takes its lock before it writes any other file.
        let has_states = || fs::read_dir(&folder).is_ok_and(|files| files.count() > 1);
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && has_states()
            && File::open(folder.join(LOCK)).is_ok_and(|file| file.try_lock().is_ok())
        {
            _ = fs::remove_dir_all(&folder);
        }
    }
}
