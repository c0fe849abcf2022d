//! The writes of one state of the ideal store, and the sets of them that a get may return.

use super::{Call, CallKind, Point};

/// A set of puts and deletes, with one bit for each.
pub(super) type Writes = u128;

pub(super) const MAX_WRITES: usize = Writes::BITS as usize;

/// The maximum number of optional writes among which a get may choose. Each subset of them is a
/// possible reply, so the work doubles with each write.
const MAX_READABLE: u32 = 17;

/// Which writes of its key a get may return. It never returns one that has not begun.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Any set of writes. Every cluster that keeps siblings obeys this rule.
    AnyPuts,
    /// Any one write, or none. A cluster with last-writer-wins obeys this rule.
    AnyOnePut,
    /// A get follows the property `regular`. For each write that was acknowledged before the get
    /// began, it returns that write or one that has replaced it. It returns no write that such an
    /// acknowledged write has replaced.
    Regular,
    /// Like `Regular`, with two more restrictions. A get never returns both a write and one that
    /// has replaced it, and never returns a refused write.
    Exact,
}

impl Rule {
    pub(super) fn allows_any_put(self) -> bool {
        matches!(self, Rule::AnyPuts | Rule::AnyOnePut)
    }
}

#[derive(Clone, Copy, Hash)]
struct Write {
    bit: Writes,
    key: usize,
    /// The state that the client was in when it sent the write. It identifies the write in a reply.
    sender: Point,
    /// The writes that this one replaces, directly or through others.
    replaces: Writes,
}

#[derive(Clone, Default, Hash)]
pub(super) struct Registers {
    /// The writes that have begun, sorted by their bits.
    writes: Vec<Write>,
    acknowledged: Writes,
    /// The writes that some get has returned, but that are not acknowledged.
    read_early: Writes,
    /// For each client and key, the writes that the client's last get of that key has returned. The
    /// client's next write replaces them. The list is sorted by client and key.
    contexts: Vec<((usize, usize), Writes)>,
}

impl Registers {
    fn of_key(&self, key: usize) -> Writes {
        self.writes.iter().filter(|write| write.key == key).fold(0, |set, write| set | write.bit)
    }

    fn members(&self, set: Writes) -> impl Iterator<Item = &Write> {
        self.writes.iter().filter(move |write| set & write.bit != 0)
    }

    fn replaced_by(&self, set: Writes) -> Writes {
        self.members(set).fold(0, |all, write| all | write.replaces)
    }

    pub(super) fn acknowledged(&self, key: usize) -> Writes {
        self.acknowledged & self.of_key(key)
    }

    pub(super) fn senders(&self, set: Writes) -> Vec<Point> {
        self.members(set).map(|write| write.sender).collect()
    }

    /// Makes a write visible to gets, and returns the set that has only this write.
    pub(super) fn begin(
        &mut self,
        bit: usize,
        (client, sender): (usize, Point),
        call: Call,
    ) -> Writes {
        let read = match self.contexts.iter().find(|(of, _)| *of == (client, call.key)) {
            Some((_, read)) if call.kind == CallKind::Write => *read,
            _ => 0,
        };
        let replaces = read | self.replaced_by(read);
        let write = Write { bit: 1 << bit, key: call.key, sender, replaces };
        let index = self.writes.partition_point(|other| other.bit < write.bit);
        self.writes.insert(index, write);
        write.bit
    }

    pub(super) fn acknowledge(&mut self, write: Writes) {
        self.acknowledged |= write;
        self.read_early &= !write;
    }

    /// Ends `write` with the answer "not applied", and returns whether that answer is possible.
    /// With `Rule::Exact`, the write is removed, and the answer is impossible if a get has already
    /// returned the write. With the other rules, the answer is always possible, and gets may still
    /// return the write.
    pub(super) fn refuse(&mut self, write: Writes, rule: Rule) -> bool {
        if rule != Rule::Exact {
            return true;
        }
        self.writes.retain(|other| other.bit != write);
        self.read_early & write == 0
    }

    /// Returns each set that a get of `key` may return, the smallest last. `acknowledged` has the writes that
    /// were acknowledged before the get began. Returns `None` if the sets are too many.
    pub(super) fn readable(
        &self,
        key: usize,
        acknowledged: Writes,
        rule: Rule,
    ) -> Option<Vec<Writes>> {
        let mut candidates = self.of_key(key);
        if rule == Rule::AnyOnePut {
            return Some(self.members(candidates).map(|write| write.bit).chain([0]).collect());
        }
        // An acknowledged write that no other write has replaced must be in every result. Only the
        // remaining `candidates` are optional.
        let mut required = 0;
        if rule != Rule::AnyPuts {
            required = acknowledged & !self.replaced_by(candidates);
            candidates &= !self.replaced_by(acknowledged) & !required;
        }
        if candidates.count_ones() > MAX_READABLE {
            return None;
        }
        let is_allowed = |set: &Writes| {
            let replaced = self.replaced_by(*set);
            let is_regular = acknowledged & !(set | replaced) == 0;
            match rule {
                Rule::AnyPuts | Rule::AnyOnePut => true,
                Rule::Regular => is_regular,
                Rule::Exact => is_regular && set & replaced == 0,
            }
        };
        let subsets =
            std::iter::successors(Some(candidates), |set| Some(set.checked_sub(1)? & candidates));
        Some(subsets.map(|set| set | required).filter(is_allowed).collect())
    }

    /// Records that a get of `client` has returned `set`.
    pub(super) fn read(&mut self, client: usize, key: usize, set: Writes, rule: Rule) {
        if rule.allows_any_put() {
            return;
        }
        self.read_early |= set & !self.acknowledged;
        match self.contexts.binary_search_by_key(&(client, key), |(of, _)| *of) {
            Ok(index) => self.contexts[index].1 = set,
            Err(index) => self.contexts.insert(index, ((client, key), set)),
        }
    }
}
