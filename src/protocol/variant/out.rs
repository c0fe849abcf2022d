//! What a variant can do in one step.

use super::{Alarm, Custom, Peer, Variant, encode};
use crate::door::{Ambient, Delay, Effect, Input, Timer};
use crate::ids::{Key, NodeId, RequestId};
use crate::message::{AnyLayout, Message};
use crate::node::Node;
use crate::store::{Durability, Record, RecordKey, Store};
use crate::versions::{Epoch, Object};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A variant's interface during one step. It gives access to the wrapped node, which runs the
/// shipped protocol, and it collects the step's effects.
pub struct Out<'a, V: Variant> {
    /// The effects so far. A variant may change them.
    pub effects: Vec<Effect>,
    pub(super) node: &'a mut Node,
    pub(super) timers: &'a mut BTreeMap<Alarm, V::Timer>,
    pub(super) held: &'a mut BTreeSet<RequestId>,
    /// The timestamp and the fresh epoch that came with this step's input. `None` unless the input
    /// is a client's request or a peer's message.
    pub(super) ambient: Option<Ambient>,
    /// The request that this step's input belongs to.
    pub(super) request: Option<RequestId>,
}

impl<V: Variant> Out<'_, V> {
    /// The node that the variant wraps. It runs the unmodified (shipped) protocol.
    pub fn node(&self) -> &Node {
        self.node
    }

    /// The node's own copy of `key`, without its hints.
    pub fn copy(&self, key: &Key) -> Option<Object> {
        match self.node.store().get(&RecordKey::Object(key.clone()))? {
            Record::Object(object) => Some(object),
            _ => None,
        }
    }

    /// The node's disk.
    pub fn store_mut(&mut self) -> &mut dyn Store {
        self.node.store_mut()
    }

    /// Lets the shipped protocol handle `input`. The input may be from this step, or the variant
    /// may have kept it from an earlier step.
    pub fn handle(&mut self, mut input: Input) {
        // If `input` belongs to another request than this step does, the variant has kept it from
        // an earlier step. The node may since have used the fresh epoch that came with `input`. The
        // epoch is part of a write's unique id (its dot), so two writes could get the same id. To
        // prevent that, derive a new epoch from the request's id, which is unique.
        if let Some(id) = request_of(&input).filter(|id| self.request != Some(*id))
            && let Input::Client { ambient, .. } | Input::Peer { ambient, .. } = &mut input
        {
            let hash = blake3::hash(&encode(&(id, ambient.epoch)));
            let bytes = hash.as_bytes().first_chunk().expect("a hash has 32 bytes");
            ambient.epoch = Epoch(u64::from_le_bytes(*bytes));
        }
        self.effects.extend(self.node.handle(input));
    }

    /// Lets the shipped protocol handle `message`, as if `from` had sent it.
    ///
    /// # Panics
    /// If `message` is a forwarded put and this step has no timestamp, as in a timer's step. The
    /// put needs a timestamp for its version. Keep the put's [`Input`] and call [`Out::handle`]
    /// instead.
    pub fn deliver(&mut self, from: Peer, message: impl Into<Message>) {
        let message = message.into();
        let is_put = matches!(message, Message::AnyLayout(AnyLayout::Forward(_)));
        assert!(!is_put || self.ambient.is_some(), "keep the put's `Input`, and call `handle`");
        let ambient = self.ambient.unwrap_or_default();
        self.handle(Input::Peer { from: from.id, view: from.view, message, ambient });
    }

    /// Calls `own` with the receiver and the content of each message that this step has sent so
    /// far. If `own` returns a message of the variant, that message is sent in place of the
    /// original.
    pub fn replace(&mut self, mut own: impl FnMut(NodeId, &Message) -> Option<V::Msg>) {
        for effect in &mut self.effects {
            if let Effect::Send { to, message, .. } = effect
                && let Some(msg) = own(*to, message)
            {
                *message = Custom::message::<V>(&msg);
            }
        }
    }

    /// Sends one of the variant's messages. Panics as [`Out::send_shipped`] does.
    pub fn send(&mut self, to: NodeId, msg: V::Msg) {
        self.send_shipped(to, Custom::message::<V>(&msg));
    }

    /// Sends a message of the shipped protocol.
    ///
    /// # Panics
    /// If `to` is this node. The checker's model would mistake such a message for a late put, and a
    /// real server would drop it.
    pub fn send_shipped(&mut self, to: NodeId, message: impl Into<Message>) {
        assert!(to != self.node.id(), "a node cannot send to itself");
        self.effects.push(Effect::Send { to, view: self.node.view(), message: message.into() });
    }

    /// Keeps the client's request `id` open on behalf of the variant, and starts its timeout. Use
    /// this if the variant has not passed the request to the shipped protocol, or holds back that
    /// protocol's reply. If no reply is sent before the timeout, the client gets `TimedOut`.
    pub fn hold(&mut self, id: RequestId) {
        self.held.insert(id);
        self.effects.push(Effect::SetTimer { timer: Timer::Request(id), delay: Delay::Request });
    }

    /// Whether the request `id` is held, and has neither been answered nor timed out.
    pub fn holds(&self, id: RequestId) -> bool {
        self.held.contains(&id)
    }

    /// Sets `timer` to fire after the time `after`. If an equal timer is already set, it restarts.
    pub fn set_timer(&mut self, timer: V::Timer, after: Duration) {
        let (alarm, ms) = (Alarm::of(&timer), after.as_millis().try_into().unwrap_or(u32::MAX));
        self.timers.insert(alarm, timer);
        self.effects.push(Effect::SetTimer { timer: Timer::Custom(alarm), delay: Delay::Ms(ms) });
    }

    /// Stops a timer if it is set.
    pub fn cancel_timer(&mut self, timer: V::Timer) {
        let alarm = Alarm::of(&timer);
        if self.timers.remove(&alarm).is_some() {
            self.effects.push(Effect::CancelTimer(Timer::Custom(alarm)));
        }
    }

    /// Writes a durable record. No message of this step leaves before it is on disk.
    pub fn save(&mut self, name: impl Into<Key>, value: &impl Serialize) {
        let (name, record) = (RecordKey::Custom(name.into()), Record::Custom(encode(value)));
        self.store_mut().put(name, record, Durability::Durable);
    }

    /// Removes a durable record.
    pub fn remove(&mut self, name: impl Into<Key>) {
        self.store_mut().remove(&RecordKey::Custom(name.into()), Durability::Durable);
    }

    /// Reads a durable record.
    pub fn load<T: DeserializeOwned>(&self, name: impl Into<Key>) -> Option<T> {
        self.node.record_of_variant(name)
    }
}

/// Returns the client's request that `input` belongs to, if any.
pub(super) fn request_of(input: &Input) -> Option<RequestId> {
    match input {
        Input::Client { request, .. } => Some(request.id),
        Input::Peer { message, .. } => message.request(),
        _ => None,
    }
}
