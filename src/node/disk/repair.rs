//! Repairs a store whose log has lost commits. If the disk has enough room, the readable records
//! are copied, and the damaged store is kept for the operator. Otherwise the log is patched in
//! place.

use super::{DiskError, STORE, failed};
use crate::files::{LogFiles, sync_folder};
use crate::watermark::WatermarkFile;
use crate::{replace, room};
use dynamo_shell::log::{Generation, Log, Opened};
use std::io::Result;
use std::path::Path;

/// The extra disk space, in MiB, that a copy of the log needs besides the space for its records.
const SPARE_MIB: u64 = 2;

/// Repairs `log`, which has lost commits, and returns the repaired log. `next` contains the new
/// generation for the log, and the number of a commit that is known to have been on disk.
pub(super) fn repair(
    folder: &Path,
    log: Log<LogFiles>,
    next: (Generation, u64),
    watermark_file: &mut WatermarkFile,
    reserve_mib: u64,
) -> std::result::Result<Log<LogFiles>, DiskError> {
    let needed_mib = (log.live_bytes() >> 20) + SPARE_MIB;
    // Copy the log only if the disk reserve stays free afterwards. With less free space, the node
    // would refuse writes, and could not fetch the data that it has lost.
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
    // Write the log's new generation to the watermark file before patching. No batch in the log has
    // that generation until the node's first commit. If the node restarts before then, it sees the
    // mismatch and treats the store as rolled back.
    watermark_file.keep(life, number).and_then(|()| sync_folder(folder))?;
    log.patch()?;
    let opened = open(folder, Some((life, number)))?;
    if opened.has_gap {
        // Patching did not repair the log, so copy it. The copy's generation must differ from the
        // one in the watermark file, so that the node treats the store as rolled back.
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
