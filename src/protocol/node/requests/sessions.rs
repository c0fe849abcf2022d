//! Deduplicates puts by client session, so that a node never coordinates a put twice (museum bugs
//! A9 and A10).
//!
//! The node records the highest sequence number of each session's puts. It *forgets* a session when
//! that record is lost with the disk or its write buffer, or is evicted to make room. Session ids
//! grow with their start time, so one bound describes all forgotten sessions: every id up to the
//! bound is forgotten. The node answers puts of these sessions with `OtherSession`.

use super::{Origin, answer};
use crate::door::Ignored;
use crate::ids::{ClientId, RequestId};
use crate::limits;
use crate::message::Answer;
use crate::node::base::Base;
use crate::store::{Durability, Record, RecordKey};

/// Records a put in its session, and returns whether the put is new. Call this before any other
/// work on the put, even before refusing it. A refusal guarantees "not applied", so the node must
/// never apply a later duplicate. Likewise, the node must never refuse or forward a duplicate of an
/// applied put, even after a restart.
pub(super) fn admit(base: &mut Base, origin: Origin, id: RequestId) -> bool {
    // Check first whether the session is forgotten. A forgotten session may still have a record,
    // but that record can be out of date.
    if let Some(after) = known(base).1.filter(|forgotten| id.client <= *forgotten) {
        // The put may have been applied before its session was forgotten.
        answer(base, origin, id, Answer::OtherSession { after });
        return false;
    }
    match base.store.get(&RecordKey::Session(id.client)) {
        Some(Record::Session(highest)) if id.sequence <= highest => {
            base.ignore(Ignored::Duplicate);
            false
        }
        known => {
            remember(base, id, known.is_none());
            true
        }
    }
}

/// Records `id` as the latest put of its session. If the node has too many sessions, a new session
/// evicts the oldest one, which then counts as forgotten.
fn remember(base: &mut Base, id: RequestId, is_new: bool) {
    let durability = base.usual_durability();
    base.store.put(RecordKey::Session(id.client), Record::Session(id.sequence), durability);
    if !is_new {
        return;
    }
    let (count, mut forgotten) = known(base);
    let mut count = count.saturating_add(1);
    if count > limits::MAX_SESSIONS
        && let Some(oldest) = oldest(base)
    {
        base.store.remove(&RecordKey::Session(oldest), durability);
        (count, forgotten) = (count - 1, forgotten.max(Some(oldest)));
    }
    base.store.put(RecordKey::Sessions, Record::Sessions { count, forgotten }, durability);
}

/// Forgets all sessions up to `latest`. Their records were lost with the disk or its buffer, and
/// duplicates of their puts may still be in flight.
///
/// Removes one batch of their records now; new sessions evict the others.
pub(crate) fn forget(base: &mut Base, latest: ClientId) {
    let (mut count, forgotten) = known(base);
    let forgotten = forgotten.max(Some(latest));
    for _ in 0..limits::SWEEP_BATCH {
        let Some(oldest) = oldest(base).filter(|oldest| Some(*oldest) <= forgotten) else { break };
        base.store.remove(&RecordKey::Session(oldest), Durability::Durable);
        count = count.saturating_sub(1);
    }
    if oldest(base).is_none() {
        // No session records are left. The stored count may be wrong after the crash, so reset it.
        count = 0;
    }
    let record = Record::Sessions { count, forgotten };
    base.store.put(RecordKey::Sessions, record, Durability::Durable);
}

/// Corrects the highest forgotten session id after the clock ran ahead. `latest` is the highest id
/// that an existing session can have, and a higher stored id is lowered to `latest`. This is safe,
/// because any session that the node really forgot has already started, so its id is at most
/// `latest`.
pub(crate) fn clock_shows(base: &mut Base, latest: ClientId) {
    let (count, forgotten) = known(base);
    if forgotten <= Some(latest) {
        return base.ignore(Ignored::Stale);
    }
    let record = Record::Sessions { count, forgotten: Some(latest) };
    base.store.put(RecordKey::Sessions, record, Durability::Durable);
}

/// The number of session records, and the latest forgotten session.
pub(crate) fn known(base: &Base) -> (u64, Option<ClientId>) {
    match base.store.get(&RecordKey::Sessions) {
        Some(Record::Sessions { count, forgotten }) => (count, forgotten),
        _ => (0, None),
    }
}

/// The oldest session of which there is a record, forgotten or not.
fn oldest(base: &Base) -> Option<ClientId> {
    match base.store.next(Some(&RecordKey::Sessions)) {
        Some((RecordKey::Session(client), _)) => Some(client),
        _ => None,
    }
}
