//! Damages the files of a stopped node, to simulate bad disks, power cuts and restored backups.

use anyhow::{Context, Result};
use dynamo_protocol::named;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The page size: the smallest unit that disks and file systems write.
const PAGE_BYTES: usize = 4096;

/// The file with the commit watermark: the last commit for which the node has sent an answer.
pub(super) const PROMISED: &str = "promised";

/// The content of all files in a folder, by their relative paths.
pub(crate) type Files = BTreeMap<PathBuf, Vec<u8>>;

named! {
    /// A kind of damage to a node's data folder.
    pub enum Damage: "damage" {
        FlippedBit = "flipped bit",
        ZeroedPage = "zeroed page",
        CutFile = "truncated file",
        OlderFile = "older copy of a file",
        /// The store is rolled back to an earlier copy, but the commit watermark (the file
        /// `promised`) is current.
        OlderStore = "older copy of the store",
        /// A backup of the whole folder was restored.
        RestoredFolder = "restored folder",
        /// Like `RestoredFolder`, but the node skips its rollback check with the other nodes, so
        /// writes are lost. This case shows that the tests can detect a lost write.
        Snapshot = "snapshot",
    }
}

impl Damage {
    /// The kinds of damage that a node must survive: all except `Snapshot`, the last variant.
    pub(super) const SURVIVED: &[Damage] = Damage::ALL.split_last().expect("there are some").1;

    /// Applies this damage to the files in `now`, and returns a description of the damaged place.
    /// Damage that restores old content takes it from `earlier`.
    pub(super) fn hit(self, now: &mut Files, earlier: &Files, dice: &mut StdRng) -> String {
        if matches!(self, Damage::OlderStore | Damage::RestoredFolder | Damage::Snapshot) {
            let promised = now.remove(Path::new(PROMISED));
            *now = earlier.clone();
            if let (Damage::OlderStore, Some(promised)) = (self, promised) {
                now.insert(PROMISED.into(), promised);
            }
            return "all".into();
        }
        let has_changed = |path: &PathBuf| earlier.get(path).is_some_and(|old| *old != now[path]);
        let files: Vec<PathBuf> = now
            .iter()
            .filter(|(_, bytes)| !bytes.is_empty())
            .map(|(path, _)| path.clone())
            .collect();
        let changed: Vec<PathBuf> =
            files.iter().filter(|path| has_changed(path)).cloned().collect();
        let files = if self == Damage::OlderFile { changed } else { files };
        let path = files.choose(dice).expect("a store has files that change").clone();
        let bytes = now.get_mut(&path).expect("one of its files");
        let at = dice.random_range(0..bytes.len());
        match self {
            Damage::FlippedBit => bytes[at] ^= 1 << dice.random_range(0..8),
            Damage::ZeroedPage => {
                let page = at / PAGE_BYTES * PAGE_BYTES;
                let end = bytes.len().min(page + PAGE_BYTES);
                bytes[page..end].fill(0);
            }
            Damage::CutFile => bytes.truncate(at),
            _ => bytes.clone_from(&earlier[&path]),
        }
        format!("{} at {at}", path.display())
    }
}

/// Splits the last log file into two files, as a node does when a log file is full.
pub(super) fn seal_half(files: &mut Files) -> Option<()> {
    /// The magic bytes with which each batch in the log begins.
    const BATCH: &[u8] = b"dlog";
    let is_log = |path: &&PathBuf| path.extension().is_some_and(|extension| extension == "log");
    let path = files.keys().rfind(is_log)?.clone();
    let number: u64 = path.file_stem()?.to_str()?.parse().ok()?;
    let bytes = files.get_mut(&path)?;
    let places = bytes.windows(BATCH.len()).enumerate().filter(|(_, bytes)| *bytes == BATCH);
    let places: Vec<usize> = places.map(|(at, _)| at).collect();
    let rest = bytes.split_off(*places.get(places.len() / 2)?);
    files.insert(path.with_file_name(format!("{:010}.log", number + 1)), rest);
    Some(())
}

/// Simulates a power cut during a write, and returns the file's torn content. `synced` is the
/// content at the last sync, and `written` the content after the write. Each page randomly keeps
/// its old or its new content. A newly appended page may be all zeros.
pub(super) fn tear(synced: &[u8], written: &[u8], dice: &mut StdRng) -> Vec<u8> {
    let length = if dice.random() { written.len() } else { written.len().min(synced.len()) };
    let mut torn = written[..length].to_vec();
    for (page, bytes) in torn.chunks_mut(PAGE_BYTES).enumerate() {
        if dice.random() {
            let from = synced.len().min(page * PAGE_BYTES);
            let old = &synced[from..synced.len().min(from + bytes.len())];
            bytes.fill(0);
            bytes[..old.len()].copy_from_slice(old);
        }
    }
    torn
}

pub(crate) fn read_files(folder: &Path) -> Result<Files> {
    let mut files = Files::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(&next).with_context(|| next.display().to_string())? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else {
                let mut bytes = fs::read(&path)?;
                if path.extension().is_some_and(|extension| extension == "log") {
                    // Drop the preallocated zeros at the end: they would only slow down the trials.
                    let used = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
                    bytes.truncate(used.next_multiple_of(PAGE_BYTES));
                }
                files.insert(path.strip_prefix(folder)?.into(), bytes);
            }
        }
    }
    Ok(files)
}

/// Replaces the content of `folder` by `files`.
pub(super) fn write_files(files: &Files, folder: &Path) -> Result<()> {
    fs::remove_dir_all(folder)?;
    add_files(files, folder)
}

pub(crate) fn add_files(files: &Files, folder: &Path) -> Result<()> {
    for (path, bytes) in files {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().context("a file lies in a folder")?)?;
        fs::write(path, bytes)?;
    }
    Ok(())
}
