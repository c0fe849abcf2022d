//! Repairs a store whose log has a gap, that is, a damaged part with lost commits. If the disk has
//! enough room, the readable records are copied, and the damaged store is kept for the operator.
//! Otherwise the log is patched in place, and only the damaged bytes are kept.

use super::{DiskError, STORE, describe, failed};
use crate::files::{LogFiles, sync_folder};
use crate::watermark::WatermarkFile;
use crate::{replace, room};
use dynamo_protocol::versions::Versioning;
use dynamo_server::storage::{Generation, Log, Opened};
use std::fs::File;
use std::io::Result;
use std::path::Path;

/// The extra disk space, in MiB, that a copy of the log needs besides the space for its records.
const SPARE_MIB: u64 = 2;

/// The name of the file in which an in-place repair saves the damaged bytes before it overwrites
/// them. They are kept because they may be the only copy of a value.
const DAMAGED_BYTES: &str = "damaged-bytes";

/// The maximum number of damaged records that a starting node lists in its warnings.
const MAX_NAMED: usize = 100;

/// Prints a warning for each damaged record in `log`, up to `MAX_NAMED`. Returns the number of
/// damaged records, but at least 1, because the caller has found that the log has a gap.
pub(super) fn report(folder: &Path, log: &Log<LogFiles>) -> usize {
    let names = log.damaged_records();
    for name in names.iter().take(MAX_NAMED) {
        tracing::warn!("{} in {} is damaged", describe(name.as_ref()), folder.display());
    }
    names.len().max(1)
}

/// Repairs `log`, which has lost commits, and returns the repaired log. `next` contains the new
/// generation for the log, and the number of a commit that is known to have been on disk.
pub(super) fn repair(
    folder: &Path,
    log: Log<LogFiles>,
    next: (Generation, u64),
    watermark_file: &mut WatermarkFile,
    reserve_mib: u64,
    versioning: Option<Versioning>,
) -> std::result::Result<Log<LogFiles>, DiskError> {
    let needed_mib = (log.live_bytes() >> 20) + SPARE_MIB;
    // Copy the log only if the disk reserve stays free afterwards. With less free space, the node
    // would refuse writes, and could not fetch the data that it has lost.
    let has_room =
        room::free_mib(folder).is_none_or(|free| free >= needed_mib.saturating_add(reserve_mib));
    let repaired = if has_room {
        copy(folder, next.0, &log, versioning)
    } else {
        patch(folder, log, next, watermark_file, versioning)
    };
    repaired.map_err(|error| match failed(folder, error) {
        DiskError::Full(folder, _) => DiskError::NoRoomToRepair(folder, needed_mib),
        other => other,
    })
}

fn copy(
    folder: &Path,
    life: Generation,
    log: &Log<LogFiles>,
    versioning: Option<Versioning>,
) -> Result<Log<LogFiles>> {
    replace::build(folder, life, log.last().number, log.salvage())?;
    replace::finish(folder)?;
    tracing::warn!(
        "the store in {} was damaged: the node goes on with what can be read, and keeps the old one beside it",
        folder.display()
    );
    Ok(open(folder, None, versioning)?.log)
}

fn patch(
    folder: &Path,
    log: Log<LogFiles>,
    (life, number): (Generation, u64),
    watermark_file: &mut WatermarkFile,
    versioning: Option<Versioning>,
) -> Result<Log<LogFiles>> {
    let path = folder.join(DAMAGED_BYTES);
    let mut saved =
        dynamo_text_files::private::open(&path, File::options().append(true).create(true))?;
    let length = saved.metadata()?.len();
    // If saving fails, truncate the file to its old length. The incomplete copy would otherwise
    // keep the disk full.
    log.save_damaged(&mut saved).inspect_err(|_| _ = saved.set_len(length))?;
    saved.sync_all()?;
    // Write the log's new generation to the watermark file before patching. No batch in the log has
    // that generation until the node's first commit. If the node restarts before then, it sees the
    // mismatch and treats the store as rolled back.
    watermark_file.keep(life, number).and_then(|()| sync_folder(folder))?;
    log.patch()?;
    let opened = open(folder, Some((life, number)), versioning)?;
    if opened.has_gap {
        // Patching did not repair the log, so copy it. The copy's generation must differ from the
        // one in the watermark file, so that the node treats the store as rolled back.
        return copy(folder, opened.log.last().life, &opened.log, versioning);
    }
    tracing::warn!(
        "the store in {} was damaged: the node goes on with what can be read, and has room to keep only the file `{DAMAGED_BYTES}`",
        folder.display()
    );
    Ok(opened.log)
}

fn open(
    folder: &Path,
    answered: Option<(Generation, u64)>,
    versioning: Option<Versioning>,
) -> Result<Opened<LogFiles>> {
    Log::open_as(LogFiles::open(&folder.join(STORE))?, answered, versioning)
}
