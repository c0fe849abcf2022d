//! Extends the coarse form of the abstraction (`coarse/`) to layout changes, for safety properties.
//!
//! A layout change has too many runs to search, because its gossip can arrive in many orders. These
//! files remove the order of gossip from the state:
//!
//! | file | in the real cluster | here |
//! |---|---|---|
//! | `board.rs` | a gossip message travels to one node | the message is added to a set, the *board*, from which any node may receive it at any time |
//! | `hearing.rs` | a node stores each peer's confirmation of a stage when it arrives | a node receives confirmations only right before a step that needs them |
//! | `views.rs` | a replica drops a request of another view, and the coordinator repeats it | the request stays in flight until the replica has that view, or is lost without a fault |
//!
//! `gossip_steps.rs` caches the results of `hearing.rs` within one search, and `shared.rs` caches
//! them across the key placements of one check.
//!
//! The board forgets or postpones four parts of a node's state. `premises/` fills each of them in a
//! copy of the node, and demands that the node's steps stay the same:
//!
//! | part | filled in |
//! |---|---|
//! | the other open requests | `isolation.rs` and `stages.rs` |
//! | the suspected peers | `isolation.rs` |
//! | the peers that are behind | `isolation.rs` |
//! | the confirmations of the current stage | `confirmations.rs`, alone and beside open requests |
//!
//! An operator's command is still a separate step, as in the real model. So are each page of a
//! refill, each handoff, and the cleanup after the change.
//!
//! With the board, a node can receive a message that was lost, and can receive a message twice.
//! That only adds runs, which is sound for safety. But it would hide a change that never finishes,
//! so this form does not check convergence, availability or `no-false-failure`.

pub(super) mod board;
pub(super) mod gossip_steps;
mod hearing;
pub(crate) mod shared;
pub(super) mod views;

use crate::abstraction::caches::Caches;
use crate::abstraction::steps::Meet;
use crate::abstraction::{AbstractState, Abstraction};
use crate::state::event::Event;
use crate::subsets::bounded::Class;
use dynamo_protocol::door::Timer;
use dynamo_scenario::{Property, Scenario};

/// Whether the coarse form of the abstraction can check `property` in a scenario that changes the
/// layout (one with `[membership]`).
pub(super) fn can_judge(scenario: &Scenario, property: Property) -> bool {
    // A lasting fault may end only when no operator can give a command. That moment depends on the
    // order of gossip, which the coarse form ignores. So exclude lasting faults.
    Class::of(property) == Class::Safety
        && property != Property::NoFalseFailure
        && !scenario.faults.lasting
}

/// Whether `event` is part of a layout change: a gossip message or timer, an operator's command, or
/// the timer of the cleanup after the change.
pub(super) fn is_of_a_change(event: &Event) -> bool {
    match event {
        Event::Message(envelope, _) => envelope.message.is_gossip(),
        Event::Commands(_) | Event::Timer(Timer::Settle | Timer::Gossip(_)) => true,
        _ => false,
    }
}

impl Abstraction {
    /// Whether the scenario has `[membership]`, so that its nodes gossip.
    pub(super) fn has_gossip(&self) -> bool {
        self.model().scenario().membership.is_some()
    }

    /// Calls `meet` with the successors of `state` that advance a layout change. There is one for
    /// each possible operator command, and one for each gossip step that `hearing.rs` finds.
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
