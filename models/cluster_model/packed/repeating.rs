//! An over-approximation of the model in which background messages repeat. It has far fewer states
//! than the full model with anti-entropy, and assumes nothing about the protocol code.
//!
//! A *background message* belongs to no client request. Once it is sent, it stays in a set for
//! ever, as in Stateright's duplicating network: it may arrive at any time, many times, or never.
//! A step is *idle* if it only sends background messages. All idle steps are taken at once, so they
//! are no transitions. Nothing is pruned.
//!
//! **Why this covers every run.** Each step of the unpruned full model is a step here too, or it
//! leaves the state as it is. A lost background message costs no fault here. Each rule that reads
//! the network only forbids an action, or charges a fault for it, while a message is in flight. So
//! hiding messages from these rules only adds runs. A new rule that *needs* a message in flight
//! would break this; `models/tests/reductions/repeating.rs` compares both models step by step.
//!
//! A violation here may need duplicates that the scenario does not allow, so it is never a verdict.

use super::cache::{Caches, List, key};
use super::parts::{Packet, Pool};
use super::{Packed, PackedAction, PackedState};
use crate::rules::ClusterModel;
use crate::state::cluster::is_cut_off;
use crate::state::{Action, Envelope};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use dynamo_scenario::{Kind, Property};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// The maximum number of messages in a set. The limit is needed because a variant's idle steps can
/// keep sending new messages for ever.
pub const MAX_BACKGROUND_MESSAGES: usize = 2_000;

/// The sets of background messages that the states of one packed model refer to.
pub struct Repeating {
    packed: Arc<Packed>,
    sets: Pool<MessageSet>,
    /// The number of messages in all sets together.
    stored: AtomicU64,
    has_overflowed: AtomicBool,
}

/// The background messages that a run has sent so far.
#[derive(Clone, Copy, Debug)]
pub struct Background {
    number: u32,
    /// A hash of the messages that is the same in every process.
    pub hash: u128,
}

struct MessageSet {
    hash: u128,
    /// The messages in the order of their hashes, which does not depend on the timing of threads.
    packets: Vec<Packet>,
}

impl Repeating {
    /// Whether a search with repeating background messages can prove `property` for `model`. Pass
    /// `None` for an invariant that a user has written, or for a line of the scenario's
    /// `[outcomes]`.
    pub fn applies(model: &ClusterModel, property: Option<Property>) -> bool {
        let scenario = model.scenario();
        // With the features below, the protocol assumes that no message is very late. Repeating
        // messages can be arbitrarily late, so the search would report violations that the scenario
        // does not allow.
        let bounds_lateness = scenario.cluster.reap
            || scenario.expiry.is_on()
            || scenario.faults.disk_check
            || scenario.membership.is_some();
        // This model cannot decide convergence or availability, which depend on the future of a
        // run. Nor can it decide `unique-dots`, or the conditions on the nodes in a line of
        // `[outcomes]`. These two read the messages in flight, and would miss the background
        // messages, which this model keeps in a separate set.
        let is_hidden = |it: Property| it.is_about_continuations() || it == Property::UniqueDots;
        !bounds_lateness
            && !property.is_some_and(is_hidden)
            && scenario.sought_conditions().is_empty()
            && !scenario.faults.has_late_puts()
    }

    /// Builds the over-approximation of `packed`, which must not prune messages.
    pub fn of(packed: Arc<Packed>) -> Repeating {
        assert!(!packed.model.prunes(), "pruning relies on the protocol code");
        let (sets, stored, has_overflowed) = Default::default();
        Repeating { packed, sets, stored, has_overflowed }
    }

    /// Whether some set of background messages has exceeded [`MAX_BACKGROUND_MESSAGES`]. Messages
    /// are then missing from that set, so the search proves nothing.
    pub fn has_overflowed(&self) -> bool {
        self.has_overflowed.load(Relaxed)
    }

    /// Estimates the memory of the sets.
    pub fn bytes(&self) -> u64 {
        self.stored.load(Relaxed) * 4 * size_of::<Packet>() as u64
    }

    /// Moves the background messages of `state` into a set, and returns it. Also adds the messages
    /// of all *idle* steps, which only send background messages. `earlier` is
    /// the set before the step that led to `state`, or `None` in the initial state.
    pub fn split(&self, state: &mut PackedState, earlier: Option<Background>) -> Background {
        let caches = &mut *self.packed.caches.mine();
        let mut set = earlier.map_or_else(|| self.intern(Vec::new()), |earlier| earlier.number);
        let PackedState { network, sum, .. } = state;
        network.retain(|&packet| {
            if !self.is_background(packet) {
                return true;
            }
            *sum = sum.wrapping_sub(self.hash(packet));
            let larger = || self.with(set, [packet]);
            set = caches.larger_sets.answer(key([set, packet.number, 0, 0]), larger);
            false
        });
        // An idle step only sends background messages. These messages can enable idle steps of
        // other nodes, so visit the nodes in turn until no node adds a message to the set.
        let nodes = self.packed.model.scenario().cluster.nodes;
        let (mut node, mut unchanged) = (0, 0);
        while unchanged < nodes {
            let (larger, _) = self.steps_of(caches, state, node, set);
            unchanged = if larger == set { unchanged + 1 } else { 0 };
            (set, node) = (larger, (node + 1) % nodes);
        }
        Background { number: set, hash: self.sets[set].hash }
    }

