//! The durable store of a node: the core's records in a log ([`dynamo_shell::log`]), in a folder
//! that no other process uses.
//!
//! **Damage.** Each batch and each record has a checksum. A record that cannot be read is never
//! silently treated as absent: the disk remembers the failure, and the next commit returns it. So
//! the node never sends a message that was computed from a failed read.
//!
//! **Files of a data folder.**
//!
//! - `store`: the log.
//! - `lock`: locked by the running process.
//! - `promised`: the last commit that the node acknowledged (`watermark.rs`).
//! - `founding.toml`: the founding settings (`founding.rs`).
//! - `format`: the version of the record format (`format.rs`).
//! - `closed`: present after a stop with all commits synced.

mod repair;
#[cfg(feature = "museum")]
mod sabotage;

#[cfg(feature = "museum")]
#[doc(hidden)]
pub use sabotage::Sabotage;

use super::files::{LogFiles, create_private};
use super::format;
use super::lock::Lock;
use super::migrate::migrate;
use super::replace;
use super::room::{self, Room};
use super::watermark::{self, Watermark, WatermarkFile};
use dynamo_journal::words::of_name;
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_shell::log::records::Unread;
use dynamo_shell::log::{Failure, Generation, Log, Opened};
use std::cell::{Cell, RefCell};
use std::fs;
use std::io::{Error, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Instant;

const LOCK: &str = "lock";

/// The folder of the log.
pub(super) const STORE: &str = "store";

/// The name of a marker file that says that all commits were synced. It marks success, because a
/// disk that has failed may be unable to store a marker.
const CLOSED: &str = "closed";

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
    /// A record has a wrong checksum.
    #[error(
        "{record} in {folder} is damaged: its checksum is wrong; start the node again, so that it keeps the \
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
    pub(super) fn io(folder: &Path, error: Error) -> DiskError {
        match is_of_full_disk(&error) {
            true => DiskError::Full(folder.into(), error),
            false => DiskError::Io(folder.into(), error),
        }
    }
}

