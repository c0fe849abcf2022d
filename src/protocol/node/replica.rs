//! The replica's side of requests: an owner or a fallback serves other coordinators (paper §4.5,
//! §4.6).

use super::base::{Base, Place};
use crate::door::{Ignored, Note};
use crate::ids::{Key, NodeId, RequestId};
use crate::limits::MAX_KEY_BYTES;
use crate::message::AnyLayout;
use crate::store::Durability;
use crate::versions::Object;

/// Merges the object sent by a put or by blocking read repair. Returns whether this node accepted
/// the object.
pub(super) fn keeps(
    base: &mut Base,
    from: NodeId,
    id: RequestId,
    (key, object): (&Key, &Object),
    home: Option<NodeId>,
    durability: Durability,
) -> bool {
    let Some(place) = base.place(key, home) else {
        base.send(from, AnyLayout::NotAReplica { id });
        return false;
    };
    base.merge_sent(place, key, object, durability)
}

/// Answers a get with this node's copy.
pub(super) fn read(base: &mut Base, from: NodeId, id: RequestId, key: &Key, home: Option<NodeId>) {
    let answer = match base.place(key, home) {
        None => AnyLayout::NotAReplica { id },
        Some(Place::Own) if !base.copy_counts(key) => AnyLayout::Refilling { id },
        Some(_) => AnyLayout::Copy { id, object: base.copy(key) },
    };
    base.send(from, answer);
}

/// Merges an object from read repair or anti-entropy.
pub(super) fn repair(base: &mut Base, key: &Key, object: &Object) {
    if !base.owns(key) {
        return base.ignore(Ignored::NotAReplica);
    }
    base.merge_sent(Place::Own, key, object, base.usual_durability());
}

/// Merges an imported object. The write is always durable, because this node may have the only
/// copy.
pub(super) fn import(base: &mut Base, key: &Key, object: &Object) {
    if key.0.len() > MAX_KEY_BYTES {
        base.ignore(Ignored::KeyTooLong);
    } else if !base.owns(key) {
        base.ignore(Ignored::NotAReplica);
    } else if base.merge_sent(Place::Own, key, object, Durability::Durable) {
        base.note(Note::Imported);
    }
}
