//! Request ids that are never reused.
//!
//! To detect duplicates, a node remembers the highest sequence number of each session. It ignores a
//! put whose number is not higher. If a client reused an id, the node would therefore drop the new
//! put silently.
//!
//! A session's id is the time at which the session began, followed by random bits. A node that has
//! lost its session records refuses all sessions that began before the loss, by its own clock. That
//! is not enough if clocks differ. So each put also names the node's alias, an id that changes
//! whenever the node may have lost those records (see `watch.rs`).

use crate::system;
use crate::wire::{now_ms, now_us};
use dynamo_protocol::ids::{ClientId, RequestId};
use dynamo_transport::{
    MAX_SESSION_LEAD_MS, SESSION_RANDOM_BITS as RANDOM_BITS, session_started_ms,
};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// When a client corrects its clock, it starts a new session at a random time within a window of
/// this many milliseconds. A node may tell many clients to start after the same time. The start
/// time is part of the session id, so without this spread two clients could pick the same id.
const SPREAD_MS: u64 = 4096;

const _: () = assert!(SPREAD_MS < MAX_SESSION_LEAD_MS, "nodes would refuse these sessions");

/// The tolerated clock skew, in milliseconds. When the client compares its clock with a node's, it
/// ignores a difference of up to this value plus `SPREAD_MS`.
const MAX_DIFFERENCE_MS: u64 = 1000;

/// How long a client uses one session for puts before it starts a new one. Old sessions are risky:
/// a node with too many sessions forgets the oldest ones, and then cannot tell whether it has
/// applied their puts.
const MAX_AGE_MS: u64 = 10_000;

/// The limit for `Session::skip_to`. A request to jump to this sequence number or a higher one is
/// ignored, so that a session never runs out of numbers.
const MAX_SKIP: u64 = 1 << 53;

/// How far a session's sequence number may be ahead of the clock, in microseconds.
///
/// Gateways use timestamps as sequence numbers. After a put has followed a timestamp from a clock
/// that runs ahead, all later puts of the session would inherit that future time, even for other
/// keys. So the client starts a new session when this limit is exceeded.
const MAX_LEAD_US: u64 = 10_000;

/// A client session, which is a sequence of requests numbered from 1. A session that starts later
/// has a higher id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Session {
    id: RequestId,
    /// The offset added to the client's clock so that it matches a node's clock.
    correction_ms: i64,
}

impl Session {
    pub(super) fn new() -> Session {
        let id = RequestId { client: beginning_at(now_ms()), sequence: 0 };
        Session { id, correction_ms: 0 }
    }

    /// Starts another session with the same clock correction.
    pub(super) fn fork(&self) -> Session {
        Session { id: RequestId { client: beginning_at(self.now_ms()), sequence: 0 }, ..*self }
    }

    pub(super) fn next_id(&mut self) -> RequestId {
        self.id.sequence += 1;
        self.id
    }

    /// Returns the id for the next put. Its session id is at least that of each id in `after`, and
    /// its sequence number is higher, within the limits of `pass` and `skip_to`.
    pub(super) fn id_of_put(&mut self, after: &[RequestId]) -> RequestId {
        self.refresh();
        let needed = after.iter().map(|id| id.sequence).fold(now_us(), u64::max);
        if self.id.sequence.saturating_sub(needed) > MAX_LEAD_US {
            self.renew();
        }
        after.iter().for_each(|id| self.pass(id.client));
        after.iter().for_each(|id| self.skip_to(id.sequence));
        self.next_id()
    }

    /// Starts a new session if this one is too old.
    fn refresh(&mut self) {
        if self.now_ms().saturating_sub(session_started_ms(self.id.client)) > MAX_AGE_MS {
            self.renew();
        }
    }

    pub(super) fn last_id(&self) -> RequestId {
        self.id
    }

    /// Replaces this session with a new one that has a higher id.
    pub(super) fn renew(&mut self) {
        let fresh = beginning_at(self.now_ms());
        // The fresh id may be lower than the current id, if both are from the same millisecond or
        // the clock went back. So use at least the current id plus one.
        let client = fresh.max(ClientId(self.id.client.0.saturating_add(1)));
        self.id = RequestId { client, sequence: 0 };
    }

