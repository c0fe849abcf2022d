//! The in-memory index of a log: maps each record's name to its position, sorted by name.

use super::Place;
use super::records::{OBJECT_TAG, decode_key, spell};
use crate::memory::Counted;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::RecordKey;
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Bound::{self, Excluded, Unbounded};

#[derive(Debug, Default)]
pub(super) struct Index {
    places: BTreeMap<Name, Place>,
    /// The total size of the current version of all records, in bytes.
    pub(super) live: u64,
    /// The memory that the node needs for all records.
    pub(super) memory: Counted,
    /// How many of the records are objects.
    pub(super) objects: u64,
    /// For each file, the total size of its records that are not outdated. Files without such
    /// records have no entry.
    live_by_file: BTreeMap<u32, u64>,
    /// A logical clock, which each call of `fix_horizon` increments. Each record is tagged with the
    /// era in which it was created.
    era: u32,
    /// For each node that scans this store, its *horizon*: the era in which its scan began. The
    /// scan may skip records that were created in later eras.
    horizons: BTreeMap<NodeId, u32>,
}

/// The maximum number of newly created records that one look-up in `Index::first` skips. The limit
/// keeps each step of the core short.
const MAX_SKIPPED: usize = 1024;

const HEAD_BYTES: usize = 24;

/// A record's name, which sorts like its bytes. The first bytes are stored inline in `head`, so
/// most comparisons need not follow a pointer.
#[derive(Debug, Eq)]
pub(super) struct Name {
    /// The first bytes of the name, as big-endian numbers padded with zeros.
    head: (u64, u64, u64),
    /// How many bytes of `head` belong to the name.
    used: u8,
    tail: Box<[u8]>,
    /// The value of `Index::era` when the record was created. An overwrite does not change it,
    /// because comparisons ignore this field, and `BTreeMap::insert` keeps the existing key. The
    /// field fits into the struct's padding, so it takes no extra memory.
    created: u32,
}

impl Ord for Name {
    fn cmp(&self, other: &Name) -> Ordering {
        self.head
            .cmp(&other.head)
            .then_with(|| (self.used, &self.tail).cmp(&(other.used, &other.tail)))
    }
}

