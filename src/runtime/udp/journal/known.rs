//! A cache of recently read or written records, so that the journal need not repeat their content.

use dynamo_protocol::store::Record;
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash, Hasher};

/// A bounded cache of the latest content of each record. Entries are kept in two generations, young
/// and old. When the young generation is full, the old generation is dropped and the young one
/// takes its place.
pub(crate) struct RecordCache<K, V> {
    young: HashMap<K, V, Quick>,
    old: HashMap<K, V, Quick>,
    /// Size of the records in `young`, in bytes.
    bytes: usize,
    limit: usize,
}

/// Every record counts as at least this many bytes towards the cache's size limit.
pub(crate) const LEAST: usize = 64;

/// Returns the approximate size of a record in bytes, for the cache's size limit. The result need
/// not be exact, but recording and replay must compute the same value.
pub(crate) fn weight(record: Option<&Record>) -> usize {
    match record {
        Some(Record::Object(object)) => 4 * LEAST + object.value_bytes(),
        Some(Record::Tree(_)) => 16 * LEAST,
        Some(Record::Membership(_)) => 1024 * LEAST,
        _ => LEAST,
    }
}

/// A fast hasher, for hashes that are used only within this process. It hashes a record directly.
/// That is several times faster than encoding the record and hashing the bytes, and causes no more
/// collisions.
pub(crate) type Quick = BuildHasherDefault<Folded>;

/// The state of the `Quick` hasher. For each input word it computes a 128-bit product and XORs the
/// two halves.
pub(crate) struct Folded(u64);

impl Default for Folded {
    fn default() -> Folded {
        Folded(0x9e37_79b9_7f4a_7c15)
    }
}

impl Hasher for Folded {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        words.iter().for_each(|word| self.write_u64(u64::from_le_bytes(*word)));
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.write_u64(u64::from_le_bytes(last));
    }

    fn write_u64(&mut self, word: u64) {
        // The first 64 bits of the fractional part of pi.
        let product = u128::from(self.0 ^ word) * 0x243f_6a88_85a3_08d3;
        self.0 = (product as u64 ^ (product >> 64) as u64).wrapping_add(word.rotate_left(29));
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl<K: Hash + Eq, V> RecordCache<K, V> {
    /// Creates an empty cache in which each of the two generations holds up to `limit` bytes.
    pub(crate) fn new(limit: usize) -> RecordCache<K, V> {
        RecordCache { young: HashMap::default(), old: HashMap::default(), bytes: 0, limit }
    }

    pub(crate) fn get(&self, name: &K) -> Option<&V> {
        self.young.get(name).or_else(|| self.old.get(name))
    }

    /// Caches `content` for the record `name`, counting it as `bytes` bytes. Returns the previous
    /// content.
    pub(crate) fn set(&mut self, name: K, bytes: usize, content: V) -> Option<V> {
        let old = if self.old.is_empty() { None } else { self.old.remove(&name) };
        self.bytes += bytes.max(LEAST);
        let before = self.young.insert(name, content).or(old);
        if self.bytes > self.limit {
            self.old = std::mem::take(&mut self.young);
            self.bytes = 0;
        }
        before
    }

    pub(crate) fn forget(&mut self, name: &K) -> Option<V> {
        let old = self.old.remove(name);
        self.young.remove(name).or(old)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_records_are_known_and_the_number_is_bounded() {
        let mut known = RecordCache::new(10 * LEAST);
        for name in 0_usize..1000 {
            assert_eq!(known.set(name, 1, name), None);
            assert!((name.saturating_sub(9)..=name).all(|name| known.get(&name) == Some(&name)));
            assert!(known.young.len() + known.old.len() <= 22);
        }
        assert_eq!(known.set(999, 1, 7), Some(999));
        assert_eq!((known.get(&999), known.get(&1)), (Some(&7), None));
    }
}
