//! The rollback check: detects that this node's disk is old, such as a restored backup or an
//! abandoned data folder. Neither the disk nor a clock can show that, but other nodes can.
//!
//! A node keeps a *rollback counter* (in messages and records: a *mark*) for each neighbour, and
//! the neighbour stores it too. The node raises and sends its counters at each start and from time
//! to time ([`Input::Mark`]). After a start it asks each neighbour for the stored counter. If that
//! is higher than the one on its disk, the disk is old, and the node continues as after
//! [`Start::Restored`].
//!
//! Some old disks pass that comparison, and an old disk has forgotten dots that the node issued. So
//! a node keeps its incarnation only if both of these show that its disk is current:
//!
//! - The disk records a clean stop. A snapshot of a running node does not, and it can lack writes
//!   although it has the latest counters.
//! - Every neighbour *vouches* for the counter from its memory (`witness.rs`). A neighbour's disk
//!   proves nothing, because it may have been restored too.
//!
//! Otherwise the node begins a new incarnation, and keeps its data. That adds one actor to each key
//! that the node writes afterwards.
//!
//! The node serves no requests until all neighbours have answered or a request timeout has passed.
//! After the timeout it continues *in doubt*. It begins a new incarnation, because an old disk has
//! forgotten dots that it issued. It also exchanges no copies with a neighbour until that neighbour
//! answers, because an outdated copy could bring a deleted value back.
//!
//! A node that is started as new (bootstraps) asks too, but serves requests while it waits.
//! If a neighbour stores a counter for it, the node has run before and has lost its disk.
//!
//! An old disk may have an old layout, with other neighbours or with none. So the check stays open
//! while the node has no neighbour or its layout is unconfirmed, and the node also asks the
//! neighbours that a new layout brings. A node that restarts without neighbours is in doubt at
//! once.
//!
//! A node with a new disk continues its counters above the values that its current neighbours
//! report. Former neighbours may still store higher counters from the lost disk, which would make
//! the new disk look old. So a node resets the counter that it stores for a peer whenever that peer
//! becomes its neighbour again. It then cannot recognise a backup of the peer's disk until the peer
//! raises its counters.
//!
//! A neighbour with a new or restored disk has forgotten the counter, so the node resends the
//! counter with each page of that neighbour's refill.
//!
//! The comparison misses a backup that was made after the counters were last raised. So the node
//! raises them when the content of its disk changes.

use super::Node;
use super::base::{Base, Evidence, Flag, Rings, Trust};
use super::start::began_with_lost_disk;
use super::work::Unfinished;
use crate::door::{Delay, Effect, Effects, Ignored, Input, Note, Start, Timer};
use crate::ids::{ClientId, NodeId};
use crate::message::{AnyLayout, Message};
use crate::policy::Wrong;
use crate::ring::Ring;
use crate::store::{Durability, Record, RecordKey};
use crate::versions::Incarnation;
use alloc::collections::BTreeSet;
use serde::{Deserialize, Serialize};

/// The state of an unfinished rollback check, in which a node asks its neighbours whether its disk
/// is an old backup.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Check {
    /// A random incarnation that identifies this check. It also becomes the node's new incarnation,
    /// unless the check shows that the disk is current.
    life: Incarnation,
    /// The highest id that a client session could have had when the node started.
    latest: ClientId,
    silent: BTreeSet<NodeId>,
    trust: Trust,
}

impl Check {
    pub(super) fn unfinished(&self) -> Option<Unfinished> {
        // The check is unfinished work only while the node waits. After the timeout, the node asks
        // a silent neighbour again only when a message from that neighbour arrives.
        let Check { trust, silent: _, life: _, latest: _ } = self;
        (*trust == Trust::Waits).then_some(Unfinished::DiskCheck)
    }

    pub(super) fn has_ended(&self, base: &Base) -> bool {
        let is_alone = || base.config.gossips() && witnesses(&base.rings, base.id).is_empty();
        self.silent.is_empty() && base.is_confirmed() && !is_alone()
    }

    /// Keeps possibly outdated data from spreading while the disk may be an old backup. If a
    /// message in `effects` carries data to a neighbour that has not answered the rollback check,
    /// it is replaced by another query (`AskMark`).
    pub(super) fn hold_back(&self, effects: &mut Effects) {
        for effect in &mut effects.0 {
            if let Effect::Send { to, message, .. } = effect
                && self.trust == Trust::Doubts
                && self.silent.contains(to)
                && message.role().concerns_data()
            {
                *message = AnyLayout::AskMark { life: self.life }.into();
            }
        }
    }
}