    /// Returns whether this session's clock differs from a node's by at most [`MAX_DIFFERENCE_MS`]
    /// plus `SPREAD_MS`.
    pub(super) fn fits(&self, clock_ms: u64) -> bool {
        self.now_ms().abs_diff(clock_ms) <= MAX_DIFFERENCE_MS + SPREAD_MS
    }

    /// Compares this session's clock with a node's clock, `clock_ms`. If they differ too much,
    /// adopts the node's clock and starts a new session. The node would otherwise refuse the
    /// session, because its start time seems too early or too late.
    pub(super) fn compare_clocks(&mut self, clock_ms: u64) {
        if !self.fits(clock_ms) {
            self.begin_after(clock_ms);
        }
    }

    /// Makes sure that the session id is at least `other`, by starting a new session if needed.
    /// Does nothing if the new id would contain a start time so far in the future that nodes would
    /// refuse it.
    pub(super) fn pass(&mut self, other: ClientId) {
        let begins = self.now_ms().max(session_started_ms(other) + 1);
        if self.id.client < other && begins < self.now_ms() + 2 * SPREAD_MS {
            self.id = RequestId { client: beginning_at(begins), sequence: 0 };
        }
    }

    /// Makes the next sequence number exceed `sequence`, if that is below [`MAX_SKIP`].
    fn skip_to(&mut self, sequence: u64) {
        if sequence < MAX_SKIP {
            self.id.sequence = self.id.sequence.max(sequence);
        }
    }

    /// The client's time in milliseconds since 1970, corrected to match the nodes' clocks.
    fn now_ms(&self) -> u64 {
        now_ms().saturating_add_signed(self.correction_ms)
    }

    fn begin_after(&mut self, ms: u64) {
        let begins = ms.saturating_add(1 + system::random() % SPREAD_MS);
        self.correction_ms = begins.cast_signed().wrapping_sub(now_ms().cast_signed());
        self.id = RequestId { client: beginning_at(begins), sequence: 0 };
    }

    /// Handles a node's notice that it has forgotten all sessions with ids up to `last`. If this
    /// session is one of them, starts a new one.
    pub(super) fn outlive(&mut self, last: ClientId) {
        if self.id.client <= last {
            self.renew_after(self.id.client, last);
        }
    }

    /// Starts a new session with an id above `after`, because a node has refused the session
    /// `refused`. Also corrects the client's clock if needed: with a wrong clock, the node would
    /// refuse the new session too, as too old or as starting in the future.
    pub(super) fn renew_after(&mut self, refused: ClientId, after: ClientId) {
        // Compare the refused session, not the current one. A notice from the node may already have
        // replaced the session, and the new id would wrongly suggest that the clock runs ahead.
        let was_in_the_future = refused > after;
        if was_in_the_future || self.now_ms() <= session_started_ms(after) {
            self.begin_after(session_started_ms(after));
        } else {
            self.renew();
        }
    }
}

