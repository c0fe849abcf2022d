//! Decides what a node does if no member can confirm its layout.
//!
//! After a disk loss or a restore, a node is *unconfirmed*: it refuses requests, because its layout
//! may be outdated (`change/confirmation.rs` in the core). If all members of that layout are
//! unconfirmed, the next step depends on the node's data.
//!
//! **A node without data keeps refusing.** It cannot tell a new cluster from one that it cannot
//! reach, or from a volume that is not mounted yet. If it served, gets would miss every key. So only
//! an operator founds a cluster, with `--bootstrap` or `dynamo admin up`.
//!
//! A node that has objects, or that starts on a backup, may belong to a cluster that was restored as
//! a whole. It waits [`QUIET_ROUNDS`] rounds for a message with a later layout, and then assumes that
//! its layout is the present one.
//!
//! That assumption is wrong if the *founders*, the members of the first layout, were restored from
//! early backups while the real cluster runs on with a later layout. So a cluster whose layout has
//! changed sends gossip to its founders in every round, even to founders that have left. Restored
//! founders assume that their layout is the present one only if all of them are unconfirmed. So
//! while one founder is known to have the later layout, there is no such danger, and the extra
//! gossip skips the founders that are still members and answer.

use crate::node::base::Base;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{Command, LayoutHash, View};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::store::RecordKey;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Included;
use std::time::Duration;

/// The number of gossip rounds that an unconfirmed node waits for news of a later layout. After
/// that, a node with data may assume that its own layout is the present one. The node counts rounds
/// instead of time, so that its own pauses do not look like silence of the other nodes.
const QUIET_ROUNDS: u32 = 4;

#[derive(Debug)]
pub(crate) struct Founders {
    round: Duration,
    round_ends: Duration,
    /// The number of rounds since the start, or since the last message from a node with a later
    /// layout.
    quiet_rounds: u32,
    /// The members that have asked this node to confirm their layout, and so are unconfirmed
    /// themselves. The value is the hash of the membership that the member has sent.
    unconfirmed: BTreeMap<NodeId, LayoutHash>,
    /// The members that have sent gossip to this node while it was unconfirmed. They are confirmed
    /// themselves, but this node may need the confirmation of more than one member.
    confirmed: BTreeSet<NodeId>,
    /// Whether, in this round, a founder has sent a message that shows the same layouts (view) as
    /// this node has.
    has_heard_founder: bool,
    /// Whether this node has logged that it has no data, and that no member can confirm its layout.
    has_warned: bool,
    /// Whether this process has started on a backup or on a repaired store. Such a node is treated
    /// as a node with data, even if it stores no keys.
    is_restored: bool,
}

impl Founders {
    pub(crate) fn new(round: Duration, now: Duration, is_restored: bool) -> Founders {
        Founders {
            is_restored,
            round,
            round_ends: now + round,
            quiet_rounds: 0,
            unconfirmed: BTreeMap::new(),
            confirmed: BTreeSet::new(),
            has_heard_founder: false,
            has_warned: false,
        }
    }

    /// Returns when the present round ends. Returns `None` if this node has nothing to do in a
    /// round: it neither waits for a confirmation of its layout, nor has a changed layout to show
    /// to the founders.
    pub(crate) fn deadline(&self, base: &Base) -> Option<Duration> {
        let known = base.node.membership()?;
        let has_work =
            base.node.is_unconfirmed() || known.version() > 0 || known.change().is_some();
        (has_work && known.has(base.me.id)).then_some(self.round_ends)
    }

    /// While this node's layout is unconfirmed, records what a message shows about its sender: that
    /// the sender is unconfirmed too, that it has a later layout, or that it is confirmed.
    pub(crate) fn watch_layout(
        &mut self,
        base: &Base,
        from: NodeId,
        view: View,
        message: &Message,
    ) {
        let Some(known) = base.node.membership().filter(|_| base.node.is_unconfirmed()) else {
            return;
        };
        if let Message::AnyLayout(AnyLayout::News(theirs)) = message
            && known.has(from)
            && theirs.digest() == known.digest()
        {
            self.unconfirmed.insert(from, theirs.digest());
        } else if base.node.view().is_before(&view) && !base.observed.other_cluster {
            self.quiet_rounds = 0;
        } else if matches!(message, Message::AnyLayout(AnyLayout::Gossip { .. })) && known.has(from)
        {
            self.confirmed.insert(from);
        }
    }

