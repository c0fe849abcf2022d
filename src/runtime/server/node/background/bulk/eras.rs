//! Lets a scan omit the records that were created after the scan began. Otherwise a scan might
//! never end while clients add keys.
//!
//! With its first page, a node gives the client a *horizon*: a token for the present moment in the
//! node's store. The client sends the horizon with each further request, and the node omits newer
//! records. Call a write *old* if it was acknowledged before the scan began, and so before every
//! horizon. At that time, W nodes stored the write in a record. The invariant is:
//!
//! > A page never omits one of these W records, or a record that has replaced one of them.
//!
//! So the argument in `src/client/bulk.rs`, that a scan misses no write, still holds. The original
//! W records are older than their nodes' horizons, and overwriting a record does not change its
//! age. A different record can replace one of them in three ways:
//!
//! 1. **Handoff.** The owner merges a hint, perhaps into a new object, and the fallback removes the
//!    hint. The owner remembers the key before it acknowledges the hint, and never omits that key.
//! 2. **Refill.** A node fetches copies after a lost disk, or from an old owner after a layout
//!    change. A scan relies on these copies only once the refill has ended.
//! 3. **Cleanup.** After a layout change, a node turns objects into hints, and hints into other
//!    hints or objects.
//!
//! A horizon is valid only during one *era*, a period in which refills and cleanups have replaced
//! no record. The era ends when a refill has fetched everything from one peer, when a cleanup moves
//! a record, when the membership changes, and when the node restarts. It also ends when the node
//! has no room to remember another handed-off key. The node then gives the client a new horizon,
//! which covers all present records. A later horizon is always safe, and clients' writes alone
//! never end an era.
//!
//! Read repair and anti-entropy only add copies. Reaping removes only writes that a delete has
//! replaced. **A new mechanism that moves a copy must end the era at the receiver.**

use crate::node::base::Base;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::LayoutHash;
use dynamo_protocol::store::{Missing, Record, RecordKey, Store};
use dynamo_transport::inquiry::Horizon;
use rand_xoshiro::rand_core::Rng as _;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};

/// The maximum number of handed-off keys that the node remembers. One more key ends the era, so
/// that all running scans get new horizons.
pub(crate) const MAX_HANDED_OFF: usize = 4096;

/// The maximum number of scans that have their own horizon. A further scan takes over the least
/// recently used horizon, and moves it to the present.
pub(crate) const MAX_READERS: usize = 1024;

/// The reader id for the scan of `dynamo status --deep`. The store keeps one horizon (the time
/// after which new records may be skipped) for each reader id. Clients' scans use the ids just
/// below this one, and refilling members use their node ids. A collision with a node id is
/// harmless: it only moves a horizon to a later time.
pub(crate) const CENSUS: NodeId = NodeId(u64::MAX);

/// Serves the pages of scans, and keeps their horizons.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    /// The period for which the horizons of running scans are valid. The next scan request starts a
    /// new era if there is none.
    era: Option<Era>,
}

#[derive(Debug)]
struct Era {
    /// Identifies the era. It is random, so that a horizon from another process does not match it.
    id: u64,
    membership: Option<LayoutHash>,
    lacks: bool,
    /// The objects for which a hint has arrived in this era. A scan must not omit them even if
    /// their records are new, because they may contain old writes.
    handed_off: BTreeSet<RecordKey>,
    /// The reader ids that scans have got in this era, the most recently used first. The store
    /// keeps one horizon for each of them.
    readers: VecDeque<NodeId>,
}

/// Returns the name of the first record after `name` in `store`. If `reader` is given, the store
/// may skip records that were created after that reader's scan began (its horizon).
pub(crate) fn name_after(
    store: &dyn Store,
    name: &RecordKey,
    reader: Option<NodeId>,
) -> Option<RecordKey> {
    let found = match reader {
        Some(reader) => store.skim_old(Excluded(name), reader),
        None => store.skim(Excluded(name)),
    };
    found.map(|(name, _)| name)
}

impl Pages {
    /// Returns the horizon for a scan's next page: the moment after which new records may be
    /// omitted. This is `asked`, the horizon that the client has sent, if it is still valid.
    /// Otherwise it is a new horizon at the present moment.
    pub(crate) fn horizon_for(&mut self, base: &mut Base, asked: Option<Horizon>) -> Horizon {
        let (membership, lacks) = (base.node.membership().map(|known| known.digest()), lacks(base));
        self.era.take_if(|era| (era.membership, era.lacks) != (membership, lacks));
        let era = self.era.get_or_insert_with(|| Era {
            id: base.random.next_u64(),
            membership,
            lacks,
            handed_off: BTreeSet::new(),
            readers: VecDeque::new(),
        });
        let place =
            era.readers.iter().position(|&reader| asked == Some(Horizon { era: era.id, reader }));
        let unused = NodeId(CENSUS.0 - 1 - era.readers.len() as u64);
        let reader = era.readers.remove(place.unwrap_or(MAX_READERS - 1)).unwrap_or(unused);
        era.readers.push_front(reader);
        if place.is_none() {
            base.node.store_mut().fix_horizon(reader);
        }
        Horizon { era: era.id, reader }
    }

    /// Makes all running scans include the newer records too.
    pub(crate) fn end_era(&mut self) {
        self.era = None;
    }

    pub(crate) fn watch_handoff(&mut self, key: &Key) {
        let Some(era) = &mut self.era else { return };
        era.handed_off.insert(RecordKey::Object(key.clone()));
        if era.handed_off.len() > MAX_HANDED_OFF {
            self.era = None;
        }
    }

    /// Returns `first`, followed by the names of the later records that the scan of `reader` must
    /// include: the records that existed at its horizon, and the objects that have received a hint.
    /// The result may also have names of newer records, and names without a record.
    pub(crate) fn old_names(
        &self,
        base: &Base,
        first: RecordKey,
        reader: Option<NodeId>,
    ) -> impl Iterator<Item = RecordKey> {
        std::iter::successors(Some(first), move |name| {
            let old = name_after(base.node.store(), name, reader);
            let era = self.era.as_ref();
            let moved =
                era.and_then(|era| era.handed_off.range((Excluded(name), Unbounded)).next());
            old.into_iter().chain(moved.cloned()).min()
        })
    }
}

/// Whether a scan must treat this node's copies as incomplete. That is so if the node is
/// fetching all its data again, or if no member has confirmed its layout yet. If the node
/// fetches just the keys that it gains in a layout change, the client gets those keys from
/// their old owners.
pub(crate) fn lacks(base: &Base) -> bool {
    let refill = base.node.store().get(&RecordKey::Refill);
    matches!(refill, Some(Record::Refill(refill)) if refill.missing == Missing::All)
        || base.node.is_unconfirmed()
}
