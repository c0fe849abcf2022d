//! Paths in a Merkle tree.

use crate::ids::Key;
use alloc::format;
use core::fmt;
use serde::{Deserialize, Serialize};

/// The length of a key's path in nibbles (4 bits each), which is 128 bits in total.
pub const MAX_DEPTH: u8 = 32;

const BITS: u32 = u128::BITS;
const NIBBLE_BITS: u32 = 4;

/// The path from the root of a Merkle tree to a subtree: at most [`MAX_DEPTH`] nibbles, each of
/// which selects one of 16 children. A path of full length belongs to a key.
///
/// The path of a key is the start of its blake3 hash. The key's [position](crate::ring::Position)
/// on the ring would not work, for two reasons. All keys of a range have similar positions, so the
/// tree would be a long chain. And the position is an MD5 hash, so a client could create colliding
/// keys that no tree can separate.
///
/// Paths are ordered lexicographically, each before its extensions. So the records of a subtree are
/// contiguous in the store.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "(u8, u128)", try_from = "(u8, u128)")]
pub struct Path {
    /// The path's nibbles, starting at the highest bit and padded with zeros. Keep this field
    /// before `len`, so that the derived `Ord` sorts paths lexicographically.
    bits: u128,
    len: u8,
}

impl Path {
    /// The empty path, which names the root.
    pub const ROOT: Path = Path { bits: 0, len: 0 };

    /// The greatest path.
    pub const LAST: Path = Path { bits: u128::MAX, len: MAX_DEPTH };

    /// The full-length path of `key`.
    pub fn of(key: &Key) -> Path {
        let hash = blake3::hash(&key.0);
        let (head, _) = hash.as_bytes().split_first_chunk().expect("a hash has 32 bytes");
        Path { bits: u128::from_be_bytes(*head), len: MAX_DEPTH }
    }

    /// The path of these nibbles; `None` if there are more than [`MAX_DEPTH`], or if one of them is
    /// above 15.
    pub fn from_nibbles(nibbles: &[u8]) -> Option<Path> {
        nibbles.iter().try_fold(Path::ROOT, |path, nibble| path.child(*nibble))
    }

    /// The nibbles, from the root down.
    pub fn nibbles(&self) -> impl Iterator<Item = u8> + '_ {
        (1..=u32::from(self.len)).map(|at| (self.bits >> (BITS - NIBBLE_BITS * at)) as u8 & 0xf)
    }

    /// The number of nibbles.
    pub fn depth(&self) -> u8 {
        self.len
    }

    /// Returns this path with `nibble` appended. Returns `None` if the path already has its maximum
    /// length, or if `nibble` is above 15.
    pub fn child(&self, nibble: u8) -> Option<Path> {
        if self.len >= MAX_DEPTH || nibble > 0xf {
            return None;
        }
        let len = self.len + 1;
        let bits = self.bits | u128::from(nibble) << (BITS - NIBBLE_BITS * u32::from(len));
        Some(Path { bits, len })
    }

    /// Whether `other` is this path or an extension of it.
    pub fn contains(&self, other: &Path) -> bool {
        self.len <= other.len && *self == other.head(self.len)
    }

    pub(super) fn head(&self, len: u8) -> Path {
        let len = len.min(self.len);
        let behind = u128::MAX.checked_shr(NIBBLE_BITS * u32::from(len)).unwrap_or(0);
        Path { bits: self.bits & !behind, len }
    }

    /// Takes one step from this path towards `target`. Returns the next nibble, and this path
    /// extended by that nibble. `target` must be an extension of this path.
    pub(super) fn toward(&self, target: &Path) -> Option<(u8, Path)> {
        let next = target.head(self.len + 1);
        next.nibbles().nth(self.len.into()).map(|nibble| (nibble, next))
    }
}

/// The encoding of a path: its length, and its nibbles as one number. A short path has a small
/// number and takes few bytes.
impl From<Path> for (u8, u128) {
    fn from(path: Path) -> (u8, u128) {
        let unused = BITS - NIBBLE_BITS * u32::from(path.len);
        (path.len, path.bits.checked_shr(unused).unwrap_or(0))
    }
}

impl TryFrom<(u8, u128)> for Path {
    type Error = &'static str;

    fn try_from((len, number): (u8, u128)) -> Result<Path, Self::Error> {
        if len > MAX_DEPTH {
            return Err("a path of more than 32 nibbles");
        }
        let unused = BITS - NIBBLE_BITS * u32::from(len);
        let path = Path { bits: number.checked_shl(unused).unwrap_or(0), len };
        // Reject numbers with more nibbles than `len`: otherwise one path would have several
        // encodings.
        let fits = <(u8, u128)>::from(path) == (len, number);
        fits.then_some(path).ok_or("a path with more nibbles than it says")
    }
}

/// The nibbles as hexadecimal digits; the empty path is `root`.
impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.len {
            0 => f.pad("root"),
            len => f.pad(&format!("{:032x}", self.bits)[..usize::from(len)]),
        }
    }
}

impl fmt::Debug for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