/// Returns a new id for a session that starts at `ms` (milliseconds since 1970). The id's low bits
/// come from a counter with a random start and a random odd step. Purely random bits could collide,
/// because a process can start hundreds of sessions in one millisecond.
fn beginning_at(ms: u64) -> ClientId {
    static COUNTER: LazyLock<(AtomicU64, u64)> =
        LazyLock::new(|| (AtomicU64::new(rand::random()), rand::random::<u64>() | 1));
    let next = || COUNTER.0.fetch_add(COUNTER.1, Relaxed);
    let random =
        system::simulated(|system| system.random()).unwrap_or_else(next) % (1 << RANDOM_BITS);
    ClientId(ms << RANDOM_BITS | random)
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_transport::last_session_of;

    const HOUR_MS: u64 = 60 * 60 * 1000;

    fn started_ms(session: &Session) -> u64 {
        session_started_ms(session.id.client)
    }

    /// Whether a node would serve `session`. The node's clock shows `node_ms`, and it has just
    /// forgotten all sessions up to that time.
    fn is_served(session: &Session, node_ms: u64) -> bool {
        (node_ms + 1..=node_ms + MAX_SESSION_LEAD_MS).contains(&started_ms(session))
    }

    #[test]
    fn a_client_with_a_wrong_clock_uses_the_nodes() {
        let now = now_ms();
        for node_ms in [now - 1000 * HOUR_MS, now + 1000 * HOUR_MS] {
            let mut session = Session::new();
            assert!(!is_served(&session, node_ms));
            session.renew_after(session.id.client, last_session_of(node_ms));
            assert!(is_served(&session, node_ms));
            session.renew();
            assert!(is_served(&session, node_ms), "later sessions go by it, too");
            let mut session = Session::new();
            session.compare_clocks(node_ms);
            assert!(is_served(&session, node_ms));
        }
    }

    #[test]
    fn a_client_with_a_correct_clock_keeps_it() {
        let now = now_ms();
        let id = RequestId { client: beginning_at(now - HOUR_MS), sequence: 7 };
        let mut session = Session { id, correction_ms: 0 };
        // The node restarted a second ago and refuses sessions that began before.
        session.renew_after(session.id.client, last_session_of(now - 1000));
        assert!((now..=now_ms()).contains(&started_ms(&session)));
        let before = session.id;
        session.compare_clocks(now_ms() + MAX_DIFFERENCE_MS);
        assert_eq!(session.id, before);
    }

    #[test]
    fn a_refusal_after_its_notice_leaves_a_correct_clock() {
        let (refused, forgotten) =
            (beginning_at(now_ms() - 2000), last_session_of(now_ms() - 1000));
        let mut session =
            Session { id: RequestId { client: refused, sequence: 7 }, correction_ms: 0 };
        session.outlive(forgotten);
        session.renew_after(refused, forgotten);
        assert!(session.id.client > forgotten);
        assert_eq!(session.correction_ms, 0);
    }

    #[test]
    fn an_idle_client_puts_in_a_new_session() {
        let of_age = |age_ms| Session {
            id: RequestId { client: beginning_at(now_ms() - age_ms), sequence: 7 },
            correction_ms: 0,
        };
        let (mut young, mut old) = (of_age(0), of_age(MAX_AGE_MS + 1));
        let before = [young.id, old.id];
        young.refresh();
        old.refresh();
        assert_eq!(young.id, before[0]);
        assert!(old.id.client > before[1].client && old.id.sequence == 0);
    }

    #[test]
    fn a_timestamp_in_the_future_passes_only_to_puts_that_ask_for_it() {
        let at = |sequence| [RequestId { client: ClientId(0), sequence }];
        let (mut session, now) = (Session::new(), now_us());
        let ahead = at(now + 1000 * HOUR_MS);
        let [first, second, other] = [ahead, ahead, at(now)].map(|it| session.id_of_put(&it));
        assert_eq!(second, RequestId { sequence: first.sequence + 1, ..first });
        assert!(other.client > second.client && other.sequence == now + 1);
    }

    #[test]
    fn a_session_skips_only_forwards_and_keeps_numbers_to_spare() {
        let mut session = Session::new();
        for (to, next) in [(7, 8), (3, 9), (MAX_SKIP, 10), (MAX_SKIP - 1, MAX_SKIP)] {
            session.skip_to(to);
            assert_eq!(session.next_id().sequence, next);
        }
    }

    #[test]
    fn sessions_of_one_millisecond_differ() {
        let all = std::collections::BTreeSet::from_iter((0..20_000).map(|_| beginning_at(1)));
        assert_eq!(all.len(), 20_000);
    }

    #[test]
    fn no_two_clients_take_the_same_session() {
        let after = last_session_of(now_ms() + HOUR_MS);
        let told = |_| {
            let mut session = Session::new();
            session.renew_after(session.id.client, after);
            session.id.client
        };
        let all: std::collections::BTreeSet<ClientId> = (0..200).map(told).collect();
        assert_eq!(all.len(), 200);
    }
}