impl Node {
    /// Starts the rollback check: asks the neighbours for this node's rollback counters, to find
    /// out whether the disk is an old backup.
    pub(super) fn verify(&mut self, life: Incarnation, latest: ClientId) {
        let Some(own) = self.base.incarnation.filter(|_| self.check.is_none()) else {
            return self.base.ignore(Ignored::BadStart);
        };
        let has_stopped_cleanly =
            self.base.is(Flag::Stopped) || self.base.policy().has(Wrong::UncleanStopTrusted);
        self.base.set_flag(Flag::Stopped, false);
        let silent = witnesses(&self.base.rings, self.base.id);
        if silent.is_empty() && !self.base.config.gossips() {
            return;
        }
        // After a start with a new incarnation, the caller passes that same incarnation as `life`.
        // So a different value means that the node has restarted with its old incarnation.
        let is_restart = own != life;
        let trust = Trust::at_start(is_restart, !silent.is_empty());
        if self.is_unconfirmed() || (!is_restart && began_with_lost_disk(&self.base)) {
            expect_any(&mut self.base, &silent);
        }
        if trust == Trust::Doubts || (is_restart && !has_stopped_cleanly) {
            self.base.replace_incarnation(life);
        }
        for &peer in &silent {
            self.base.send(peer, AnyLayout::AskMark { life });
        }
        if trust == Trust::Waits {
            self.base.set(Timer::Verify, Delay::Request);
        }
        self.check = Some(Check { life, latest, silent, trust });
        self.ask_for_confirmation();
    }

    /// Whether the node refuses requests because it is still checking if its disk is an old backup.
    pub fn is_verifying(&self) -> bool {
        self.check.as_ref().is_some_and(|check| check.trust == Trust::Waits)
    }

    /// Whether the check for an old disk is still waiting for some neighbour's answer.
    pub fn is_checking(&self) -> bool {
        self.check.as_ref().is_some_and(|check| !check.silent.is_empty())
    }

    /// Handles an input while the node is still checking whether its disk is an old backup.
    pub(super) fn wait(&mut self, input: Input) {
        match input {
            Input::Client { request, .. } | Input::Overload(request) => {
                self.coordinator().overload(&request);
            }
            Input::Peer { from, view, message, ambient } if is_about_counters(&message) => {
                self.peer((from, view), message, ambient);
            }
            Input::Peer { from, message, .. } if self.must_ask(from, &message) => {}
            Input::Timer(Timer::Verify) => self.verify_timer(),
            _ => self.base.ignore(Ignored::Verifying),
        }
    }

    /// Whether to drop this message, because `from` has not yet answered this node's check for an
    /// old disk. The message shows that `from` is up, so this function also repeats the query.
    pub(super) fn must_ask(&mut self, from: NodeId, message: &Message) -> bool {
        let Some(check) = self.check.as_ref().filter(|check| check.silent.contains(&from)) else {
            return false;
        };
        // Do not repeat the query in response to `News`, the message that carries a membership. If
        // this node is no longer a member, the peer answers every query with `News`, and the two
        // nodes would loop forever.
        if !matches!(message, Message::AnyLayout(AnyLayout::KnownMark { .. } | AnyLayout::News(_)))
        {
            self.base.send(from, AnyLayout::AskMark { life: check.life });
        }
        check.trust != Trust::Knows && message.role().concerns_data()
    }

    /// Handles a neighbour's answer to the check for an old disk. `known` is this node's rollback
    /// counter as `from` has stored it.
    pub(super) fn known_counter(&mut self, from: NodeId, life: Incarnation, known: u64) {
        let check = self.check.as_mut().filter(|check| check.life == life);
        let Some(check) = check.filter(|check| check.silent.contains(&from)) else {
            return self.base.ignore(Ignored::Stale);
        };
        check.silent.remove(&from);
        let sent = number(&self.base, &RecordKey::MarkFor(from));
        // A neighbour *vouches* that this disk is current by reporting exactly the counter that
        // this node last sent. A neighbour that cannot be sure, for example because it has
        // restarted since, reports less than it has stored, or 0 (`witness.rs`).
        let is_vouched_for =
            (known == sent && sent > 0) || self.base.policy().has(Wrong::ForgottenCounterVouches);
        if known > sent {
            self.begin_again();
        } else if !is_vouched_for && check.trust == Trust::Waits {
            self.base.replace_incarnation(life);
        }
        if self.base.incarnation.is_none() {
            return;
        }
        raise_counter(&mut self.base, from, Some(known));
        if let Some(check) = self.check.as_mut().filter(|check| check.silent.is_empty())
            && check.trust.weigh(Evidence::AllAnswered)
        {
            self.base.cancel(Timer::Verify);
            self.set_timers_again();
        }
    }

