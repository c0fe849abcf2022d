//! Passes each input to a variant, and keeps the variant's memory. A message of the variant reaches
//! it only after the node's own checks (its guards) have accepted that message.

use super::out::request_of;
use super::{Alarm, Out, Peer, Variant, encode};
use crate::door::{Delay, Effect, Effects, Ignored, Input, Note, Timer};
use crate::ids::RequestId;
use crate::message::Answer;
use crate::node::Node;
use crate::renumbering::Renumbering;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use core::hash::{Hash, Hasher};
use core::mem::take;
use serde::Serialize;

/// [`Typed`] without its type parameter.
pub(crate) trait Running: Any + Send + Sync {
    fn name(&self) -> &'static str;
    fn step(&mut self, node: &mut Node, input: Input) -> Effects;
    fn boxed(&self) -> Box<dyn Running>;
    fn is_blank(&self) -> bool;
    fn equals(&self, other: &dyn Running) -> bool;
    fn feed(&self, hasher: &mut dyn Hasher);
    fn bytes(&self) -> Vec<u8>;
    fn describe(&self, numbers: &dyn Renumbering) -> String;
    fn describe_timer(&self, alarm: Alarm, numbers: &dyn Renumbering) -> Option<String>;
    fn held(&self) -> &BTreeSet<RequestId>;
    fn postpones(&self, id: RequestId) -> bool;
}

/// A variant, and its memory on one node.
pub(super) struct Typed<V: Variant> {
    code: Arc<V>,
    pub(super) state: V::State,
    timers: BTreeMap<Alarm, V::Timer>,
    held: BTreeSet<RequestId>,
}

impl<V: Variant> Typed<V> {
    pub(super) fn new(variant: V) -> Typed<V> {
        let (state, timers, held) = Default::default();
        Typed { code: Arc::new(variant), state, timers, held }
    }

    fn memory(&self) -> impl PartialEq + Hash + Serialize + '_ {
        let Typed { code: _, state, timers, held } = self;
        (state, timers, held)
    }
}

impl<V: Variant> Running for Typed<V> {
    fn name(&self) -> &'static str {
        V::NAME
    }

    fn step(&mut self, node: &mut Node, input: Input) -> Effects {
        let (was_started, is_verifying) = (node.is_started(), node.is_verifying());
        let must_wait = match input {
            Input::Timer(Timer::Request(id)) => self.postpones(id),
            Input::Timer(Timer::Custom(_)) => is_verifying,
            _ => false,
        };
        let ambient = match input {
            Input::Client { ambient, .. } | Input::Peer { ambient, .. } => Some(ambient),
            _ => None,
        };
        let Typed { code, state, timers, held } = self;
        let request = request_of(&input);
        let mut out = Out { effects: Vec::new(), node, timers, held, ambient, request };
        match input {
            Input::Timer(timer) if must_wait => {
                out.effects.push(Effect::SetTimer { timer, delay: Delay::Request });
            }
            input if !was_started || is_verifying => out.handle(input),
            input => dispatch(&**code, state, input, &mut out),
        }
        out.release_answered();
        // A node that finds its disk to be an old backup starts again, as after a crash.
        let begins = !was_started || out.effects.contains(&Effect::Note(Note::OldDisk));
        if begins && out.node.is_started() {
            start(&**code, state, &mut out);
        }
        Effects(out.effects)
    }

    fn boxed(&self) -> Box<dyn Running> {
        let (state, timers, held) = (self.state.clone(), self.timers.clone(), self.held.clone());
        Box::new(Typed { code: self.code.clone(), state, timers, held })
    }

    fn is_blank(&self) -> bool {
        self.timers.is_empty() && self.held.is_empty() && self.state == V::State::default()
    }

    fn equals(&self, other: &dyn Running) -> bool {
        let other = (other as &dyn Any).downcast_ref::<Self>();
        other.is_some_and(|other| other.memory() == self.memory())
    }

    fn feed(&self, mut hasher: &mut dyn Hasher) {
        self.memory().hash(&mut hasher);
    }

    fn bytes(&self) -> Vec<u8> {
        encode(&self.memory())
    }

    fn describe(&self, numbers: &dyn Renumbering) -> String {
        format!("{:?}", numbers.apply(&self.state).as_ref().unwrap_or(&self.state))
    }

    fn describe_timer(&self, alarm: Alarm, numbers: &dyn Renumbering) -> Option<String> {
        let timer = self.timers.get(&alarm)?;
        Some(format!("timer {:?}", numbers.apply(timer).as_ref().unwrap_or(timer)))
    }

    fn held(&self) -> &BTreeSet<RequestId> {
        &self.held
    }

    fn postpones(&self, id: RequestId) -> bool {
        self.timers.values().any(|timer| V::postpones(timer) == Some(id))
    }
}

