//! Reads one file (*segment*) of a node's journal.

use crate::journal::format::{
    CORE, Checkpoint, FRAME_BYTES, Header, MAGIC, MAGIC_OF_FORMAT_1, TURN_BYTES,
};
use std::io::{self, Read};
use xxhash_rust::xxh3::xxh3_64;

/// Why a part of a journal is not checked.
#[derive(Debug, thiserror::Error)]
pub enum SkipReason {
    /// The file is not a journal, or has another format.
    #[error(
        "is no journal of a node, or of another format; name a file that `dynamo node --journal` wrote"
    )]
    NotAJournal,
    /// The file ends in the middle of a journal entry (frame). The field is that entry's byte
    /// offset.
    #[error("is cut off at byte {0}: the last turn of the node is missing")]
    CutOff(u64),
    /// A journal entry (frame) has a wrong checksum. The field is that entry's byte offset.
    #[error("is damaged at byte {0}: the checksum is wrong")]
    Damaged(u64),
    /// The operating system cannot read the file.
    #[error("cannot be read: {0}")]
    Io(#[from] io::Error),
    /// Some of the node's inputs before this journal file are in none of the given files. The field
    /// is the number of missing inputs.
    #[error("begins after {0} inputs of the same run that no given file has")]
    Missing(u64),
    /// The node restarted with a store whose last commit is not the last commit in the journal. The
    /// replay therefore does not compare the store's content before and after the restart.
    #[error(
        "begins with another commit than the last one before it: the node ended between a commit and its journal, or \
         ran without one, so what its store held is not compared"
    )]
    OtherCommit,
    /// The segment was written by a different version of the protocol core, which behaves
    /// differently from this build. The field is the hash of that version's source code.
    #[error(
        "was written by another version of the core ({0}, this is {CORE}), which does something else, so it cannot be \
         judged; use the `dynamo` that ran the node"
    )]
    OtherCore(String),
}

impl SkipReason {
    /// Whether this reason means that some inputs were not replayed. The only exception is
    /// `OtherCommit`, which skips just the comparison of the store before and after a restart.
    pub fn is_loss(&self) -> bool {
        !matches!(self, SkipReason::OtherCommit)
    }
}

/// One file of a journal, open for reading.
pub struct Segment<R> {
    /// The node that wrote the segment, and its configuration.
    pub header: Header,
    /// The node's state at the start of the segment.
    pub checkpoint: Checkpoint,
    /// Whether the file has the format that this version writes. Only then can it be re-executed.
    pub is_of_this_format: bool,
    from: R,
    at: u64,
}

/// One event-loop iteration: the inputs that a node has handled between two commits.
#[derive(Debug, Default)]
pub struct Turn {
    /// When the iteration ended, in microseconds since 1970.
    pub time_us: u64,
    /// The number of the store's last commit at the end of the iteration.
    pub commit: u64,
    /// The hash of the node's memory after the iteration; 0 if it was not computed.
    pub memory: u64,
    /// The encoded iteration: its header, followed by the inputs.
    pub(crate) bytes: Vec<u8>,
}

impl<R: Read> Segment<R> {
    /// Opens a journal file: reads its header, and the node's state at its start.
    pub fn open(mut from: R) -> Result<Segment<R>, SkipReason> {
        let mut magic = Vec::new();
        from.by_ref().take(MAGIC.len() as u64).read_to_end(&mut magic)?;
        let is_of_this_format = magic == MAGIC;
        if !is_of_this_format && magic != MAGIC_OF_FORMAT_1 {
            return Err(SkipReason::NotAJournal);
        }
        let mut at = MAGIC.len() as u64;
        let header = frame(&mut from, &mut at)?.ok_or(SkipReason::CutOff(at))?;
        let header = serde_json::from_slice(&header).map_err(|_| SkipReason::NotAJournal)?;
        let checkpoint = frame(&mut from, &mut at)?.ok_or(SkipReason::CutOff(at))?;
        let checkpoint = postcard::from_bytes(&checkpoint).map_err(|_| SkipReason::NotAJournal)?;
        Ok(Segment { header, checkpoint, is_of_this_format, from, at })
    }

    /// Reads the next iteration; `None` at the end.
    ///
    /// # Errors
    /// [`SkipReason`] says where the segment is damaged. Nothing after that can be read.
    pub fn turn(&mut self) -> Result<Option<Turn>, SkipReason> {
        let start = self.at;
        let Some(bytes) = frame(&mut self.from, &mut self.at)? else { return Ok(None) };
        let (head, _) = bytes.as_chunks::<8>();
        let [time_us, commit, memory, ..] = *head else { return Err(SkipReason::Damaged(start)) };
        let [time_us, commit, memory] = [time_us, commit, memory].map(u64::from_le_bytes);
        Ok(Some(Turn { time_us, commit, memory, bytes }))
    }
}

/// The content of the next frame; `None` at the end. `at` is the position in the file.
fn frame(from: &mut impl Read, at: &mut u64) -> Result<Option<Vec<u8>>, SkipReason> {
    // The length in a damaged file can be huge, so never allocate more than the file really holds.
    let mut read = |bytes: u64| {
        let mut content = Vec::new();
        from.by_ref().take(bytes).read_to_end(&mut content).map(|_| content)
    };
    let head = read(FRAME_BYTES as u64)?;
    if head.is_empty() {
        return Ok(None);
    }
    let Some((length, hash)) = head.split_first_chunk::<4>().filter(|_| head.len() == FRAME_BYTES)
    else {
        return Err(SkipReason::CutOff(*at));
    };
    let length = u32::from_le_bytes(*length);
    let content = read(length.into())?;
    if content.len() < length as usize {
        return Err(SkipReason::CutOff(*at));
    }
    if hash != xxh3_64(&content).to_le_bytes() {
        return Err(SkipReason::Damaged(*at));
    }
    *at += FRAME_BYTES as u64 + u64::from(length);
    Ok(Some(content))
}

const _: () = assert!(TURN_BYTES == 3 * size_of::<u64>());
