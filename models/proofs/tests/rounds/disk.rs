//! An in-memory disk for these tests. It records which copies each step has changed. It also
//! supports *horizons*, which let a refill skip the records that were created after its first page.

use dynamo_protocol::door::{Effects, Input, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::Object;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{self, Excluded, Unbounded};
use std::rc::Rc;

#[derive(Clone)]
pub(crate) struct Entry {
    record: Rc<Record>,
    /// The value of the disk's write counter when the record was first created. Overwriting the
    /// record does not change it.
    created: u64,
}

impl Entry {
    pub(crate) fn object(&self) -> Option<&Object> {
        if let Record::Object(object) = &*self.record { Some(object) } else { None }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Disk {
    entries: BTreeMap<RecordKey, Entry>,
    writes: u64,
    horizons: BTreeMap<NodeId, u64>,
    /// The old entry of each record whose latest write is only buffered. A crash restores these
    /// entries. `None` means that the record did not exist.
    before_buffer: BTreeMap<RecordKey, Option<Entry>>,
    /// The replicas and hints that the last step wrote, as they were before it.
    pub(crate) before_step: BTreeMap<RecordKey, Option<Entry>>,
    is_in_rebuild: bool,
    /// The records that the node has scanned so far while it rebuilds its indexes.
    pub(crate) swept: RefCell<BTreeSet<RecordKey>>,
    pub(crate) is_full: bool,
}

impl Disk {
    pub(crate) fn crashed(&self) -> Disk {
        let mut entries = self.entries.clone();
        for (name, old) in self.before_buffer.clone() {
            entries.remove(&name);
            entries.extend(old.map(|entry| (name, entry)));
        }
        Disk { entries, writes: self.writes, ..Disk::default() }
    }

    /// Removes the Merkle trees from the disk. This imitates a restart of a real node, which keeps
    /// its trees only in memory and must rebuild them.
    pub(crate) fn without_trees(mut self) -> Disk {
        self.entries.retain(|name, _| !matches!(name, RecordKey::Tree { .. }));
        let identity = self.entries.get_mut(&RecordKey::Identity).expect("the node has run");
        if let Record::Identity { indexes, .. } = Rc::make_mut(&mut identity.record) {
            indexes.trees = false;
        }
        self
    }

    pub(crate) fn object(&self, name: &RecordKey) -> Option<&Object> {
        self.entries.get(name)?.object()
    }

    pub(crate) fn has_hints(&self, owner: NodeId) -> bool {
        let mut hints = self.entries.range(RecordKey::Hint { home: owner, key: Key::default() }..);
        matches!(hints.next(), Some((RecordKey::Hint { home, .. }, _)) if *home == owner)
    }

    pub(crate) fn is_within_horizon(&self, name: &RecordKey, reader: NodeId) -> bool {
        let both = self.entries.get(name).zip(self.horizons.get(&reader));
        both.is_some_and(|(entry, horizon)| entry.created <= *horizon)
    }

    fn note_write(&mut self, name: RecordKey, old: Option<Entry>, durability: Durability) {
        if durability == Durability::Durable {
            self.before_buffer.remove(&name);
        } else {
            self.before_buffer.entry(name.clone()).or_insert(old.clone());
        }
        if matches!(name, RecordKey::Object(_) | RecordKey::Hint { .. }) {
            self.before_step.entry(name).or_insert(old);
        }
    }
}

impl Store for Disk {
    fn get(&self, name: &RecordKey) -> Option<Record> {
        self.entries.get(name).map(|entry| Record::clone(&entry.record))
    }

    fn next(&self, after: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let from = after.map_or(Unbounded, Excluded);
        let (name, entry) = self.entries.range((from, Unbounded)).next()?;
        if self.is_in_rebuild {
            self.swept.borrow_mut().insert(name.clone());
        }
        Some((name.clone(), Record::clone(&entry.record)))
    }

    fn put(&mut self, name: RecordKey, record: Record, durability: Durability) {
        self.writes += 1;
        let created = self.entries.get(&name).map_or(self.writes, |old| old.created);
        let old = self.entries.insert(name.clone(), Entry { record: Rc::new(record), created });
        self.note_write(name, old, durability);
    }

    fn remove(&mut self, name: &RecordKey, durability: Durability) {
        let old = self.entries.remove(name);
        self.note_write(name.clone(), old, durability);
    }

    fn is_full(&self) -> bool {
        self.is_full
    }

    fn begins(&mut self, input: &Input) {
        self.before_step.clear();
        self.is_in_rebuild = *input == Input::Timer(Timer::Settle);
    }

    fn ends(&mut self, _: &Effects) {
        self.is_in_rebuild = false;
    }

    fn fix_horizon(&mut self, reader: NodeId) {
        self.horizons.insert(reader, self.writes);
    }

    fn skim_old(
        &self,
        from: Bound<&RecordKey>,
        reader: NodeId,
    ) -> Option<(RecordKey, Option<Record>)> {
        let mut names = self.entries.range((from, Unbounded)).map(|(name, _)| name);
        Some((names.find(|name| self.is_within_horizon(name, reader))?.clone(), None))
    }
}
