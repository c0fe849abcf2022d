//! Reads what is left of a batch whose checksum is wrong.
//!
//! Each record has a checksum of its own. The batch's header, the lengths of its entries and the
//! entries that remove a record have none. If a single bit has flipped, the batch's checksum
//! reveals which one, so all these parts can be restored. After greater damage, only records with a
//! valid checksum can be trusted, and only those that are found by following the entries' lengths.
//! Recovery does not search the remaining bytes for records, because a client's value can look like
//! a record.

use super::batch::{self, Batch, CHECKED_FROM, Commit, Generation, HEAD_BYTES};

/// The polynomial of CRC-32, with its bits in reverse order.
const POLYNOMIAL: u32 = 0xedb8_8320;

/// What is wrong with a batch on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    None,
    /// One bit has flipped, in the byte at this offset from the start of the batch.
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
    /// Reads the damaged batch at the start of `damaged`, or returns `None` if no batch is
    /// recognisable there. `before` and `after` are the commits that precede and follow these
    /// bytes. `life` is a generation of this store, and `oldest` is the oldest file that the log
    /// needed at the commit `before`.
    pub(super) fn read(
        damaged: &[u8],
        (before, after): (Option<Commit>, Option<Commit>),
        life: Generation,
        oldest: u64,
    ) -> Option<Salvaged> {
        if damaged.len() < HEAD_BYTES {
            return None;
        }
        if let Some(restored) = Salvaged::with_one_bit_restored(damaged) {
            return Some(restored);
        }
        let length = batch::length_of(&damaged[..HEAD_BYTES])?;
        let claimed = batch::commit_of(damaged);
        let follows = before.is_none_or(|before| before.number.wrapping_add(1) == claimed.number);
        if !follows || claimed.life.store() != life.store() {
            return None;
        }
        // If the intact batch after the damage has the next commit number, all damaged bytes belong
        // to this batch. Ignore the length in its header then, which may be damaged too.
        let is_alone = after.is_some_and(|after| claimed.number.wrapping_add(1) == after.number);
        let end = if is_alone { damaged.len() } else { length.min(damaged.len()) };
        // The other fields of the header cannot be verified. So take the generation and the oldest
        // file from the previous commit. Set `durable` to 0, which claims nothing about synced
        // commits.
        let commit = Commit { life, number: claimed.number, durable: 0 };
        let entries = damaged[HEAD_BYTES..end].to_vec();
        Some(Salvaged { commit, oldest, entries, damage: Damage::Unknown })
    }

    fn with_one_bit_restored(damaged: &[u8]) -> Option<Salvaged> {
        let mut bytes = damaged.to_vec();
        // First try the bit that the checksum points to. The checksum does not cover the magic, the
        // length or itself, so also try each bit of these fields.
        for bit in flipped_bit(damaged).into_iter().chain(0..8 * CHECKED_FROM) {
            bytes[bit / 8] ^= 1 << (bit % 8);
            if let Some(Batch { commit, oldest, entries }) = Batch::parse(&bytes) {
                let (entries, damage) = (entries.to_vec(), Damage::Bit(bit / 8));
                return Some(Salvaged { commit, oldest, entries, damage });
            }
            bytes[bit / 8] ^= 1 << (bit % 8);
        }
        None
    }

    pub(super) fn batch(&self) -> Batch<'_> {
        Batch { commit: self.commit, oldest: self.oldest, entries: &self.entries }
    }
}

/// Returns the index of the single bit whose flip would explain the wrong checksum of the batch at
/// the start of `bytes`, if there is one. This can be computed, because a flipped bit changes a CRC
/// by a value that depends only on the bit's distance from the end.
fn flipped_bit(bytes: &[u8]) -> Option<usize> {
    let end = batch::length_of(&bytes[..HEAD_BYTES])?;
    let difference = batch::checksum_of(bytes) ^ crc32fast::hash(bytes.get(CHECKED_FROM..end)?);
    let mut change = 1;
    for bit in (8 * CHECKED_FROM..8 * end).rev() {
        change = if change & 1 == 1 { (change >> 1) ^ POLYNOMIAL } else { change >> 1 };
        if change == difference {
            return Some(bit);
        }
    }
    None
}