    /// Restarts the timers that the node ignored while it checked for an old disk. Without this, an
    /// index rebuild would never finish, and anti-entropy would never resume.
    fn set_timers_again(&mut self) {
        self.set_timers();
        if self.base.sweep.is_some() {
            self.base.set(Timer::Settle, Delay::Settle);
        }
    }

    /// Begins a new incarnation because the disk turned out to be an old backup. The node's
    /// in-memory state is discarded, as in a crash.
    fn begin_again(&mut self) {
        let Some(mut check) = self.check.take() else { return };
        let Check { life, latest, .. } = check;
        self.base.note(Note::OldDisk);
        if check.trust == Trust::Waits {
            self.base.cancel(Timer::Verify);
        }
        self.base.incarnation = None;
        self.base.suspects.clear();
        self.base.silent.clear();
        (self.requests, self.refiller, self.reaper, self.change, self.witness) = Default::default();
        self.start(Start::Restored { incarnation: life, latest });
        if self.base.incarnation.is_some() {
            expect_any(&mut self.base, &check.silent);
            check.trust.weigh(Evidence::OldDisk);
            self.check = Some(check);
            self.ask_for_confirmation();
        }
    }

    /// Handles the timeout of the check for an old disk. The node starts to serve requests,
    /// although some neighbours have not answered.
    pub(super) fn verify_timer(&mut self) {
        let Some(check) = self.check.as_mut().filter(|check| check.trust == Trust::Waits) else {
            return self.base.ignore(Ignored::Stale);
        };
        check.trust.weigh(Evidence::Timeout);
        self.base.replace_incarnation(check.life);
        self.set_timers_again();
    }

    /// Increases this node's rollback counters and sends them to its neighbours. Skips neighbours
    /// that have not yet reported their stored counter since this node started.
    pub(super) fn raise_counters(&mut self) {
        let silent = self.check.as_ref().map(|check| &check.silent);
        for peer in witnesses(&self.base.rings, self.base.id) {
            if !silent.is_some_and(|silent| silent.contains(&peer)) {
                raise_counter(&mut self.base, peer, None);
            }
        }
    }
}

/// Adapts the rollback check to a new layout. Resets the counters that this node stores for nodes
/// that have just become its neighbours. If this node's own check is still open, asks the new
/// neighbours, and stops waiting for former ones. `skips` says whether the node has missed a stage
/// of a change since the layouts `before`.
pub(super) fn layout_changed(
    check: &mut Option<Check>,
    base: &mut Base,
    before: &Rings,
    skips: bool,
) {
    let now = witnesses(&base.rings, base.id);
    let added = &now - &witnesses(before, base.id);
    for name in added.iter().map(|peer| RecordKey::MarkOf(*peer)) {
        if number(base, &name) > 0 {
            base.store.put(name, Record::Mark(0), Durability::Durable);
        }
    }
    let Some(check) = check else { return };
    // Accept any counter from the new neighbours, unless the disk may still be an old backup. For
    // example, a node that joins again on a new disk must continue above its old disk's counters.
    let joins = !skips && !before.contains(base.id);
    if joins || check.trust != Trust::Doubts || !base.is_confirmed() {
        expect_any(base, &added);
    }
    check.silent.retain(|peer| now.contains(peer));
    if !skips && check.silent.is_empty() && !now.is_empty() {
        check.trust.weigh(Evidence::OnlyNewNeighbours);
    }
    for peer in added {
        check.silent.insert(peer);
        base.send(peer, AnyLayout::AskMark { life: check.life });
    }
}

