//! A store whose Merkle trees are in memory, so that a put does not write them.
//!
//! The trees are lost at a restart. The store then reports that its disk has no trees, and the core
//! rebuilds them from the objects, as it does when anti-entropy is switched on.

use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::merkle::{Hash, Path, TreeNode, Trees};
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Durability, Indexes, Record, RecordKey, Store};
use std::cell::OnceCell;
use std::ops::Bound;
use std::ops::{Deref, DerefMut};

#[derive(Clone, Debug, Default)]
pub struct WithTrees<S> {
    store: S,
    trees: Trees,
    /// Caches the first Merkle tree record. The cache is cleared when that record may change.
    ///
    /// This record is read often. If the store has no hints, each scan for hints reads this record
    /// instead. A node that is leaving the cluster scans for hints after each input.
    first: OnceCell<Option<(RangeId, Path, TreeNode)>>,
    /// Whether the core has noticed that the Merkle trees were lost at the restart. It has noticed
    /// once it begins to rebuild them, or rewrites the identity record.
    is_told: bool,
}

const FIRST: RecordKey = RecordKey::Tree { range: RangeId(0), path: Path::ROOT };

impl<S> WithTrees<S> {
    /// Wraps `store`, starting with empty trees.
    pub fn new(store: S) -> WithTrees<S> {
        WithTrees { store, trees: Trees::default(), first: OnceCell::new(), is_told: false }
    }

    fn first(&self) -> Option<(RecordKey, Record)> {
        self.first.get_or_init(|| self.trees.first()).clone().map(record)
    }

    /// Returns the Merkle trees, so that the caller can change the tree of `range`. Clears the
    /// cached first record if the change may affect that record.
    fn change(&mut self, range: RangeId) -> &mut Trees {
        if !matches!(self.first.get(), Some(Some((first, ..))) if *first < range) {
            self.first.take();
        }
        &mut self.trees
    }
}

fn record((range, path, node): (RangeId, Path, TreeNode)) -> (RecordKey, Record) {
    (RecordKey::Tree { range, path }, Record::Tree(node))
}

impl<S: Store> Store for WithTrees<S> {
    fn get(&self, name: &RecordKey) -> Option<Record> {
        match name {
            RecordKey::Tree { range, path } => self.trees.get(*range, path).map(Record::Tree),
            _ => self.store.get(name).map(|found| self.told(found)),
        }
    }

    fn next(&self, after: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        if let Some(RecordKey::Tree { range, path }) = after
            && let Some(found) = self.trees.next(*range, path)
        {
            return Some(record(found));
        }
        let found = self.store.next(after).map(|(name, found)| (name, self.told(found)));
        let is_before = after.is_none_or(|name| *name < FIRST);
        match found {
            Some((name, _)) if is_before && name >= FIRST => {
                self.first().or_else(|| self.store.next(after))
            }
            None if is_before => self.first(),
            found => found,
        }
    }

    fn put(&mut self, name: RecordKey, record: Record, durability: Durability) {
        self.is_told |= name == RecordKey::Identity;
        self.store.put(name, record, durability);
    }

    fn remove(&mut self, name: &RecordKey, durability: Durability) {
        match name {
            RecordKey::Tree { range, .. } => self.change(*range).remove(*range),
            _ => self.store.remove(name, durability),
        }
    }

    fn index(&mut self, range: RangeId, key: &Key, hash: Option<Hash>, _: Durability) {
        self.is_told = true;
        self.change(range).set(range, key, hash);
    }

    fn root(&self, range: RangeId) -> Hash {
        self.trees.root(range)
    }

    fn is_full(&self) -> bool {
        self.store.is_full()
    }

    fn begins(&mut self, input: &Input) {
        self.store.begins(input);
    }

    fn ends(&mut self, effects: &Effects) {
        self.store.ends(effects);
    }

    fn has_news(&self) -> bool {
        self.store.has_news()
    }

    fn skim(&self, from: Bound<&RecordKey>) -> Option<(RecordKey, Option<Record>)> {
        self.store.skim(from)
    }

    fn fix_horizon(&mut self, reader: NodeId) {
        self.store.fix_horizon(reader);
    }

    fn skim_old(
        &self,
        from: Bound<&RecordKey>,
        reader: NodeId,
    ) -> Option<(RecordKey, Option<Record>)> {
        self.store.skim_old(from, reader)
    }

    fn names_after(&self, name: &RecordKey, most: usize) -> Vec<RecordKey> {
        self.store.names_after(name, most)
    }
}

impl<S> WithTrees<S> {
    /// Adjusts a record before the core reads it. The node's identity record says whether the store
    /// has Merkle trees. After a restart it must say no, because the trees were only in memory.
    fn told(&self, record: Record) -> Record {
        match record {
            Record::Identity { node, incarnation, versioning, indexes, buffered }
                if !self.is_told =>
            {
                let indexes = Indexes { trees: false, ..indexes };
                Record::Identity { node, incarnation, versioning, indexes, buffered }
            }
            record => record,
        }
    }
}

/// Gives access to the inner store, so that the driver can commit it.
impl<S> Deref for WithTrees<S> {
    type Target = S;
    fn deref(&self) -> &S {
        &self.store
    }
}

impl<S> DerefMut for WithTrees<S> {
    fn deref_mut(&mut self) -> &mut S {
        &mut self.store
    }
}
