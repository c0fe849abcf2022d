//! The indexes of a node: Merkle trees (paper §4.7) and the list of tombstones that it is to
//! remove. Every write of an object updates both, in the same atomic step.
//!
//! A *sweep* rebuilds them, when the configuration or the ranges of the ring have changed, and
//! after a crash that may have lost buffered writes. It handles a batch of records at once and the
//! others by a timer, so that no step takes long, however many keys there are. Until the sweep is
//! done
//!
//! - a counter that may be older than what the node has acknowledged does not count
//!   ([`Base::distrust_counter`]);
//! - this node compares no trees with others, because its own lack most keys;
//! - the identity record says that there are no indexes: if the process ends, the next one sweeps
//!   again.

use super::Base;
use crate::door::{Delay, Timer};
use crate::ids::{Key, NodeId};
use crate::limits;
use crate::merkle::{Hash, Subject};
use crate::policy::Wrong;
use crate::store::{Durability, Indexes, Record, RecordKey, first_from, records_from};
use crate::versions::Object;
use alloc::collections::BTreeSet;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Sweep {
    /// The next record to visit. The sweep removes counters, then index entries, then indexes the
    /// objects.
    next: RecordKey,
    /// Keys whose old counters a put has removed ahead of the sweep. The sweep keeps their new
    /// counters.
    renewed: BTreeSet<Key>,
}

impl Base {
    /// Brings the key's index entries up to date with its new object; `None` if it is removed.
    pub(super) fn index(&mut self, key: &Key, object: Option<&Object>, durability: Durability) {
        if self.removes_indexes() {
            return;
        }
        if self.config.settings().anti_entropy {
            let range = self.rings.current.range_of(key);
            let hash = object.map(|object| self.tree_hash(key, object));
            let durability = match self.policy().has(Wrong::TreeUpdatedLater) {
                true => Durability::Buffered,
                false => durability,
            };
            self.store.index(range, key, hash, durability);
        }
        if self.config.settings().reap {
            self.index_tombstone(key, object, durability);
        }
    }

    fn tree_hash(&self, key: &Key, object: &Object) -> Hash {
        match self.policy() {
            policy if policy.has(Wrong::TreeHashByArrival) => {
                let before = self.load(&RecordKey::Object(key.clone()));
                Hash::of(&Subject::Arrival(key, before.as_ref(), object))
            }
            policy if policy.has(Wrong::TreeHashOfClocks) => {
                Hash::of(&Subject::Clocks(key, object.context()))
            }
            _ => Hash::of_object(key, object),
        }
    }

    /// Adds the key to the tombstone index if its object has only tombstones and this node is its
    /// reaper.
    pub(crate) fn index_tombstone(
        &mut self,
        key: &Key,
        object: Option<&Object>,
        durability: Durability,
    ) {
        let name = RecordKey::Tombstone(key.clone());
        let is_mine = self.reaper(key) == Some(self.id);
        if is_mine && object.is_some_and(Object::is_deleted) {
            if self.tombstones_after(None).next().is_none() {
                self.set(Timer::Reap, Delay::Reap);
            }
            self.store.put(name, Record::Tombstone, durability);
        } else if self.store.get(&name).is_some() {
            self.store.remove(&name, durability);
        }
    }

    /// The node that removes the key's tombstones: its first owner.
    pub(crate) fn reaper(&self, key: &Key) -> Option<NodeId> {
        self.rings.current.preference_list(key).primaries().first().copied()
    }

