//! Translates one step of a real node into facts of `changes.ivy` and `handover.ivy`, for one key.
//! As in `../facts.rs`, the translation is trusted: the refinement check is only as correct as this
//! code.
//!
//! A message that was sent in another view (layout and stage) than the node's own is not
//! translated, because no guard of the models could use it.

use super::line::{Line, ME, View};
use super::{says_done, start_alike};
use crate::ivy::Element;
use crate::refinement::CoreStep;
use crate::refinement::facts::key_of;
use crate::refinement::sides::Side;
use crate::refinement::state::{Fact, USUAL_FACTS};
use crate::refinement::subject::Subject;
use crate::refinement::universe::Universe;
use dynamo_protocol::door::{Effect, Input};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::inspect::{Flag, Layouts, OpenRequest};
use dynamo_protocol::membership::{Membership, Phase};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{Answer, AnyLayout, Message, SameLayout};
use dynamo_protocol::quorum::Tally;
use dynamo_protocol::ring::Replication;
use dynamo_protocol::store::{Missing, Record, RecordKey};
use dynamo_protocol::versions::{Dot, Object};

/// Says whether a fact belongs to `changes.ivy`, to `handover.ivy`, or to both.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Models {
    Changes,
    Handover,
    Both,
}

/// The writes for which a fact is true. The models describe a single write, so the check runs once
/// for each write, with only the facts that apply to it. `In` and `NotIn` select the writes that a
/// given copy has seen, or has not seen.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Writes {
    All,
    In(Element),
    NotIn(Element),
    Only(Dot),
}

use Models::{Both, Changes, Handover};
use Writes::{All, In, NotIn, Only};

pub(super) type Conditional = (Models, Writes, Fact);

pub(super) struct Facts<'a> {
    step: &'a CoreStep<'a>,
    path: &'a [Layouts],
    key: &'a Key,
    subject: &'a Subject<'a>,
    pub(super) line: Line,
    /// The copies and the dots (write identifiers) that occur in the step.
    pub(super) versions: Universe,
    facts: Vec<Conditional>,
}

