//! The state and helpers that all parts of a node share: its identity, layouts and disk, and the
//! effects of the current input. The other modules of the node (requests, hints, anti-entropy and
//! so on) call this module, but never call each other.

mod coordinators;
mod copies;
mod counts;
mod entries;
mod flags;
mod indexes;
pub(crate) mod levels;
mod reach;
mod reaped;
mod recovery;
mod rings;
mod targets;
mod transition;

pub(crate) use coordinators::prefers_availability;
pub(crate) use copies::Place;
pub use flags::Flag;
pub(crate) use recovery::{Evidence, Recovery, Trust};
pub(crate) use rings::Rings;
pub use rings::suffice;
pub(crate) use transition::{Course, Transition};

use super::work::Unfinished;
use crate::config::{Config, DurabilityMode};
use crate::door::{Delay, Effect, Effects, Ignored, Note, Timer};
use crate::ids::{Key, NodeId, RequestId};
use crate::membership::{Membership, Phase};
use crate::message::{Answer, Message};
use crate::policy::{Policy, Wrong};
use crate::store::{Durability, Indexes, Record, RecordKey, Store};
use crate::versions::Incarnation;
use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use indexes::Sweep;
use serde::{Deserialize, Serialize};

/// The size in bytes of each value that the model checker writes, such as `v1`.
const MODEL_VALUE_BYTES: usize = 2;

/// The fields of [`Base`] that a crash loses. `Base` documents them under the same names.
#[derive(PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct BaseMemory<'a> {
    id: NodeId,
    incarnation: Option<Incarnation>,
    suspects: Cow<'a, BTreeSet<NodeId>>,
    silent: Cow<'a, BTreeSet<NodeId>>,
    sweep: Cow<'a, Option<Sweep>>,
    is_unconfirmed: bool,
}

/// The state that all mechanisms of a node share.
#[derive(Clone, Debug)]
pub(crate) struct Base<S: ?Sized = dyn Store> {
    pub(crate) config: Arc<Config>,
    pub(crate) id: NodeId,
    /// The incarnation of this node; `None` until the node is started.
    pub(crate) incarnation: Option<Incarnation>,
    /// The peers that seem to be down: they missed a timeout and have sent nothing since (paper
    /// §4.8.3).
    pub(crate) suspects: BTreeSet<NodeId>,
    /// The suspects that have missed their heartbeats (`reach.rs`).
    pub(crate) silent: BTreeSet<NodeId>,
    pub(crate) sweep: Option<Sweep>,
    /// The layouts that this node uses. They are computed from `config` and `store`.
    pub(crate) rings: Rings,
    /// A copy in memory of [`Flag::Unconfirmed`]. Every request checks that flag, and this field
    /// saves a read of the store.
    is_unconfirmed: bool,
    /// The effects that the current input has produced so far. Empty between inputs.
    effects: Effects,
    pub(crate) store: S,
}

impl<S: Store> Base<S> {
    pub(crate) fn new(config: Arc<Config>, id: NodeId, store: S) -> Base<S> {
        let is_unconfirmed = Flag::Unconfirmed.is_in(&store, id);
        let (incarnation, suspects, silent, sweep) = Default::default();
        let memory = BaseMemory { id, incarnation, suspects, silent, sweep, is_unconfirmed };
        Base::recall(config, store, memory)
    }

    /// Rebuilds a `Base` from a snapshot of its in-memory state and from its store. It reads only
    /// the membership record from the store. It is also used to replay a journal (a recorded run),
    /// whose checkpoint contains no other record.
    pub(crate) fn recall(config: Arc<Config>, store: S, memory: BaseMemory) -> Base<S> {
        let known = match store.get(&RecordKey::Membership) {
            Some(Record::Membership(membership)) => Some(membership),
            _ => None,
        };
        Base {
            rings: Rings::new(&config, memory.id, known),
            config,
            id: memory.id,
            incarnation: memory.incarnation,
            suspects: memory.suspects.into_owned(),
            silent: memory.silent.into_owned(),
            sweep: memory.sweep.into_owned(),
            is_unconfirmed: memory.is_unconfirmed,
            effects: Effects::default(),
            store,
        }
    }
}

impl Base {
    pub(crate) fn policy(&self) -> &Policy {
        self.config.policy()
    }

    pub(super) fn unfinished(&self) -> impl Iterator<Item = Unfinished> {
        // The pattern names every field, so that the author of a new field must decide whether it
        // is unfinished work. `rings` and `is_unconfirmed` are caches; `stale_cache` checks them.
        // Each peer in `silent` is a suspect too.
        let Base {
            suspects,
            sweep,
            silent: _,
            rings: _,
            is_unconfirmed: _,
            config: _,
            id: _,
            incarnation: _,
            effects: _,
            store: _,
        } = self;
        let suspicions = suspects.iter().copied().map(Unfinished::Suspicion);
        suspicions.chain(sweep.as_ref().map(|_| Unfinished::Sweep))
    }

    /// Returns the limits of a page or batch: the number of items, and the bytes of their values. A
    /// real node uses `items` and `bytes` unchanged.
    ///
    /// The checker can ask for small batches, which hold one value. To test both limits, the item
    /// limit then ends the batch on nodes with even ids, and the byte limit on nodes with odd ids.
    pub(crate) fn batch(&self, items: usize, bytes: usize) -> (usize, usize) {
        if self.fills_by_bytes() {
            (2, MODEL_VALUE_BYTES)
        } else {
            (self.config.batch(items), bytes)
        }
    }

