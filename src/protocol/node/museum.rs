//! Deliberately wrong behaviour for the museum of known bugs. This file holds the bugs that need
//! more code than one condition. A production node runs none of them, because there
//! [`Policy::has`](crate::policy::Policy::has) is always false.

use super::base::{Base, Place, Rings};
use crate::config::Quorum;
use crate::ids::{Key, NodeId};
use crate::membership::Membership;
use crate::message::{AnyLayout, Request};
use crate::policy::{Policy, Wrong};
use crate::quorum::{Tally, Target};
use crate::ring::{Layout, PreferenceList};
use crate::store::{Durability, Record, RecordKey};
use crate::versions::{Object, Register, WriteStamp};
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// Museum bug A9: also forwards the put to the key's future owners, so that several nodes
/// coordinate it.
pub(super) fn hand_over_request(base: &mut Base, request: &Request) {
    if !base.policy().has(Wrong::HandsOverRequest) {
        return;
    }
    let heirs = base.write_targets(&request.key, Quorum::Strict);
    for heir in heirs.into_iter().map(|target| target.node) {
        let owners = base.rings.current.preference_list(&request.key);
        if heir != base.id && !owners.contains_primary(heir) {
            base.send(heir, AnyLayout::Forward(request.clone()));
        }
    }
}

/// Re-creates a bug in which a delete skips the owners of the next layout. Returns the replicas that
/// such a delete writes, or `None` if the bug is off or `object` is not deleted.
pub(super) fn targets_of_delete(
    base: &Base,
    key: &Key,
    object: &Object,
    quorum: Quorum,
) -> Option<Vec<Target>> {
    let is_affected = base.policy().has(Wrong::MovingDeletesKept) && object.is_deleted();
    is_affected.then(|| base.read_targets(key, quorum))
}

/// Museum bug E5: the coordinator counts messages, not replicas. Returns the replica for which an
/// answer of `from` counts, which is `from` unless the bug is on.
pub(super) fn counted_as(base: &Base, tally: &Tally, from: NodeId) -> NodeId {
    if !base.policy().has(Wrong::TallyOfMessages) {
        return from;
    }
    tally.silent().next().unwrap_or(from)
}

/// Re-creates a bug of blocking read repair. During a layout change, a node can be an owner in one
/// layout, although the get has read it as a fallback for another node. The bug drops such an owner
/// from `quorums`. If some fallback was asked in place of that owner, the fallback counts instead.
pub(super) fn drop_moving_fallbacks(
    base: &Base,
    read: &Tally,
    asked: &[Target],
    quorums: &mut [BTreeSet<NodeId>],
) {
    if !base.policy().has(Wrong::MovingFallbackDropped) {
        return;
    }
    let voter = |&owner: &NodeId| match read.home(owner) {
        Some(_) => asked.iter().find(|one| one.home == Some(owner)).map(|one| one.node),
        None => Some(owner),
    };
    for owners in quorums {
        *owners = owners.iter().filter_map(voter).collect();
    }
}

/// Re-creates a bug in the choice of fallbacks: takes the next healthy nodes of `list`, even if
/// they are still fetching the key in a layout change. Returns `None` if that bug is not enabled,
/// and the caller then chooses the fallbacks correctly.
pub(super) fn fallbacks_in_ring_order(
    base: &Base,
    list: PreferenceList<'_>,
) -> Option<Vec<Target>> {
    if !base.policy().has(Wrong::FallbackInRingOrder) {
        return None;
    }
    let mut pairs = list.stand_ins(|node| !base.suspects.contains(&node));
    pairs.retain(|(node, _)| base.rings.target().contains(*node));
    Some(pairs.into_iter().map(|(node, home)| Target { node, home: Some(home) }).collect())
}