impl PartialOrd for Name {
    fn partial_cmp(&self, other: &Name) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Name {
    fn eq(&self, other: &Name) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Name {
    /// Creates a name from `bytes`, which [`decode_key`] must be able to decode.
    pub(super) fn new(bytes: &[u8]) -> Name {
        let (used, tail) = bytes.split_at(bytes.len().min(HEAD_BYTES));
        let mut head = [[0; 8]; HEAD_BYTES / 8];
        head.as_flattened_mut()[..used.len()].copy_from_slice(used);
        let number = |index: usize| u64::from_be_bytes(head[index]);
        Name {
            head: (number(0), number(1), number(2)),
            used: used.len() as u8,
            tail: tail.into(),
            created: 0,
        }
    }

    pub(super) fn of(key: &RecordKey) -> Name {
        let mut bytes = SmallVec::<[u8; 64]>::new();
        spell(key, |part| bytes.extend_from_slice(part));
        Name::new(&bytes)
    }

    fn is_object(&self) -> bool {
        self.tag() == OBJECT_TAG
    }

    fn tag(&self) -> u8 {
        self.head.0.to_be_bytes()[0]
    }

    fn key(&self) -> RecordKey {
        let head = <[u64; 3]>::from(self.head).map(u64::to_be_bytes);
        let bytes = [&head.as_flattened()[..self.used.into()], &self.tail].concat();
        decode_key(&bytes).expect("only known names are indexed")
    }
}

impl Index {
    pub(super) fn get(&self, name: &Name) -> Option<Place> {
        self.places.get(name).copied()
    }

    pub(super) fn insert(&mut self, name: Name, place: Place) {
        self.live += place.bytes();
        *self.live_by_file.entry(place.file).or_default() += place.bytes();
        let (is_object, tag) = (name.is_object(), name.tag());
        match self.places.insert(Name { created: self.era, ..name }, place) {
            Some(old) => self.release(old),
            None => {
                self.objects += u64::from(is_object);
                self.memory.count_name(tag, place.name.into(), true);
            }
        }
    }

    fn release(&mut self, old: Place) {
        self.live -= old.bytes();
        let left = self.live_by_file.entry(old.file).or_default();
        *left -= old.bytes();
        if *left == 0 {
            self.live_by_file.remove(&old.file);
        }
    }

    pub(super) fn live_in(&self, file: u64) -> u64 {
        self.live_by_file.get(&(file as u32)).copied().unwrap_or(0)
    }

    /// Removes a record from the index. Returns whether it existed.
    pub(super) fn remove(&mut self, name: &Name) -> bool {
        let Some(old) = self.places.remove(name) else { return false };
        self.release(old);
        self.objects -= u64::from(name.is_object());
        self.memory.count_name(name.tag(), old.name.into(), false);
        true
    }

    pub(super) fn fix_horizon(&mut self, reader: NodeId) {
        self.horizons.insert(reader, self.era);
        self.era = self.era.saturating_add(1);
    }

    /// Returns the first record name in the range that starts at `from`. If `horizon_of` is given,
    /// may skip records that were created after the last call of `fix_horizon` for that node.
    pub(super) fn first(
        &self,
        from: Bound<&RecordKey>,
        horizon_of: Option<NodeId>,
    ) -> Option<RecordKey> {
        let horizon =
            *horizon_of.and_then(|reader| self.horizons.get(&reader)).unwrap_or(&self.era);
        for (skipped, (name, _)) in self.places.range((from.map(Name::of), Unbounded)).enumerate() {
            if name.created <= horizon || skipped == MAX_SKIPPED {
                return Some(name.key());
            }
        }
        None
    }

    /// Iterates over the records whose names sort after `key`, or over all records if `key` is
    /// `None`.
    pub(super) fn after(
        &self,
        key: Option<&RecordKey>,
    ) -> impl Iterator<Item = (RecordKey, Place)> + use<'_> {
        let after = key.map(Name::of).map_or(Unbounded, Excluded);
        self.places.range((after, Unbounded)).map(|(name, place)| (name.key(), *place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::Key;

    #[test]
    fn each_object_is_counted_once_until_it_is_removed() {
        let (mut index, place) = (Index::default(), Place { file: 0, at: 0, content: 1, name: 1 });
        let [a, b] = ["a", "b"].map(|key| RecordKey::Object(key.into()));
        for key in [&a, &a, &b, &RecordKey::Counter("a".into())] {
            index.insert(Name::of(key), place);
        }
        assert_eq!(index.objects, 2);
        (0..2).for_each(|_| _ = index.remove(&Name::of(&a)));
        assert_eq!(index.objects, 1);
    }

    #[test]
    fn a_horizon_hides_a_limited_number_of_new_names_and_no_overwritten_one() {
        let (mut index, place) = (Index::default(), Place { file: 0, at: 0, content: 1, name: 1 });
        let key = |number: usize| RecordKey::Object(Key(number.to_be_bytes().into()));
        let old = MAX_SKIPPED + 1;
        index.insert(Name::of(&key(old)), place);
        index.fix_horizon(NodeId(1));
        (0..=old + 1).for_each(|number| index.insert(Name::of(&key(number)), place));
        index.fix_horizon(NodeId(2));
        let first = |from, reader| index.first(Bound::Included(&key(from)), Some(NodeId(reader)));
        let found = [0, 1, old, old + 1].map(|from| first(from, 1));
        assert_eq!(found, [Some(key(MAX_SKIPPED)), Some(key(old)), Some(key(old)), None]);
        assert_eq!([first(0, 2), first(0, 3)], [Some(key(0)), Some(key(0))]);
        assert_eq!(size_of::<Name>(), size_of::<([u64; 3], u8, Box<[u8]>)>());
    }

    #[test]
    fn names_sort_like_keys_around_the_end_of_the_head() {
        let mut keys =
            vec![RecordKey::Sessions, RecordKey::Object(Key::default()), RecordKey::Refill];
        for length in 0..HEAD_BYTES + 3 {
            for (fill, last) in [(0, 0), (0, 1), (0, 255), (255, 0), (255, 255)] {
                keys.push(RecordKey::Object(Key([vec![fill; length], vec![last]].concat())));
            }
        }
        for one in &keys {
            assert_eq!(Name::of(one).key(), *one);
            for other in &keys {
                assert_eq!(
                    Name::of(one).cmp(&Name::of(other)),
                    one.cmp(other),
                    "{one:?}, {other:?}"
                );
            }
        }
    }
}
