//! The commit watermark: the number of the last commit that the node has acknowledged. It reveals a
//! store that was rolled back, either by damage to its log, or by a restore of the store alone
//! without the rest of the data folder.
//!
//! Every batch of the store carries a numbered [`Commit`]. After each durable commit, and before
//! any datagram that depends on it leaves, the node writes the number to the file `promised` beside
//! the store. A store that ends before the watermark lacks acknowledged writes. The node then
//! starts as `Start::Restored`: it keeps its objects and hints, begins a new incarnation, and
//! counts towards read quorums only after refilling.
//!
//! The file is synced only when a new generation of the log begins. That is enough: a process crash
//! cannot lose the write, and a power cut can only leave a lower watermark, which raises no false
//! alarm.
//!
//! A restore of the whole folder rolls this file back too. The other nodes detect that by the
//! node's rollback counter.

use super::files::sync_folder;
use dynamo_server::storage::{Commit, Generation};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

const FILE: &str = "promised";

/// The commit watermark: the last commit that the node has acknowledged, as read from the file
/// `promised`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Watermark {
    /// The file does not exist or is empty: the folder is new, its first start was interrupted, or
    /// an operator deleted the file.
    Nothing,
    /// The watermark file is damaged. The store may therefore lack commits that the node has
    /// acknowledged.
    Unknown,
    /// The node has acknowledged this commit and all before it.
    Until { life: Generation, number: u64 },
}

impl Watermark {
    pub(super) fn read(folder: &Path) -> io::Result<Watermark> {
        let bytes = match fs::read(folder.join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Watermark::Nothing),
            bytes => bytes?,
        };
        if bytes.is_empty() {
            return Ok(Watermark::Nothing);
        }
        Ok(decode(&bytes).map_or(Watermark::Unknown, |[life, number]| Watermark::Until {
            life: Generation(life),
            number,
        }))
    }

    /// Whether the node has acknowledged commits that its store lacks. `last` is the store's last
    /// commit.
    pub(super) fn exceeds(self, last: Option<Commit>) -> bool {
        match (self, last) {
            // Without a watermark and without a commit, the store is new and lacks nothing.
            (Watermark::Nothing, None) => false,
            (Watermark::Nothing | Watermark::Unknown, _) => true,
            (Watermark::Until { number, .. }, None) => number > 0,
            (Watermark::Until { life, number }, Some(last)) => {
                last.life != life || last.number < number
            }
        }
    }

    /// Generation and number of the last commit that the node has acknowledged.
    pub(super) fn answered(self) -> Option<(Generation, u64)> {
        match self {
            Watermark::Until { life, number } => Some((life, number)),
            _ => None,
        }
    }
}

/// The watermark file `promised`. It stays open as long as the store is open.
#[derive(Debug)]
pub(super) struct WatermarkFile {
    file: File,
    /// The log generation that is currently written in the file.
    life: Option<Generation>,
}

impl WatermarkFile {
    pub(super) fn open(folder: &Path) -> io::Result<WatermarkFile> {
        let life = Watermark::read(folder)?.answered().map(|(life, _)| life);
        let mut options = File::options();
        let file = options.create(true).truncate(false).write(true).open(folder.join(FILE))?;
        if life.is_none() {
            // The file may have just been created. Sync its folder, because syncing a file does not
            // make its directory entry durable.
            sync_folder(folder)?;
        }
        Ok(WatermarkFile { file, life })
    }

    /// Whether the watermark file was deleted. If so, the whole data folder was probably deleted.
    pub(super) fn is_deleted(&self) -> io::Result<bool> {
        // Ask for the link count, but not for the timestamps. If they are read, Linux rewrites the
        // inode at the file's next change, which costs an extra write.
        #[cfg(target_os = "linux")]
        {
            use rustix::fs::{AtFlags, StatxFlags, statx};
            if let Ok(found) = statx(&self.file, "", AtFlags::EMPTY_PATH, StatxFlags::NLINK)
                && found.stx_mask & StatxFlags::NLINK.bits() != 0
            {
                return Ok(found.stx_nlink == 0);
            }
        }
        Ok(self.file.metadata()?.nlink() == 0)
    }

    /// Records that all commits up to `number` are on disk.
    pub(super) fn keep(&mut self, life: Generation, number: u64) -> io::Result<()> {
        let mut bytes = [life.0, number, 0, 0, 0, 0].map(u64::to_le_bytes).concat();
        bytes.extend(checksum(&bytes));
        self.file.write_all_at(&bytes, 0)?;
        // Sync the file when the log's generation changes. Otherwise a power cut could leave the
        // old generation in the file, and the store would look like a restored backup.
        if self.life.replace(life) == Some(life) { Ok(()) } else { self.sync() }
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

/// Deletes the watermark file. At its next start, the node then treats the store as rolled back.
pub(super) fn forget(folder: &Path) -> io::Result<()> {
    fs::remove_file(folder.join(FILE))?;
    sync_folder(folder)
}

/// Decodes the watermark file into `[generation, commit number]`; `None` if the checksum is wrong.
/// The other four numbers in the file are unused: earlier versions kept times there.
fn decode(bytes: &[u8]) -> Option<[u64; 2]> {
    let (content, sum) = bytes.split_last_chunk()?;
    let [life, number, ..] = numbers::<6>(content).filter(|_| *sum == checksum(content))?;
    Some([life, number])
}

fn numbers<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let (numbers, rest) = bytes.as_chunks();
    let numbers: &[[u8; 8]; N] = numbers.try_into().ok().filter(|_| rest.is_empty())?;
    Some(numbers.map(u64::from_le_bytes))
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    crc32fast::hash(bytes).to_le_bytes()
}