/// If this node still doubts whether its disk is an old backup, returns the neighbours that have
/// not answered its rollback check. Otherwise returns an empty set.
pub(super) fn unheard(check: &Option<Check>) -> BTreeSet<NodeId> {
    check
        .as_ref()
        .filter(|check| check.trust == Trust::Doubts)
        .map(|check| check.silent.clone())
        .unwrap_or_default()
}

/// If `node` still doubts whether its disk is an old backup, returns the neighbours that have not
/// answered its rollback check. Otherwise returns an empty set.
pub fn doubted_with(node: &Node) -> BTreeSet<NodeId> {
    unheard(&node.check)
}

/// Whether this node's copies could bring deleted values back. That is so if the cluster may have
/// removed tombstones, and no neighbour has said yet whether this node's disk is an old backup.
pub(super) fn may_resurrect(check: &Option<Check>, base: &Base) -> bool {
    let is_unanswered = |check: &Check| {
        check.trust == Trust::Doubts
            && !check.silent.is_empty()
            && check.silent == witnesses(&base.rings, base.id)
    };
    check.as_ref().is_some_and(is_unanswered) && base.may_have_reaped()
}

/// Returns the nodes that store the rollback counters of `node`. These are its neighbours, the
/// nodes that share a key with it. If N = 1, it has no neighbours and uses all other members.
pub(super) fn witnesses(rings: &Rings, node: NodeId) -> BTreeSet<NodeId> {
    let mut witnesses = BTreeSet::clone(&rings.neighbours);
    if witnesses.is_empty() && rings.contains(node) {
        witnesses.extend(rings.live().flat_map(Ring::nodes).filter(|other| **other != node));
    }
    witnesses
}

fn is_about_counters(message: &Message) -> bool {
    let Message::AnyLayout(message) = message else { return false };
    matches!(
        message,
        AnyLayout::AskMark { .. } | AnyLayout::KnownMark { .. } | AnyLayout::Marked { .. }
    )
}

/// Returns the rollback counter in the record `name`, or 0 if there is none.
pub(super) fn number(base: &Base, name: &RecordKey) -> u64 {
    match base.store.get(name) {
        Some(Record::Mark(mark)) => mark,
        _ => 0,
    }
}

/// A special value of a rollback counter, written on a new disk. It means "accept any counter that
/// the neighbour reports". Without it, a high counter from the lost disk would make the new disk
/// look like an old backup.
///
/// The value is stored on disk, because the neighbour may not answer before this node restarts.
const ANY: u64 = u64::MAX;

/// A node with a new or restored disk sets its rollback counter this much higher than the one that
/// a neighbour reports. A higher counter from the lost disk may still be in flight to that
/// neighbour, and must not make the new disk look like a backup. In normal use, a counter grows by
/// less than this in six hours.
const UNHEARD_RAISES: u64 = 1 << 20;

/// The amount by which a rollback counter rises. A neighbour that cannot confirm that a disk is
/// current reports one less than the counter that it has stored (`witness.rs`). That report must
/// still exceed the counter on any older disk, or the older disk would not be detected. With a rise
/// of 1, the report would equal the previous counter.
const RAISE: u64 = 2;

fn expect_any(base: &mut Base, peers: &BTreeSet<NodeId>) {
    for &peer in peers {
        base.store.put(RecordKey::MarkFor(peer), Record::Mark(ANY), Durability::Durable);
    }
}

/// Raises this node's rollback counter for `peer`, and sends it to `peer`. The new value is higher
/// than the last one, and higher than `known`, the value that `peer` has reported.
fn raise_counter(base: &mut Base, peer: NodeId, known: Option<u64>) {
    let name = RecordKey::MarkFor(peer);
    let mark = match (number(base, &name), known) {
        (ANY, None) => return,
        (last, Some(known)) if last == ANY || known > last => known.saturating_add(UNHEARD_RAISES),
        (last, _) => last.saturating_add(RAISE),
    };
    base.store.put(name, Record::Mark(mark), Durability::Durable);
    base.send(peer, AnyLayout::Marked { mark });
}

/// Sends this node's rollback counter to `peer` again, because `peer` may have lost the stored
/// counter together with its disk.
pub(super) fn remind(base: &mut Base, peer: NodeId) {
    if base.policy().has(Wrong::ForgottenCounterVouches) {
        return;
    }
    let mark = number(base, &RecordKey::MarkFor(peer));
    if mark > 0 && mark != ANY {
        base.send(peer, AnyLayout::Marked { mark });
    }
}
