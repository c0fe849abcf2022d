//! Runs one node with its timers, and checks each of its steps against the model `converges.ivy`.
//!
//! In the model, each repair action changes a fact in one direction only. For example, a refill
//! only advances. The rules in this file check that no step changes such a fact in the other
//! direction. Each rule is named after the model's guard.

use crate::{Checked, Variant, require};
use dynamo_fixtures::numbered_disk::{NumberedDisk, NumberedRecord};
use dynamo_protocol::door::{Ambient, Effect, Input, Note, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId};
use dynamo_protocol::inspect::doubted_with;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store as _};
use dynamo_protocol::versions::Incarnation;
use std::collections::{BTreeMap, BTreeSet};

/// The inputs that are in flight, each with the node that will receive it.
pub(crate) type Network = Vec<(NodeId, Input)>;

/// The state of one node as `converges.ivy` describes it, without the node's copies and timers.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Facts {
    /// The peers from which the node's refill still needs pages. Each has the last key that the
    /// node has merged from that peer, if any.
    pub(crate) fetching: BTreeMap<NodeId, Option<Key>>,
    heard: BTreeSet<(NodeId, Incarnation)>,
    pub(crate) sweeping: bool,
    swept: usize,
    pub(crate) verifying: bool,
    doubts: BTreeSet<NodeId>,
}

#[derive(Clone)]
pub(crate) struct Host {
    pub(crate) node: Node<NumberedDisk>,
    pub(crate) timers: BTreeSet<Timer>,
    pub(crate) facts: Facts,
    neighbours: BTreeSet<NodeId>,
    /// The two incarnations that the node may use until its next restart: the one that it started
    /// with, and the one that it takes if its rollback check finds an old disk.
    drawn: [Option<Incarnation>; 2],
    has_found_backup: bool,
    variant: Variant,
}

impl Host {
    pub(crate) fn start(
        mut node: Node<NumberedDisk>,
        (start, life): (Start, Incarnation),
        variant: Variant,
        network: &mut Network,
    ) -> Checked<Host> {
        let mut effects = node.handle(Input::Start(start)).0;
        let drawn = [node.progress([]).incarnation, Some(life)];
        effects.extend(node.handle(Input::Verify { life, latest: ClientId(0) }));
        let mut neighbours = BTreeSet::new();
        for (_, list) in node.ring().ranges().filter(|(_, list)| list.contains_primary(node.id())) {
            neighbours.extend(list.primaries().iter().filter(|owner| **owner != node.id()));
        }
        let (timers, facts, has_found_backup) = Default::default();
        let mut host = Host { node, timers, facts, neighbours, drawn, has_found_backup, variant };
        host.facts = host.read_facts();
        host.perform(effects, network)?;
        Ok(host)
    }

    /// Passes `input` to the node, and checks the rules for that step. Returns whether the step
    /// changed anything that the model describes, other than timers.
    pub(crate) fn step(&mut self, input: &Input, network: &mut Network) -> Checked<bool> {
        if let Input::Timer(timer) = input {
            self.timers.remove(timer);
        }
        let mut effects = self.node.handle(input.clone()).0;
        (self.variant)(input, &mut effects);
        let facts = self.read_facts();
        let old = std::mem::replace(&mut self.facts, facts);
        // A node that finds out that its disk is an old backup gets new repair work (the model
        // calls this a disturbance). So skip the rules that forbid new work, but at most once after
        // each start.
        let finds_backup = !self.has_found_backup && effects.contains(&Effect::Note(Note::OldDisk));
        if finds_backup {
            self.has_found_backup = true;
            self.node.store().swept.take();
            self.facts.swept = 0;
        } else {
            self.undoes_nothing(&old, input)?;
            self.postpones_nothing(&old, &effects)?;
        }
        let has_new_copies = self.only_merges(input)?;
        self.perform(effects, network)?;
        Ok(finds_backup || has_new_copies || self.facts != old)
    }

    pub(crate) fn initiates(&self, peer: NodeId) -> bool {
        (self.neighbours.contains(&peer) && self.node.id() < peer)
            || self.facts.fetching.contains_key(&peer)
    }

    fn read_facts(&self) -> Facts {
        let mut facts = Facts {
            sweeping: self.node.is_sweeping(),
            swept: self.node.store().swept.borrow().len(),
            verifying: self.node.is_verifying(),
            doubts: doubted_with(&self.node),
            ..Facts::default()
        };
        if let Some(Record::Refill(refill)) = self.node.store().get(&RecordKey::Refill) {
            let mut ends = self.node.progress([]).merged_up_to;
            let donors = self.neighbours.difference(&refill.merged);
            facts.fetching = donors.map(|donor| (*donor, ends.remove(donor))).collect();
            facts.heard = refill.lost;
        }
        facts
    }

