//! Repairs a store whose log has a gap. With enough room the readable records are copied, and the
//! damaged store is kept for the operator. Otherwise the log is patched in place, which needs no
//! room.

use super::{DiskError, STORE, failed};
use crate::files::{LogFiles, sync_folder};
use crate::watermark::WatermarkFile;
use crate::{replace, room};
use dynamo_shell::log::{Generation, Log, Opened};
use std::io::Result;
use std::path::Path;

/// The extra disk space, in MiB, that a copy of the log needs besides the space for its records.
const SPARE_MIB: u64 = 2;

/// Repairs `log`, and returns a log without a gap. `next` holds the store's new generation, and the
/// number of a commit known to have been on disk.
pub(super) fn repair(
    folder: &Path,
    log: Log<LogFiles>,
    next: (Generation, u64),
    watermark_file: &mut WatermarkFile,
    reserve_mib: u64,
) -> std::result::Result<Log<LogFiles>, DiskError> {
    let needed_mib = (log.live_bytes() >> 20) + SPARE_MIB;
    // The copy must leave the reserve free: a node below its reserve could not fetch the data that
    // it has lost.
    let has_room =
        room::free_mib(folder).is_none_or(|free| free >= needed_mib.saturating_add(reserve_mib));
    let repaired = match has_room {
        true => copy(folder, next.0, &log),
        false => patch(folder, log, next, watermark_file),
    };
    repaired.map_err(|error| match failed(folder, error) {
        DiskError::Full(folder, _) => DiskError::NoRoomToRepair(folder, needed_mib),
        other => other,
    })
}

fn copy(folder: &Path, life: Generation, log: &Log<LogFiles>) -> Result<Log<LogFiles>> {
    replace::build::<std::io::Error>(folder, life, log.last().number, log.readable().map(Ok))?;
    replace::finish(folder)?;
    tracing::warn!(
        "the store in {} was damaged: the node goes on with what can be read, and keeps the old one beside it",
        folder.display()
    );
    Ok(open(folder, None)?.log)
}

fn patch(
    folder: &Path,
    log: Log<LogFiles>,
    (life, number): (Generation, u64),
    watermark_file: &mut WatermarkFile,
) -> Result<Log<LogFiles>> {
    // Write the new generation to the watermark file before patching. No batch in the log has that
    // generation yet. So until the node's first commit, each start sees the mismatch and treats the
    // store as rolled back.
    watermark_file.keep(life, number).and_then(|()| sync_folder(folder))?;
    log.patch()?;
    let opened = open(folder, Some((life, number)))?;
    if opened.has_gap {
        // Patching did not help, so copy. The copy's generation must differ from the watermark's,
        // so that the store counts as rolled back.
        return copy(folder, opened.log.last().life, &opened.log);
    }
    tracing::warn!(
        "the store in {} was damaged: the node goes on with what can be read, and has no room to keep the old one",
        folder.display()
    );
    Ok(opened.log)
}

fn open(folder: &Path, answered: Option<(Generation, u64)>) -> Result<Opened<LogFiles>> {
    Log::open(LogFiles::open(&folder.join(STORE))?, answered)
}
