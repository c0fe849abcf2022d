//! A simulated disk. It tracks whether each write is uncommitted, buffered or durable, because a
//! crash loses the first two kinds. It also logs every change of an object for the history checker.

use crate::parts::memory::CountedMemory;
use crate::parts::reads::Reads;
use crate::parts::versions::Version;
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Dot, Object};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{self, Excluded, Unbounded};

#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    visible: BTreeMap<RecordKey, Record>,
    /// For each buffered write, the older record that is still on disk (`None` if there is none). A
    /// crash brings these older records back.
    durable: BTreeMap<RecordKey, Option<Record>>,
    /// An undo log for uncommitted writes. For each record written since the last commit, it stores
    /// the old entries from the maps `visible` and `durable`.
    committed: BTreeMap<RecordKey, (Option<Record>, Option<Option<Record>>)>,
    /// Whether there is an uncommitted write. Writes of the rollback counters, which serve to
    /// detect a restored backup, do not count.
    has_news: bool,
    /// Whether the next commit must sync the disk, because one of its writes has to be durable.
    pub(crate) must_sync: bool,
    /// The changes of objects since the last call of [`Disk::take_changes`]. The simulator collects
    /// them at each commit.
    changes: Vec<Change>,
    /// If true, a crash undoes all writes since the last flush, even durable ones. This simulates
    /// restoring the disk from a backup.
    goes_back: bool,
    /// Whether the disk counts as full. A crash clears this flag.
    pub(crate) is_full: bool,
    /// The node's memory, if it has a limit.
    memory: Option<CountedMemory>,
    /// The node's inputs and their effects, recorded for the next comparison with the proved model.
    /// `None` if this node is not compared with that model.
    pub(crate) steps: Option<Box<Steps>>,
    pub(crate) reads: Reads,
    /// For each running scan (identified by its reader id), the records that were created after the
    /// scan called `fix_horizon`. `skim_old` skips these records.
    beyond_horizon: BTreeMap<NodeId, BTreeSet<RecordKey>>,
}

pub(crate) type Backup = BTreeMap<RecordKey, Record>;

/// Inputs of a node, each with its effects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Steps(pub(crate) Vec<(Input, Effects)>);

#[derive(Clone, Debug, Default)]
pub(crate) struct Change {
    pub(crate) key: Key,
    pub(crate) home: Option<NodeId>,
    /// The object's siblings before the change.
    pub(crate) before: Vec<Version>,
    /// The object's siblings after the change.
    pub(crate) after: Vec<Version>,
    pub(crate) dots: Vec<(Dot, RequestId)>,
    pub(crate) removed: Option<Object>,
}

impl Disk {
    pub(crate) fn new(goes_back: bool) -> Disk {
        Disk { goes_back, ..Disk::default() }
    }

    /// Gives the node this many bytes of memory, or with `None` any amount.
    pub(crate) fn limit_memory(&mut self, bytes: Option<u64>) {
        self.memory = bytes.map(|bytes| CountedMemory::new(bytes, self.visible.keys()));
    }

    /// Copies `is_full` from `original`, and lifts the memory limit if `original` has none.
    pub(crate) fn take_room_of(&mut self, original: &Disk) {
        self.is_full = original.is_full;
        if original.memory.is_none() {
            self.memory = None;
        }
    }

    /// The node's own copies, without hints.
    pub(crate) fn copies(&self) -> impl Iterator<Item = (&Key, &Object)> {
        self.visible.iter().filter_map(|(name, record)| match (name, record) {
            (RecordKey::Object(key), Record::Object(object)) => Some((key, object)),
            _ => None,
        })
    }

    pub(crate) fn records(&self) -> impl ExactSizeIterator<Item = (&RecordKey, &Record)> {
        self.visible.iter()
    }

