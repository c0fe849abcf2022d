//! Divides a node's memory, and decides which writes the node refuses when memory runs low.
//!
//! All keys stay in memory, and a failed allocation aborts the process. So the node counts the
//! bytes of its keys, and keeps a *reserve* for the send queues, the requests in flight and the
//! next batch of writes. The cache for gets takes only memory that the keys could use but do not.
//!
//! | the keys use | the node accepts |
//! |---|---|
//! | none of the reserve | all writes |
//! | up to 1/8 of the reserve | writes to the keys that it already stores |
//! | up to 1/4 of the reserve | deletes of the keys that it already stores |
//!
//! A delete takes memory until its tombstone is removed (*reaped*), and then frees more than it
//! took. The node accepts deletes while its tombstones take less than 1/16 of the reserve, even if
//! its budget has shrunk. So a refused delete can succeed after the next reaping.

use crate::storage::records::{OBJECT_TAG, TOMBSTONE_TAG, spell};
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::Key;
use dynamo_protocol::message::{AnyLayout, Message, Operation, SameLayout};
use dynamo_protocol::store::RecordKey;
use dynamo_transport::endpoint::QUEUE_BYTES;

const MIB: u64 = 1 << 20;
/// The reserve is a quarter of the memory, within these two limits. It is never more than half.
const MIN_RESERVE_BYTES: u64 = 64 * MIB;
const MAX_RESERVE_BYTES: u64 = 256 * MIB;
/// The smallest send queue holds two objects of the largest size.
const MIN_QUEUE_BYTES: u64 = 8 * MIB;
const MAX_CACHE_BYTES: u64 = 32 * MIB;

/// The bytes of one entry in the log's index (a half-empty B-tree), without the record's name.
const ENTRY_BYTES: u64 = 120;
/// The memory of one entry of a Merkle tree without its key.
const LEAF_ENTRY_BYTES: u64 = 40;

/// Returns the memory for a record whose name is `name_bytes` long. An object also has an entry in
/// a Merkle leaf. A leaf doubles its capacity when it grows, so that entry counts 1.5 times.
fn cost(name_bytes: usize, is_object: bool) -> u64 {
    let name = name_bytes as u64;
    let in_tree = if is_object { (LEAF_ENTRY_BYTES + name) * 3 / 2 } else { 0 };
    // The allocator rounds each size up, by at most a quarter.
    ENTRY_BYTES + name * 5 / 4 + in_tree
}

/// The memory that a node needs for its records, without their content.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counted {
    pub bytes: u64,
    /// The part of `bytes` that the index of tombstones takes, without the objects themselves.
    pub(crate) tombstone_bytes: u64,
}

impl Counted {
    /// Adds the memory of a new record. If `exists` is false, subtracts that of a removed record.
    pub fn count(&mut self, name: &RecordKey, exists: bool) {
        let mut bytes = Vec::new();
        spell(name, |part| bytes.extend(part));
        self.count_name(bytes[0], bytes.len(), exists);
    }

    /// Like [`Counted::count`], for an encoded name with this first byte and this length.
    pub(crate) fn count_name(&mut self, tag: u8, name_bytes: usize, exists: bool) {
        let cost = cost(name_bytes, tag == OBJECT_TAG);
        let change = |sum: u64| if exists { sum + cost } else { sum - cost };
        self.bytes = change(self.bytes);
        if tag == TOMBSTONE_TAG {
            self.tombstone_bytes = change(self.tombstone_bytes);
        }
    }
}

/// The memory that a node may use in all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    pub bytes: u64,
}

impl Budget {
    /// The budget on a system that does not report its memory.
    pub const UNKNOWN: Budget = Budget { bytes: u64::MAX };

    pub fn reserve_bytes(self) -> u64 {
        (self.bytes / 4).clamp(MIN_RESERVE_BYTES, MAX_RESERVE_BYTES).min(self.bytes / 2)
    }

    /// The memory for keys: the budget without the reserve. Above it, the node refuses new keys.
    pub fn key_bytes(self) -> u64 {
        self.bytes - self.reserve_bytes()
    }

    /// The limit on the bytes that are queued for members.
    pub fn queue_bytes(self) -> usize {
        (self.bytes / 8).clamp(MIN_QUEUE_BYTES, QUEUE_BYTES as u64) as usize
    }

    /// The node commits its pending writes once they exceed this many bytes. The limit is far below
    /// the reserve, because the batch grows further: compaction adds the live records that it
    /// copies from old log files. The whole batch must fit into the reserve.
    pub fn batch_bytes(self) -> usize {
        self.queue_bytes() / 8
    }

