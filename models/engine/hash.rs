//! Fingerprints of states. They are the same on every machine.

use std::cell::Cell;
use std::hash::{Hash, Hasher};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// A hash of 64 bits that is the same on every machine.
pub fn fingerprint<T: Hash>(value: &T) -> u64 {
    with_feed(value, xxh3_64)
}

/// A hash of 128 bits that is the same on every machine.
pub fn long_fingerprint<T: Hash>(value: &T) -> u128 {
    with_feed(value, xxh3_128)
}

/// Applies `hash` to the bytes that `value` feeds to a hasher. Integers are little-endian on every
/// machine, so fingerprints do not depend on the machine.
fn with_feed<T: Hash, R>(value: &T, hash: fn(&[u8]) -> R) -> R {
    thread_local!(static BYTES: Cell<Vec<u8>> = const { Cell::new(Vec::new()) });
    BYTES.with(|bytes| {
        let mut feed = Feed(bytes.take());
        feed.0.clear();
        // `value.hash` can call this function recursively, if a part of `value` caches its own
        // hash. That is safe: the inner call finds the thread's buffer empty, and allocates its
        // own.
        feed.0.reserve(512);
        value.hash(&mut feed);
        let hash = hash(&feed.0);
        bytes.set(feed.0);
        hash
    })
}

struct Feed(Vec<u8>);

macro_rules! little_endian {
    ($($method:ident: $int:ty),*) => {
        $(#[inline]
        fn $method(&mut self, i: $int) { self.0.extend_from_slice(&i.to_le_bytes()); })*
    };
}

impl Hasher for Feed {
    fn finish(&self) -> u64 {
        xxh3_64(&self.0)
    }

    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    little_endian!(write_u16: u16, write_u32: u32, write_u64: u64, write_u128: u128);

    #[inline]
    fn write_usize(&mut self, i: usize) {
        self.write_u64(i as u64);
    }
}