    /// Returns a copy of all records.
    pub(crate) fn backup(&self) -> Backup {
        self.visible.clone()
    }

    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.visible.is_empty()
    }

    pub(crate) fn has_buffered(&self) -> bool {
        !self.durable.is_empty()
    }

    /// Makes all committed writes durable. Uncommitted writes can still be lost.
    pub(crate) fn flush(&mut self) {
        self.durable.retain(|name, _| self.committed.contains_key(name));
        for (name, (record, durable)) in &mut self.committed {
            *durable = None;
            if let Some(on_disk) = self.durable.get_mut(name) {
                on_disk.clone_from(record);
            }
        }
    }

    pub(crate) fn has_uncommitted(&self) -> bool {
        !self.committed.is_empty()
    }

    /// Commits the writes since the last commit.
    pub(crate) fn commit(&mut self) {
        self.committed.clear();
        (self.has_news, self.must_sync) = (false, false);
    }

    /// Returns the writes since the last commit. A value of `None` means that the record was
    /// removed.
    pub(crate) fn uncommitted(&self) -> impl Iterator<Item = (&RecordKey, Option<&Record>)> {
        self.committed.keys().map(|name| (name, self.visible.get(name)))
    }

    /// Returns a record as it was at the last commit, ignoring uncommitted writes.
    pub(crate) fn committed(&self, name: &RecordKey) -> Option<&Record> {
        self.committed.get(name).map_or_else(|| self.visible.get(name), |it| it.0.as_ref())
    }

    /// Returns the records whose latest write is only buffered. A crash undoes such a write even if
    /// it was committed.
    pub(crate) fn buffered(&self) -> impl Iterator<Item = &RecordKey> {
        self.durable.keys()
    }

    /// Simulates a crash, and replaces the disk's contents by `records`, which the write-ahead log
    /// has recovered.
    pub(crate) fn recover(&mut self, mut records: BTreeMap<RecordKey, Record>) {
        self.committed.values_mut().for_each(|(_, durable)| *durable = None);
        self.durable.clear();
        self.crash();
        for name in Vec::from_iter(self.visible.keys().cloned()) {
            let record = records.remove(&name);
            self.set(name, record);
        }
        records.into_iter().for_each(|(name, record)| self.set(name, Some(record)));
    }

    pub(crate) fn crash(&mut self) {
        self.beyond_horizon.clear();
        for (name, (record, durable)) in std::mem::take(&mut self.committed) {
            match durable {
                Some(durable) => _ = self.durable.insert(name.clone(), durable),
                None => _ = self.durable.remove(&name),
            }
            self.set(name, record);
        }
        // Forget the object changes that uncommitted writes made. The history checker need not see
        // them, because no other node has seen them.
        self.changes.clear();
        (self.has_news, self.must_sync, self.is_full) = (false, false, false);
        for (name, record) in std::mem::take(&mut self.durable) {
            self.set(name, record);
        }
    }

    pub(crate) fn erase(&mut self) {
        self.durable.clear();
        for name in self.visible.keys().cloned().collect::<Vec<_>>() {
            self.set(name, None);
        }
    }

    pub(crate) fn object(&self, key: &Key) -> Option<&Object> {
        self.visible.get(&RecordKey::Object(key.clone())).and_then(object)
    }

    pub(crate) fn hint(&self, home: NodeId, key: &Key) -> Option<&Object> {
        self.visible.get(&RecordKey::Hint { home, key: key.clone() }).and_then(object)
    }

    fn write(&mut self, name: RecordKey, record: Option<Record>, durability: Durability) {
        let durability = if self.goes_back { Durability::Buffered } else { durability };
        if !self.committed.contains_key(&name) {
            let before = (self.visible.get(&name).cloned(), self.durable.get(&name).cloned());
            self.committed.insert(name.clone(), before);
        }
        self.has_news |= !name.is_rollback_counter();
        self.must_sync |= durability == Durability::Durable;
        match durability {
            Durability::Durable => _ = self.durable.remove(&name),
            Durability::Buffered if !self.durable.contains_key(&name) => {
                self.durable.insert(name.clone(), self.visible.get(&name).cloned());
            }
            Durability::Buffered => {}
        }
        self.set(name, record);
    }

    fn set(&mut self, name: RecordKey, record: Option<Record>) {
        let (key, home) = match &name {
            RecordKey::Object(key) => (Some(key.clone()), None),
            RecordKey::Hint { home, key } => (Some(key.clone()), Some(*home)),
            _ => (None, None),
        };
        let after = record.as_ref().map(writes).unwrap_or_default();
        let is_removal = record.is_none();
        if let Some(memory) = &mut self.memory {
            memory.count(&name, self.visible.contains_key(&name), !is_removal);
        }
        let dots =
            record.as_ref().and_then(object).into_iter().flat_map(Object::dots).collect::<Vec<_>>();
        let before = match record {
            Some(record) => self.visible.insert(name, record),
            None => self.visible.remove(&name),
        };
        let held = before.as_ref().map(writes).unwrap_or_default();
        if let Some(key) = key
            && (held != after || before.is_some() == is_removal)
        {
            let removed = match before {
                Some(Record::Object(object)) if is_removal => Some(object),
                _ => None,
            };
            let is_new = |(_, by): &(Dot, RequestId)| held.iter().all(|it| it.by != *by);
            let dots = dots.into_iter().filter(is_new).collect();
            self.changes.push(Change { key, home, before: held, after, dots, removed });
        }
    }
}