    /// Returns the actions of `state`: those of the full model, and the delivery of any message of
    /// `set` that can arrive. Omits the *idle* steps, which only send background messages, because
    /// `split` has already added their messages to `set`.
    pub fn actions(&self, state: &PackedState, set: Background) -> Vec<PackedAction> {
        let (packed, mut actions) = (&self.packed, Vec::with_capacity(32));
        let caches = &mut *packed.caches.mine();
        let scene = &packed.parts.scenes[state.scene];
        if scene.is_hopeless {
            return actions;
        }
        packed.offer(caches, state, &mut actions);
        actions.retain(|&action| {
            !matches!(action.kind, Kind::Exchange | Kind::Handoff)
                || self.idle(caches, state, action).is_none()
        });
        for node in 0..packed.model.scenario().cluster.nodes {
            let (_, deliveries) = self.steps_of(caches, state, node, set.number);
            for &delivery in caches.actions.get(deliveries) {
                let Envelope { from, to, .. } = **packed.envelope(delivery.number);
                if !is_cut_off(scene.far_side, from, to) {
                    actions.push(delivery);
                }
            }
        }
        actions
    }

    /// Returns the messages of `set`.
    pub fn messages(&self, set: Background) -> impl Iterator<Item = &Envelope> {
        self.sets[set.number].packets.iter().map(|packet| &**self.packed.envelope(packet.number))
    }

    /// Tries the delivery of each message in `set` to `node`, and each of that node's timers for
    /// anti-entropy and handoff. A step is *idle* if it only sends background messages. Returns
    /// `set` extended by the messages of the idle steps, and the list of the deliveries that are
    /// not idle. Idle steps are taken even across a partition, which can only add messages to the
    /// set.
    fn steps_of(
        &self,
        caches: &mut Caches,
        state: &PackedState,
        node: u8,
        set: u32,
    ) -> (u32, List) {
        let packed = &self.packed;
        let host = state.hosts[usize::from(node)];
        let clock = packed.parts.scenes[state.scene].ambients[usize::from(node)];
        let read = key([host, clock, set, 0]);
        if let Some(known) = caches.background_steps.get(read) {
            return known;
        }
        let (host, mut sent, mut deliveries) =
            (&packed.parts.hosts[host].host, Vec::new(), Vec::new());
        for &timer in &host.timers {
            if matches!(timer, Timer::Exchange(_) | Timer::Handoff(_)) {
                let fire = Action::Fire { node: NodeId(node.into()), timer, premature: false };
                sent.extend(self.idle(caches, state, packed.pack_action(fire)).unwrap_or_default());
            }
        }
        for packet in &self.sets[set].packets {
            if packet.to() != node || host.up().is_none() {
                continue;
            }
            let delivery = PackedAction { kind: Kind::Deliver, node, number: packet.number };
            match self.idle(caches, state, delivery) {
                Some(caused) => sent.extend(caused),
                None => deliveries.push(delivery),
            }
        }
        let steps = (self.with(set, sent), caches.actions.add(deliveries));
        caches.background_steps.answer(read, || steps)
    }

    /// Returns the messages that `action` sends if the step is *idle*, which means that it does
    /// nothing but send background messages. Otherwise returns `None`.
    fn idle(
        &self,
        caches: &mut Caches,
        state: &PackedState,
        action: PackedAction,
    ) -> Option<smallvec::SmallVec<[Packet; 8]>> {
        let sent = self.packed.only_sends(caches, state, action)?;
        sent.iter().all(|packet| self.is_background(*packet)).then_some(sent)
    }

    /// Returns the number of the set that has the messages of `set` and `new`. Returns `set` itself
    /// if the new set would exceed `MAX_BACKGROUND_MESSAGES`.
    fn with(&self, set: u32, new: impl IntoIterator<Item = Packet>) -> u32 {
        let mut packets = self.sets[set].packets.clone();
        packets.extend(new);
        packets.sort_by_key(|packet| self.hash(*packet));
        packets.dedup();
        if packets.len() > MAX_BACKGROUND_MESSAGES {
            self.has_overflowed.store(true, Relaxed);
            return set;
        }
        self.intern(packets)
    }

    fn intern(&self, packets: Vec<Packet>) -> u32 {
        let hash = packets.iter().map(|packet| self.hash(*packet)).fold(0, u128::wrapping_add);
        self.sets.number(hash, || {
            self.stored.fetch_add(packets.len() as u64, Relaxed);
            MessageSet { hash, packets }
        })
    }

    fn hash(&self, packet: Packet) -> u128 {
        self.packed.parts.envelopes[packet.number].hash
    }

    fn is_background(&self, packet: Packet) -> bool {
        self.packed.parts.envelopes[packet.number].is_background
    }
}