fn is_of_full_disk(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// An open data folder: the [`Store`] of a UDP node.
pub struct Disk {
    folder: PathBuf,
    log: Log<LogFiles>,
    /// The number of writes since the last commit.
    written: usize,
    /// Whether the next commit must sync the disk, because a pending write must be durable.
    is_durable: bool,
    /// Whether anything except rollback counters was written since the last commit.
    has_news: bool,
    failure: RefCell<Option<DiskError>>,
    has_failed: Cell<bool>,
    /// Whether the store lacks a commit that the node has acknowledged. This happens if the store
    /// was restored from a backup or was damaged. The next durable commit begins a new generation
    /// of the log, so the flag is false at a restart after that commit.
    pub(super) is_older: bool,
    watermark_file: WatermarkFile,
    room: Room,
    /// Whether the last call of [`Disk::compact`] found something to compact.
    is_compacting: bool,
    #[cfg(feature = "museum")]
    saboteur: sabotage::Saboteur,
    /// Holds the lock while the disk is open.
    _lock: Lock,
}

impl Disk {
    /// Opens the data folder, or creates it. If the store is damaged, its readable records are
    /// kept.
    pub fn open(folder: &Path) -> Result<Disk, DiskError> {
        Disk::open_with_reserve(folder, 0)
    }

    /// Like `open`, but keeps `reserve_mib` of disk space that only deletes may use. A repair does
    /// not use that reserve to copy the store.
    pub(super) fn open_with_reserve(folder: &Path, reserve_mib: u64) -> Result<Disk, DiskError> {
        let io = |error| DiskError::io(folder, error);
        create_private(folder).map_err(io)?;
        let lock = Lock::take(&folder.join(LOCK)).map_err(io)?;
        let lock = lock.ok_or_else(|| DiskError::InUse(folder.into()))?;
        let store = folder.join(STORE);
        let is_of_earlier_version = format::check(folder)?;
        replace::finish(folder).map_err(io)?;
        if is_of_earlier_version {
            migrate(folder)?;
            format::write(folder, format::FORMAT).map_err(io)?;
        }
        let mut files = LogFiles::open(&store).map_err(io)?;
        if fs::remove_file(folder.join(CLOSED)).is_err() {
            files.renew_last().map_err(io)?;
        }
        let watermark = Watermark::read(folder).map_err(io)?;
        let Opened { mut log, last, has_gap, is_foreign } =
            Log::open(files, watermark.answered()).map_err(|error| failed(folder, error))?;
        if is_foreign {
            return Err(DiskError::OtherVersion(folder.into()));
        }
        let is_older = has_gap || watermark.exceeds(last);
        let mut watermark_file = WatermarkFile::open(folder).map_err(io)?;
        if is_older {
            let (answered, number) = watermark.answered().unwrap_or_default();
            let life = log.last().life.after(answered);
            if has_gap {
                let next = (life, number.max(log.last().durable));
                log = repair::repair(folder, log, next, &mut watermark_file, reserve_mib)?;
            }
            log.begin_generation(life);
        } else if last.is_none() {
            log.begin_generation(Generation::of_new_store(rand::random()));
            watermark_file.keep(log.last().life, 0).map_err(io)?;
        }
        let mut disk = Disk {
            folder: folder.into(),
            log,
            written: 0,
            is_durable: false,
            has_news: false,
            failure: RefCell::new(None),
            has_failed: Cell::new(false),
            is_older,
            watermark_file,
            room: Room::default(),
            is_compacting: false,
            #[cfg(feature = "museum")]
            saboteur: Default::default(),
            _lock: lock,
        };
        disk.room.reserve_for_deletes(reserve_mib);
        disk.room.look(folder);
        Ok(disk)
    }

    /// Marks the data folder as restored from a backup. At its next start, the node treats the
    /// store as rolled back.
    pub fn disown(self) -> Result<(), DiskError> {
        watermark::forget(&self.folder).map_err(|error| DiskError::Io(self.folder.clone(), error))
    }

    /// Sets how many MiB must stay free. With less, [`Store::is_full`] returns true.
    pub fn reserve(&mut self, mib: u64) {
        self.room.reserve(mib);
        self.room.look(&self.folder);
    }

    /// Runs one step of log compaction if the disk is full. Normally commits drive compaction, but
    /// a node with a full disk makes no commits.
    ///
    /// # Errors
    /// As [`Disk::commit`].
    pub(super) fn compact(&mut self) -> Result<(), DiskError> {
        let free_mib = self.room.is_full.then(|| room::free_mib(&self.folder)).flatten();
        let compacted = free_mib.map_or(Ok(false), |free_mib| self.log.compact(free_mib << 20));
        self.is_compacting = compacted.map_err(|error| self.failed(error))?;
        if self.is_compacting { self.raise_watermark() } else { Ok(()) }
    }

    /// Returns when the event loop must next commit and call [`Disk::compact`], even without any
    /// writes. This deadline exists only while the disk is full.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.is_compacting.then(Instant::now).or(self.room.next_look())
    }

    /// Whether `folder` holds a store.
    pub fn exists(folder: &Path) -> bool {
        folder.join(STORE).exists()
    }

    pub(super) fn log(&self) -> &Log<LogFiles> {
        &self.log
    }

    pub(super) fn free_mib(&self) -> Option<u64> {
        room::free_mib(&self.folder)
    }

    /// The number of the last commit.
    pub fn last_commit(&self) -> u64 {
        self.log.last().number
    }

    /// Returns the size of the writes that wait for the next commit.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.log.waiting_bytes()
    }

    /// Whether the next commit will sync the disk.
    pub(super) fn will_sync(&self) -> bool {
        self.is_durable
    }

    /// Whether some commit is not synced yet, so that a machine crash could undo it.
    pub fn is_buffered(&self) -> bool {
        self.log.is_buffered()
    }

    /// Returns and clears the first read error since the last commit.
    pub fn check(&self) -> Result<(), DiskError> {
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Writes all pending changes as one batch, and returns the number of changes. Syncs the disk
    /// if any change must be durable.
    ///
    /// # Errors
    /// [`DiskError`] if the write, or any read since the last commit, failed. The caller must not
    /// send anything then.
    pub fn commit(&mut self) -> Result<usize, DiskError> {
        self.check()?;
        self.room.look(&self.folder);
        #[cfg(feature = "museum")]
        if self.postpones_commit() {
            return Ok(0);
        }
        self.write_batch()
    }

    fn write_batch(&mut self) -> Result<usize, DiskError> {
        self.has_news = false;
        let (written, is_durable) =
            (std::mem::take(&mut self.written), std::mem::take(&mut self.is_durable));
        self.log.commit(is_durable).map_err(|error| self.failed(error))?;
        if is_durable {
            self.raise_watermark()?;
        }
        #[cfg(feature = "museum")]
        self.forget_one();
        Ok(written)
    }

    /// Writes the last commit's number to the watermark file `promised`. Call this after a sync,
    /// and before the node sends anything that depends on the synced commits.
    fn raise_watermark(&mut self) -> Result<(), DiskError> {
        let io = |error| DiskError::io(&self.folder, error);
        if self.watermark_file.is_deleted().map_err(io)? {
            return Err(DiskError::Deleted(self.folder.clone()));
        }
        let last = self.log.last();
        self.watermark_file.keep(last.life, last.number).map_err(io)
    }

    /// Waits until all commits are on disk.
    pub fn flush(&mut self) -> Result<(), DiskError> {
        if self.log.is_buffered() {
            self.log.flush().map_err(|error| self.failed(error))?;
            self.raise_watermark()?;
        }
        Ok(())
    }

    /// Writes or removes a record. The next commit persists it.
    fn write(&mut self, name: RecordKey, record: Option<&Record>, durability: Durability) {
        #[cfg(feature = "museum")]
        if self.ignores_write(&name) {
            return;
        }
        self.written += 1;
        self.is_durable |= durability == Durability::Durable;
        self.has_news |= !name.is_mark();
        match record {
            Some(record) => self.log.put(name, record),
            None => self.log.remove(&name),
        }
    }

    fn failed(&self, error: Error) -> DiskError {
        self.has_failed.set(true);
        failed(&self.folder, error)
    }

    /// Turns a failed read into `None`, and remembers the first error for [`Disk::check`]. The next
    /// commit fails with that error.
    fn or_remember<T>(
        &self,
        name: Option<&RecordKey>,
        read: Result<Option<T>, Failure>,
    ) -> Option<T> {
        read.unwrap_or_else(|failure| {
            let error = match failure {
                Failure::Io(error) => self.failed(error),
                Failure::Unread(Unread::OtherVersion) => {
                    DiskError::OtherVersion(self.folder.clone())
                }
                Failure::Unread(Unread::Damaged) => {
                    self.has_failed.set(true);
                    let record = match name {
                        Some(RecordKey::Object(key)) => format!("the object of key {key}"),
                        Some(name) => format!("the record {}", of_name(name)),
                        None => "a record".into(),
                    };
                    DiskError::Damaged { folder: self.folder.clone(), record }
                }
            };
            self.failure.borrow_mut().get_or_insert(error);
            None
        })
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if !self.has_failed.get() && !self.log.is_buffered() {
            // Ignore a failure: without the marker, the next start only takes longer.
            let _ = fs::write(self.folder.join(CLOSED), "");
        }
    }
}

