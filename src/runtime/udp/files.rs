//! The files of a node's log.

use dynamo_server::storage::files::{Files, pieces};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{Error, Result};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The log preallocates this many zero bytes at a time. A commit that writes over them changes no
/// metadata, so its sync takes a third of the time. `fallocate` is not enough: the file system
/// journals the first write to each of its blocks.
const STEP_BYTES: u64 = 256 << 10;
static ZEROS: [u8; STEP_BYTES as usize] = [0; _];

/// The permissions of a new folder that holds stored values: only the node's user can enter it.
const PRIVATE: u32 = 0o700;

#[derive(Debug)]
pub(super) struct LogFiles {
    folder: PathBuf,
    open: BTreeMap<u64, File>,
    /// The length of the last file, including its preallocated zeros.
    reserved: u64,
}

fn path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number:010}.log"))
}

fn number(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_suffix(".log")?.parse().ok()
}

impl LogFiles {
    /// Opens all log files in `folder`. Creates the folder if it does not exist.
    pub(super) fn open(folder: &Path) -> Result<LogFiles> {
        if !folder.exists() {
            fs::DirBuilder::new().mode(PRIVATE).create(folder)?;
            folder.parent().map_or(Ok(()), sync_folder)?;
        }
        close_to_others(folder);
        let mut open = BTreeMap::new();
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if let Some(number) = number(&path) {
                open.insert(number, File::options().read(true).write(true).open(path)?);
            }
        }
        Ok(LogFiles { folder: folder.into(), open, reserved: 0 })
    }

    /// Rewrites the last log file. This is needed if a sync may have failed: the kernel may then treat
    /// cached pages as written although they are not on disk.
    ///
    /// Reads each piece of the file twice, and returns false unless both reads are complete and
    /// equal. Rewriting an unreadable page as zeros would hide the damage from the repair, and
    /// rewriting the result of a faulty read would destroy good data.
    pub(super) fn renew_last(&mut self) -> Result<bool> {
        let Some((&last, file)) = self.open.last_key_value() else { return Ok(true) };
        let (old, new) = (path(&self.folder, last), self.folder.join("renewed"));
        let length = file.metadata()?.len() as usize;
        let read = |piece: Range<usize>| {
            let (bytes, is_whole) = self.read_what_is_readable(last, piece);
            is_whole.then_some(bytes)
        };
        // Keep only hashes of the first read, so that the whole file need not fit into memory.
        let hasher = RandomState::new();
        let hashes = pieces(0..length).map(|piece| Some(hasher.hash_one(read(piece)?)));
        let Some(hashes) = hashes.collect::<Option<Vec<_>>>() else { return Ok(false) };
        let copy_to = |target: &File| -> Result<bool> {
            for (piece, hash) in pieces(0..length).zip(&hashes) {
                match read(piece.clone()) {
                    Some(bytes) if hasher.hash_one(&bytes) == *hash => {
                        target.write_all_at(&bytes, piece.start as u64)?;
                    }
                    _ => return Ok(false),
                }
            }
            target.sync_all().map(|()| true)
        };
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(true);
        let copy = dynamo_text_files::private::open(&new, &mut options);
        match copy.and_then(|copy| Ok((copy_to(&copy)?, copy))) {
            Ok((true, copy)) => {
                fs::rename(new, old)?;
                self.open.insert(last, copy);
                sync_folder(&self.folder).map(|()| true)
            }
            Ok((false, _)) => fs::remove_file(new).map(|()| false),
            Err(_) => {
                // There is no room for a second file, so rewrite the original file in place.
                let _ = fs::remove_file(new);
                copy_to(file)
            }
        }
    }

    fn file(&self, number: u64) -> Result<&File> {
        self.open.get(&number).ok_or_else(|| Error::other(format!("log file {number} is missing")))
    }
}

/// Creates a folder that only this user can enter. Parent folders get the default permissions. An
/// existing folder keeps its permissions.
pub(super) fn create_private(folder: &Path) -> Result<()> {
    let folder = Path::new(".").join(folder);
    let new = folder.ancestors().take_while(|it| !it.exists()).count();
    folder.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::DirBuilder::new().recursive(true).mode(PRIVATE).create(&folder)?;
    // Sync the parent of each new folder. Until then, a power cut could remove the new folder with
    // all its files.
    folder.ancestors().skip(1).take(new).try_for_each(sync_folder)
}

/// Removes all access to `folder` for users outside its owner and group. Earlier releases granted
/// such access.
fn close_to_others(folder: &Path) {
    let mode = fs::metadata(folder).map_or(0, |found| found.permissions().mode());
    if mode & 0o007 != 0 {
        // Ignore a failure: the file system may not support permissions, or the folder may belong
        // to another user.
        let _ = fs::set_permissions(folder, fs::Permissions::from_mode(mode & !0o007));
    }
}

pub(super) fn sync_folder(folder: &Path) -> Result<()> {
    File::open(folder)?.sync_all()
}

impl Files for LogFiles {
    fn list(&self) -> Result<BTreeMap<u64, u64>> {
        self.open.iter().map(|(number, file)| Ok((*number, file.metadata()?.len()))).collect()
    }

    fn create(&mut self, number: u64) -> Result<()> {
        let mut options = File::options();
        options.read(true).write(true).create_new(true);
        let file = dynamo_text_files::private::open(&path(&self.folder, number), &mut options)?;
        sync_folder(&self.folder)?;
        self.open.insert(number, file);
        self.reserved = 0;
        Ok(())
    }

    fn read(&self, number: u64, at: u64, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.file(number)?.read_exact_at(&mut bytes, at)?;
        Ok(bytes)
    }

    fn write(&mut self, number: u64, at: u64, bytes: &[u8]) -> Result<()> {
        let end = at + bytes.len() as u64;
        let file = self.file(number)?;
        file.write_all_at(bytes, at)?;
        // Preallocate the file with zeros up to the next multiple of `STEP_BYTES`. Skip this after
        // a large write: the next write is probably large too, and would go past the zeros anyway.
        if end > self.reserved && (bytes.len() as u64) < STEP_BYTES / 2 {
            let length = file.metadata()?.len().max(end);
            let reserved = length.next_multiple_of(STEP_BYTES);
            // Ignore a failure: without room to preallocate, the file grows with each write.
            let _ = file.write_all_at(&ZEROS[..(reserved - length) as usize], length);
            self.reserved = reserved;
        }
        Ok(())
    }

    fn sync(&mut self, number: u64) -> Result<()> {
        self.file(number)?.sync_data()
    }

    fn cut(&mut self, number: u64, length: u64) -> Result<()> {
        let file = self.file(number)?;
        file.set_len(length)?;
        file.sync_all()
    }

    fn remove(&mut self, number: u64) -> Result<()> {
        self.open.remove(&number);
        fs::remove_file(path(&self.folder, number))?;
        sync_folder(&self.folder)
    }
}
