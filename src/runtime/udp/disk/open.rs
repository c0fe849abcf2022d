//! Opens and closes a data folder: the lock, the format, and recovery after a crash or a rollback.

use super::{Disk, DiskError, STORE, failed, repair};
use crate::files::{LogFiles, create_private};
use crate::lock::Lock;
use crate::migrate::migrate;
use crate::room::Room;
use crate::watermark::{Watermark, WatermarkFile};
use crate::{format, replace};
use dynamo_protocol::versions::Versioning;
use dynamo_server::storage::{Generation, Opened};
use std::cell::{Cell, RefCell};
use std::fs;
use std::io::Error;
use std::path::Path;

const LOCK: &str = "lock";

/// The name of a marker file that a clean shutdown writes once all commits are synced. The marker
/// records success and not failure, because a failing disk may be unable to write any marker.
pub(super) const CLOSED: &str = "closed";

impl Disk {
    /// Opens the data folder, or creates it. If the store is damaged, its readable records are
    /// kept.
    pub fn open(folder: &Path) -> Result<Disk, DiskError> {
        Disk::open_for_node(folder, 0, None)
    }

    /// Like `open`, but keeps `reserve_mib` of disk space that only deletes may use. A repair does
    /// not use that reserve to copy the store. If `versioning` is given, an object that is
    /// malformed or uses another versioning scheme counts as damaged.
    pub(crate) fn open_for_node(
        folder: &Path,
        reserve_mib: u64,
        versioning: Option<Versioning>,
    ) -> Result<Disk, DiskError> {
        let io = |error| DiskError::io(folder, error);
        create_private(folder).map_err(io)?;
        let lock = Lock::take(&folder.join(LOCK)).map_err(io)?;
        let lock = lock.ok_or_else(|| DiskError::InUse(folder.into()))?;
        let (Opened { mut log, last, has_gap, .. }, watermark) = read_store(folder, versioning)?;
        let damaged_records = if has_gap { repair::report(folder, &log) } else { 0 };
        let is_older = has_gap || watermark.exceeds(last);
        let mut watermark_file = WatermarkFile::open(folder).map_err(io)?;
        if is_older {
            let (answered, number) = watermark.answered().unwrap_or_default();
            let life = log.last().life.after(answered);
            if has_gap {
                let next = (life, number.max(log.last().durable));
                log = repair::repair(
                    folder,
                    log,
                    next,
                    &mut watermark_file,
                    reserve_mib,
                    versioning,
                )?;
            }
            log.begin_generation(life);
        } else if last.is_none() {
            log.begin_generation(Generation::of_new_store(rand::random()));
            watermark_file.keep(log.last().life, 0).map_err(io)?;
        }
        let mut disk = Disk {
            folder: folder.into(),
            log,
            cache: super::cache::Cache::new(),
            written: 0,
            is_durable: false,
            has_news: false,
            failure: RefCell::new(None),
            has_failed: Cell::new(false),
            is_older,
            damaged_records,
            watermark_file,
            room: Room::default(),
            is_compacting: false,
            #[cfg(feature = "museum")]
            saboteur: Default::default(),
            _lock: lock,
        };
        disk.room.reserve_for_deletes(reserve_mib);
        disk.room.look(folder, &disk.log);
        Ok(disk)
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

/// Opens the log of a data folder that the caller has locked, and reads the commit watermark (the
/// last acknowledged commit). First converts the store if it has the format of an earlier version.
fn read_store(
    folder: &Path,
    versioning: Option<Versioning>,
) -> Result<(Opened<LogFiles>, Watermark), DiskError> {
    let io = |error| DiskError::io(folder, error);
    let store = folder.join(STORE);
    let is_of_earlier_version = format::check(folder)?;
    replace::finish(folder).map_err(io)?;
    if is_of_earlier_version {
        migrate(folder)?;
    }
    let mut files = LogFiles::open(&store).map_err(io)?;
    let is_on_disk =
        fs::remove_file(folder.join(CLOSED)).is_ok() || files.renew_last().map_err(io)?;
    let watermark = Watermark::read(folder).map_err(io)?;
    let opened = dynamo_server::storage::Log::open_as(files, watermark.answered(), versioning)
        .map_err(|error| failed(folder, error))?;
    if !is_on_disk && !opened.has_gap {
        return Err(DiskError::Failed(
            folder.into(),
            Error::other("two reads of its last file differ"),
        ));
    }
    // If the store comes from an earlier version, records that cannot be decoded may have an
    // unknown format, so refuse the folder. Once the file `format` has this version's number, such
    // records count as damaged instead.
    if is_of_earlier_version {
        if opened.is_foreign {
            return Err(DiskError::OtherVersion(folder.into()));
        }
        format::write(folder, format::FORMAT).map_err(io)?;
    }
    Ok((opened, watermark))
}