/// Museum bug C7: the coordinator stores a hint for every replica that has not answered, and counts
/// each hint as an acknowledgement.
pub(super) fn stand_in_for_silent(base: &mut Base, tally: &mut Tally, key: &Key, object: &Object) {
    if base.policy().has(Wrong::CoordinatorStandsIn) {
        for home in tally.silent().collect::<Vec<_>>() {
            base.save(Place::Hint(home), key, object.clone(), Durability::Durable);
            tally.accept(home);
        }
    }
}

/// Returns the sets of owners in which a put needs a quorum. `owners` has one set for each layout
/// in use, and correct code returns it unchanged. Museum bug E6 joins the sets into one. Museum
/// bug E1 drops the set of the next layout. Museum bug E3 drops that set if it contains a suspect.
pub(super) fn put_quorums(
    policy: &Policy,
    owners: Vec<BTreeSet<NodeId>>,
    suspects: &BTreeSet<NodeId>,
) -> Vec<BTreeSet<NodeId>> {
    if policy.has(Wrong::PutQuorumOfAny) {
        return [owners.into_iter().flatten().collect()].into();
    }
    let is_suspected = || owners.last().is_some_and(|next| !next.is_disjoint(suspects));
    let only_present = policy.has(Wrong::PutQuorumOfPresent)
        || (policy.has(Wrong::PutQuorumUnlessSuspected) && is_suspected());
    owners.into_iter().take(if only_present { 1 } else { 2 }).collect()
}

/// Re-creates museum bugs A14, D4 and H3, which merge incorrectly. Returns the wrong result of
/// merging `object` into `copy`, or `None` if these bugs are off.
pub(super) fn stored_instead(
    policy: &Policy,
    copy: Option<&Object>,
    object: &Object,
    node: NodeId,
) -> Option<Object> {
    if policy.has(Wrong::StoreOverwrites) {
        return Some(object.clone());
    }
    if policy.has(Wrong::StoreRestamps) {
        let mine = match object {
            Object::Register(Register(Some((at, written)))) => {
                Object::Register(Register(Some((WriteStamp { node, ..*at }, written.clone()))))
            }
            other => other.clone(),
        };
        return Some(copy.map_or(mine.clone(), |copy| copy.merge(&mine)));
    }
    let time = |object: &Object| match object {
        Object::Register(Register(Some((at, _)))) => Some(at.stamp),
        _ => None,
    };
    let ties = |copy: &&Object| time(copy).is_some() && time(copy) == time(object);
    copy.filter(|_| policy.has(Wrong::StoreKeepsFirstOfTie)).filter(ties).cloned()
}

/// Museum bug D6: an old owner removes its copies as soon as it has sent them to a new owner.
pub(super) fn give_up_sent_copies(base: &mut Base, objects: &[(Key, Object)]) {
    let policy = *base.policy();
    for (key, _) in objects.iter().filter(|_| policy.has(Wrong::DonorKeepsUntilSent)) {
        if !base.rings.target().preference_list(key).contains_primary(base.id) {
            base.remove(Place::Own, key, Durability::Durable);
        }
    }
}

/// Mishandles an empty disk. With museum bug F7 the member continues as if nothing were missing.
/// With museum bug E11 it founds a cluster of its own. Returns whether either bug is enabled.
pub(super) fn ignores_lost_disk(base: &mut Base) -> bool {
    if base.policy().has(Wrong::EmptyDiskFoundsCluster)
        && let Some(founding) = base.config.founding()
    {
        let others = founding.current().members().iter().filter(|member| member.id != base.id);
        let leave = |layout: Layout, id| layout.leave(id).unwrap_or(layout);
        let alone = others.map(|other| other.id).fold(founding.current().clone(), leave);
        let membership = Arc::new(Membership::founding(alone, &()));
        let record = Record::Membership(membership.clone());
        base.store.put(RecordKey::Membership, record, Durability::Durable);
        base.rings = Rings::new(&base.config, base.id, Some(membership));
    }
    base.policy().has(Wrong::EmptyDiskFoundsCluster) || base.policy().has(Wrong::EmptyDiskIgnored)
}
