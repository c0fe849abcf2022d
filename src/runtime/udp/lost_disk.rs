//! Keeps the server's flag `has_lost_disk` across restarts, as an empty file in the data folder.

use crate::files::sync_folder;
use std::fs::{self, File};
use std::io::Result;
use std::path::{Path, PathBuf};

const FILE: &str = "lost-disk";

pub(crate) struct LostDisk {
    folder: PathBuf,
    /// Whether the file exists.
    pub(crate) is_set: bool,
}

impl LostDisk {
    pub(crate) fn read(folder: &Path) -> LostDisk {
        LostDisk { folder: folder.into(), is_set: folder.join(FILE).exists() }
    }

    /// Creates or removes the file that records a lost disk. Call this before each commit of the
    /// store. If the commit that starts fetching the lost data (the refill) came first, a crash
    /// between the two would leave a node that finishes the refill and never reports the loss.
    pub(crate) fn keep(&mut self, is_set: bool) -> Result<()> {
        if is_set == self.is_set {
            return Ok(());
        }
        if is_set {
            File::create(self.folder.join(FILE))?;
        } else {
            fs::remove_file(self.folder.join(FILE))?;
        }
        self.is_set = is_set;
        sync_folder(&self.folder)
    }
}
