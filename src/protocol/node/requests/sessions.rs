//! Client sessions: deduplication, so that a node never coordinates a put twice (bugs A9, A10).
//!
//! The node records the highest put of each session. It *forgets* a session if the record is lost
//! with the disk or its buffer, or is evicted at the limit. Ids grow with a session's start time,
//! so one id describes all forgotten sessions. The node answers their puts with `OtherSession`.

use super::{Origin, answer};
use crate::door::Ignored;
use crate::ids::{ClientId, RequestId};
use crate::limits;
use crate::message::Answer;
use crate::node::base::Base;
use crate::store::{Durability, Record, RecordKey};

/// Records the put in its session, and returns whether it is new. This comes before all other work.
/// A duplicate must not be coordinated after a refusal, which guarantees "not applied". Nor may it
/// be refused or forwarded after the put was applied, even after a restart.
pub(super) fn admit(base: &mut Base, origin: Origin, id: RequestId) -> bool {
    // The record of a forgotten session may be older than its last put.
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

/// Records that the put was here. At the limit a new session takes the place of the oldest one,
/// which is forgotten.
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
        // The count may have been lost in the buffer as well.
        count = 0;
    }
    let record = Record::Sessions { count, forgotten };
    base.store.put(RecordKey::Sessions, record, Durability::Durable);
}

/// Lowers the bound of forgotten sessions to `latest`, the highest id that a session can have by
/// now. A higher bound came from a clock that ran ahead. Every session that had to be forgotten had
/// begun by then, so later sessions are safe to serve.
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
