//! The messages that are newer than [`SameLayout`], which is released and cannot grow.
//!
//! An extension travels as a `Reap` that names no real tombstone, so a node that does not know it
//! ignores it. Only this file knows that encoding. An extension must carry no object, because the
//! checker and the reaper do not look into it.

use super::{Message, SameLayout};
use crate::ids::Key;
use crate::merkle::Hash;
use serde::{Deserialize, Serialize};

/// Add a variant at the end, and never change one: its index and its fields are on the wire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Extension {
    /// The cluster has removed tombstones (`node/base/reaped.rs`).
    HasReaped,
}

/// Stands in place of a tombstone's hash. The key beside it is the encoded extension.
const MARKER: Hash = Hash([0; 16]);

impl From<Extension> for Message {
    fn from(extension: Extension) -> Message {
        let bytes = postcard::to_allocvec(&extension).unwrap_or_default();
        let entry = (extension != Extension::HasReaped).then_some((Key(bytes), MARKER));
        SameLayout::Reap { tombstones: entry.into_iter().collect() }.into()
    }
}

impl Message {
    pub(crate) fn extension(&self) -> Option<Extension> {
        let Message::SameLayout(SameLayout::Reap { tombstones }) = self else { return None };
        Extension::carried_by(tombstones)
    }
}

impl Extension {
    pub(super) fn carried_by(tombstones: &[(Key, Hash)]) -> Option<Extension> {
        match tombstones {
            [] => Some(Extension::HasReaped),
            [(key, MARKER)] => postcard::from_bytes(&key.0).ok(),
            _ => None,
        }
    }
}

impl core::fmt::Display for Extension {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Extension::HasReaped => f.write_str("reap"),
        }
    }
}
