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

/// The shipped node, and the effects of this step so far.
pub struct Out<'a, V: Variant> {
    /// The effects so far. A variant may change them.
    pub effects: Vec<Effect>,
    pub(super) node: &'a mut Node,
    pub(super) timers: &'a mut BTreeMap<Alarm, V::Timer>,
    pub(super) held: &'a mut BTreeSet<RequestId>,
    /// The clock and the unused epoch of this step's input. A timer has none.
    pub(super) ambient: Option<Ambient>,
    /// The request that this step's input belongs to.
    pub(super) request: Option<RequestId>,
}

impl<V: Variant> Out<'_, V> {
    /// The shipped node.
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

    /// Lets the shipped protocol handle `input`, which may be one that the variant has kept.
    pub fn handle(&mut self, mut input: Input) {
        // The epoch of a kept input may have been used since, and two writes would then get the
        // same id. So derive an epoch from the request, whose id is unique.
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
    /// If a timer delivers a forwarded put. Only the put's own [`Input`] has the time for its stamp.
    pub fn deliver(&mut self, from: Peer, message: impl Into<Message>) {
        let message = message.into();
        let is_put = matches!(message, Message::AnyLayout(AnyLayout::Forward(_)));
        assert!(!is_put || self.ambient.is_some(), "keep the put's `Input`, and call `handle`");
        let ambient = self.ambient.unwrap_or_default();
        self.handle(Input::Peer { from: from.id, view: from.view, message, ambient });
    }

    /// Replaces each message of this step for which `own` returns one of the variant's.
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
    /// If `to` is this node. The model would take such a message for a late put, and a server would
    /// drop it.
    pub fn send_shipped(&mut self, to: NodeId, message: impl Into<Message>) {
        assert!(to != self.node.id(), "a node cannot send to itself");
        self.effects.push(Effect::Send { to, view: self.node.view(), message: message.into() });
    }

    /// Keeps a client's request open that the shipped node does not have, or has answered. Unless
    /// a reply leaves before the request's timeout, the client is told that it has timed out.
    pub fn hold(&mut self, id: RequestId) {
        self.held.insert(id);
        self.effects.push(Effect::SetTimer { timer: Timer::Request(id), delay: Delay::Request });
    }

    /// Whether the request `id` is held, and has neither been answered nor timed out.
    pub fn holds(&self, id: RequestId) -> bool {
        self.held.contains(&id)
    }

    /// Sets a timer, or moves it if it is set.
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
