//! Keys and versions, in the short form in which the history checker keeps them.

use dynamo_protocol::ids::{Key, RequestId, Value};
use dynamo_protocol::versions::Written;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// One version (sibling) of a key, on a disk or in the answer to a get. `by` is the id of the
/// request that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) by: RequestId,
    /// The hash of the value; `None` for a tombstone.
    pub(crate) value: Option<u64>,
}

impl Version {
    pub(crate) fn new(by: RequestId, value: Option<&Value>) -> Version {
        Version { by, value: value.map(hash_of) }
    }

    pub(crate) fn of(written: &Written) -> Version {
        Version::new(written.by, written.value.as_ref())
    }

    pub(crate) fn tombstone(by: RequestId) -> Version {
        Version { by, value: None }
    }
}

pub(crate) fn hash_of(value: &Value) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

pub(crate) fn name_of(key: u32) -> Key {
    Key(format!("k{key}").into_bytes())
}

pub(crate) fn number_of(key: &Key) -> Option<u32> {
    std::str::from_utf8(key.0.strip_prefix(b"k")?).ok()?.parse().ok()
}
