//! Warns clients of what would make their next put late or its outcome unknown. A client cannot
//! send a put to a second node, so it must know before it sends.

use super::Shell;
use crate::wire::notice::Notice;
use crate::wire::session_started_ms;
use dynamo_protocol::ids::ClientId;
use std::net::SocketAddr;
use std::time::Duration;

/// A node has stalled if it misses a deadline by more than this, if one commit takes longer, or if a
/// request waits this long for peers that answer no ping.
const SHORT_STALL: Duration = Duration::from_millis(100);

/// A node warns its clients for this time after a stall.
const WARN_FOR: Duration = Duration::from_secs(3);

/// No client still uses a session that began this many milliseconds ago.
const MAX_SESSION_AGE_MS: u64 = 30_000;

impl Shell {
    /// Records that work which was due at `due` has waited until `now`.
    pub(super) fn note_delay(&mut self, due: Duration, now: Duration) {
        if now > due + SHORT_STALL {
            self.warns_until = now + WARN_FOR;
        }
    }

    /// Returns the highest session that the node has forgotten, if a client may still use it.
    pub(super) fn lately_forgotten(&self) -> Option<ClientId> {
        let oldest_ms = (self.now.clock_us / 1000).saturating_sub(MAX_SESSION_AGE_MS);
        self.node.forgotten_sessions().filter(|last| session_started_ms(*last) > oldest_ms)
    }

    /// Queues the notices for a client. Call it just before a pong or a reply.
    pub(super) fn notify(&mut self, client: SocketAddr) {
        let forgotten = self.lately_forgotten().map(Notice::Forgotten);
        let is_avoided = self.now.at < self.warns_until || self.is_in_minority();
        let stalls = is_avoided.then_some(Notice::Stalls);
        let alias = self.alias_to_announce(client).map(Notice::Alias);
        for notice in [forgotten, stalls, alias].into_iter().flatten() {
            if !self.trusts(client) && !self.is_replaying() {
                self.send_to(client, &notice.into_frame(self.node.view()));
            }
        }
    }
}
