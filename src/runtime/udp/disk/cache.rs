//! An in-memory cache of small objects, which saves disk reads for get requests.
//!
//! The cache is used only while the node handles a get. Puts, anti-entropy, refills, exports and
//! `dynamo status --deep` always read the log, so they still detect damage on the disk.

use dynamo_protocol::door::Input;
use dynamo_protocol::encoding;
use dynamo_protocol::ids::Key;
use dynamo_protocol::message::{Message, Operation, SameLayout};
use dynamo_protocol::store::Record;
use foldhash::fast::RandomState;
use quick_cache::{Weighter, unsync};
use std::cell::RefCell;

/// Objects whose values exceed this size are not cached. For them, the disk read is only a small
/// part of the cost of a get.
const MAX_VALUE_BYTES: usize = 4 << 10;
/// The estimated memory overhead of one cache entry, in addition to its key and its encoded object.
const ENTRY_BYTES: usize = 96;
/// The estimated number of entries in a full cache, assuming values of 100 bytes. The cache library
/// uses it to size its record of recently evicted keys.
const USUAL_ENTRIES: usize = 128 << 10;
/// The cache's limit is rounded down to a multiple of this, so that it rarely changes.
const LIMIT_STEP: u64 = 1 << 20;

pub(super) struct Cache {
    objects: RefCell<unsync::Cache<Key, Box<[u8]>, Bytes, RandomState>>,
    is_in_get: bool,
}

struct Bytes;

impl Weighter<Key, Box<[u8]>> for Bytes {
    fn weight(&self, key: &Key, encoded: &Box<[u8]>) -> u64 {
        (key.0.len() + encoded.len() + ENTRY_BYTES) as u64
    }
}

impl Cache {
    /// Creates a cache with capacity 0. It stores nothing until [`Cache::limit`] is called.
    pub(super) fn new() -> Cache {
        let objects =
            unsync::Cache::with(USUAL_ENTRIES, 0, Bytes, Default::default(), Default::default());
        Cache { objects: objects.into(), is_in_get: false }
    }

    /// Limits the cache to about `bytes`, and evicts what no longer fits.
    pub(super) fn limit(&mut self, bytes: u64) {
        let (objects, bytes) = (self.objects.get_mut(), bytes / LIMIT_STEP * LIMIT_STEP);
        if objects.capacity() != bytes {
            objects.set_capacity(bytes);
        }
    }

    /// Tells the cache which input the protocol core is about to handle, or `None` after the step.
    /// The cache is active only if that input is part of a get.
    pub(super) fn handles(&mut self, input: Option<&Input>) {
        self.is_in_get = match input {
            Some(Input::Client { request, .. }) => request.operation == Operation::Get,
            Some(Input::Peer { message: Message::SameLayout(SameLayout::Read { .. }), .. }) => true,
            _ => false,
        };
    }

    pub(super) fn get_or(
        &self,
        key: &Key,
        read: impl FnOnce() -> Option<Record>,
    ) -> Option<Record> {
        if !self.is_in_get {
            return read();
        }
        let mut objects = self.objects.borrow_mut();
        if let Some(Ok(object)) = objects.get(key).map(|it| postcard::from_bytes(it)) {
            return Some(Record::Object(object));
        }
        let record = read();
        if let Some(Record::Object(object)) = &record
            && object.value_bytes() <= MAX_VALUE_BYTES
        {
            let mut encoded = Vec::with_capacity(encoding::USUAL_BYTES);
            encoding::append(object, &mut encoded);
            objects.insert(key.clone(), encoded.as_slice().into());
        }
        record
    }

    /// Removes `key` from the cache. Call this for each write or removal of an object. The new
    /// object is not cached at once, because that would slow down puts.
    pub(super) fn forget(&mut self, key: &Key) {
        self.objects.get_mut().remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::versions::Versioning;

    fn is_hit(cache: &Cache, key: &Key) -> bool {
        let (record, mut is_hit) = (Record::Object(Versioning::Dotted.empty_object()), true);
        let found = cache.get_or(key, || {
            is_hit = false;
            Some(record.clone())
        });
        assert_eq!(found, Some(record));
        is_hit
    }

    #[test]
    fn only_a_get_of_an_unchanged_object_skips_the_disk() {
        let (mut cache, key) = (Cache { is_in_get: true, ..Cache::new() }, Key::from("k"));
        cache.limit(LIMIT_STEP);
        assert!(!is_hit(&cache, &key) && is_hit(&cache, &key));
        cache.forget(&key);
        assert!(!is_hit(&cache, &key) && is_hit(&cache, &key));
        cache.handles(Some(&Input::Mark));
        assert!(!is_hit(&cache, &key));
    }

    #[test]
    fn the_cache_stays_within_its_limit_and_shrinks_with_it() {
        let mut cache = Cache { is_in_get: true, ..Cache::new() };
        cache.limit(8 * LIMIT_STEP);
        for number in 0..16 * LIMIT_STEP / 1024 {
            is_hit(&cache, &Key(number.to_le_bytes().repeat(128)));
        }
        let mebibytes = |cache: &Cache| cache.objects.borrow().len().div_ceil(1024);
        assert!((4..=8).contains(&mebibytes(&cache)));
        cache.limit(0);
        assert_eq!(mebibytes(&cache), 0);
    }
}