fn object(record: &Record) -> Option<&Object> {
    match record {
        Record::Object(object) => Some(object),
        _ => None,
    }
}

fn writes(record: &Record) -> Vec<Version> {
    object(record).into_iter().flat_map(Object::siblings).map(Version::of).collect()
}

impl Store for Disk {
    fn is_full(&self) -> bool {
        self.is_full || self.memory.as_ref().is_some_and(CountedMemory::refuses)
    }

    fn get(&self, key: &RecordKey) -> Option<Record> {
        self.visible.get(key).map(|record| self.reads.of(record))
    }

    fn next(&self, key: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let from = key.map_or(Unbounded, Excluded);
        let mut after = self.visible.range::<RecordKey, _>((from, Unbounded));
        after.next().map(|(key, record)| (key.clone(), self.reads.of(record)))
    }

    fn skim(&self, from: Bound<&RecordKey>) -> Option<(RecordKey, Option<Record>)> {
        self.visible
            .range::<RecordKey, _>((from, Unbounded))
            .next()
            .map(|(name, _)| (self.reads.name(name), None))
    }

    fn fix_horizon(&mut self, reader: NodeId) {
        self.beyond_horizon.insert(reader, BTreeSet::new());
    }

    fn skim_old(
        &self,
        from: Bound<&RecordKey>,
        reader: NodeId,
    ) -> Option<(RecordKey, Option<Record>)> {
        let new = self.beyond_horizon.get(&reader);
        let mut names = self.visible.range::<RecordKey, _>((from, Unbounded)).map(|(name, _)| name);
        let name = names.find(|name| !new.is_some_and(|new| new.contains(name)))?;
        Some((self.reads.name(name), None))
    }

    fn put(&mut self, key: RecordKey, record: Record, durability: Durability) {
        for new in self.beyond_horizon.values_mut() {
            if !self.visible.contains_key(&key) {
                new.insert(key.clone());
            }
        }
        self.write(key, Some(record), durability);
    }

    fn remove(&mut self, key: &RecordKey, durability: Durability) {
        if self.visible.contains_key(key) || self.durable.contains_key(key) {
            self.write(key.clone(), None, durability);
        }
    }

    fn begins(&mut self, input: &Input) {
        self.reads.begin(input);
        if let Some(memory) = &mut self.memory {
            memory.begins(input, |key| self.visible.contains_key(&RecordKey::Object(key.clone())));
        }
        if let Some(steps) = &mut self.steps {
            steps.0.push((input.clone(), Effects::default()));
        }
    }

