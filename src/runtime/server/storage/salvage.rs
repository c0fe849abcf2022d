//! Reads what is left of a batch whose checksum is wrong.
//!
//! Each record has a checksum of its own. The batch's header, the lengths of its entries and the
//! entries that remove a record have none. If a single bit has flipped, the batch's checksum
//! reveals which one, so all these parts can be restored. After greater damage, only records with a
//! valid checksum can be trusted, and only those that are found by following the entries' lengths.
//! Recovery does not search the remaining bytes for records, because a client's value can look like
//! a record.

use super::batch::{
    self, Batch, CHECKED_FROM, CHECKSUM_AT, Commit, ENTRY_BYTES, Generation, HEAD_BYTES, Head,
};
use super::files::{Files, PIECE_BYTES};
use super::reader::Reader;
use std::ops::Range;

/// The polynomial of CRC-32, with its bits in reverse order.
const POLYNOMIAL: u32 = 0xedb8_8320;

/// What is wrong with a batch on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    None,
    /// The bit with this index has flipped, counted from the start of the batch.
    Bit(usize),
    Unknown,
}

/// The content that could be read from a damaged batch. Its entries have the same offsets as on
/// disk.
pub(super) struct Salvaged {
    commit: Commit,
    oldest: u64,
    entries: Vec<u8>,
    pub(super) damage: Damage,
}

impl Salvaged {
    /// Reads the damaged batch at the start of the range `damaged` of `file`, or returns `None` if no
    /// batch is recognisable there. `before` and `after` are the commits that precede and follow
    /// these bytes. `life` is a generation of this store, and `oldest` is the oldest file that the
    /// log needed at the commit `before`.
    pub(super) fn read<F: Files>(
        file: &mut Reader<'_, F>,
        damaged: Range<usize>,
        (before, after): (Option<Commit>, Option<Commit>),
        life: Generation,
        oldest: u64,
    ) -> Option<Salvaged> {
        if damaged.len() < HEAD_BYTES {
            return None;
        }
        let head = file.head(damaged.start)?;
        if let Some(restored) = Salvaged::with_one_bit_restored(file, &damaged, head) {
            return Some(restored);
        }
        let length = batch::length_of(&head)?;
        let claimed = batch::commit_of(&head);
        let follows = before.is_none_or(|before| before.number.wrapping_add(1) == claimed.number);
        if !follows || claimed.life.store() != life.store() {
            return None;
        }
        // If the intact batch after the damage has the next commit number, all damaged bytes belong
        // to this batch. Ignore the length in its header then, which may be damaged too.
        let is_alone = after.is_some_and(|after| claimed.number.wrapping_add(1) == after.number);
        let mut end = if is_alone { damaged.end } else { damaged.end.min(damaged.start + length) };
        if !is_alone && !is_believed(file, &damaged, length, None) {
            end = end_of_last_record(file, damaged.start + HEAD_BYTES..end);
        }
        // The other fields of the header cannot be verified. So take the generation and the oldest
        // file from the previous commit. Set `durable` to 0, which claims nothing about synced
        // commits.
        let commit = Commit { life, number: claimed.number, durable: 0 };
        let entries = file.bytes(damaged.start + HEAD_BYTES..end).to_vec();
        Some(Salvaged { commit, oldest, entries, damage: Damage::Unknown })
    }

    /// Restores the batch at the start of `damaged`, if a single flipped bit explains its damage.
    /// `head` is its header as it is on disk.
    fn with_one_bit_restored<F: Files>(
        file: &mut Reader<'_, F>,
        damaged: &Range<usize>,
        head: Head,
    ) -> Option<Salvaged> {
        let range_of = |head: &Head| {
            let length = batch::length_of(head).filter(|length| *length <= damaged.len())?;
            Some(damaged.start..damaged.start + length)
        };
        // The checksum does not cover the magic and the length, so try each bit of these fields.
        for bit in 0..8 * CHECKSUM_AT {
            let mut restored = head;
            restored[bit / 8] ^= 1 << (bit % 8);
            if let Some(range) = range_of(&restored)
                && file.checksum(range.clone()) == batch::checksum_of(&head)
            {
                return Salvaged::with_bit_flipped(file.bytes(range), bit);
            }
        }
        let range = range_of(&head)?;
        let difference = batch::checksum_of(&head) ^ file.checksum(range.clone());
        let bit = flipped_bit(difference, range.len())?;
        // In a long range, some bit often explains the difference by chance.
        if !is_believed(file, damaged, range.len(), Some(bit)) {
            return None;
        }
        Salvaged::with_bit_flipped(file.bytes(range), bit)
    }

