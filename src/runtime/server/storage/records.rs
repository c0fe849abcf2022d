//! The format of records in a log.
//!
//! A record's name is one tag byte, followed by the fields in the table below. The encoded names
//! sort in the same order as [`RecordKey`]. Numbers in names are big-endian. A record's content is
//! a CRC-32 (little-endian) of name and content, then the [`Record`] in postcard.
//!
//! | tag | record | rest of the name | content |
//! |---|---|---|---|
//! | 0 | `Identity` | | node, incarnation, versioning |
//! | 1 | `Sessions` | | number of sessions; the last one that was forgotten |
//! | 2 | `Session` | client id | highest sequence number of a put |
//! | 3 | `Object` | key | the whole object |
//! | 4 | `Counter` | key | epoch and counter of this node's last dot |
//! | 5 | `Hint` | id of the owner, key | the object kept for that owner |
//! | 6 | `Refill` | | which copies are missing, and which nodes' copies are merged |
//! | 7 | `Tombstone` | key | nothing: an index of objects that are only tombstones |
//! | 8 | `Tree` | range, path (one byte per nibble) | a node of the Merkle tree |
//! | 9 | `Membership` | | the layouts that are known; absent until the first change |
//! | 10 | `Staged` | | the steps of an operator's plan |
//! | 11 | `Founding` | | a hash of the settings that the cluster was founded on |
//! | 12 | `MarkFor` | id of a node | highest rollback counter sent to it, to detect an old disk |
//! | 13 | `MarkOf` | id of a node | highest rollback counter received from it |

use dynamo_protocol::encoding;
use dynamo_protocol::ids::{ClientId, Key, NodeId};
use dynamo_protocol::merkle::Path;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;

pub(super) const CHECKSUM_BYTES: usize = 4;

pub(crate) const OBJECT_TAG: u8 = 3;
/// The first byte of the name of the record that lists a tombstone.
pub(crate) const TOMBSTONE_TAG: u8 = 7;

/// Appends a record's encoded name to `to`. Encoded names sort in the same order as [`RecordKey`].
pub(crate) fn append_key(key: &RecordKey, to: &mut Vec<u8>) {
    spell(key, |part| to.extend_from_slice(part));
}

/// Passes the bytes of a record's name to `write`, part by part.
pub(crate) fn spell(key: &RecordKey, mut write: impl FnMut(&[u8])) {
    let mut named = |tag: u8, parts: &[&[u8]]| {
        write(&[tag]);
        parts.iter().for_each(|part| write(part));
    };
    match key {
        RecordKey::Identity => named(0, &[]),
        RecordKey::Sessions => named(1, &[]),
        RecordKey::Session(client) => named(2, &[&client.0.to_be_bytes()]),
        RecordKey::Object(key) => named(OBJECT_TAG, &[&key.0]),
        RecordKey::Counter(key) => named(4, &[&key.0]),
        RecordKey::Hint { home, key } => named(5, &[&home.0.to_be_bytes(), &key.0]),
        RecordKey::Refill => named(6, &[]),
        RecordKey::Tombstone(key) => named(TOMBSTONE_TAG, &[&key.0]),
        RecordKey::Membership => named(9, &[]),
        RecordKey::Staged => named(10, &[]),
        RecordKey::Founding => named(11, &[]),
        RecordKey::MarkFor(node) => named(12, &[&node.0.to_be_bytes()]),
        RecordKey::MarkOf(node) => named(13, &[&node.0.to_be_bytes()]),
        RecordKey::Custom(key) => named(14, &[&key.0]),
        RecordKey::Tree { range, path } => {
            // Write each nibble as a whole byte, so that the encoded paths sort like the paths.
            let nibbles: Vec<u8> = path.nibbles().collect();
            named(8, &[&range.0.to_be_bytes(), &nibbles]);
        }
    }
}

