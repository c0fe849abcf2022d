//! The format of a log. A file is a sequence of batches:
//!
//! ```text
//! 0       4        8          12     20       28        36       44
//! | magic | length | checksum | generation | number | durable | oldest | entries ...
//! ```
//!
//! Numbers are little-endian. `length` is the total length of the entries. The checksum is the
//! CRC-32 of the rest of the batch. An entry has four parts: the name's length (2 bytes), the
//! content's length (4 bytes), the name and the content (`records.rs`). A content length of
//! `u32::MAX` removes the record. Zeros may follow the last batch of a file. [`PADDING`] may
//! follow the last entry of a batch.

pub(super) const HEAD_BYTES: usize = 44;
/// The offset of the checksum in a header.
pub(super) const CHECKSUM_AT: usize = 8;
/// The checksum covers a batch from this offset on.
pub(super) const CHECKED_FROM: usize = 12;
const MAGIC: [u8; 4] = *b"dlog";
pub(super) const ENTRY_BYTES: usize = 6;
/// A special content length, which means that the entry removes its record.
pub(super) const REMOVED: u32 = u32::MAX;
/// The bytes that begin the padding at the end of a batch. They look like the header of an entry
/// that is too long for any batch, so [`entries`] stops there.
const PADDING: [u8; ENTRY_BYTES] = [0, 0, 0, 0, 0, 0xff];

/// The bytes of a batch's header.
pub(super) type Head = [u8; HEAD_BYTES];

/// Identifies a generation of the log. A new generation begins when a store continues after losing
/// commits. The high bits are the store's random id, and the low 16 bits count its generations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Generation(pub u64);

impl Generation {
    const COUNT_BITS: u32 = 16;

    pub fn of_new_store(random: u64) -> Generation {
        Generation(random >> Generation::COUNT_BITS << Generation::COUNT_BITS)
    }

    /// Returns the generation that follows the later of `self` and `other`.
    #[must_use]
    pub fn after(self, other: Generation) -> Generation {
        Generation(self.max(other).0.wrapping_add(1))
    }

    /// The random number that all generations of one store share.
    pub fn store(self) -> u64 {
        self.0 >> Generation::COUNT_BITS
    }
}

/// The position of a batch in the history of a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Commit {
    /// The generation that the batch belongs to. A store begins a new generation when it continues
    /// after losing commits, for example from a restored backup.
    pub life: Generation,
    /// The batch's sequence number, one higher than that of the previous batch.
    pub number: u64,
    /// The number of the latest commit that was already synced when this batch was written.
    pub durable: u64,
}

pub(super) struct Batch<'a> {
    pub(super) commit: Commit,
    /// The number of the oldest file that the log still needed when this batch was written.
    pub(super) oldest: u64,
    pub(super) entries: &'a [u8],
}

impl<'a> Batch<'a> {
    /// The batch at the beginning of `bytes`; `None` if it is damaged or incomplete.
    pub(super) fn parse(bytes: &'a [u8]) -> Option<Batch<'a>> {
        let (head, rest) = bytes.split_first_chunk::<HEAD_BYTES>()?;
        let length = u32_at(head, 4) as usize;
        if head[..4] != MAGIC || rest.len() < length {
            return None;
        }
        if checksum_of(head) != crc32fast::hash(&bytes[CHECKED_FROM..HEAD_BYTES + length]) {
            return None;
        }
        Some(Batch { commit: commit_of(head), oldest: u64_at(head, 36), entries: &rest[..length] })
    }

    pub(super) fn length(&self) -> usize {
        HEAD_BYTES + self.entries.len()
    }
}

/// Returns the total length of the batch whose header is `head`. `None` if `head` is not a header.
pub(super) fn length_of(head: &[u8]) -> Option<usize> {
    (head.len() == HEAD_BYTES && head[..4] == MAGIC).then(|| HEAD_BYTES + u32_at(head, 4) as usize)
}

/// Whether `head` looks like the header of a batch of the same store as `life`.
pub(super) fn is_of_store(head: &[u8], life: Generation) -> bool {
    head[..4] == MAGIC && commit_of(head).life.store() == life.store()
}

/// Returns the checksum that is stored in the batch header `head`.
pub(super) fn checksum_of(head: &[u8]) -> u32 {
    u32_at(head, CHECKSUM_AT)
}

/// Returns the commit that is stored in the batch header `head`. Does not verify the checksum.
pub(super) fn commit_of(head: &[u8]) -> Commit {
    let [life, number, durable] = [12, 20, 28].map(|at| u64_at(head, at));
    Commit { life: Generation(life), number, durable }
}

/// Fills in the batch's header, including the checksum. The first `HEAD_BYTES` of `batch` must be
/// reserved for the header.
pub(super) fn finish(batch: &mut [u8], commit: Commit, oldest: u64) {
    let length = (batch.len() - HEAD_BYTES) as u32;
    batch[..4].copy_from_slice(&MAGIC);
    batch[4..8].copy_from_slice(&length.to_le_bytes());
    let numbers = [commit.life.0, commit.number, commit.durable, oldest].map(u64::to_le_bytes);
    batch[12..HEAD_BYTES].copy_from_slice(numbers.as_flattened());
    let checksum = crc32fast::hash(&batch[CHECKED_FROM..]);
    batch[CHECKSUM_AT..CHECKED_FROM].copy_from_slice(&checksum.to_le_bytes());
}

/// Builds a batch of `entries`, padded to `length` bytes. `length` must be at least [`HEAD_BYTES`]
/// plus the length of `entries`.
pub(super) fn padded(entries: &[u8], length: usize, commit: Commit, oldest: u64) -> Vec<u8> {
    let mut batch = [&[0; HEAD_BYTES], entries, &PADDING].concat();
    batch.resize(length, 0);
    finish(&mut batch, commit, oldest);
    batch
}

/// Whether `rest`, which follows the last entry of a batch, is empty or padding.
pub(super) fn is_padding(rest: &[u8]) -> bool {
    rest.starts_with(&PADDING) || PADDING.starts_with(rest)
}

/// An entry of a batch: `(offset, name, content)`. The content is `None` if the entry removes the
/// record.
pub(super) type Entry<'a> = (usize, &'a [u8], Option<&'a [u8]>);

/// Iterates over the entries in `all`, the body of a batch. Stops at the first entry that would
/// extend beyond the end.
pub(super) fn entries(all: &[u8]) -> impl Iterator<Item = Entry<'_>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let (head, rest) = all.get(at..)?.split_first_chunk::<ENTRY_BYTES>()?;
        let (name, content) = lengths_of_entry(head);
        let length = content.unwrap_or(0);
        let (name, rest) = rest.split_at_checked(name)?;
        let entry = (at, name, content.is_some().then_some(rest.get(..length)?));
        at += ENTRY_BYTES + name.len() + length;
        Some(entry)
    })
}

/// Returns the lengths of the name and the content of the entry whose header is `head`. An entry
/// that removes its record has no content.
pub(super) fn lengths_of_entry(head: &[u8]) -> (usize, Option<usize>) {
    let (name, content) = (u16::from_le_bytes([head[0], head[1]]), u32_at(head, 2));
    (name.into(), (content != REMOVED).then_some(content as usize))
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from(u32_at(bytes, at)) | u64::from(u32_at(bytes, at + 4)) << 32
}