/// Passes `input` to the method of `code` that handles it, on a node that serves requests.
fn dispatch<V: Variant>(code: &V, state: &mut V::State, input: Input, out: &mut Out<V>) {
    match input {
        Input::Timer(timer @ Timer::Request(id)) if out.holds(id) => {
            code.on_input(state, Input::Timer(timer), out);
            let is_dealt_with = out.effects.iter().any(|effect| match effect {
                Effect::SetTimer { timer: set, .. } => *set == timer,
                Effect::Reply { id: answered, .. } => *answered == id,
                _ => false,
            });
            if !is_dealt_with {
                out.effects.push(Effect::Reply { id, answer: Answer::TimedOut });
            }
        }
        Input::Client { request, .. } | Input::Overload(request) if out.holds(request.id) => {
            out.effects.push(Effect::Note(Note::Ignored(Ignored::Duplicate)));
        }
        Input::Timer(Timer::Custom(alarm)) => {
            if let Some(timer) = out.timers.remove(&alarm) {
                code.on_timeout(state, timer, out);
            }
        }
        // Give the variant's message to the wrapped node first, so that the node applies its usual
        // checks, such as whether the sender uses the same layouts. The node cannot handle the
        // message itself, so it emits the note `Ignored::OfVariant` if all checks pass. Only then
        // does the variant get the message.
        Input::Peer { from, view, ref message, .. } if message.custom().is_some() => {
            let msg = message.of_variant::<V>();
            out.handle(input);
            let passed = Effect::Note(Note::Ignored(Ignored::OfVariant));
            let index = out.effects.iter().position(|effect| *effect == passed);
            if let Some((index, msg)) = index.zip(msg) {
                out.effects.remove(index);
                code.on_msg(state, Peer { id: from, view }, msg, out);
            }
        }
        input => code.on_input(state, input, out),
    }
}

/// Resets the variant's memory and calls `on_start`. Drops the messages that `on_start` sends. The
/// checker's model discards the messages of a node's first start, and real nodes must behave like
/// the model.
fn start<V: Variant>(code: &V, state: &mut V::State, out: &mut Out<V>) {
    let mut effects = take(&mut out.effects);
    let old_timers = take(out.timers).into_keys();
    effects.extend(old_timers.map(|alarm| Effect::CancelTimer(Timer::Custom(alarm))));
    (*state, *out.held) = Default::default();
    code.on_start(state, out);
    out.effects.retain(|effect| !matches!(effect, Effect::Send { .. }));
    out.effects.splice(..0, effects);
}

impl<V: Variant> Out<'_, V> {
    /// Stops holding each request that this step answers.
    fn release_answered(&mut self) {
        for index in 0..self.effects.len() {
            if let Effect::Reply { id, .. } = self.effects[index]
                && self.held.remove(&id)
                && (!self.node.is_pending(id) || self.node.is_answered(id))
            {
                self.effects.push(Effect::CancelTimer(Timer::Request(id)));
            }
        }
    }
}