    /// The size limit of the cache for gets, when the keys take `counted` bytes.
    pub fn cache_bytes(self, counted: u64) -> u64 {
        (self.key_bytes().saturating_sub(counted) / 2).min(MAX_CACHE_BYTES)
    }

    /// Returns which writes fit in addition to `counted`. `before` is the previous result.
    pub fn headroom(self, counted: Counted, before: Headroom) -> Headroom {
        let (keys, eighth) = (self.key_bytes(), self.reserve_bytes() / 8);
        // Hysteresis: after refusing new keys, accept them again only at `margin` below the limit.
        // The measured budget varies a little, so the result would otherwise flip back and forth.
        let margin = if before == Headroom::AllWrites { 0 } else { eighth / 2 };
        match counted.bytes.checked_sub(keys - margin) {
            None => Headroom::AllWrites,
            Some(beyond) if beyond < margin + eighth => Headroom::KnownKeys,
            Some(beyond) if beyond < margin + 2 * eighth => Headroom::Deletes,
            Some(_) if counted.tombstone_bytes < eighth / 2 => Headroom::Deletes,
            Some(_) => Headroom::NoWrites,
        }
    }
}

/// The writes for which a node has enough memory, from the most to the fewest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Headroom {
    #[default]
    AllWrites,
    KnownKeys,
    Deletes,
    NoWrites,
}

impl Headroom {
    /// Whether the writes of `input` fit. `is_stored` says whether the node has a copy of a key.
    pub fn allows(self, input: &Input, is_stored: impl Fn(&Key) -> bool) -> bool {
        match self {
            Headroom::AllWrites => true,
            Headroom::KnownKeys => writes_only(input, is_stored),
            Headroom::Deletes => only_deletes(input) && writes_only(input, is_stored),
            Headroom::NoWrites => false,
        }
    }
}

/// Whether `input` is a request or a message whose keys all pass `test`.
fn writes_only(input: &Input, test: impl Fn(&Key) -> bool) -> bool {
    match input {
        Input::Client { request, .. }
        | Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(request)), .. } => {
            test(&request.key)
        }
        Input::Peer { message, .. } if !message.is_answer() => message.keys().all(test),
        _ => false,
    }
}

/// Whether `input` is a delete request, its replication, or a message with only tombstones.
pub fn only_deletes(input: &Input) -> bool {
    match input {
        Input::Client { request, .. }
        | Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(request)), .. } => {
            matches!(request.operation, Operation::Put { value: None, .. })
        }
        // Recognise a replicated delete by its own tombstone, too. The object may still hold
        // concurrent values that the delete did not replace.
        Input::Peer {
            message: Message::SameLayout(SameLayout::Replicate { id, object, .. }),
            ..
        } => object.is_deleted() || object.siblings().any(|it| it.by == *id && it.value.is_none()),
        Input::Peer { message, .. } if !message.is_answer() => {
            message.objects().next().is_some() && message.objects().all(|(_, it)| it.is_deleted())
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::Headroom::{AllWrites, Deletes, KnownKeys, NoWrites};
    use super::*;

    #[test]
    fn the_reserve_is_a_quarter_within_its_limits() {
        for (all, reserve) in [(64, 32), (128, 64), (512, 128), (1024, 256), (30_000, 256)] {
            assert_eq!(Budget { bytes: all * MIB }.reserve_bytes(), reserve * MIB);
        }
    }

    #[test]
    fn the_cache_gives_way_first_and_deletes_last() {
        let budget = Budget { bytes: 128 * MIB };
        let counted =
            |all, tombstones| Counted { bytes: all * MIB, tombstone_bytes: tombstones * MIB };
        assert_eq!(budget.headroom(counted(100, 3), NoWrites), Deletes);
        let states =
            [63, 64, 71, 72, 79, 80].map(|mib| budget.headroom(counted(mib, 4), AllWrites));
        assert_eq!(states, [AllWrites, KnownKeys, KnownKeys, Deletes, Deletes, NoWrites]);
        assert_eq!([0, 48, 64].map(|mib| budget.cache_bytes(mib * MIB) / MIB), [32, 8, 0]);
        let states = [59, 60, 72].map(|mib| budget.headroom(counted(mib, 4), NoWrites));
        assert_eq!(states, [AllWrites, KnownKeys, Deletes]);
    }
}
