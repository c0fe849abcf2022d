//! Warns clients if their next put to this node might be slow, or end with an unknown outcome. A
//! client must know this before it sends the put, because it cannot retry a put at a different
//! node.

use super::Server;
use dynamo_protocol::ids::ClientId;
use dynamo_transport::notice::Notice;
use dynamo_transport::session_started_ms;
use std::net::SocketAddr;
use std::time::Duration;

/// The delay above which the node counts as stalled. The delay may be a missed deadline, a slow
/// commit, or a request's wait for peers that answer no ping.
const SHORT_STALL: Duration = Duration::from_millis(100);

/// A node warns its clients for this time after a stall.
const WARN_FOR: Duration = Duration::from_secs(3);

/// The maximum age of a session that a client may still use, in milliseconds.
const MAX_SESSION_AGE_MS: u64 = 30_000;

impl Server {
    /// Records that work which was due at `due` has waited until `now`. If that delay is a stall,
    /// the node starts to warn its clients.
    pub(super) fn note_delay(&mut self, due: Duration, now: Duration) {
        if now > due + SHORT_STALL {
            self.warns_until = now + WARN_FOR;
        }
    }

    /// Returns the highest id of a client session whose puts the node may have forgotten. Returns
    /// `None` if there is none, or if that session is too old to be still in use.
    fn lately_forgotten(&self) -> Option<ClientId> {
        let oldest_ms = (self.now.clock_us / 1000).saturating_sub(MAX_SESSION_AGE_MS);
        self.node.forgotten_sessions().filter(|last| session_started_ms(*last) > oldest_ms)
    }

    /// Queues the warnings that currently apply to `client`: forgotten sessions, a recent stall, or
    /// a new alias. Call it just before sending a pong or a reply, so that they share one datagram.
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
