//! Tracks the writes of one key that an answer can still depend on.
//!
//! A write is eventually forgotten once an acknowledged write has replaced it, so memory does not
//! grow with the history. Writes are numbered in call order, and forgotten oldest first. If a read
//! returns a value that the checker does not know, either that value was never written, or its
//! write is at most as new as the newest forgotten write.

use super::Name;
use alloc::{collections::VecDeque, format, string::String, vec, vec::Vec};

/// The number of a write of one key, in call order.
pub(super) type Number = u32;

/// The placeholder value of an empty register.
const NOTHING: &str = "nothing";

/// The checker always remembers at least this many of a key's latest writes.
const LATEST: usize = 8;

/// A limit on the writes kept for one key. Above it, replaced writes are forgotten even if a
/// pending read could still return them.
const MOST: usize = 4096;

/// The number of failed writes that the checker remembers for each key. If a read returns the value
/// of one of them, the violation message can then point to that write.
const FAILED: usize = 64;

#[derive(Debug)]
pub(super) struct Past {
    number: Number,
    pub(super) name: Name,
    pub(super) is_delete: bool,
    pub(super) line: u64,
    /// The numbers of the writes that this write replaces, directly or transitively, in ascending
    /// order.
    covers: Vec<Number>,
    /// Whether this write was replaced by a delete that the checker has since forgotten.
    is_deleted: bool,
    /// When this write was replaced, and by which acknowledged write.
    replaced: Option<(u64, Successor)>,
}

/// A write that has replaced another.
#[derive(Clone, Debug)]
pub(super) enum Successor {
    Value(Name),
    Delete { line: u64 },
}

#[derive(Debug, Default)]
pub(super) struct Writes {
    is_register: bool,
    kept: VecDeque<Past>,
    next: Number,
    /// The acknowledged writes that no acknowledged write has replaced.
    frontier: Vec<Number>,
    /// A logical clock. It counts acknowledgements and starts of reads, to order them.
    moment: u64,
    /// The checker forgets old, replaced writes to save memory. This field keeps two facts about
    /// them: their highest write number, and the latest time at which one was replaced.
    forgotten: Option<(Number, u64)>,
    /// The next cleanup of replaced writes happens when `kept` grows beyond this length.
    room: usize,
    /// The latest failed writes, newest first. Each has its value, and the line numbers of its call
    /// and its answer in the history.
    failed: VecDeque<(Name, u64, u64)>,
}

/// A snapshot of the acknowledged writes, taken when a read begins.
#[derive(Clone, Debug)]
pub(super) struct Begun {
    moment: u64,
    pub(super) frontier: Vec<Number>,
}

/// The writes whose values a read returned. In a register, several writes may have written the same
/// value. Then all of them are listed, although the read saw only one.
#[derive(Clone, Debug, Default)]
pub(super) struct Returned {
    pub(super) known: Vec<Number>,
    /// The first returned value that matches no write that the checker remembers.
    pub(super) unknown: Option<Name>,
}

/// The result of a search for a write. It can be uncertain, because the checker forgets old writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Found<T> {
    Nothing,
    It(T),
    /// The answer depends on a forgotten write.
    Unsure,
}

impl Writes {
    pub(super) fn new(is_register: bool, initial: Option<&Name>) -> Writes {
        let mut writes = Writes { is_register, room: 4 * LATEST, ..Writes::default() };
        if is_register {
            let first = match initial {
                Some(value) => writes.call(value.clone(), false, &[], 0),
                None => writes.call(NOTHING.into(), true, &[], 0),
            };
            writes.acknowledge(first);
        }
        writes
    }

    /// Records that a client starts a write, and returns the write's number. The new write replaces
    /// the writes in `read`, which its client had read. In a register, it also replaces all writes
    /// that are already acknowledged.
    pub(super) fn call(
        &mut self,
        name: Name,
        is_delete: bool,
        read: &[Number],
        line: u64,
    ) -> Number {
        let covers = if self.is_register {
            self.covered_by([read, &self.frontier].concat())
        } else {
            self.covered_by(read.to_vec())
        };
        let number = self.next;
        self.next += 1;
        let name = if self.is_register && is_delete { NOTHING.into() } else { name };
        let (is_deleted, replaced) = (false, None);
        self.kept.push_back(Past { number, name, is_delete, line, covers, is_deleted, replaced });
        number
    }

