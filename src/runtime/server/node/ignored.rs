//! Notices that the members drop all messages of this process.
//!
//! That happens to the old machine of a moved node, and to a second process on a copy of a data
//! folder: the members know the node at another address. They still answer its pings, which name no
//! sender, so the failure detector suspects nobody. The process would acknowledge puts with W=1 that
//! never reach the cluster.
//!
//! A process is *ignored* if a member has answered its ping, but no member has sent it a message
//! since its start. It then counts as cut off, and refuses all requests. A node in an ordinary
//! partition gets no pong, so this rule does not concern it.

use super::Server;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;

/// The number of pongs without a message after which the node logs a warning. Fewer can be the
/// result of lost datagrams.
const PONGS_BEFORE_WARNING: u32 = 8;

/// What this process has received from other nodes since its start.
#[derive(Debug)]
pub(super) enum Reception {
    /// No message has arrived, but this many pongs.
    OnlyPongs(u32),
    Messages,
}

impl Server {
    pub(super) fn is_ignored(&self) -> bool {
        matches!(self.reception, Reception::OnlyPongs(1..))
            && self.node.is_checking()
            && self.node.is_member()
            && !self.is_replaying()
    }

    /// Records a pong of `member`. If this process seems to be ignored, it sends gossip to that
    /// member, whose answer ends the doubt.
    pub(super) fn count_pong(&mut self, member: NodeId) {
        let Reception::OnlyPongs(pongs) = &mut self.reception else { return };
        *pongs = pongs.saturating_add(1);
        let is_warning_due = *pongs == PONGS_BEFORE_WARNING;
        if !self.is_ignored() {
            return;
        }
        if is_warning_due {
            tracing::warn!(
                "{} refuses requests, because the members answer its pings but drop its messages; stop this \
                 process if the node has moved, or else tell the members its address with `dynamo admin address`",
                self.me.name
            );
        }
        if !self.node.is_verifying() {
            self.step(Input::Timer(Timer::Gossip(member)));
        }
    }
}