    fn perform(&mut self, effects: Vec<Effect>, network: &mut Network) -> Checked {
        let (from, ambient) = (self.node.id(), Ambient::default());
        for effect in effects {
            match effect {
                Effect::Send { to, view, message } => {
                    self.may_send(to, &message)?;
                    network.push((to, Input::Peer { from, view, message, ambient }));
                }
                Effect::SetTimer { timer, .. } => _ = self.timers.insert(timer),
                Effect::CancelTimer(timer) => _ = self.timers.remove(&timer),
                _ => {}
            }
        }
        require("timers_set", self.has_its_timers())
    }

    fn may_send(&self, to: NodeId, message: &Message) -> Checked {
        let Message::SameLayout(SameLayout::RefillPage { next, lost, .. }) = message else {
            return Ok(());
        };
        if let Some(end) = next.clone().map(RecordKey::Object) {
            require("within_horizon", self.node.store().is_within_horizon(&end, to))?;
        }
        require("drawn", lost.is_none() || self.drawn.contains(lost))
    }

    fn has_its_timers(&self) -> bool {
        let is_set = |timer| self.timers.contains(&timer);
        if self.facts.verifying {
            return is_set(Timer::Verify);
        }
        let serves = |&peer: &NodeId| {
            (is_set(Timer::Exchange(peer)) || !self.initiates(peer))
                && (is_set(Timer::Handoff(peer)) || !self.node.store().has_hints(peer))
        };
        self.node.ring().nodes().iter().all(serves)
            && (is_set(Timer::Settle) || !self.facts.sweeping)
    }

    fn undoes_nothing(&self, old: &Facts, input: &Input) -> Checked {
        let new = &self.facts;
        require("sweeping", old.sweeping || !new.sweeping)?;
        require("verifying", old.verifying || !new.verifying)?;
        require("doubts", old.verifying || new.doubts.is_subset(&old.doubts))?;
        if *input == Input::Timer(Timer::Settle) && new.sweeping && !new.verifying {
            require("unswept", new.swept > old.swept)?;
        }
        if !self.node.is_refilling() {
            return Ok(());
        }
        // A node that is refilling now must have been refilling before the step. A new refill is
        // forbidden, because the node forgets `heard` when a refill ends, and could then restart
        // its refills forever.
        require("fetching", !old.fetching.is_empty() && !new.fetching.is_empty())?;
        if new.heard != old.heard {
            return require("unheard", new.heard.is_superset(&old.heard));
        }
        for (donor, end) in &new.fetching {
            require("fetching", old.fetching.contains_key(donor))?;
            require("further", old.fetching[donor] <= *end)?;
        }
        Ok(())
    }

    /// Checks that the step does not set a timer that is already running, which would postpone it.
    /// Otherwise a stream of inputs could keep the timer from ever firing. The model's actions
    /// `end_wait` and `fetch_again` are exempt, because the number of faults limits how often they
    /// happen.
    fn postpones_nothing(&self, old: &Facts, effects: &[Effect]) -> Checked {
        if old.verifying != self.facts.verifying || old.heard.len() < self.facts.heard.len() {
            return Ok(());
        }
        let is_set_again = |running: &Timer| {
            effects
                .iter()
                .any(|effect| matches!(effect, Effect::SetTimer { timer, .. } if timer == running))
        };
        for timer in &self.timers {
            let rule = match timer {
                Timer::Exchange(_) => "fair_exchange",
                Timer::Handoff(_) => "fair_handoff",
                Timer::Settle => "fair_settle",
                Timer::Verify if self.facts.verifying => "fair_verify",
                _ => continue,
            };
            require(rule, !is_set_again(timer))?;
        }
        Ok(())
    }

    /// Checks that background repair only merges received copies into replicas, and only deletes
    /// hints. Steps of client requests are exempt. Returns whether the step changed a replica or a
    /// hint.
    fn only_merges(&self, input: &Input) -> Checked<bool> {
        let (disk, mut has_changed) = (self.node.store(), false);
        for (name, old) in &disk.before_step {
            let (old, new) = (old.as_ref().and_then(NumberedRecord::object), disk.object(name));
            has_changed |= old != new;
            if old == new || is_of_request(input) {
                continue;
            }
            let RecordKey::Object(key) = name else {
                require("kept", new.is_none())?;
                continue;
            };
            require("grows", new.is_some_and(|new| old.is_none_or(|old| new.includes(old))))?;
            let mut known = old.cloned();
            if let Input::Peer { message, .. } = input {
                for (_, sent) in message.objects().filter(|(of, _)| *of == Some(key)) {
                    known = Some(known.map_or_else(|| sent.clone(), |known| known.merge(sent)));
                }
            }
            require("issued", known.zip(new).is_some_and(|(known, new)| known.includes(new)))?;
        }
        Ok(has_changed)
    }
}

/// Whether the input belongs to a client's request, and may therefore create a write or a hint.
/// These tests do not check the copies that such an input writes, because the property `refines`
/// does.
pub(crate) fn is_of_request(input: &Input) -> bool {
    match input {
        Input::Client { .. } | Input::Timer(Timer::Request(_) | Timer::Straggler(_)) => true,
        Input::Peer { message, .. } => message.request().is_some(),
        _ => false,
    }
}