    /// Records that `write` is acknowledged, and marks the older writes that it overwrote as
    /// replaced.
    pub(super) fn acknowledge(&mut self, write: Number) {
        self.moment += 1;
        let moment = self.moment;
        let Some(past) = self.get(write) else { return };
        let (covers, is_replaced) = (past.covers.clone(), past.replaced.is_some());
        let successor = if past.is_delete {
            Successor::Delete { line: past.line }
        } else {
            Successor::Value(past.name.clone())
        };
        for older in covers {
            if let Some(past) = self.get_mut(older).filter(|past| past.replaced.is_none()) {
                past.replaced = Some((moment, successor.clone()));
                self.frontier.retain(|other| *other != older);
            }
        }
        if !is_replaced {
            self.frontier.push(write);
        }
        self.end_delete(write);
    }

    /// If `write` is a delete and the store keeps siblings, marks the delete itself as replaced. A
    /// delete has no value, so later reads must not be required to return it.
    pub(super) fn end_delete(&mut self, write: Number) {
        let (moment, is_register) = (self.moment, self.is_register);
        let delete = self.get_mut(write).filter(|past| past.is_delete && !is_register);
        if let Some(past) = delete {
            past.replaced = Some((moment, Successor::Delete { line: past.line }));
            self.frontier.retain(|other| *other != write);
        }
    }

    /// Records that a write was refused: no read may return it.
    pub(super) fn refuse(&mut self, write: Number, line: u64) {
        if let Some(past) = self.place(write).ok().and_then(|place| self.kept.remove(place)) {
            self.failed.truncate(FAILED - 1);
            self.failed.push_front((past.name, past.line, line));
        }
    }

    pub(super) fn begin(&mut self) -> Begun {
        self.moment += 1;
        Begun { moment: self.moment, frontier: self.frontier.clone() }
    }

    /// Finds the writes that produced the values of a read.
    pub(super) fn returned(&self, names: &[Name]) -> Returned {
        let nothing = [Name::from(NOTHING)];
        let names = if self.is_register && names.is_empty() { &nothing } else { names };
        let mut returned = Returned::default();
        for name in names {
            let before = returned.known.len();
            let writes = self.kept.iter().rev().filter(|past| past.name == *name);
            let most = if self.is_register { usize::MAX } else { 1 };
            returned.known.extend(writes.take(most).map(|past| past.number));
            if returned.known.len() == before {
                returned.unknown = returned.unknown.or(Some(name.clone()));
            }
        }
        returned
    }

    /// Whether the checker still remembers a write of the value `name`.
    pub(super) fn has(&self, name: &Name) -> bool {
        self.kept.iter().any(|past| past.name == *name)
    }

    /// Finds a stale value in a read's result: a write that was replaced before the read began.
    /// Returns that write, and the write that replaced it.
    pub(super) fn stale(&self, begun: &Begun, returned: &Returned) -> Option<(&Past, &Successor)> {
        let known = returned.known.iter().filter_map(|write| self.get(*write));
        let replaced = known.filter_map(|past| Some((past, past.replaced.as_ref()?)));
        let old: Vec<_> = replaced.filter(|(_, (moment, _))| *moment < begun.moment).collect();
        if self.is_register && old.len() < returned.known.len() {
            return None;
        }
        old.first().map(|(past, (_, newer))| (*past, newer))
    }

    /// Checks a read that returned a value unknown to the checker, and returns the reason why that
    /// is a violation. Returns `None` if the value may be legal: its write may have been replaced
    /// and forgotten while the read was pending.
    pub(super) fn against_unknown(&self, begun: &Begun, value: &Name) -> Option<String> {
        let failed = self.failed.iter().find(|(name, ..)| name == value);
        Some(match (self.forgotten, failed) {
            (Some((_, moment)), _) if moment >= begun.moment => return None,
            (_, Some((_, call, answer))) => {
                format!("whose write failed in lines {call} and {answer}")
            }
            _ if self.failed.len() == FAILED => "which no recent successful write explains".into(),
            (None, None) => "which nobody had written".into(),
            (Some(_), None) => "which was replaced long before, or which nobody had written".into(),
        })
    }