impl<'a> Facts<'a> {
    pub(super) fn new(
        step: &'a CoreStep<'a>,
        path: &'a [Layouts],
        subject: &'a Subject<'a>,
    ) -> Facts<'a> {
        let line = Line::new(step.node.id(), step.settings, path, subject);
        let (key, versions) = (subject.key, Universe::new(&[]));
        Facts { step, path, key, subject, line, versions, facts: Vec::new() }
    }

    /// Returns the facts that are given at the start of the step: the node's state before the step,
    /// and the step's input.
    pub(super) fn given(&mut self) -> Vec<Conditional> {
        let (step, path, first) = (self.step, self.path, self.line.views.0[0]);
        self.line.disks.of(step.incarnation(Side::Before).unwrap_or_default());
        self.state(Side::Before, 0);
        let key = self.key;
        for (id, _) in step.keys_of_requests().filter(|it| it.1 == key) {
            let get = self.line.gets.of(id);
            self.add(Changes, All, "called", &[get]);
            if self.is_strict(id, |it| it.r) {
                self.add(Changes, All, "strict", &[get]);
            }
        }
        if let Input::Peer { from, view, message, .. } = step.input {
            if *view == first.real {
                self.message([*from, step.node.id()], first, message);
            }
            if says_done(message, &path[0].membership) {
                self.done(*from, first);
            }
        }
        for (mine, view) in path.iter().zip(self.line.views.0.clone()) {
            if let Some(theirs) = step.news().filter(|it| start_alike(it, &mine.membership)) {
                self.present(theirs, view);
                if view.id > 0 && theirs.view() == view.real {
                    self.add(Changes, All, "news", &[view.id]);
                }
            }
        }
        std::mem::take(&mut self.facts)
    }

    /// Returns the *claims*: the facts that the model's actions must make true. They describe the
    /// node's state after the step, and the step's output.
    pub(super) fn claims(&mut self) -> Result<Vec<Conditional>, String> {
        let (step, path, views) = (self.step, self.path, self.line.views.0.clone());
        self.state(Side::After, path.len() - 1);
        for effect in &step.effects.0 {
            match effect {
                Effect::Reply { id, answer: Answer::Stored { .. } } if step.relays(*id) => {}
                Effect::Reply { id, answer }
                | Effect::Send {
                    message: Message::AnyLayout(AnyLayout::Forwarded { id, answer }),
                    ..
                } if step.concerns(*id, self.key) => self.answer(*id, answer)?,
                Effect::Send { to, view, message } => {
                    let view = views.iter().rfind(|it| it.real == *view);
                    let view = view.ok_or("a message names a view that its sender is not in")?;
                    if view.real == step.node.view() {
                        self.check_put(*to, message)?;
                    }
                    self.message([step.node.id(), *to], *view, message);
                    if let Some(at) = path.iter().position(|it| says_done(message, &it.membership))
                    {
                        self.done(step.node.id(), views[at]);
                    }
                }
                _ => {}
            }
        }
        Ok(std::mem::take(&mut self.facts))
    }

    fn add(&mut self, models: Models, writes: Writes, name: &'static str, arguments: &[Element]) {
        self.facts.push((models, writes, Fact::new(name, arguments)));
    }

    /// Adds the facts about the node's disk and memory, either before or after the step, as `side`
    /// says. `index` is the index in `path` of the node's membership at that time.
    fn state(&mut self, side: Side, index: usize) {
        let (step, layouts, view) = (self.step, &self.path[index], self.line.views.0[index]);
        self.facts.reserve(USUAL_FACTS);
        for (home, copy) in self.subject.copies(side) {
            let copy = self.versions.copy(copy);
            let (models, fact) = match self.line.nodes.of(home) {
                ME => (Both, Fact::new("holds", &[ME])),
                home => (Handover, Fact::new("hint", &[ME, home])),
            };
            self.facts.extend([(models, In(copy), fact), (models, NotIn(copy), fact.is(false))]);
        }
        let is_unfetched = step.record(side, &Flag::Unfetched.name(step.node.id())).is_some();
        self.facts.push((Handover, All, Fact::new("unfetched", &[ME]).is(is_unfetched)));
        if !layouts.is_unconfirmed {
            self.add(Changes, All, "confirmed", &[ME]);
        }
        layouts.finished.iter().for_each(|node| self.done(*node, view));
        self.present(&layouts.membership, view);
        self.refill(side, layouts, view);
        for horizon in &self.subject.horizons[side as usize] {
            let peer = self.line.nodes.of(horizon.peer);
            let disk = self.line.disks.of(horizon.heading.refill.life);
            self.add(Changes, All, "asked", &[peer, disk, view.id]);
            if horizon.is_new {
                self.add(Changes, All, "horizon", &[peer, disk, ME, view.id]);
                self.add(Handover, All, "horizon", &[ME, view.id]);
            }
        }
        for (id, open) in &step.memory[side as usize].requests {
            match open {
                _ if key_of(open) != self.key => {}
                OpenRequest::Put { dot, tally, .. } => {
                    tally
                        .accepted()
                        .for_each(|it| self.voted(Only(*dot), it, tally.home(it), view));
                }
                OpenRequest::Get { copies, result, .. } => {
                    copies.iter().for_each(|(node, it)| self.served(*id, *node, it.as_ref(), view));
                    result.iter().for_each(|result| self.decided(*id, result));
                }
                OpenRequest::Forward(_) => {}
            }
        }
    }

    fn refill(&mut self, side: Side, layouts: &Layouts, view: View) {
        let (mut has_all, mut has_old) = (true, true);
        if let Some(Record::Refill(refill)) = self.step.record(side, &RecordKey::Refill) {
            has_old = refill.missing == Missing::Gained;
            // A refill that fetches only newly gained keys may get pages that omit all other keys.
            // In such a refill, claim `fetched` only if the node gains this key.
            let gains = self.line.is_owner(view.to, ME) && !self.line.stays(view.from, view.to, ME);
            for other in 1..self.line.nodes.size() {
                if self.line.owns(view, ME) && self.line.owns(view, other) {
                    let node = self.line.nodes.get(other);
                    let up_to = self.step.memory[side as usize].merged_up_to.get(node);
                    has_all &= refill.merged.contains(node) || layouts.down.contains(node);
                    let is_merged = refill.merged.contains(node) || up_to >= Some(self.key);
                    if is_merged && (gains || !has_old) {
                        self.add(Both, All, "fetched", &[ME, other]);
                    }
                }
            }
        }
        for layout in [view.from, view.to] {
            let stays = self.line.stays(view.from, layout, ME);
            if self.line.is_owner(layout, ME) && (has_all || has_old && stays) {
                self.add(if stays { Changes } else { Both }, All, "ready", &[ME, layout]);
            }
        }
    }

    fn done(&mut self, node: NodeId, view: View) {
        let node = self.line.nodes.of(node);
        self.add(Changes, All, "done", &[node, view.id]);
        if view.real.phase == Phase::Reading {
            self.add(Handover, All, "present", &[node, view.to]);
        }
    }

    fn present(&mut self, membership: &Membership, view: View) {
        for owner in self.line.layouts.get(view.from).owners.clone() {
            if !membership.is_absent(*self.line.nodes.get(owner)) {
                self.add(Handover, All, "present", &[owner, view.from]);
            }
        }
    }

    fn message(&mut self, [from, to]: [NodeId; 2], view: View, message: &Message) {
        let (step, key) = (self.step, self.key);
        if message.request().is_some_and(|id| !step.concerns(id, key)) {
            return;
        }
        let [sender, receiver] = [from, to].map(|it| self.line.nodes.of(it));
        match message {
            Message::SameLayout(SameLayout::RefillAsk { refill, .. }) => {
                let disk = self.line.disks.of(refill.life);
                self.add(Changes, All, "asked", &[sender, disk, view.id]);
            }
            Message::SameLayout(SameLayout::RefillPage {
                refill, after, objects, next, ..
            }) => {
                let covers = after.as_ref() < Some(key) && next.as_ref().is_none_or(|it| key <= it);
                let is_omitted = refill.only_gained && self.line.is_owner(view.from, receiver);
                if covers
                    && !is_omitted
                    && self.line.owns(view, sender)
                    && self.line.owns(view, receiver)
                {
                    let copy =
                        self.versions.copy(objects.iter().find(|it| it.0 == *key).map(|it| &it.1));
                    let page = [receiver, self.line.disks.of(refill.life), sender, view.id];
                    self.add(Changes, NotIn(copy), "empty_page", &page);
                    self.add(Handover, NotIn(copy), "empty_page", &page[2..]);
                }
            }
            Message::SameLayout(SameLayout::Confirm { id, object, .. }) => {
                self.decided(*id, object);
            }
            Message::SameLayout(SameLayout::Handoff { key: of, object }) if of == key => {
                self.versions.copy(Some(object));
            }
            Message::AnyLayout(AnyLayout::HandedOff { key: of, hash }) if of == key => {
                let is_it = |copy: &Element| {
                    self.versions.object(*copy).is_some_and(|it| Hash::of_object(key, it) == *hash)
                };
                // If this node confirms the handoff of a copy that does not occur in the step,
                // claim that it confirmed every write. The model cannot justify that claim, so the
                // check rejects the step.
                let known = (0..self.versions.copies.size()).find(is_it).map(In);
                if let Some(writes) = known.or((sender == ME).then_some(All)) {
                    self.add(Handover, writes, "handed_off", &[sender, view.id]);
                }
            }
            Message::AnyLayout(AnyLayout::Copy { id, object }) => {
                self.served(*id, from, object.as_ref(), view);
            }
            Message::AnyLayout(AnyLayout::Replicated { id }) => self.replicated(*id, from, view),
            _ => {}
        }
    }

    /// Adds the fact `voted` for a `Replicated` message, with which a replica acknowledges a put.
    /// That message names neither the write nor the owner that the replica stands for. If this node
    /// is the replica, both are taken from the request that it received. If it is the coordinator,
    /// they are taken from its pending put. [`Facts::check_put`] ensures that these two sources
    /// agree.
    fn replicated(&mut self, id: RequestId, voter: NodeId, view: View) {
        match self.step.received() {
            _ if voter != self.step.node.id() => {
                let put = self.open_put(Side::Before, id).filter(|it| it.1.was_asked(voter));
                put.into_iter()
                    .for_each(|(dot, it)| self.voted(Only(dot), voter, it.home(voter), view));
            }
            Some((_, Message::SameLayout(SameLayout::Replicate { id: of, object, home, .. })))
                if *of == id =>
            {
                let copy = self.versions.copy(Some(object));
                self.voted(In(copy), voter, *home, view);
            }
            _ => self.voted(All, voter, None, view),
        }
    }

    fn check_put(&mut self, to: NodeId, message: &Message) -> Result<(), String> {
        if let Message::SameLayout(SameLayout::Replicate { id, object, home, .. }) = message
            && let Some((dot, tally)) = self.open_put(Side::After, *id)
            && self.step.concerns(*id, self.key)
        {
            let copy = self.versions.copy(Some(object));
            if !self.versions.sees(copy, dot) || tally.was_asked(to) && tally.home(to) != *home {
                return Err(format!("the put {id} asks {to} for another vote than it will count"));
            }
        }
        Ok(())
    }

    fn open_put(&self, side: Side, id: RequestId) -> Option<(Dot, &'a Tally)> {
        match self.step.open(side, id)? {
            OpenRequest::Put { dot, tally, .. } => Some((*dot, tally)),
            _ => None,
        }
    }

    fn voted(&mut self, writes: Writes, node: NodeId, home: Option<NodeId>, view: View) {
        // A node that owns the key in the next layout votes as that owner, even if it also acts as
        // a fallback for an old owner.
        let voter = self.line.nodes.of(node);
        let home = home.filter(|_| !self.line.is_owner(view.to, voter));
        let owner = self.line.nodes.of(home.unwrap_or(node));
        self.add(if home.is_some() { Handover } else { Both }, writes, "voted", &[owner, view.id]);
    }

    fn served(&mut self, id: RequestId, node: NodeId, object: Option<&Object>, view: View) {
        let (get, node) = (self.line.gets.of(id), self.line.nodes.of(node));
        if self.line.is_owner(view.read(), node) {
            let copy = self.versions.copy(object);
            self.add(Changes, NotIn(copy), "missed", &[get, node, view.id]);
        }
    }

    fn decided(&mut self, id: RequestId, result: &Object) {
        let (get, copy) = (self.line.gets.of(id), self.versions.copy(Some(result)));
        self.add(Changes, NotIn(copy), "decided", &[get]);
    }

    fn answer(&mut self, id: RequestId, answer: &Answer) -> Result<(), String> {
        match answer {
            Answer::Stored { .. } => {
                let objects = self.versions.copies.0.iter().filter_map(|it| it.object.as_ref());
                let written = objects.flat_map(Object::dots).filter(|it| it.1 == id).last();
                let dot = self.open_put(Side::Before, id).map(|it| it.0).or(written.map(|it| it.0));
                let dot = dot.ok_or_else(|| format!("the acknowledged put {id} has no version"))?;
                let models = if self.is_strict(id, |it| it.w) { Both } else { Handover };
                self.add(models, Only(dot), "acknowledged", &[]);
            }
            Answer::Found { context, .. } | Answer::NotFound { context, .. } => {
                let (get, copy) = (self.line.gets.of(id), self.versions.context(Some(context)));
                self.add(Changes, NotIn(copy), "decided", &[get]);
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether the request `id` uses a strict quorum: it must wait for at least R or W real owners
    /// in each layout. `size` selects R or W.
    fn is_strict(&self, id: RequestId, size: fn(Replication) -> u8) -> bool {
        let quorum = self.step.quorum_of(id);
        let is_weak = |it: Replication| {
            quorum.level().is_some_and(|level| level.can_be_below(size(it), it.n))
        };
        !quorum.is_sloppy() && !self.line.layouts.0.iter().map(|it| it.replication).any(is_weak)
    }
}
