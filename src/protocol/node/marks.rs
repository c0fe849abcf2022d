//! Finds out whether this node's disk is an old state of it: a restored backup, or a folder that the node has left
//! for another one. The disk itself cannot tell, and neither can a clock. The other nodes can.
//!
//! A *mark* is a number that two neighbours keep: the node that tells it, and the one that hears it. The node raises
//! and tells its marks at each start and from time to time ([`Input::Mark`]). After a start it asks which mark each
//! neighbour knows. If that is higher than the one on the disk, the disk is old, and the node goes on as after
//! [`Start::Restored`].
//!
//! Until all neighbours have answered, or the time of a request has passed, the node serves nobody. Then it goes
//! on without the silent ones, but in *doubt*: it begins a new life, because an old disk has forgotten names that it
//! gave to versions. And it exchanges no copies with a silent neighbour before that has answered: one that it
//! should not have any more could bring a deleted value back. The first release has no marks, and never answers. The node
//! stops asking a neighbour that talks and does not answer, but only if this disk has never got a mark of it: any other
//! neighbour is late or does not hear the question.
//!
//! A node that is founded asks as well, and serves meanwhile: if somebody knows a mark of it, it has lost its disk.
//!
//! A backup that was made after the last mark is not noticed, so marks rise when the disk changes.

use super::Node;
use super::base::Base;
use crate::door::{Delay, Effect, Effects, Ignored, Input, Note, Start, Timer};
use crate::ids::{ClientId, NodeId};
use crate::message::{AnyLayout, Message};
use crate::ring::Ring;
use crate::store::{Durability, Record, RecordKey};
use crate::versions::Incarnation;
use alloc::collections::BTreeSet;
use serde::{Deserialize, Serialize};

/// The neighbours' answers that a node still misses after its start.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Check {
    /// The name of the question, and of the life that begins if the disk is old or in doubt.
    life: Incarnation,
    /// The highest id that a client session could have at the start.
    latest: ClientId,
    silent: BTreeSet<NodeId>,
    /// The silent ones that have said something else since the last [`Timer::Verify`].
    heard: BTreeSet<NodeId>,
    /// Whether the node serves nobody yet.
    waits: bool,
    /// Whether the disk may be old, and the node goes on all the same.
    doubts: bool,
}

impl Check {
    /// In doubt, asks a silent neighbour in place of what the node would tell it.
    pub(super) fn hold_back(&self, effects: &mut Effects) {
        for effect in &mut effects.0 {
            if let Effect::Send { to, message, .. } = effect
                && self.doubts
                && self.silent.contains(to)
                && !is_without_copies(message)
            {
                *message = AnyLayout::AskMark { life: self.life }.into();
            }
        }
    }
}

impl Node {
    /// Asks the neighbours whether the disk is old.
    pub(super) fn verify(&mut self, life: Incarnation, latest: ClientId) {
        let Some(own) = self.base.incarnation.filter(|_| self.check.is_none()) else {
            return self.base.ignore(Ignored::BadStart);
        };
        let silent = witnesses(&self.base);
        if silent.is_empty() {
            return;
        }
        // A life that begins with this start is the first one, or follows a lost disk.
        let waits = own != life;
        if !waits && self.base.refill().is_some() {
            expect_any(&mut self.base, &silent);
        }
        for &peer in &silent {
            self.base.send(peer, AnyLayout::AskMark { life });
        }
        if waits {
            self.base.set(Timer::Verify, Delay::Request);
        }
        let heard = BTreeSet::new();
        self.check = Some(Check { life, latest, silent, heard, waits, doubts: false });
    }

    /// Whether the node waits for its neighbours' answers and serves nobody yet.
    pub fn is_verifying(&self) -> bool {
        self.check.as_ref().is_some_and(|check| check.waits)
    }

    /// Whether neighbours have still to say what they know of this disk.
    pub fn is_checking(&self) -> bool {
        self.check.is_some()
    }

    /// Handles an input while the node serves nobody.
    pub(super) fn wait(&mut self, input: Input) {
        match input {
            Input::Client { request, .. } | Input::Overload(request) => {
                self.coordinator().overload(&request);
            }
            Input::Peer { from, view, message, ambient } if is_about_marks(&message) => {
                self.peer((from, view), message, ambient);
            }
            Input::Peer { from, message, .. } if self.must_ask(from, &message) => {}
            Input::Timer(Timer::Verify) => self.verify_timer(),
            _ => self.base.ignore(Ignored::Verifying),
        }
    }

    /// Whether this message has to wait until `from` has said which mark it knows. Asks it again: it is there now.
    pub(super) fn must_ask(&mut self, from: NodeId, message: &Message) -> bool {
        let Some(check) = self.check.as_mut().filter(|check| check.silent.contains(&from)) else {
            return false;
        };
        if check.heard.insert(from) && check.doubts {
            self.base.set(Timer::Verify, Delay::Request);
        }
        // `News` is what strangers are told: to ask again would bring it again.
        if !matches!(message, Message::AnyLayout(AnyLayout::KnownMark { .. } | AnyLayout::News(_)))
        {
            self.base.send(from, AnyLayout::AskMark { life: check.life });
        }
        (check.waits || check.doubts) && !is_without_copies(message)
    }

