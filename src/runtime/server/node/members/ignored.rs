//! Detects the case in which the other members drop every message that this process sends.
//!
//! That happens to the old machine of a moved node, and to a second process on a copy of a data
//! folder: the members know the node at another address. They still answer its pings, which name no
//! sender, so the failure detector suspects nobody. The process would acknowledge puts with W=1 that
//! never reach the cluster.
//!
//! A process is *ignored* if a member has answered its ping, but no member has sent it a message
//! since its start. A process can also become ignored later, when its node is moved. So if no
//! message arrives for a while, the process sends gossip (a *probe*) to members that answer pings.
//! Members always answer gossip, so [`MAX_PROBES`] unanswered probes in a row also mean *ignored*.
//!
//! An ignored process counts as cut off, and refuses all requests until a message arrives. A node in
//! an ordinary partition gets no pong, so these rules do not concern it.
//!
//! A single member can ignore this node too. If this cluster was restored from backups on other
//! machines, the configuration file may still have the address of a member of the original cluster.
//! That member answers pings and drops messages. Clients must not get its address, or they would
//! write into the original cluster.

use crate::addresses::NOWHERE;
use crate::node::base::Base;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// The node warns that the members ignore it once it has received this many pongs and no protocol
/// message. A smaller number could simply mean that the messages were lost.
const PONGS_BEFORE_WARNING: u32 = 8;

const MAX_PROBES: u32 = 8;
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// Probing starts after this many gossip rounds without a message. A round counts as at least 1 s.
const SILENT_ROUNDS: u32 = 2;

/// What this process has received from other nodes since its start.
#[derive(Debug, Default)]
pub(crate) struct Reception {
    has_message: bool,
    silence: Duration,
    /// The time from which a pong causes a probe. It is `None` before the first message.
    next_probe: Option<Duration>,
    /// The number of probes since the last message.
    probes: u32,
    /// The number of pongs that have arrived before the first message.
    pongs: u32,
    /// The neighbours that this node has asked whether its disk is an old backup (`AskMark`), and
    /// that have sent no message since.
    pub(crate) asked: BTreeSet<NodeId>,
    /// The nodes of `asked` that have answered a ping.
    running: BTreeSet<NodeId>,
}

impl Reception {
    pub(crate) fn new(gossip_round: Duration) -> Reception {
        let silence = SILENT_ROUNDS * gossip_round.max(Duration::from_secs(1));
        Reception { silence, ..Reception::default() }
    }

    /// Records that some member's message has arrived at the time `now`.
    pub(crate) fn end_silence(&mut self, now: Duration) {
        (self.next_probe, self.probes) = (Some(now + self.silence), 0);
    }

    /// Records that a message from `sender` has arrived, which shows that `sender` does not ignore
    /// this node.
    pub(crate) fn count_message(&mut self, sender: NodeId) {
        self.has_message = true;
        self.asked.remove(&sender);
        self.running.remove(&sender);
    }

    pub(crate) fn is_ignored(&self, base: &Base) -> bool {
        let Reception { pongs, has_message, probes, .. } = *self;
        let was_never_answered = pongs > 0 && !has_message && base.node.is_checking();
        (was_never_answered || probes > MAX_PROBES) && base.node.is_member() && !base.is_replaying()
    }

    /// Returns the members that a client must not contact at their address in the layout, each with
    /// the address to use instead. A member that ignores this node gets `NOWHERE`.
    pub(crate) fn addresses_for_clients(&self, base: &Base) -> Vec<(NodeId, SocketAddr)> {
        let mut moved = BTreeMap::from_iter(base.book.moved());
        for &member in &self.running {
            let is_member = base.node.membership().is_some_and(|known| known.has(member));
            if is_member && base.book.heard(member).is_none() {
                moved.insert(member, NOWHERE);
            }
        }
        Vec::from_iter(moved)
    }

    /// Records a pong from `member`. If the members seem to drop all messages of this process, the
    /// process also sends gossip to `member`. An answer would show that its messages are accepted.
    /// Returns the input that makes the core send that gossip.
    pub(crate) fn count_pong(&mut self, base: &Base, member: NodeId) -> Option<Input> {
        if self.asked.contains(&member) {
            self.running.insert(member);
        }
        if self.has_message {
            return self.probe(base, member);
        }
        self.pongs = self.pongs.saturating_add(1);
        if !self.is_ignored(base) {
            return None;
        }
        if self.pongs == PONGS_BEFORE_WARNING {
            warn_of_being_ignored(base);
        }
        (!base.node.is_verifying()).then_some(Input::Timer(Timer::Gossip(member)))
    }

    /// If no message has arrived for a while, returns the input that makes the core gossip with
    /// `member`. That member has just answered a ping.
    fn probe(&mut self, base: &Base, member: NodeId) -> Option<Input> {
        let is_due = self.next_probe.is_some_and(|due| due <= base.now.at);
        if !is_due || base.node.is_verifying() || base.is_replaying() {
            return None;
        }
        self.next_probe = Some(base.now.at + PROBE_EVERY);
        self.probes = self.probes.saturating_add(1);
        if self.probes == MAX_PROBES + 1 && self.is_ignored(base) {
            warn_of_being_ignored(base);
        }
        Some(Input::Timer(Timer::Gossip(member)))
    }
}

fn warn_of_being_ignored(base: &Base) {
    tracing::warn!(
        "{} refuses requests, because the members answer its pings but drop its messages; stop this \
             process if the node has moved, or else tell the members its address with `dynamo admin address`",
        base.me.name
    );
}
