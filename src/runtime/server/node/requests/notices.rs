//! Warns clients if their next put to this node might be slow, or end with an unknown outcome. A
//! client must know this before it sends the put, because it cannot retry a put at a different
//! node.

use super::aliases::Aliases;
use crate::node::base::Base;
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

#[derive(Debug, Default)]
pub(crate) struct Notices {
    /// After a stall, the node warns its clients until this time, so that they prefer other nodes.
    warns_until: Duration,
}

impl Notices {
    /// Records that work which was due at `due` has waited until `now`. If that delay is a stall,
    /// the node starts to warn its clients.
    pub(crate) fn note_delay(&mut self, due: Duration, now: Duration) {
        if now > due + SHORT_STALL {
            self.warns_until = now + WARN_FOR;
        }
    }

    /// Queues the warnings that currently apply to `client`: forgotten sessions, a recent stall, or
    /// a new alias. Call it just before sending a pong or a reply, so that they share one datagram.
    pub(crate) fn notify(&self, base: &mut Base, aliases: &Aliases, client: SocketAddr) {
        let forgotten = lately_forgotten(base).map(Notice::Forgotten);
        let is_avoided =
            base.now.at < self.warns_until || base.detector.is_in_minority(base.node.ring());
        let stalls = is_avoided.then_some(Notice::Stalls);
        let alias = aliases.own_to_announce(base, client).map(Notice::Alias);
        for notice in [forgotten, stalls, alias].into_iter().flatten() {
            if !base.trusts(client) && !base.is_replaying() {
                base.send_to(client, &notice.into_frame(base.node.view()));
            }
        }
    }
}

/// Returns the highest id of a client session whose puts the node may have forgotten. Returns
/// `None` if there is none, or if that session is too old to be still in use.
fn lately_forgotten(base: &Base) -> Option<ClientId> {
    let oldest_ms = (base.now.clock_us / 1000).saturating_sub(MAX_SESSION_AGE_MS);
    base.node.forgotten_sessions().filter(|last| session_started_ms(*last) > oldest_ms)
}