    /// `from` knows this mark of this node.
    pub(super) fn known_mark(&mut self, from: NodeId, life: Incarnation, known: u64) {
        let check = self.check.as_mut().filter(|check| check.life == life);
        let Some(check) = check.filter(|check| check.silent.contains(&from)) else {
            return self.base.ignore(Ignored::Stale);
        };
        check.silent.remove(&from);
        if known > number(&self.base, &RecordKey::MarkFor(from)) {
            self.begin_again();
        }
        if self.base.incarnation.is_none() {
            return;
        }
        raise_mark(&mut self.base, from, Some(known));
        if let Some(check) = self.check.take_if(|check| check.silent.is_empty())
            && check.waits
        {
            self.base.cancel(Timer::Verify);
            self.set_timers_again();
        }
    }

    /// Timers that fired while the node served nobody were ignored. Without that of a sweep the node would never
    /// compare trees again.
    fn set_timers_again(&mut self) {
        self.set_timers();
        if self.base.sweep.is_some() {
            self.base.set(Timer::Settle, Delay::Settle);
        }
    }

    /// The disk is old: begins a new life on it. What the node has begun since its start is lost, as in a crash.
    fn begin_again(&mut self) {
        let Some(check) = self.check.take() else { return };
        let Check { life, latest, .. } = check;
        self.base.note(Note::OldDisk);
        if check.waits {
            self.base.cancel(Timer::Verify);
        }
        self.base.incarnation = None;
        self.base.suspects.clear();
        (self.requests, self.refiller, self.reaper, self.change) = Default::default();
        self.start(Start::Restored { incarnation: life, latest });
        if self.base.incarnation.is_some() {
            expect_any(&mut self.base, &check.silent);
            self.check = Some(Check { waits: false, doubts: false, ..check });
        }
    }

    /// Serves without the silent neighbours, and stops asking those that talk and have never told a mark.
    pub(super) fn verify_timer(&mut self) {
        let Some(check) = self.check.as_mut().filter(|check| check.waits || check.doubts) else {
            return self.base.ignore(Ignored::Stale);
        };
        let mut heard = core::mem::take(&mut check.heard);
        heard.retain(|peer| number(&self.base, &RecordKey::MarkOf(*peer)) == 0);
        check.silent.retain(|peer| !heard.contains(peer));
        if check.waits {
            (check.waits, check.doubts) = (false, true);
            self.base.rename_life(check.life);
            self.set_timers_again();
        }
        self.check.take_if(|check| check.silent.is_empty());
    }

    /// Raises the marks, except those of neighbours that have still to say what they know.
    pub(super) fn raise_marks(&mut self) {
        let silent = self.check.as_ref().map(|check| &check.silent);
        for peer in witnesses(&self.base) {
            if !silent.is_some_and(|silent| silent.contains(&peer)) {
                raise_mark(&mut self.base, peer, None);
            }
        }
    }
}

/// Forgets the silent nodes that a change of the layout has made strangers: they keep no marks of this node any more.
pub(super) fn layout_changed(check: &mut Option<Check>, base: &Base) {
    if let Some(Check { silent, .. }) = check {
        let witnesses = witnesses(base);
        silent.retain(|peer| witnesses.contains(peer));
    }
    check.take_if(|check| check.silent.is_empty());
}

/// The nodes that keep this node's marks: its neighbours, or with N = 1, where it has none, all members.
fn witnesses(base: &Base) -> BTreeSet<NodeId> {
    let mut witnesses = BTreeSet::clone(&base.rings.neighbours);
    if witnesses.is_empty() && base.rings.contains(base.id) {
        witnesses.extend(base.rings.live().flat_map(Ring::nodes));
        witnesses.remove(&base.id);
    }
    witnesses
}

fn is_about_marks(message: &Message) -> bool {
    let Message::AnyLayout(message) = message else { return false };
    matches!(
        message,
        AnyLayout::AskMark { .. } | AnyLayout::KnownMark { .. } | AnyLayout::Marked { .. }
    )
}

fn is_without_copies(message: &Message) -> bool {
    let is_of_layouts =
        matches!(message, Message::AnyLayout(AnyLayout::Gossip { .. } | AnyLayout::News(_)));
    is_of_layouts || is_about_marks(message)
}

fn number(base: &Base, name: &RecordKey) -> u64 {
    match base.store.get(name) {
        Some(Record::Mark(mark)) => mark,
        _ => 0,
    }
}

/// Stands for a mark on a new disk: a neighbour may still know a higher one of the lost disk. It is on the disk because the
/// neighbour may be down until after a restart.
const ANY: u64 = u64::MAX;

fn expect_any(base: &mut Base, peers: &BTreeSet<NodeId>) {
    for &peer in peers {
        base.store.put(RecordKey::MarkFor(peer), Record::Mark(ANY), Durability::Durable);
    }
}

/// Tells `peer` a mark above the last one, and above the one that it has said that it knows.
fn raise_mark(base: &mut Base, peer: NodeId, known: Option<u64>) {
    let name = RecordKey::MarkFor(peer);
    let mark = match (number(base, &name), known) {
        (ANY, None) => return,
        (ANY, Some(known)) => known.saturating_add(1),
        (last, known) => last.max(known.unwrap_or(0)).saturating_add(1),
    };
    base.store.put(name, Record::Mark(mark), Durability::Durable);
    base.send(peer, AnyLayout::Marked { mark });
}

/// `from` has started, and asks which of its marks this node knows.
pub(super) fn answer(base: &mut Base, from: NodeId, life: Incarnation) {
    let mark = number(base, &RecordKey::MarkOf(from));
    base.send(from, AnyLayout::KnownMark { life, mark });
}

/// `from` has raised its mark.
pub(super) fn learn(base: &mut Base, from: NodeId, mark: u64) {
    let name = RecordKey::MarkOf(from);
    match mark > number(base, &name) {
        true => base.store.put(name, Record::Mark(mark), Durability::Durable),
        false => base.ignore(Ignored::Stale),
    }
}
