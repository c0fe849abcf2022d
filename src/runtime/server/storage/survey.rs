//! Builds the index of a log from the batches of its files, and notes the commits and the records
//! that are missing. `recover.rs` explains which of these are damage.

use super::Place;
use super::batch::{self, Batch, Commit, ENTRY_BYTES, Generation, HEAD_BYTES};
use super::files::Files;
use super::index::{Index, Name};
use super::patch::{Gap, Gaps, Patch};
use super::reader::{Reader, unreliable};
use super::records::{Unread, decode_key, read_record};
use super::salvage::{Damage, Salvaged};
use dynamo_protocol::versions::Versioning;
use std::io;

/// A generation of the log, and the number of a commit that was synced.
pub(super) type Synced = (Generation, u64);

/// What recovery has learned from the batches that it has read so far.
#[derive(Default)]
pub(super) struct Survey {
    /// The versioning scheme that objects must match to count as readable, if any.
    pub(super) versioning: Option<Versioning>,
    pub(super) index: Index,
    pub(super) gaps: Gaps,
    pub(super) last: Option<Commit>,
    /// The number of the oldest file that the log still needed at its last commit.
    pub(super) oldest: u64,
    /// A generation of this log. Only the store's random id in it is used: after damaged bytes,
    /// recovery searches for that id to find the next batch.
    pub(super) life: Generation,
    pub(super) has_gap: bool,
    /// Whether some file contained no intact batch at all.
    pub(super) has_skipped: bool,
    pub(super) is_foreign: bool,
}

impl Survey {
    /// Indexes the batches at the start of `file`, as long as they are intact and no commit is
    /// missing.
    ///
    /// Returns the offset at which these batches end. If there are any, also returns their
    /// generation, and the highest commit that they know to be synced.
    pub(super) fn load_intact<F: Files>(
        &mut self,
        file: &mut Reader<'_, F>,
    ) -> (usize, Option<Synced>) {
        let (number, mut at, mut synced) = (file.number, 0, None);
        while let Some(batch) = file.batch(at).filter(|batch| self.expects(batch)) {
            let Commit { life, durable, .. } = batch.commit;
            synced = Some((life, synced.map_or(durable, |(_, known)| durable.max(known))));
            self.takes(&batch, false, u64::MAX);
            self.apply((number, at), &batch, Damage::None);
            at += batch.length();
        }
        (at, synced)
    }

    /// Indexes the batches of `file` from the offset `at` on, and what is left of damaged ones.
    /// Returns the offset at which the last batch ends. Commits up to number `durable` are known to
    /// have been synced.
    ///
    /// # Errors
    /// Two reads disagree on whether a batch is intact. Going on could drop intact batches.
    pub(super) fn load_rest<F: Files>(
        &mut self,
        file: &mut Reader<'_, F>,
        mut at: usize,
        durable: u64,
    ) -> io::Result<usize> {
        let number = file.number;
        loop {
            let found = file.find_batch(at, self.life);
            let next = found.as_ref().map_or(file.length, |found| found.bytes.start);
            let after = found.map(|found| found.commit);
            if next > at && file.batch(at).is_some() {
                return Err(unreliable(number));
            }
            let salvaged =
                Salvaged::read(file, at..next, (self.last, after), self.life, self.oldest);
            let (begins, batch, damage) = match &salvaged {
                Some(salvaged) if salvaged.batch().commit.number <= durable => {
                    (at, salvaged.batch(), salvaged.damage)
                }
                _ if next == file.length => return Ok(at),
                _ => (next, file.batch(next).ok_or_else(|| unreliable(number))?, Damage::None),
            };
            let before = self.last.map(|last| last.number);
            if !self.takes(&batch, begins > at, durable) {
                return Ok(at);
            }
            if begins > at
                || before.is_some_and(|before| before.wrapping_add(1) != batch.commit.number)
            {
                let (next, oldest) = (batch.commit, batch.oldest);
                self.gaps.all.push(Gap { file: number, bytes: at..begins, before, next, oldest });
            }
            self.apply((number, begins), &batch, damage);
            at = begins + batch.length();
        }
    }

    /// Whether `batch` directly follows the batches so far.
    fn expects(&self, batch: &Batch<'_>) -> bool {
        self.last
            .map_or(!self.has_skipped, |last| last.number.wrapping_add(1) == batch.commit.number)
    }

    /// Returns whether recovery keeps `batch`. If an earlier commit is missing and was never
    /// synced, the log ends before that commit, and the result is false. If the missing commit was
    /// synced, the function sets `has_gap` and keeps `batch`.
    fn takes(&mut self, batch: &Batch<'_>, is_after_damage: bool, durable: u64) -> bool {
        let commit = batch.commit;
        match self.last.map(|last| last.number.wrapping_add(1)) {
            Some(next) if next == commit.number && !is_after_damage => {}
            None if !is_after_damage && !self.has_skipped => {}
            next if next.unwrap_or(commit.number.saturating_sub(1)) > durable => {
                return false;
            }
            _ => self.has_gap = true,
        }
        (self.last, self.oldest, self.life) = (Some(commit), batch.oldest, commit.life);
        true
    }

    /// Adds the readable entries of the batch at offset `begins` of `file` to the index. Records unreadable
    /// entries in `gaps`, together with a rewrite of the batch that omits them.
    fn apply(&mut self, (file, begins): (u64, usize), batch: &Batch<'_>, damage: Damage) {
        let (mut end, mut damaged) = (0, Vec::new());
        for (at, name, content) in batch::entries(batch.entries) {
            // No record has an empty name. So a damaged length has led the scan into zeros, and the
            // rest of the batch cannot be trusted.
            if damage == Damage::Unknown && name.is_empty() {
                break;
            }
            end = at + ENTRY_BYTES + name.len() + content.map_or(0, <[u8]>::len);
            // Skip removals in a damaged batch. They have no checksum of their own, and a damaged
            // name would remove the wrong record.
            if damage == Damage::Unknown && content.is_none() {
                damaged.push(at..end);
                continue;
            }
            let record = HEAD_BYTES + at + ENTRY_BYTES..HEAD_BYTES + end;
            let is_hit = matches!(damage, Damage::Bit(bit) if record.contains(&(bit / 8)));
            let read = match content {
                Some(_) if is_hit => Err(Unread::Damaged),
                Some(content) => read_record(name, content, self.versioning).map(drop),
                None => decode_key(name).map(drop).ok_or(Unread::OtherVersion),
            };
            if let Err(unread) = read {
                self.is_foreign |= unread == Unread::OtherVersion;
                self.gaps.records.push(decode_key(name));
                damaged.push(at..end);
            } else if let Some(content) = content {
                let at = (begins + HEAD_BYTES + at + ENTRY_BYTES) as u32;
                let (file, content) = (file as u32, content.len() as u32);
                let place = Place { file, at, content, name: name.len() as u16 };
                self.index.insert(Name::new(name), place);
            } else {
                self.index.remove(&Name::new(name));
            }
        }
        if !batch::is_padding(&batch.entries[end..]) {
            self.gaps.records.push(None);
        } else if damaged.is_empty() && damage == Damage::None {
            return;
        }
        self.has_gap = true;
        let (mut kept, mut from) = (Vec::new(), 0);
        for entry in damaged {
            kept.push(from..entry.start);
            from = entry.end;
        }
        kept.push(from..end);
        self.gaps.rewrites.push(Patch::rewrite((file, begins), batch, damage, kept));
    }
}