    /// Returns the first write in `wanted` that the read missed. A write is not missed if the read
    /// returned it, or returned a write that may have replaced it. Reads do not show deletes, so a
    /// write is also not missed if some delete may have removed it.
    pub(super) fn missed(&self, returned: &Returned, wanted: &[Number]) -> Found<&Past> {
        let is_known = |write: &&Number| !returned.known.contains(write);
        let wanted: Vec<&Past> =
            wanted.iter().filter(is_known).filter_map(|write| self.get(*write)).collect();
        if wanted.is_empty() {
            return Found::Nothing;
        }
        let covers = |newer: Number, past: &Past| self.covers(newer, past.number);
        let may_be_deleted = |past: &Past| {
            let mut deletes = self.kept.iter().filter(|delete| delete.is_delete);
            past.is_deleted || deletes.any(|delete| covers(delete.number, past))
        };
        let is_missed = |past: &&Past| {
            if self.is_register {
                returned.known.iter().all(|r| past.covers.binary_search(r).is_ok())
            } else {
                !returned.known.iter().any(|newer| covers(*newer, past))
                    && !past.is_delete
                    && !may_be_deleted(past)
            }
        };
        let missed: Vec<&Past> = wanted.into_iter().filter(is_missed).collect();
        // An unknown value in the read may come from a write that the checker has forgotten. That
        // forgotten write may have replaced any older write. In this case, a missing write is a
        // certain violation only if it is newer than all forgotten writes.
        let is_sure = |past: &&&Past| {
            returned.unknown.is_none() || self.forgotten.is_none_or(|(old, _)| past.number > old)
        };
        match missed.iter().find(is_sure) {
            Some(past) => Found::It(past),
            None if missed.is_empty() => Found::Nothing,
            None => Found::Unsure,
        }
    }

    /// Like [`Writes::missed`], but stricter about deletes. A delete can explain why a read lacks a
    /// write in `wanted`. It cannot explain why the read returns an older value that this write had
    /// replaced, so that case counts as missed too.
    pub(super) fn gone_back(&self, returned: &Returned, wanted: &[Number]) -> Found<&Past> {
        let known = || returned.known.iter().copied();
        let is_undone = |write: &&Number| {
            !known().any(|other| other == **write || self.covers(other, **write))
                && known().any(|other| self.covers(**write, other))
        };
        let undone = wanted.iter().filter(|_| !self.is_register).find(is_undone);
        undone
            .and_then(|number| self.get(*number))
            .map_or_else(|| self.missed(returned, wanted), Found::It)
    }

    /// Returns the writes that a session now knows to be deleted. These are the writes in `seen`,
    /// its previous read, that are absent from `returned` and whose absence only a delete can
    /// explain. The result also includes the older writes that they had replaced.
    pub(super) fn vanished(&self, seen: &[Number], returned: &Returned) -> Vec<Number> {
        let values = || {
            returned
                .known
                .iter()
                .filter_map(|number| self.get(*number))
                .filter(|write| !write.is_delete)
        };
        let is_gone = |write: &Number| {
            !values().any(|value| {
                self.is_register || value.number == *write || value.covers.contains(write)
            }) && matches!(self.missed(returned, &[*write]), Found::Nothing)
        };
        self.covered_by(
            seen.iter().copied().filter(|_| returned.unknown.is_none()).filter(is_gone).collect(),
        )
    }

    /// Finds a deleted value that has come back: a value in the read result `returned` whose write
    /// is in `vanished`. In a register, reports it only if no other write has the same value.
    pub(super) fn back(&self, vanished: &[Number], returned: &Returned) -> Option<&Past> {
        let is_unique = !self.is_register || returned.known.len() == 1;
        let back = returned.known.iter().find(|write| is_unique && vanished.contains(write))?;
        self.get(*back).filter(|past| !past.is_delete)
    }