    fn ends(&mut self, effects: &Effects) {
        self.reads.end();
        if let Some(memory) = &mut self.memory {
            memory.ends();
        }
        if let Some((_, noted)) = self.steps.as_mut().and_then(|steps| steps.0.last_mut()) {
            noted.clone_from(effects);
        }
    }

    fn has_news(&self) -> bool {
        self.has_news
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::{ClientId, NodeId};
    use dynamo_protocol::versions::Versioning;

    fn session(id: u64) -> RecordKey {
        RecordKey::Session(ClientId(id))
    }

    fn hint() -> RecordKey {
        RecordKey::Hint { home: NodeId(1), key: Key::from("k") }
    }

    #[test]
    fn a_crash_undoes_only_buffered_writes() {
        let mut disk = Disk::default();
        disk.put(session(1), Record::Session(1), Durability::Durable);
        disk.put(session(1), Record::Session(2), Durability::Buffered);
        disk.put(session(2), Record::Session(1), Durability::Buffered);
        disk.put(session(2), Record::Session(2), Durability::Durable);
        disk.put(session(3), Record::Session(1), Durability::Buffered);
        disk.remove(&session(2), Durability::Buffered);
        assert_eq!(disk.get(&session(2)), None, "it sees its own writes");
        assert!(disk.has_buffered());
        disk.commit();
        disk.crash();
        assert_eq!(disk.get(&session(1)), Some(Record::Session(1)));
        assert_eq!(disk.get(&session(2)), Some(Record::Session(2)));
        assert_eq!((disk.get(&session(3)), disk.has_buffered()), (None, false));
        disk.put(session(3), Record::Session(1), Durability::Buffered);
        disk.commit();
        disk.flush();
        disk.put(session(1), Record::Session(5), Durability::Durable);
        disk.put(session(3), Record::Session(5), Durability::Buffered);
        disk.crash();
        assert_eq!(disk.get(&session(1)), Some(Record::Session(1)), "no commit has come");
        assert_eq!(disk.get(&session(3)), Some(Record::Session(1)));
        disk.erase();
        assert_eq!(disk.next(None), None);
    }

    #[test]
    fn a_flush_is_about_commits_only() {
        let mut disk = Disk::default();
        disk.put(session(1), Record::Session(1), Durability::Buffered);
        disk.commit();
        disk.put(session(1), Record::Session(2), Durability::Buffered);
        disk.put(session(2), Record::Session(2), Durability::Buffered);
        disk.flush();
        let mut after_commit = disk.clone();
        disk.crash();
        assert_eq!(disk.get(&session(1)), Some(Record::Session(1)), "the commit is on disk");
        assert_eq!((disk.get(&session(2)), disk.has_buffered()), (None, false));
        after_commit.commit();
        assert!(after_commit.has_buffered());
        after_commit.crash();
        assert_eq!(after_commit.get(&session(1)), Some(Record::Session(1)));
        assert_eq!(after_commit.get(&session(2)), None);
    }

    #[test]
    fn changes_of_hints_are_reported_even_if_they_are_empty() {
        let object = Record::Object(Versioning::Dotted.empty_object());
        let mut disk = Disk::default();
        let is_gone = |disk: &mut Disk| -> Vec<bool> {
            let changes = disk.take_changes().into_iter();
            changes.filter(|c| c.home == Some(NodeId(1))).map(|c| c.removed.is_some()).collect()
        };
        disk.put(hint(), object.clone(), Durability::Durable);
        disk.put(hint(), object.clone(), Durability::Durable);
        assert_eq!(is_gone(&mut disk), [false]);
        disk.commit();
        disk.remove(&hint(), Durability::Buffered);
        disk.commit();
        assert_eq!(is_gone(&mut disk), [true]);
        disk.crash();
        assert_eq!(is_gone(&mut disk), [false]);
        disk.erase();
        assert_eq!(is_gone(&mut disk), [true]);
    }
}
