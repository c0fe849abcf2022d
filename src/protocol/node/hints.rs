//! Hinted handoff (paper §4.6): a fallback offers its hints to their home, and releases each only
//! when the home has durably merged it. So the number of copies never falls on the way (bugs D1 to
//! D3).

use super::base::{Base, Place};
use crate::door::{Delay, Ignored, Note, Timer};
use crate::ids::{Key, NodeId};
use crate::limits;
use crate::merkle::Hash;
use crate::message::{AnyLayout, SameLayout};
use crate::policy::Wrong;
use crate::store::{Durability, RecordKey};
use crate::versions::Object;
use alloc::vec::Vec;

/// Offers `home` the first batch of its hints. Later batches follow as these hints are released.
pub(super) fn offer(base: &mut Base, home: NodeId) {
    if !base.config.settings().handoff {
        return base.ignore(Ignored::Stale);
    }
    let mut bytes = 0;
    let fits = |(_, object): &(Key, Object)| {
        let is_first = bytes == 0;
        bytes += object.value_bytes().max(1);
        is_first || bytes <= limits::MAX_BATCH_BYTES
    };
    let batch = base.hints_of(home).take(base.config.batch(limits::HANDOFF_BATCH)).take_while(fits);
    let batch: Vec<(Key, Object)> = batch.collect();
    if batch.is_empty() {
        return base.ignore(Ignored::Stale);
    }
    for (key, object) in batch {
        // The safe choice is to release the hint in `merged`, once its home has it.
        if base.policy().has(Wrong::HintReleasedOnSend) {
            release(base, home, &key);
        }
        base.send(home, SameLayout::Handoff { key, object });
    }
    base.set(Timer::Handoff(home), Delay::Handoff);
}

/// Merges a hint that a fallback has kept for this node, and acknowledges it.
pub(super) fn take(base: &mut Base, from: NodeId, key: Key, object: &Object) {
    // Refuse the hint if this node loses the key in the next layout: the new owners may already
    // have copied from it, and would never get the hint.
    if !base.rings.target().preference_list(&key).contains_primary(base.id) {
        return base.ignore(Ignored::NotAReplica);
    }
    if !base.merge_sent(Place::Own, &key, object, Durability::Durable) {
        return;
    }
    let hash = Hash::of_object(&key, object);
    base.note(Note::MergedHint(from));
    base.send(from, AnyLayout::HandedOff { key, hash });
}

/// Releases the hint that `home` has merged, unless the hint has changed since and has another hash
/// (bug D2).
pub(super) fn merged(base: &mut Base, home: NodeId, key: &Key, hash: Hash) {
    let hint = base.load(&Place::Hint(home).name(key));
    let is_it =
        |hint| base.policy().has(Wrong::HintReleasedByKey) || Hash::of_object(key, &hint) == hash;
    match hint.is_some_and(is_it) && !base.policy().has(Wrong::HintReleasedOnSend) {
        true => release(base, home, key),
        false => base.ignore(Ignored::Stale),
    }
}

/// Removes a hint. Removing the last hint for `home` cancels the handoff timer.
fn release(base: &mut Base, home: NodeId, key: &Key) {
    // With reaping, remove the hint durably: this node may tell a reaper that it is gone.
    let durability = match base.config.settings().reap {
        true => Durability::Durable,
        false => base.usual_durability(),
    };
    // The key's counter stays: after the next outage the same actor goes on, so contexts do not
    // grow with the number of outages.
    base.store.remove(&RecordKey::Hint { home, key: key.clone() }, durability);
    base.note(Note::ReleasedHint(home));
    if base.config.settings().handoff && base.hints_of(home).next().is_none() {
        base.cancel(Timer::Handoff(home));
    }
}
