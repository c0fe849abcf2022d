//! Deduplicates puts by client session, so that a node never coordinates a put twice (museum bugs
//! A9 and A10).
//!
//! The node records the highest sequence number of each session's puts. It *forgets* a session when
//! that record is lost with the disk or its write buffer, or is evicted to make room. Later
//! sessions have higher ids. So the node stores only the highest forgotten id, and treats all lower
//! ids as forgotten too. The node answers puts of these sessions with `OtherSession`.

use super::{Origin, answer};
use crate::door::Ignored;
use crate::ids::{ClientId, RequestId};
use crate::limits;
use crate::message::Answer;
use crate::node::base::Base;
use crate::store::{Durability, Record, RecordKey};

/// Records a put in its client's session, and returns whether the put is new.
///
/// Call this first, even for a put that will be refused. A refusal tells the client "not applied",
/// so a later duplicate must not be applied. Likewise, a duplicate of an applied put must not be
/// refused or forwarded, even after a restart.
pub(super) fn admit(base: &mut Base, origin: Origin, id: RequestId) -> bool {
    // First check whether the node has forgotten this session. The disk may still have a record of
    // a forgotten session, but that record can be out of date.
    if let Some(after) = known(base).1.filter(|forgotten| id.client <= *forgotten) {
        // The node cannot tell whether this put is a duplicate: it may have applied the put before
        // it forgot the session.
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

/// Marks all client sessions up to `latest` as forgotten, so that their puts are refused. The node
/// has lost disk writes, so it can no longer recognise duplicates of these puts.
///
/// Removes one batch of the old session records now. New sessions evict the rest later.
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

/// Lowers the highest forgotten session id to `latest`, after the clock ran ahead and was
/// corrected. Session ids grow with time, and `latest` is the highest id that a session can have
/// now. No session with a higher id has started yet, so none can really have been forgotten.
pub(crate) fn clock_shows(base: &mut Base, latest: ClientId) {
    let (count, forgotten) = known(base);
    if forgotten <= Some(latest) {
        return base.ignore(Ignored::Stale);
    }
    let record = Record::Sessions { count, forgotten: Some(latest) };
    base.store.put(RecordKey::Sessions, record, Durability::Durable);
}

/// Returns the number of stored client sessions, and the highest id of a forgotten session.
pub(crate) fn known(base: &Base) -> (u64, Option<ClientId>) {
    match base.store.get(&RecordKey::Sessions) {
        Some(Record::Sessions { count, forgotten }) => (count, forgotten),
        _ => (0, None),
    }
}

/// Returns the oldest client session that has a record, even if it counts as forgotten.
fn oldest(base: &Base) -> Option<ClientId> {
    match base.store.next(Some(&RecordKey::Sessions)) {
        Some((RecordKey::Session(client), _)) => Some(client),
        _ => None,
    }
}