    /// Records whether an accepted message from `from` shows that a founder has the present layout.
    /// While one founder has it, the other founders need less extra gossip.
    pub(crate) fn watch_founder(&mut self, base: &Base, from: NodeId, view: View) {
        if !self.has_heard_founder && view.version > 0 && view == base.node.view() {
            self.has_heard_founder = base.config.founding().is_some_and(|it| it.has(from));
        }
    }

    /// Ends the current round of waiting, if its time is up. If the node decides to confirm its own
    /// layout, returns the command for that.
    pub(crate) fn end_round(&mut self, base: &mut Base) -> Option<Command> {
        if self.deadline(base).is_none_or(|due| base.began < due) {
            return None;
        }
        self.round_ends = base.now.at + self.round;
        let mut confirmation = None;
        if !base.node.is_verifying() {
            if base.node.is_unconfirmed() {
                confirmation = self.wait_for_confirmation(base);
            } else {
                self.call_founders(base);
            }
        }
        self.has_heard_founder = false;
        confirmation
    }

    /// Whether this node's disk comes from a cluster that has served requests: the node started on
    /// a backup, or it stores an object. Other records prove nothing, because a node that starts on
    /// an empty disk writes some too.
    fn has_data(&self, base: &Base) -> bool {
        let first = base.node.store().skim(Included(&RecordKey::Object(Key(Vec::new()))));
        self.is_restored || matches!(first, Some((RecordKey::Object(_), _)))
    }

    /// Ends a round in which no member has confirmed this node's layout. After [`QUIET_ROUNDS`]
    /// rounds, the node either assumes that its layout is the present one and starts to serve, or
    /// logs a warning that tells the operator what it waits for.
    fn wait_for_confirmation(&mut self, base: &Base) -> Option<Command> {
        let has_data = self.has_data(base);
        let (me, known) = (&base.me, base.node.membership()?);
        let Founders { quiet_rounds, unconfirmed, confirmed, has_warned, .. } = self;
        *quiet_rounds = quiet_rounds.saturating_add(1);
        let has_asked = |id| id == me.id || unconfirmed.get(&id) == Some(&known.digest());
        let silent = known.members().filter(|member| !has_asked(member.id));
        match silent.min_by_key(|member| confirmed.contains(&member.id)) {
            None if has_data && *quiet_rounds >= QUIET_ROUNDS && known.current().has(me.id) => {
                tracing::warn!(
                    "{} serves on a layout that no member has confirmed: all its members have empty or restored \
                     disks, and no other node has called (if the cluster has other members, check the network)",
                    me.name
                );
                return Some(Command::confirm(me.id));
            }
            None if !has_data && *quiet_rounds >= QUIET_ROUNDS && !*has_warned => {
                *has_warned = true;
                tracing::warn!(
                    "{} refuses requests, because it has no data and no member can confirm its layout; check `data` \
                     and the network, or, if the cluster is new, run `dynamo admin up {0} --node {}`",
                    me.name,
                    me.address
                );
            }
            Some(silent) if *quiet_rounds == QUIET_ROUNDS => tracing::warn!(
                "{} refuses requests until a member confirms its layout; start {}, or, if the layout has not \
                 changed, run `dynamo admin up {0} --node {}`",
                me.name,
                silent.name,
                me.address
            ),
            _ => {}
        }
        None
    }

    fn call_founders(&self, base: &mut Base) {
        let Some(founding) = base.config.founding() else { return };
        let Some(known) = base.node.membership() else { return };
        let may_guess = !founding.has(base.me.id) && !self.has_heard_founder;
        let mut addresses = BTreeSet::new();
        for founder in founding.members().map(|member| member.id) {
            let is_silent = base.detector.is_silent(founder);
            let answers = known.has(founder) && !is_silent && base.book.heard(founder).is_some();
            if may_guess || !answers {
                addresses.extend(base.book.of_founder(founder, is_silent));
            }
        }
        for address in addresses {
            base.show_view(address);
        }
    }
}
