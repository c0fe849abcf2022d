//! A leaf of an in-memory Merkle tree. The leaf is stored in its encoded form, ready for hashing. A
//! put therefore reads one contiguous buffer instead of one allocation for each key.

use super::{Hash, Subject, TreeNode};
use crate::encoding;
use crate::ids::Key;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;

/// A leaf, encoded as a [`Subject::Node`]. The bytes are two enum tags, the number of entries, and
/// then each key with its hash, sorted by key. An empty leaf may have no bytes at all.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaf(Vec<u8>);

/// The byte offset of the entry count in a leaf's encoding, after the two tags.
const COUNT_AT: usize = 2;

/// The initial capacity of a leaf, which avoids most reallocations.
const FIRST_BYTES: usize = 128;

impl Leaf {
    /// Returns the number of entries, and the byte offset of the first entry.
    fn head(&self) -> (u64, usize) {
        let head = self.0.get(COUNT_AT..).and_then(|bytes| postcard::take_from_bytes(bytes).ok());
        head.map_or((0, 0), |(count, rest)| (count, self.0.len() - rest.len()))
    }

    /// Each key with its hash, and the byte range of that entry.
    fn entries(&self) -> impl Iterator<Item = (&[u8], Hash, Range<usize>)> {
        let mut end = self.head().1;
        core::iter::from_fn(move || {
            let (key, rest) = postcard::take_from_bytes::<&[u8]>(&self.0[end..]).ok()?;
            let (hash, rest) = rest.split_first_chunk()?;
            let start = core::mem::replace(&mut end, self.0.len() - rest.len());
            Some((key, Hash(*hash), start..end))
        })
    }

    pub(super) fn items(&self) -> impl Iterator<Item = (Key, Hash)> {
        self.entries().map(|(key, hash, _)| (Key(key.into()), hash))
    }

    pub(super) fn count(&self) -> u64 {
        self.head().0
    }

    /// Sets the entry of `key` to `hash`, or removes it.
    pub(super) fn set(&mut self, key: &Key, hash: Option<Hash>) {
        if self.0.is_empty() {
            self.0.reserve(FIRST_BYTES);
            encoding::append(&Subject::Node(&TreeNode::EMPTY), &mut self.0);
        }
        let (count, first) = self.head();
        let old = match self.entries().find(|(other, ..)| **other >= *key.0) {
            Some((other, _, place)) if other == key.0 => place,
            Some((_, _, place)) => place.start..place.start,
            None => self.0.len()..self.0.len(),
        };
        let count = count + u64::from(hash.is_some()) - u64::from(!old.is_empty());
        self.replace(old, hash.map(|hash| (key, hash)));
        self.replace(COUNT_AT..first, Some(count));
        // Removing keys must free their memory, or a full node would stay full.
        if hash.is_none() && self.0.len() < self.0.capacity() / 2 {
            self.0.shrink_to_fit();
        }
    }

    /// Replaces the byte range `old` with the encoding of `new`. If `new` is `None`, removes the
    /// range.
    fn replace(&mut self, old: Range<usize>, new: Option<impl Serialize>) {
        let end = self.0.len();
        new.into_iter().for_each(|new| encoding::append(&new, &mut self.0));
        if self.0.len() - end == old.len() {
            self.0.copy_within(end.., old.start);
            return self.0.truncate(end);
        }
        self.0[old.end..].rotate_left(end - old.end);
        self.0.drain(old);
    }

    /// Hashes the leaf. Unless the leaf is empty, the result equals the hash of a
    /// [`TreeNode::Leaf`] with the same entries.
    pub(super) fn hash(&self) -> Hash {
        Hash::of_encoding(&self.0)
    }
}
