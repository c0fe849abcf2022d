//! A list of byte strings, the *segments*, which is written once and read in any order. A small
//! list stays in memory, and a large one goes to a file. Each segment has a checksum, so that a
//! damaged file cannot cause a wrong verdict.

use super::SpillError;
use super::folder::{Folder, io};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::ErrorKind::{NotFound, UnexpectedEof};
use std::io::{Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;
use xxhash_rust::xxh3::xxh3_64;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct SegmentList {
    /// The name of the file in the worker's folder that holds the segments, if there is one.
    pub(super) file: Option<String>,
    /// The segments themselves, if there is no file.
    bytes: Vec<u8>,
    /// For each segment, the offset at which it ends and its checksum.
    segments: Vec<(u64, u64)>,
}

impl SegmentList {
    /// Validates a list that was read from a checkpoint. The segments' end offsets must be in
    /// order, and must not exceed the length of the file, or of `bytes` if there is no file.
    /// The segments in `bytes` must also be readable now. Those in a file are read only when the
    /// search needs them.
    pub(super) fn is_possible(&self, folder: &Folder) -> bool {
        let length = match &self.file {
            Some(name) => std::fs::metadata(folder.path(name)).map_or(0, |file| file.len()),
            None => self.bytes.len() as u64,
        };
        let is_in_order = self.segments.iter().map(|(end, _)| *end).chain([length]).is_sorted();
        let is_readable = |index| self.read(folder, index, &mut Vec::new()).is_ok();
        is_in_order && (self.file.is_some() || (0..self.segments.len()).all(is_readable))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.segments.last().map_or(0, |(end, _)| *end)
    }

    /// Returns the segment with this index. If the segment is in a file, it is read into `buffer`.
    /// If there is no such segment, the result is empty. Fails if the segment does not match its
    /// checksum.
    pub(super) fn read<'a>(
        &'a self,
        folder: &Folder,
        index: usize,
        buffer: &'a mut Vec<u8>,
    ) -> Result<&'a [u8], SpillError> {
        let Some(&(end, sum)) = self.segments.get(index) else { return Ok(&[]) };
        let start = index.checked_sub(1).map_or(0, |before| self.segments[before].0);
        let path = || folder.path(self.file.as_deref().unwrap_or_default());
        let segment = match self.file {
            None => &self.bytes[start as usize..end as usize],
            Some(_) if start == end => return Ok(&[]),
            Some(_) => read_range(&path(), start..end, buffer)?,
        };
        if xxh3_64(segment) == sum { Ok(segment) } else { Err(SpillError::Damaged(path())) }
    }
}

/// Reads the bytes in `range` of a file into `buffer`. A file that is missing or too short counts as
/// damaged.
fn read_range<'a>(
    path: &Path,
    range: Range<u64>,
    buffer: &'a mut Vec<u8>,
) -> Result<&'a [u8], SpillError> {
    let len = (range.end - range.start) as usize;
    buffer.resize(len.max(buffer.len()), 0);
    let bytes = &mut buffer[..len];
    let read = File::open(path).and_then(|mut file| {
        file.seek(SeekFrom::Start(range.start))?;
        file.read_exact(bytes)
    });
    match read {
        Ok(()) => Ok(bytes),
        Err(error) if matches!(error.kind(), NotFound | UnexpectedEof) => {
            Err(SpillError::Damaged(path.into()))
        }
        Err(error) => Err(io("read", path)(error)),
    }
}

/// Writes a segment list.
pub(super) struct Writer {
    name: String,
    list: SegmentList,
    file: Option<File>,
}

impl Writer {
    pub(super) fn new(name: String) -> Writer {
        Writer { name, list: SegmentList::default(), file: None }
    }

    pub(super) fn push(&mut self, folder: &Folder, segment: &[u8]) -> Result<(), SpillError> {
        let list = &mut self.list;
        list.segments.push((list.bytes() + segment.len() as u64, xxh3_64(segment)));
        if list.bytes() <= folder.sizes.in_memory_bytes {
            list.bytes.extend_from_slice(segment);
            return Ok(());
        }
        let path = folder.path(&self.name);
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(File::create(&path).map_err(io("write", &path))?),
        };
        let before = std::mem::take(&mut list.bytes);
        file.write_all(&before).and_then(|()| file.write_all(segment)).map_err(io("write", &path))
    }

    /// Finishes the list and syncs it to disk, so that a checkpoint can refer to it.
    pub(super) fn durable(self, folder: &Folder) -> Result<SegmentList, SpillError> {
        if let Some(file) = &self.file {
            file.sync_all().map_err(io("write", &folder.path(&self.name)))?;
        }
        Ok(self.scratch())
    }

    pub(super) fn scratch(self) -> SegmentList {
        SegmentList { file: self.file.map(|_| self.name), ..self.list }
    }
}

pub(super) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("memory takes every value")
}