fn failed(folder: &Path, error: Error) -> DiskError {
    let has_no_room = || room::free_mib(folder).is_some_and(|free| free < NEXT_TO_NOTHING_MIB);
    match is_of_full_disk(&error) || has_no_room() {
        true => DiskError::Full(folder.into(), error),
        false => DiskError::Failed(folder.into(), error),
    }
}

impl Store for Disk {
    fn get(&self, name: &RecordKey) -> Option<Record> {
        self.or_remember(Some(name), self.log.get(name))
    }

    fn next(&self, after: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let name = || self.log.names_after(after?).next();
        match self.log.next(after) {
            Ok(found) => found,
            failed => self.or_remember(name().as_ref(), failed),
        }
    }

    fn put(&mut self, name: RecordKey, record: Record, durability: Durability) {
        self.write(name, Some(&record), durability);
    }

    fn remove(&mut self, name: &RecordKey, durability: Durability) {
        self.write(name.clone(), None, durability);
    }

    fn is_full(&self) -> bool {
        self.room.refuses()
    }

    fn begins(&mut self, input: &Input) {
        self.room.handles(Some(input));
    }

    fn ends(&mut self, _: &Effects) {
        self.room.handles(None);
    }

    fn has_news(&self) -> bool {
        self.has_news
    }