    fn with_bit_flipped(damaged: &[u8], bit: usize) -> Option<Salvaged> {
        let mut bytes = damaged.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        let Batch { commit, oldest, .. } = Batch::parse(&bytes)?;
        bytes.drain(..HEAD_BYTES);
        Some(Salvaged { commit, oldest, entries: bytes, damage: Damage::Bit(bit) })
    }

    pub(super) fn batch(&self) -> Batch<'_> {
        Batch { commit: self.commit, oldest: self.oldest, entries: &self.entries }
    }
}

/// Whether recovery believes that the batch at the start of `damaged` has the `length` that its
/// header claims. `flipped` is a bit of the batch that seems to have flipped.
///
/// A damaged header can claim any length, and a batch is read into memory whole. So something else
/// must confirm a great length: the end of the damage, a next header, or the entries' lengths.
fn is_believed<F: Files>(
    file: &mut Reader<'_, F>,
    damaged: &Range<usize>,
    length: usize,
    flipped: Option<usize>,
) -> bool {
    if length.min(damaged.len()) <= PIECE_BYTES || length == damaged.len() {
        return true;
    }
    let (mut at, end) = (damaged.start + HEAD_BYTES, damaged.start + length);
    if end > damaged.end {
        return false;
    }
    // The next header may be damaged too, so either its magic or the store's id is enough.
    let store = |head: Head| batch::commit_of(&head).life.store();
    if let Some(next) = file.head(end)
        && (batch::length_of(&next).is_some()
            || file.head(damaged.start).map(store) == Some(store(next)))
    {
        return true;
    }
    let flipped = flipped.map(|bit| 8 * damaged.start + bit);
    while let Some([_, content]) = first_entry(file, at..end, flipped) {
        at = content.end;
    }
    at == end
}

/// Follows the lengths of the `entries` of a damaged batch, and returns the offset at which the last
/// intact record ends. Returns the start of `entries` if no record is intact.
fn end_of_last_record<F: Files>(file: &mut Reader<'_, F>, entries: Range<usize>) -> usize {
    let (mut at, mut end) = (entries.start, entries.start);
    while let Some([name, content]) = first_entry(file, at..entries.end, None) {
        at = content.end;
        if file.is_intact_record(name, content) {
            end = at;
        }
    }
    end
}

/// Returns the places of the name and the content of the first of the `entries`, or `None` if its
/// lengths are impossible. The bit of the file with the index `flipped` is read as its opposite.
fn first_entry<F: Files>(
    file: &mut Reader<'_, F>,
    entries: Range<usize>,
    flipped: Option<usize>,
) -> Option<[Range<usize>; 2]> {
    let head = entries.start..entries.start + ENTRY_BYTES;
    if head.end > entries.end {
        return None;
    }
    let mut lengths = file.bytes(head.clone()).to_vec();
    if let Some(bit) = flipped.filter(|bit| head.contains(&(bit / 8))) {
        lengths[bit / 8 - head.start] ^= 1 << (bit % 8);
    }
    let (name_bytes, content_bytes) = batch::lengths_of_entry(&lengths);
    let name = head.end..head.end + name_bytes;
    let content = name.end..name.end + content_bytes.unwrap_or(0);
    // No name is empty or has the greatest length. Zeros and erased flash look like such names.
    let is_name = (1..usize::from(u16::MAX)).contains(&name_bytes);
    (is_name && content.end <= entries.end).then_some([name, content])
}

/// Returns the index of the single bit whose flip makes the stored and the computed checksum of a
/// batch of `length` bytes differ by `difference`, if there is one. This can be computed, because a
/// flipped bit changes a CRC by a value that depends only on the bit's distance from the end.
fn flipped_bit(difference: u32, length: usize) -> Option<usize> {
    // The bit may be one of the stored checksum.
    if difference.is_power_of_two() {
        return Some(8 * CHECKSUM_AT + difference.trailing_zeros() as usize);
    }
    let mut change = 1;
    for bit in (8 * CHECKED_FROM..8 * length).rev() {
        change = if change & 1 == 1 { (change >> 1) ^ POLYNOMIAL } else { change >> 1 };
        if change == difference {
            return Some(bit);
        }
    }
    None
}