pub fn decode_key(bytes: &[u8]) -> Option<RecordKey> {
    let (tag, rest) = bytes.split_first()?;
    let key = |bytes: &[u8]| Key(bytes.to_vec());
    match (tag, rest) {
        (0, []) => Some(RecordKey::Identity),
        (1, []) => Some(RecordKey::Sessions),
        (2, rest) => Some(RecordKey::Session(ClientId(u64::from_be_bytes(rest.try_into().ok()?)))),
        (3, rest) => Some(RecordKey::Object(key(rest))),
        (4, rest) => Some(RecordKey::Counter(key(rest))),
        (5, rest) => {
            let (home, rest) = rest.split_first_chunk()?;
            Some(RecordKey::Hint { home: NodeId(u64::from_be_bytes(*home)), key: key(rest) })
        }
        (6, []) => Some(RecordKey::Refill),
        (7, rest) => Some(RecordKey::Tombstone(key(rest))),
        (9, []) => Some(RecordKey::Membership),
        (10, []) => Some(RecordKey::Staged),
        (11, []) => Some(RecordKey::Founding),
        (12, rest) => Some(RecordKey::MarkFor(NodeId(u64::from_be_bytes(rest.try_into().ok()?)))),
        (13, rest) => Some(RecordKey::MarkOf(NodeId(u64::from_be_bytes(rest.try_into().ok()?)))),
        (14, rest) => Some(RecordKey::Custom(key(rest))),
        (8, rest) => {
            let (range, nibbles) = rest.split_first_chunk()?;
            let path = Path::from_nibbles(nibbles)?;
            Some(RecordKey::Tree { range: RangeId(u32::from_be_bytes(*range)), path })
        }
        _ => None,
    }
}

/// Appends a record's checksum and content to `to`. The record's name must already be at the end of
/// `to`, starting at offset `name`.
pub(crate) fn append_record(name: usize, record: &Record, to: &mut Vec<u8>) {
    let at = to.len();
    to.extend([0; CHECKSUM_BYTES]);
    encoding::append(record, to);
    let checksum = checksum(&to[name..at], &to[at + CHECKSUM_BYTES..]);
    to[at..at + CHECKSUM_BYTES].copy_from_slice(&checksum);
}

/// Why a record cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unread {
    Damaged,
    /// The record's checksum is correct but it cannot be decoded. Another version of this program
    /// wrote it, or it was damaged in memory.
    OtherVersion,
}

/// Decodes the record called `name`.
pub fn decode_record(name: &[u8], bytes: &[u8]) -> Result<Record, Unread> {
    let (head, content) = bytes.split_at_checked(CHECKSUM_BYTES).ok_or(Unread::Damaged)?;
    if head != checksum(name, content) {
        return Err(Unread::Damaged);
    }
    match postcard::take_from_bytes(content) {
        Ok((record, [])) if decode_key(name).is_some() => Ok(record),
        _ => Err(Unread::OtherVersion),
    }
}

/// Decodes a record, and checks that it is *readable*: its checksum is right, and its content can
/// be decoded.
///
/// `versioning` is given for the store of a node, and adds two checks. The kind of the content must
/// match the tag in the record's name. An object must be valid under `versioning`, because peers
/// would otherwise reject it.
pub(super) fn read_record(
    name: &[u8],
    bytes: &[u8],
    versioning: Option<Versioning>,
) -> Result<Record, Unread> {
    let record = decode_record(name, bytes)?;
    let Some(versioning) = versioning else { return Ok(record) };
    let tag = name[0];
    let fits = match &record {
        Record::Identity { .. } => tag == 0,
        Record::Sessions { .. } => tag == 1,
        Record::Session(_) => tag == 2,
        Record::Object(object) => matches!(tag, OBJECT_TAG | 5) && versioning.admits(object),
        Record::Counter { .. } => tag == 4,
        Record::Refill(_) => tag == 6,
        Record::Tombstone => tag == 7,
        Record::Tree(_) => tag == 8,
        Record::Membership(_) => tag == 9,
        Record::Staged(_) => tag == 10,
        Record::Founding(_) => tag == 11,
        Record::Mark(_) => matches!(tag, 12 | 13),
        Record::Custom(_) => tag == 14,
    };
    if fits { Ok(record) } else { Err(Unread::Damaged) }
}

fn checksum(name: &[u8], content: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(name);
    hasher.update(content);
    hasher.finalize().to_le_bytes()
}
