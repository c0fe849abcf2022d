//! The part that each message has in the abstraction.

use super::{AbstractState, Abstraction, cached};
use crate::world::network::{compares_trees, is_exchange};
use crate::world::packed::cache::Caches;
use crate::world::packed::parts::Letter;
use crate::world::packed::{PackedAction, PackedState};
use crate::world::{Envelope, Kind};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Anti-entropy or read repair. Silent merges stand for it, so it is never in flight.
    Repair,
    /// A hint on its way home.
    Hint,
    /// The object of a put or of a blocking get, for an owner.
    Object,
    /// Another question of a coordinator to a replica.
    Question,
    /// The answer to a coordinator, or to a node that has forwarded a put.
    Answer,
    Other,
}

#[derive(Clone, Copy)]
pub(super) struct Facts {
    pub(super) role: Role,
    pub(super) request: Option<RequestId>,
    pub(super) is_exchange: bool,
}

impl Abstraction {
    pub(super) fn role(&self, envelope: &Envelope) -> Role {
        use {AnyLayout as Any, Message as M, SameLayout as Same};
        match &envelope.message {
            message if compares_trees(message) => Role::Repair,
            M::SameLayout(Same::Swap { .. }) | M::AnyLayout(Any::Repair { .. }) => Role::Repair,
            M::SameLayout(Same::Handoff { .. }) => Role::Hint,
            M::SameLayout(
                Same::Replicate { home: None, .. } | Same::Confirm { home: None, .. },
            ) => Role::Object,
            M::SameLayout(Same::Replicate { .. } | Same::Read { .. } | Same::Confirm { .. }) => {
                Role::Question
            }
            message if message.is_answer() => Role::Answer,
            _ => Role::Other,
        }
    }

    #[inline]
    pub(super) fn facts(&self, caches: &mut Caches, letter: Letter) -> Facts {
        let ask = |_: &mut Caches| {
            let envelope = self.real.envelope(letter.number);
            let message = &envelope.message;
            let (role, request) = (self.role(envelope), message.request());
            Facts { role, request, is_exchange: is_exchange(message) }
        };
        cached(caches, |answers| &mut answers.roles, letter.number.into(), ask)
    }

    /// Whether a message is an object for an owner whose coordinator no longer waits for an answer. Its delivery is a silent
    /// merge, so it only arrives when a step needs it out of the way.
    pub(super) fn is_owed(&self, state: &AbstractState, letter: Letter, facts: Facts) -> bool {
        let sender = self.host(state, letter.from()).up();
        let waits = |id| sender.is_some_and(|sender| sender.is_pending(id));
        facts.role == Role::Object && !facts.request.is_some_and(waits)
    }

    pub(super) fn ends_suspicion(&self, state: &AbstractState, letter: Letter) -> bool {
        let mut suspects =
            self.host(state, letter.to()).up().into_iter().flat_map(|it| it.suspects());
        suspects.any(|suspect| suspect.0 == u64::from(letter.from()))
    }

    pub(super) fn take(&self, state: &mut PackedState, letter: Letter) {
        if let Some(place) = state.network.iter().position(|other| *other == letter) {
            state.network.remove(place);
            state.sum = state.sum.wrapping_sub(self.real.parts.envelopes[letter.number].hash);
        }
    }
}

impl Letter {
    pub(super) fn action(self, kind: Kind) -> PackedAction {
        PackedAction { kind, node: self.to(), number: self.number }
    }
}
