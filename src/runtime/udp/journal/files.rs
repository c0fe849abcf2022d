//! Writes a node's journal as files of limited size, called segments, in one folder. The oldest
//! segments are deleted to make room.
//!
//! Read-only event-loop iterations are buffered and written together. These are the iterations that
//! accept no put and change nothing on disk. Writing each one separately would take a quarter of
//! the CPU time of a node that serves gets. `kill -9` can lose only these buffered iterations.

use crate::journal::format::{Checkpoint, FRAME_BYTES, Header, MAGIC};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

/// The file extension of a segment.
pub const ENDING: &str = "journal";

/// The number of segments (files) in a full journal. The oldest segment is deleted to make room.
const SEGMENTS: u64 = 4;

/// The maximum number of buffered bytes. Above it, the buffer is written to the file.
const MAX_WAITING_BYTES: usize = 64 << 10;

/// How long journal data may stay buffered, in microseconds. There is no timer: the buffer is
/// written when the next event-loop iteration is recorded after this time.
const MAX_WAITING_US: u64 = 100_000;

/// The journal files of one node. Several nodes can share a folder.
pub struct Files {
    folder: PathBuf,
    header: Header,
    /// The limit on the total size of the journal's files, in bytes.
    limit: u64,
    /// The journal file that is being written.
    file: Option<File>,
    /// Frames that are not written yet.
    waiting: Vec<u8>,
    /// When frames were last written, in microseconds since 1970.
    written_us: u64,
    written: u64,
}

impl Files {
    /// Creates a journal in `folder`. Its size is at most `limit` bytes, plus the data of one
    /// event-loop iteration. If the folder already has files of this node, the new files continue
    /// their numbering.
    pub fn new(folder: &Path, header: Header, limit: u64) -> Files {
        Files {
            folder: folder.into(),
            header,
            limit,
            file: None,
            waiting: Vec::new(),
            written_us: 0,
            written: 0,
        }
    }

    /// Starts a new segment (file), and deletes the oldest segments if the journal is too large.
    /// `inputs` is the number of inputs that the node handled before the new segment.
    pub(crate) fn begin(&mut self, checkpoint: &Checkpoint, inputs: u64) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let old = self.old()?;
        self.header.segment = old.last().map_or(0, |(number, ..)| number + 1);
        self.header.inputs = inputs;
        let mut bytes = MAGIC.to_vec();
        let checkpoint = postcard::to_allocvec(checkpoint).map_err(io::Error::other)?;
        for content in [serde_json::to_vec(&self.header)?, checkpoint] {
            let start = bytes.len();
            bytes.extend([0; FRAME_BYTES]);
            bytes.extend(content);
            fill_frame_head(&mut bytes[start..])?;
        }
        let mut left = self.limit - self.limit / SEGMENTS;
        for (_, path, size) in old.iter().rev() {
            match left.checked_sub(*size) {
                Some(rest) => left = rest,
                None => {
                    left = 0;
                    fs::remove_file(path)?;
                }
            }
        }
        self.flush()?;
        let mut file = dynamo_text_files::private::open(
            &self.path(self.header.segment),
            File::options().write(true).create_new(true),
        )?;
        // The file lock tells `dynamo audit` that a running node still appends to this file. A
        // failure to lock is ignored, because it only makes the audit's report less informative.
        let _ = file.try_lock();
        file.write_all(&bytes)?;
        (self.file, self.written) = (Some(file), bytes.len() as u64);
        Ok(())
    }

    /// Appends the frame of an event-loop iteration that ended at `time_us`. The caller leaves the
    /// first [`FRAME_BYTES`] free for the length and checksum. If `is_urgent`, the frame is written
    /// to the file at once; otherwise it may be buffered.
    pub(crate) fn write(
        &mut self,
        frame: &mut [u8],
        time_us: u64,
        is_urgent: bool,
    ) -> io::Result<()> {
        fill_frame_head(frame)?;
        self.written += frame.len() as u64;
        self.waiting.extend_from_slice(frame);
        let has_room = self.waiting.len() < MAX_WAITING_BYTES;
        if !is_urgent && has_room && time_us < self.written_us + MAX_WAITING_US {
            return Ok(());
        }
        self.written_us = time_us;
        self.flush()
    }

    /// Whether the current journal file is full, so that the next iteration needs a new file.
    pub(crate) fn is_full(&self) -> bool {
        self.written > self.limit / SEGMENTS
    }

    fn flush(&mut self) -> io::Result<()> {
        let waiting = std::mem::take(&mut self.waiting);
        let Some(file) = &mut self.file else { return Ok(()) };
        if is_deleted(file)? {
            return Err(io::Error::new(io::ErrorKind::NotFound, "its file was deleted"));
        }
        file.write_all(&waiting)
    }

    fn path(&self, segment: u64) -> PathBuf {
        self.folder.join(format!("{}-{segment:06}.{ENDING}", self.header.node))
    }

    /// This node's segments, oldest first, each with its number and size.
    fn old(&self) -> io::Result<Vec<(u64, PathBuf, u64)>> {
        let mine = format!("{}-", self.header.node);
        let mut old = Vec::new();
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            let name = entry.file_name();
            let number = name.to_str().and_then(|name| {
                name.strip_prefix(&mine)?.strip_suffix(ENDING)?.strip_suffix('.')?.parse().ok()
            });
            if let Some(number) = number {
                old.push((number, entry.path(), entry.metadata()?.len()));
            }
        }
        old.sort();
        Ok(old)
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        // The node is exiting. If the flush fails, the journal only ends a little earlier.
        let _ = self.flush();
    }
}

/// Whether the file was deleted.
#[cfg(unix)]
fn is_deleted(file: &File) -> io::Result<bool> {
    use std::os::unix::fs::MetadataExt as _;
    Ok(file.metadata()?.nlink() == 0)
}

#[cfg(not(unix))]
fn is_deleted(_: &File) -> io::Result<bool> {
    Ok(false)
}

/// Fills in the length and the hash of a frame.
fn fill_frame_head(frame: &mut [u8]) -> io::Result<()> {
    let (head, content) = frame.split_at_mut(FRAME_BYTES);
    let length = u32::try_from(content.len()).map_err(io::Error::other)?;
    head[..4].copy_from_slice(&length.to_le_bytes());
    head[4..].copy_from_slice(&xxh3_64(content).to_le_bytes());
    Ok(())
}