    /// The keys in the tombstone index that follow a given key.
    pub(crate) fn tombstones_after<'a>(
        &'a self,
        after: Option<&'a Key>,
    ) -> impl Iterator<Item = Key> + 'a {
        let first = RecordKey::Tombstone(after.cloned().unwrap_or_default());
        let keys = records_from(&self.store, first).map_while(|(name, _)| match name {
            RecordKey::Tombstone(key) => Some(key),
            _ => None,
        });
        keys.filter(move |key| Some(key) != after)
    }

    /// Rebuilds the indexes, and removes those that the configuration no longer asks for (bug G2).
    pub(crate) fn rebuild_indexes(&mut self) {
        self.sweep_from(first_index());
    }

    /// Removes the counters and rebuilds the indexes, after a crash that may have lost buffered
    /// writes. An index entry covers many objects, some of which may be lost. A counter may be
    /// behind dots that the node has already sent, so every put takes a fresh epoch (bug A2).
    pub(crate) fn forget_counters_and_indexes(&mut self) {
        self.sweep_from(RecordKey::Counter(Key::default()));
    }

    fn sweep_from(&mut self, next: RecordKey) {
        // If an unfinished sweep was still removing counters, continue that work.
        let (next, renewed) = match self.sweep.take() {
            Some(Sweep { next: counter @ RecordKey::Counter(_), renewed }) => (counter, renewed),
            _ => (next, BTreeSet::new()),
        };
        self.sweep = Some(Sweep { next, renewed });
        if self.sweep_batch() {
            return;
        }
        if let Some(Record::Identity { node, incarnation, versioning, buffered, .. }) =
            self.store.get(&RecordKey::Identity)
        {
            let (indexes, buffered) = (Indexes::default(), buffered || self.buffers());
            let record = Record::Identity { node, incarnation, versioning, indexes, buffered };
            self.store.put(RecordKey::Identity, record, Durability::Durable);
        }
        self.set(Timer::Settle, Delay::Settle);
    }

    pub(crate) fn sweep_on(&mut self) {
        if !self.sweep_batch() {
            return self.set(Timer::Settle, Delay::Settle);
        }
        if let Some(incarnation) = self.incarnation {
            self.write_identity(incarnation);
        }
    }

    /// Sweeps one batch. Returns whether the sweep is finished.
    fn sweep_batch(&mut self) -> bool {
        let Some(mut sweep) = self.sweep.take() else { return true };
        for _ in 0..self.config.batch(limits::SWEEP_BATCH) {
            match self.sweep_one(&sweep.next, &sweep.renewed) {
                Some(next) => sweep.next = next,
                None => return true,
            }
        }
        self.sweep = Some(sweep);
        false
    }

    /// Handles the first record from `at` on, and returns the place to go on from.
    fn sweep_one(&mut self, at: &RecordKey, renewed: &BTreeSet<Key>) -> Option<RecordKey> {
        let found = first_from(&self.store, at.clone());
        match (at, found) {
            (RecordKey::Counter(_), Some((RecordKey::Counter(key), _))) => {
                if !renewed.contains(&key) {
                    self.store.remove(&RecordKey::Counter(key.clone()), Durability::Durable);
                }
                Some(RecordKey::Counter(after(key)))
            }
            (RecordKey::Counter(_), _) => Some(first_index()),
            (RecordKey::Object(_), Some((RecordKey::Object(key), Record::Object(object)))) => {
                self.index(&key, Some(&object), Durability::Durable);
                Some(RecordKey::Object(after(key)))
            }
            (RecordKey::Object(_), _) => None,
            (_, Some((name @ (RecordKey::Tombstone(_) | RecordKey::Tree { .. }), _))) => {
                self.store.remove(&name, Durability::Durable);
                Some(name)
            }
            (_, _) if self.indexes() == Indexes::default() => None,
            (_, _) => Some(RecordKey::Object(Key::default())),
        }
    }

    /// Removes the key's counter if the sweep has not reached it yet, so that a put cannot continue
    /// a stale counter.
    pub(crate) fn distrust_counter(&mut self, key: &Key) {
        let Some(sweep) = &mut self.sweep else { return };
        let is_left = matches!(&sweep.next, RecordKey::Counter(next) if next <= key);
        if !is_left || sweep.renewed.contains(key) {
            return;
        }
        // Beyond the limit each put takes a fresh epoch until the sweep reaches its key.
        if sweep.renewed.len() < limits::MAX_RENEWED {
            sweep.renewed.insert(key.clone());
        }
        self.store.remove(&RecordKey::Counter(key.clone()), Durability::Durable);
    }

    /// Whether the sweep is still removing index entries. Writes then skip indexing, because the
    /// sweep indexes all objects afterwards.
    fn removes_indexes(&self) -> bool {
        self.sweep.as_ref().is_some_and(|sweep| !matches!(sweep.next, RecordKey::Object(_)))
    }
}

fn first_index() -> RecordKey {
    RecordKey::Tombstone(Key::default())
}

/// The name that comes right after `key`.
fn after(mut key: Key) -> Key {
    key.0.push(0);
    key
}
