//! A node's memory: the state that a crash loses. Comparisons, hashes, digests and journals all use
//! the one struct [`Memory`], so none of them can miss a field.

use super::Node;
use super::base::{Base, BaseMemory};
use super::change::Change;
use super::reap::Reaper;
use super::refill::Refiller;
use super::requests::Requests;
use super::rollback::Check;
use super::witness::Witness;
use crate::config::Config;
use crate::encoding;
use crate::store::{Store, feed, feed_records};
use crate::variant::Protocol;
use alloc::borrow::Cow;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};

/// The memory of a node without a variant. Fields are borrowed to encode, and owned after decoding.
#[derive(PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Memory<'a> {
    base: BaseMemory<'a>,
    requests: Cow<'a, Requests>,
    refiller: Cow<'a, Refiller>,
    reaper: Cow<'a, Reaper>,
    change: Cow<'a, Change>,
    check: Cow<'a, Option<Check>>,
    witness: Cow<'a, Witness>,
}

impl<S: ?Sized> Node<S> {
    /// Returns the state that a crash loses: that of the standard protocol, and that of a variant.
    fn volatile(&self) -> (Memory<'_>, &Protocol) {
        // The pattern names every field, so that a new field does not compile until it is added.
        let Node { base, requests, refiller, reaper, change, check, witness, protocol } = self;
        let memory = Memory {
            base: base.memory(),
            requests: Cow::Borrowed(requests),
            refiller: Cow::Borrowed(refiller),
            reaper: Cow::Borrowed(reaper),
            change: Cow::Borrowed(change),
            check: Cow::Borrowed(check),
            witness: Cow::Borrowed(witness),
        };
        (memory, protocol)
    }
}

impl<S: Store> Node<S> {
    /// Restores a node from its [`Node::memory`] and its store. It behaves exactly like the
    /// original. `None` if this version of the core cannot decode `memory`, or if the node runs a
    /// variant.
    pub fn recall(config: Arc<Config>, store: S, memory: &[u8]) -> Option<Node<S>> {
        if config.protocol().name().is_some() {
            return None;
        }
        let (memory, []) = postcard::take_from_bytes::<Memory>(memory).ok()? else { return None };
        Some(Node {
            base: Base::recall(config, store, memory.base),
            requests: memory.requests.into_owned().recounted(),
            refiller: memory.refiller.into_owned(),
            reaper: memory.reaper.into_owned(),
            change: memory.change.into_owned(),
            check: memory.check.into_owned(),
            witness: memory.witness.into_owned(),
            protocol: Protocol::default(),
        })
    }
}

impl Node {
    /// Returns the node's in-memory state, which a crash loses, in a canonical encoding.
    pub fn memory(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        encoding::append(&self.volatile(), &mut bytes);
        bytes
    }

    /// Returns a blake3 hash of the node's memory and of all its stored records. Traces use it to
    /// compare nodes.
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        feed(&mut hasher, &self.volatile());
        feed_records(&mut hasher, &self.base.store);
        *hasher.finalize().as_bytes()
    }
}

/// Two nodes are equal if their memories and stores are equal. The configuration is not compared,
/// because the whole cluster shares it.
impl<S: PartialEq> PartialEq for Node<S> {
    fn eq(&self, other: &Self) -> bool {
        (self.volatile(), &self.base.store) == (other.volatile(), &other.base.store)
    }
}

impl<S: Eq> Eq for Node<S> {}

impl<S: Hash> Hash for Node<S> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.volatile(), &self.base.store).hash(hasher);
    }
}