    /// Finds a pair `(older, newer)` in `writes` such that `newer` replaced `older`.
    pub(super) fn ordered(&self, writes: &[Number]) -> Option<(&Past, &Past)> {
        writes.iter().filter_map(|write| self.get(*write)).find_map(|newer| {
            let older = writes.iter().find(|other| newer.covers.contains(other))?;
            Some((self.get(*older)?, newer))
        })
    }

    pub(super) fn covers(&self, newer: Number, older: Number) -> bool {
        self.get(newer).is_some_and(|newer| newer.covers.binary_search(&older).is_ok())
    }

    /// Returns `writes` plus all writes that they replaced, in ascending order. Forgotten writes
    /// are left out.
    fn covered_by(&self, mut writes: Vec<Number>) -> Vec<Number> {
        for index in 0..writes.len() {
            if let Some(past) = self.get(writes[index]) {
                writes.extend(&past.covers);
            }
        }
        writes.sort_unstable();
        writes.dedup();
        writes.retain(|write| self.get(*write).is_some());
        writes
    }

    /// Returns the writes that are marked as replaced and are older than the newest write that the
    /// checker has forgotten. Any of them may have been replaced by a forgotten write.
    pub(super) fn forgotten_neighbours(&self) -> impl Iterator<Item = Number> {
        let youngest = self.forgotten.map(|(number, _)| number);
        let near = self.kept.iter().filter(move |past| Some(past.number) < youngest);
        near.filter(|past| past.replaced.is_some()).map(|past| past.number)
    }

    /// Returns the values of the older writes that `write` overwrites. Omits the values that an
    /// acknowledged write has already replaced.
    pub(super) fn removed_by(&self, write: Number) -> Vec<Name> {
        let covers = self.get(write).map_or(&[][..], |past| &past.covers);
        let covered = covers.iter().filter_map(|older| self.get(*older));
        covered.filter(|past| past.replaced.is_none()).map(|past| past.name.clone()).collect()
    }

    /// Forgets replaced writes when the key has too many writes. Keeps the `pinned` writes, because
    /// later checks need them. Also keeps the writes that a pending read in `open` could return.
    pub(super) fn tidy<'a>(
        &mut self,
        pinned: impl Fn() -> Vec<Number>,
        open: impl Iterator<Item = &'a Begun> + Clone,
    ) {
        if self.kept.len() <= self.room {
            return;
        }
        let mut pinned = pinned();
        pinned.extend(open.clone().flat_map(|begun| &begun.frontier));
        pinned.sort_unstable();
        let oldest_read = open.map(|begun| begun.moment).min().unwrap_or(u64::MAX);
        let (is_full, latest) = (self.kept.len() > MOST, self.next - LATEST as Number);
        let (mut forgotten, mut deleted) = (self.forgotten, vec![]);
        self.kept.retain_mut(|past| {
            let Some((moment, _)) = past.replaced else { return true };
            let is_needed = past.number >= latest
                || pinned.binary_search(&past.number).is_ok()
                || (moment > oldest_read && !is_full);
            if !is_needed {
                let (number, last) = forgotten.unwrap_or_default();
                forgotten = Some((number.max(past.number), last.max(moment)));
                deleted.extend(past.is_delete.then(|| core::mem::take(&mut past.covers)));
            }
            is_needed
        });
        for older in deleted.into_iter().flatten() {
            self.get_mut(older).into_iter().for_each(|past| past.is_deleted = true);
        }
        self.forgotten = forgotten;
        self.room = self.kept.len() + 8 * LATEST;
        let kept: Vec<Number> = self.kept.iter().map(|past| past.number).collect();
        for past in &mut self.kept {
            past.covers.retain(|older| kept.binary_search(older).is_ok());
            past.covers.shrink_to_fit();
        }
    }

    fn place(&self, write: Number) -> Result<usize, usize> {
        self.kept.binary_search_by_key(&write, |past| past.number)
    }

    pub(super) fn get(&self, write: Number) -> Option<&Past> {
        self.kept.get(self.place(write).ok()?)
    }

    fn get_mut(&mut self, write: Number) -> Option<&mut Past> {
        let place = self.place(write).ok()?;
        self.kept.get_mut(place)
    }
}
