//! Defines `Protocol`, which hides a variant's types so that `Node` need not be generic over them.
//! Also has the methods of `Node` that inspect its variant.

use super::running::{Running, Typed};
use super::{Alarm, Variant};
use crate::ids::{Key, RequestId};
use crate::node::Node;
use crate::renumbering::Renumbering;
use crate::store::{Record, RecordKey};
use alloc::boxed::Box;
use alloc::string::String;
use core::any::Any;
use core::fmt;
use core::hash::{Hash, Hasher};
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};

/// The shipped protocol (the default), or a variant with its state on one node. Make one with
/// `variant.into()`.
#[derive(Default)]
pub struct Protocol(pub(crate) Option<Box<dyn Running>>);

impl<V: Variant> From<V> for Protocol {
    fn from(variant: V) -> Protocol {
        Protocol(Some(Box::new(Typed::new(variant))))
    }
}

impl Protocol {
    /// The variant's name; `None` for the shipped protocol.
    pub fn name(&self) -> Option<&'static str> {
        self.0.as_ref().map(|variant| variant.name())
    }

    /// Returns the variant, unless its memory is blank: the default state, no timers and no held
    /// requests. A node with a blank variant compares equal to a node without a variant, so that a
    /// trace can show the first step in which the two differ.
    fn with_memory(&self) -> Option<&dyn Running> {
        self.0.as_deref().filter(|variant| !variant.is_blank())
    }
}

impl Node {
    /// The memory of the variant `V` on this node; `None` if the node does not run `V`.
    pub fn state_of<V: Variant>(&self) -> Option<&V::State> {
        let any: &dyn Any = self.protocol.0.as_deref()?;
        any.downcast_ref::<Typed<V>>().map(|typed| &typed.state)
    }

    /// Reads a durable record that a variant has written with [`Out::save`](super::Out::save).
    pub fn record_of_variant<T: DeserializeOwned>(&self, name: impl Into<Key>) -> Option<T> {
        match self.store().get(&RecordKey::Custom(name.into()))? {
            Record::Custom(bytes) => postcard::from_bytes(&bytes).ok(),
            _ => None,
        }
    }

    /// Describes the state of the node's variant; `None` for the shipped protocol.
    pub fn describe_variant(&self, numbers: &dyn Renumbering) -> Option<String> {
        self.protocol.0.as_ref().map(|variant| variant.describe(numbers))
    }

    /// Describes a timer of the node's variant with its fields; `None` if it is not set.
    pub fn describe_timer(&self, alarm: Alarm, numbers: &dyn Renumbering) -> Option<String> {
        self.protocol.0.as_ref()?.describe_timer(alarm, numbers)
    }

    /// Whether the node's variant keeps this request open.
    #[inline]
    pub fn holds(&self, id: RequestId) -> bool {
        self.protocol.0.as_ref().is_some_and(|variant| variant.held().contains(&id))
    }

    /// Whether a timer of the node's variant keeps this request from timing out.
    #[inline]
    pub fn postpones(&self, id: RequestId) -> bool {
        self.protocol.0.as_ref().is_some_and(|variant| variant.postpones(id))
    }
}

impl Clone for Protocol {
    #[inline]
    fn clone(&self) -> Protocol {
        Protocol(self.0.as_ref().map(|variant| variant.boxed()))
    }
}

impl PartialEq for Protocol {
    fn eq(&self, other: &Protocol) -> bool {
        match (self.with_memory(), other.with_memory()) {
            (Some(one), Some(other)) => one.equals(other),
            (one, other) => one.is_none() && other.is_none(),
        }
    }
}

impl Eq for Protocol {}

// The shipped protocol adds no bytes to a node's hash or digest.
impl Hash for Protocol {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if let Some(variant) = self.with_memory() {
            variant.feed(hasher);
        }
    }
}

impl Serialize for Protocol {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.with_memory() {
            Some(variant) => to.serialize_bytes(&variant.bytes()),
            None => to.serialize_unit(),
        }
    }
}

impl fmt::Debug for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name().unwrap_or("shipped"))
    }
}
