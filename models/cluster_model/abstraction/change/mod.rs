//! Extends the coarse form to layout changes, for safety properties.
//!
//! A change has too many runs because of the order of its gossip. These files remove that order:
//!
//! | file | in the real cluster | here |
//! |---|---|---|
//! | `board.rs` | a gossip message travels to one node | it joins a set, the *board*, from which any node may hear it at any time |
//! | `hearing.rs` | a node stores each confirmation when it arrives | a node hears confirmations only right before a step that needs them |
//! | `views.rs`, `repeats.rs` | a replica drops a request of another view, and the coordinator repeats it | the request stays in flight until the replica has that view |
//!
//! `shared.rs` lets the placements of one check share the work of `hearing.rs`.
//!
//! An operator's command is a real step. So are each page of a refill, each handoff and the cleanup.
//!
//! A node can hear a lost message from the board, and can hear a message twice. That only adds runs,
//! which is sound for safety. But it would hide a change that never ends, so this form does not judge
//! convergence, availability or `no-false-failure`.

pub(super) mod board;
pub(super) mod hearing;
mod repeats;
pub(crate) mod shared;
pub(super) mod views;

use crate::abstraction::caches::Caches;
use crate::abstraction::steps::Meet;
use crate::abstraction::{AbstractState, Abstraction};
use crate::rules::network::is_gossip;
use crate::state::event::Event;
use crate::subsets::bounded::Class;
use dynamo_protocol::door::Timer;
use dynamo_scenario::{FaultMode, Property, Scenario};

/// Whether the coarse form can judge `property` in a scenario with `[membership]`.
pub(super) fn can_judge(scenario: &Scenario, property: Property) -> bool {
    // A request that waits for a command needs the order of gossip, and so does a lasting fault.
    Class::of(property) == Class::Safety
        && property != Property::NoFalseFailure
        && dynamo_scenario::internal::waits(scenario).is_empty()
        && !scenario.faults.has(FaultMode::Lasting)
}

/// Whether `event` is gossip, an operator's command or a step of the cleanup.
pub(super) fn is_of_a_change(event: &Event) -> bool {
    match event {
        Event::Message(envelope, _) => is_gossip(&envelope.message),
        Event::Commands(_) | Event::Timer(Timer::Settle | Timer::Gossip(_)) => true,
        _ => false,
    }
}

impl Abstraction {
    /// Whether the scenario has `[membership]`, so that its nodes gossip.
    pub(super) fn has_gossip(&self) -> bool {
        self.model().scenario().membership.is_some()
    }

    /// Takes each possible command of an operator, and each step in which gossip changes a node.
    pub(super) fn layout_steps(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        meet: &mut Meet<'_>,
    ) {
        if !self.has_gossip() {
            return;
        }
        let mut commands = Vec::new();
        let scene = &self.real.parts.scenes[state.real.scene];
        self.real.orders(caches, &state.real, scene, &mut commands);
        for command in commands {
            self.run(caches, (state, false), command, meet);
        }
        for node in self.nodes() {
            for hearing in self.hearings_at(caches, state, node) {
                let before = self.with_host(caches, state, node, hearing.host);
                self.run(caches, (&before, false), hearing.action, meet);
            }
        }
    }
}
