//! A leaf of a tree in memory, kept as the bytes that its hash is made of. So a put reads one piece of memory, and not
//! one for each key of the leaf.

use super::{Hash, Subject, TreeNode};
use crate::encoding;
use crate::ids::Key;
use alloc::vec::Vec;
use core::ops::Range;

/// The encodings of the keys with their hashes, in the order of the keys.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaf(Vec<u8>);

impl Leaf {
    /// Each key with its hash, and where the two lie.
    fn entries(&self) -> impl Iterator<Item = (&[u8], Hash, Range<usize>)> {
        let mut end = 0;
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
        self.entries().count() as u64
    }

    /// Sets the entry of `key` to `hash`, or removes it.
    pub(super) fn set(&mut self, key: &Key, hash: Option<Hash>) {
        let old = match self.entries().find(|(other, ..)| **other >= *key.0) {
            Some((other, _, place)) if other == key.0 => place,
            Some((_, _, place)) => place.start..place.start,
            None => self.0.len()..self.0.len(),
        };
        self.0.drain(old.clone());
        let end = self.0.len();
        hash.into_iter().for_each(|hash| encoding::append(&(key, hash), &mut self.0));
        self.0[old.start..].rotate_left(end - old.start);
    }

    /// The hash of the [`TreeNode::Leaf`] with these entries, if there are any.
    pub(super) fn hash(&self) -> Hash {
        let mut bytes = Vec::with_capacity(self.0.len() + size_of::<Hash>());
        encoding::append(&Subject::Node(&TreeNode::EMPTY), &mut bytes);
        // The last byte is the number of entries.
        bytes.pop();
        encoding::append(&self.count(), &mut bytes);
        bytes.extend_from_slice(&self.0);
        Hash::of_encoding(&bytes)
    }
}
