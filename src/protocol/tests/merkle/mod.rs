//! Tests of Merkle trees (paper §4.7): their shape, their records, and exchanges.

mod compare;
mod exchange;
mod path;
mod tree;

use crate::cases;
use dynamo_protocol::ids::Key;
use dynamo_protocol::merkle::{Hash, Path};

fn hash(content: u8) -> Hash {
    Hash([content; 16])
}

/// Returns the first `count` of the keys "key 0", "key 1", ... whose path in the Merkle tree begins
/// with `nibbles`.
fn keys_under(nibbles: &[u8], count: usize) -> Vec<Key> {
    let path = Path::from_nibbles(nibbles).unwrap();
    let keys = (0..).map(|i| Key::from(&*format!("key {i}")));
    keys.filter(|key| path.contains(&Path::of(key))).take(count).collect()
}