    fn names_after(&self, name: &RecordKey, most: usize) -> Vec<RecordKey> {
        self.log.names_after(name).take(most).collect()
    }
}

impl std::fmt::Debug for Disk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Disk").field("folder", &self.folder).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::{ClientId, Key, NodeId};
    use dynamo_protocol::merkle::Path as TreePath;
    use dynamo_protocol::ring::RangeId;
    use dynamo_protocol::store::records;
    use std::os::unix::fs::MetadataExt as _;

    fn object(text: &str) -> RecordKey {
        RecordKey::Object(Key::from(text))
    }

    fn hint(home: u64, key: &str) -> RecordKey {
        RecordKey::Hint { home: NodeId(home), key: Key::from(key) }
    }

    fn tree(range: u32, nibbles: &[u8]) -> RecordKey {
        let path = TreePath::from_nibbles(nibbles).expect("nibbles");
        RecordKey::Tree { range: RangeId(range), path }
    }

    fn names(disk: &Disk) -> Vec<RecordKey> {
        records(disk).map(|(key, _)| key).collect()
    }

    #[test]
    fn records_are_sorted_whether_committed_or_not() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        let mut keys = vec![
            RecordKey::Counter(Key::from("")),
            hint(256, ""),
            tree(1, &[2]),
            hint(1, "a"),
            tree(1, &[1, 0]),
            tree(256, &[]),
            RecordKey::Refill,
            RecordKey::Founding,
            RecordKey::Tombstone(Key::from("b")),
            hint(255, "z"),
            tree(1, &[1]),
            tree(1, &[]),
            hint(1, ""),
            RecordKey::Tombstone(Key::from("")),
            tree(0, &[0xf]),
            RecordKey::Session(ClientId(256)),
            object("b"),
            RecordKey::Identity,
            object("ab"),
            RecordKey::Session(ClientId(7)),
            object("a\0"),
            RecordKey::Sessions,
            object("a"),
        ];
        for (i, key) in keys.iter().enumerate() {
            disk.put(key.clone(), Record::Session(i as u64), Durability::Durable);
            if i == 4 {
                assert_eq!(disk.commit().unwrap(), 5);
            }
        }
        keys.sort();
        assert_eq!(names(&disk), keys);
        disk.remove(&object("b"), Durability::Durable);
        disk.remove(&RecordKey::Sessions, Durability::Durable);
        keys.retain(|key| *key != object("b") && *key != RecordKey::Sessions);
        assert_eq!(names(&disk), keys);
        disk.commit().unwrap();
        assert_eq!(names(&disk), keys);
        drop(disk);
        assert_eq!(names(&Disk::open(folder.path()).unwrap()), keys);
    }

    #[test]
    fn uncommitted_writes_are_lost_in_a_crash() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.put(object("a"), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
        disk.put(object("a"), Record::Session(2), Durability::Durable);
        assert_eq!(disk.get(&object("a")), Some(Record::Session(2)));
        drop(disk);
        let disk = Disk::open(folder.path()).unwrap();
        assert_eq!(disk.get(&object("a")), Some(Record::Session(1)));
    }

    #[test]
    fn a_durable_write_makes_all_earlier_commits_durable() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        let mut write = |key: &str, durability| {
            disk.put(object(key), Record::Session(1), durability);
            disk.put(object("beside"), Record::Session(1), Durability::Buffered);
            disk.commit().unwrap();
            disk.is_buffered()
        };
        assert!(write("a", Durability::Buffered));
        assert!(!write("b", Durability::Durable));
        assert!(write("c", Durability::Buffered), "the next batch starts anew");
        disk.flush().unwrap();
        assert!(!disk.is_buffered());
        disk.remove(&object("a"), Durability::Durable);
        disk.commit().unwrap();
        assert!(!disk.is_buffered());
    }

    /// The last file of the log.
    fn last_log(folder: &Path) -> PathBuf {
        let files = fs::read_dir(folder.join(STORE)).unwrap();
        files.map(|file| file.unwrap().path()).max().unwrap()
    }

    #[test]
    fn a_damaged_record_fails_the_commit() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.put(object("damaged"), Record::Session(77), Durability::Durable);
        disk.put(object("b"), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
        drop(disk);
        // Reopen the disk, so that the record is not cached. Then damage the file while the log is
        // open.
        let disk = Disk::open(folder.path()).unwrap();
        let path = last_log(folder.path());
        let mut bytes = fs::read(&path).unwrap();
        let at = bytes.windows(7).position(|part| part == b"damaged").unwrap();
        bytes[at] ^= 1;
        fs::write(&path, bytes).unwrap();
        assert_eq!(disk.get(&object("b")), Some(Record::Session(1)));
        disk.check().unwrap();
        assert_eq!(disk.get(&object("damaged")), None);
        let error = disk.check().unwrap_err().to_string();
        assert!(error.contains("the object of key damaged"), "{error}");
        drop(disk);
        let disk = Disk::open(folder.path()).unwrap();
        assert!(disk.is_older, "the next start knows that something is missing");
    }

    #[test]
    fn a_damaged_store_is_replaced_by_what_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        for (key, value) in [("a", 75), ("damaged", 77), ("c", 76)] {
            disk.put(object(key), Record::Session(value), Durability::Durable);
            disk.commit().unwrap();
        }
        drop(disk);
        let path = last_log(folder.path());
        let mut bytes = fs::read(&path).unwrap();
        let at = bytes.windows(7).position(|part| part == b"damaged").unwrap();
        bytes[at] ^= 1;
        fs::write(&path, &bytes).unwrap();
        drop(Disk::open(folder.path()).unwrap());
        let mut disk = Disk::open(folder.path()).unwrap();
        assert!(disk.is_older, "the node has not dealt with it yet");
        assert_eq!(names(&disk), [object("a"), object("c")]);
        disk.put(object("b"), Record::Session(78), Durability::Durable);
        disk.commit().unwrap();
        drop(disk);
        let disk = Disk::open(folder.path()).unwrap();
        assert!(!disk.is_older);
        assert_eq!(disk.get(&object("b")), Some(Record::Session(78)));
        let kept = folder.path().join("store.damaged-1").join(path.file_name().unwrap());
        assert_eq!(fs::read(kept).unwrap(), bytes);
    }

    #[test]
    fn a_damaged_store_without_room_for_a_copy_is_repaired_in_place() {
        let folder = tempfile::tempdir().unwrap();
        let open = || Disk::open_with_reserve(folder.path(), u64::MAX).unwrap();
        let mut disk = open();
        for key in ["a", "damaged", "c"] {
            disk.put(object(key), Record::Session(1), Durability::Durable);
            disk.commit().unwrap();
        }
        drop(disk);
        let path = last_log(folder.path());
        let mut bytes = fs::read(&path).unwrap();
        let at = bytes.windows(7).position(|part| part == b"damaged").unwrap();
        bytes[at] ^= 1;
        fs::write(&path, &bytes).unwrap();
        for _crash_before_the_first_commit in 0..3 {
            let disk = open();
            assert!(disk.is_older, "the node has not dealt with it yet");
            assert_eq!(names(&disk), [object("a"), object("c")]);
        }
        let mut disk = open();
        disk.put(object("b"), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
        drop(disk);
        assert!(!open().is_older && !folder.path().join("store.damaged-1").exists());
    }

    #[test]
    fn other_users_cannot_enter_a_new_data_folder_or_an_old_store() {
        use std::os::unix::fs::PermissionsExt as _;
        let folder = tempfile::tempdir().unwrap();
        let (data, store) = (folder.path().join("a/data"), folder.path().join("a/data/store"));
        let mode = |path| fs::metadata(path).unwrap().mode() & 0o777;
        drop(Disk::open(&data).unwrap());
        assert_eq!([mode(&data), mode(&store)], [0o700; 2]);
        fs::set_permissions(&store, fs::Permissions::from_mode(0o755)).unwrap();
        drop(Disk::open(&data).unwrap());
        assert_eq!(mode(&store), 0o750);
    }

    /// Linux reports an `fsync` failure only once. Afterwards, reads return the lost pages from the
    /// cache as if they were on disk.
    #[test]
    fn what_a_failed_sync_has_lost_is_written_again_at_the_next_start() {
        let folder = tempfile::tempdir().unwrap();
        let inode = || fs::metadata(last_log(folder.path())).unwrap().ino();
        for fails in [false, true] {
            let mut disk = Disk::open(folder.path()).unwrap();
            disk.put(object("a"), Record::Session(1), Durability::Durable);
            disk.commit().unwrap();
            if fails {
                disk.failed(Error::other("the sync has failed"));
            }
            drop(disk);
            let old = inode();
            let disk = Disk::open(folder.path()).unwrap();
            assert_eq!(disk.get(&object("a")), Some(Record::Session(1)));
            assert_eq!(inode() != old, fails, "whether it is another file");
            assert!(!folder.path().join(CLOSED).exists(), "a kill must leave no marker");
        }
    }

    #[test]
    fn an_old_copy_of_the_store_is_older_than_what_was_answered() {
        let folder = tempfile::tempdir().unwrap();
        let write = |number| {
            let mut disk = Disk::open(folder.path()).unwrap();
            disk.put(object("a"), Record::Session(number), Durability::Durable);
            disk.commit().unwrap();
            disk.is_older
        };
        assert!(!write(1));
        let backup = fs::read(last_log(folder.path())).unwrap();
        assert!(!write(2));
        fs::write(last_log(folder.path()), backup).unwrap();
        assert!(write(3));
        assert!(!write(4), "a new generation has begun");
    }

    #[test]
    fn a_folder_of_another_format_is_refused_and_not_touched() {
        let folder = tempfile::tempdir().unwrap();
        drop(Disk::open(folder.path()).unwrap());
        let names = || fs::read_dir(folder.path()).unwrap().count();
        for number in [0, 4, 99] {
            format::write(folder.path(), number).unwrap();
            let before = (fs::read(last_log(folder.path())).unwrap(), names());
            assert!(matches!(Disk::open(folder.path()), Err(DiskError::OtherVersion(_))));
            assert_eq!((fs::read(last_log(folder.path())).unwrap(), names()), before, "{number}");
        }
    }

    #[test]
    fn a_commit_fails_after_the_folder_was_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.put(object("a"), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
        fs::remove_dir_all(folder.path()).unwrap();
        disk.put(object("a"), Record::Session(2), Durability::Durable);
        assert!(matches!(disk.commit(), Err(DiskError::Deleted(_))));
    }

    #[test]
    fn a_second_process_cannot_open_the_folder() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::open(folder.path()).unwrap();
        assert!(matches!(Disk::open(folder.path()), Err(DiskError::InUse(_))));
        drop(disk);
        Disk::open(folder.path()).unwrap();
    }
}
