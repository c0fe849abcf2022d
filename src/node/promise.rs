//! Detects that the store went back in time: because its log was damaged, or because an old copy of it
//! was restored without the rest of the data folder.
//!
//! Every batch of the store carries a numbered [`Commit`]. After each durable commit, and before anything
//! that depends on it leaves the node, the number is written to the file `promised` beside the store. If a
//! store ends before that number, it lacks writes that the node has acknowledged, and the node must start as
//! `Start::Restored`: it keeps its objects and hints, begins a new incarnation, and counts for reads only
//! after refilling.
//!
//! The file is written after each durable commit, but synced only when a new life begins. The end of the process
//! cannot lose it, and after a power cut it can only be older, which raises no alarm.
//!
//! If the whole folder was restored, the file went back as well. The other nodes notice that: `marks.rs` in the core.

use dynamo_shell::log::{Commit, Life};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

const FILE: &str = "promised";

/// The content of the file `promised`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Promised {
    /// The file does not exist or is empty: the folder is new, its first start was interrupted, or an operator
    /// deleted the file.
    Nothing,
    /// The file is damaged, so the store may be older than what the node answered for.
    Unknown,
    /// The node has answered for this commit and all before it.
    Until { life: Life, number: u64 },
}

impl Promised {
    pub(super) fn read(folder: &Path) -> io::Result<Promised> {
        let bytes = match fs::read(folder.join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Promised::Nothing),
            bytes => bytes?,
        };
        if bytes.is_empty() {
            return Ok(Promised::Nothing);
        }
        Ok(decode(&bytes).map_or(Promised::Unknown, |[life, number]| Promised::Until {
            life: Life(life),
            number,
        }))
    }

    /// Whether the node has answered for more than a store holds that ends with `last`.
    pub(super) fn exceeds(self, last: Option<Commit>) -> bool {
        match (self, last) {
            // A new store.
            (Promised::Nothing, None) => false,
            (Promised::Nothing | Promised::Unknown, _) => true,
            (Promised::Until { number, .. }, None) => number > 0,
            (Promised::Until { life, number }, Some(last)) => {
                last.life != life || last.number < number
            }
        }
    }

    /// Life and number of the last commit that the node has answered for.
    pub(super) fn answered(self) -> Option<(Life, u64)> {
        match self {
            Promised::Until { life, number } => Some((life, number)),
            _ => None,
        }
    }
}

/// The file `promised`, open while the store is.
#[derive(Debug)]
pub(super) struct Promise {
    file: File,
    /// The life that the file on disk names.
    life: Option<Life>,
}

impl Promise {
    pub(super) fn open(folder: &Path) -> io::Result<Promise> {
        let life = Promised::read(folder)?.answered().map(|(life, _)| life);
        let mut options = File::options();
        let file = options.create(true).truncate(false).write(true).open(folder.join(FILE))?;
        Ok(Promise { file, life })
    }

    /// Whether the file, and probably the whole data folder, was deleted.
    pub(super) fn is_deleted(&self) -> io::Result<bool> {
        // Once somebody has read the times of a file, Linux writes its inode again with the next change.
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
    pub(super) fn keep(&mut self, life: Life, number: u64) -> io::Result<()> {
        let mut bytes = [life.0, number, 0, 0, 0, 0].map(u64::to_le_bytes).concat();
        bytes.extend(checksum(&bytes));
        self.file.write_all_at(&bytes, 0)?;
        // After a power cut the store would look restored if the file named an earlier life.
        match self.life.replace(life) == Some(life) {
            true => Ok(()),
            false => self.sync(),
        }
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

/// Forgets what the node has answered for. Its next start then takes the store for an older one.
pub(super) fn forget(folder: &Path) -> io::Result<()> {
    fs::remove_file(folder.join(FILE))
}

/// Does nothing: a copied data folder counts as the original until another node knows better.
pub fn adopt(_folder: &Path) -> io::Result<()> {
    Ok(())
}

/// Life and number; `None` if the checksum is wrong. The four numbers after them have no meaning: earlier versions
/// kept times there.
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