    pub(crate) fn fills_by_bytes(&self) -> bool {
        self.config.has_small_batches() && self.id.0 % 2 == 1
    }

    /// Whether the node resolves a split cluster, in which two different layouts have the same
    /// version. This is true unless museum bug E20 is enabled.
    pub(crate) fn heals_splits(&self) -> bool {
        !self.policy().has(Wrong::RivalLayoutsStay)
    }

    /// Whether this node owns `key` in the current layout or, during a change, in the next one.
    pub(crate) fn owns(&self, key: &Key) -> bool {
        self.rings.owns(self.id, key)
    }

    /// Whether this node is leaving: it is not a member of the layout that the cluster moves to.
    pub(crate) fn is_leaving(&self) -> bool {
        !self.rings.target().contains(self.id)
    }

    /// Whether the last stage of a layout change is about to remove `node` without waiting for it,
    /// because an operator has declared it down.
    pub(crate) fn is_evicting(&self, node: NodeId) -> bool {
        self.rings.view.phase == Phase::Reading
            && self.rings.down.contains(&node)
            && !self.rings.target().contains(node)
            && !self.policy().has(Wrong::RequestsAbandoned)
    }

    /// The cluster's layouts as this node knows them; `None` if the cluster was configured without
    /// a layout.
    pub(crate) fn membership(&self) -> Option<&Arc<Membership>> {
        self.rings.membership.as_ref()
    }

    /// Whether the node buffers writes of client data, so that a crash may lose them.
    pub(crate) fn buffers(&self) -> bool {
        self.config.settings().durability != DurabilityMode::Durable
    }

    /// The durability with which clients' data is written, unless a message asks for a higher one.
    pub(crate) fn usual_durability(&self) -> Durability {
        if self.buffers() { Durability::Buffered } else { Durability::Durable }
    }

    pub(crate) fn indexes(&self) -> Indexes {
        let settings = self.config.settings();
        Indexes { trees: settings.anti_entropy, tombstones: settings.reap }
    }

    /// Writes the identity record: the node, its incarnation, and how it stores and indexes
    /// objects.
    pub(crate) fn write_identity(&mut self, incarnation: Incarnation) {
        let versioning = self.config.versioning();
        let (node, indexes, buffered) = (self.id, self.indexes(), self.buffers());
        let record = Record::Identity { node, incarnation, versioning, indexes, buffered };
        self.store.put(RecordKey::Identity, record, Durability::Durable);
    }

    /// Replaces the incarnation, and leaves the rest of the disk unchanged.
    pub(crate) fn replace_incarnation(&mut self, life: Incarnation) {
        if let Some(Record::Identity { node, versioning, indexes, buffered, .. }) =
            self.store.get(&RecordKey::Identity)
        {
            let record =
                Record::Identity { node, incarnation: life, versioning, indexes, buffered };
            self.store.put(RecordKey::Identity, record, Durability::Durable);
        }
        self.incarnation = Some(life);
    }
}

/// Methods that collect the effects of the current input. [`Base::finish`] returns these effects.
impl<S: ?Sized> Base<S> {
    pub(crate) fn send(&mut self, to: NodeId, message: impl Into<Message>) {
        let (view, message) = (self.rings.view, message.into());
        self.effects.0.push(Effect::Send { to, view, message });
    }

    pub(crate) fn reply(&mut self, id: RequestId, answer: Answer) {
        self.effects.0.push(Effect::Reply { id, answer });
    }

    pub(crate) fn set(&mut self, timer: Timer, delay: Delay) {
        self.effects.0.push(Effect::SetTimer { timer, delay });
    }

    pub(crate) fn cancel(&mut self, timer: Timer) {
        self.effects.0.push(Effect::CancelTimer(timer));
    }

    pub(crate) fn note(&mut self, note: Note) {
        self.effects.0.push(Effect::Note(note));
    }

    pub(crate) fn ignore(&mut self, why: Ignored) {
        self.note(Note::Ignored(why));
    }

    /// Finishes handling the current input, and returns its effects.
    ///
    /// Each message carries the sender's view (its layouts), which the input may have changed.
    /// Gossip and similar messages are updated to the current view. A request or an answer keeps
    /// the view in which it was created. Otherwise an answer that a replica gave for its role in
    /// the old layout would count for its role in the new layout.
    pub(crate) fn finish(&mut self) -> Effects {
        let mut effects = core::mem::take(&mut self.effects);
        let relabels_all = self.config.policy().has(Wrong::EarlierAnswerCounts);
        for effect in &mut effects.0 {
            if let Effect::Send { view, message, .. } = effect
                && (relabels_all || !(message.is_bound() || message.is_answer()))
            {
                *view = self.rings.view;
            }
        }
        effects
    }

    /// Returns the fields that a crash loses, for comparing, hashing and encoding the node.
    pub(crate) fn memory(&self) -> BaseMemory<'_> {
        // The pattern names every field, so that a new field does not compile until it is added.
        // `rings` follows from the store, and `effects` is empty between inputs.
        let Base {
            id,
            incarnation,
            suspects,
            silent,
            sweep,
            is_unconfirmed,
            rings: _,
            effects: _,
            config: _,
            store: _,
        } = self;
        BaseMemory {
            id: *id,
            incarnation: *incarnation,
            suspects: Cow::Borrowed(suspects),
            silent: Cow::Borrowed(silent),
            sweep: Cow::Borrowed(sweep),
            is_unconfirmed: *is_unconfirmed,
        }
    }
}
