//! Replaces the ids of nodes and client sessions in any serializable value. The model checker uses
//! this to print a trace with the node and client numbers that its user knows, in place of the ids
//! that the nodes use internally.

use crate::encoding::append;
use crate::ids::{ClientId, NodeId};
use alloc::vec::Vec;
use postcard::{Error, Result};
use serde::de::DeserializeOwned;
use serde::{Serialize, ser};

/// Maps ids to the numbers that a user sees.
pub trait Renumbering {
    /// The number of `node`.
    fn node(&self, node: NodeId) -> NodeId;
    /// The number of `session`, where it is part of a request's id.
    fn session(&self, session: ClientId) -> ClientId;
}

impl dyn Renumbering + '_ {
    /// Returns a copy of `value` in which each node id and session id is replaced by its number.
    /// The copy is made by encoding and decoding `value`. Returns `None` if that fails, which can
    /// happen with a type from a user's variant of the protocol.
    pub fn apply<T: Serialize + DeserializeOwned>(&self, value: &T) -> Option<T> {
        let mut encoder = MappingEncoder { numbering: self, bytes: Vec::new(), next_id: None };
        value.serialize(&mut encoder).ok()?;
        postcard::from_bytes(&encoder.bytes).ok()
    }
}

/// A Serde serializer that writes the postcard format, and replaces node and session ids with the
/// user's numbers. Going through Serde reaches the ids in every message type, even in private
/// fields.
struct MappingEncoder<'a> {
    numbering: &'a dyn Renumbering,
    bytes: Vec<u8>,
    /// Set if the next `u64` to be serialized is an id that must be replaced.
    next_id: Option<IdKind>,
}

enum IdKind {
    Node,
    Session,
}

type Name = &'static str;

/// Generates methods of `Serializer`. Each method first writes `$head`, such as a primitive value,
/// a length or a variant index. After that, an `ends` method is done, a `value` method serializes
/// one nested value, and a `parts` method returns a serializer for the elements or fields.
macro_rules! methods {
    (ends: $($method:ident($($argument:tt: $type:ty),*) $head:expr;)*) => {$(
        fn $method(self, $($argument: $type),*) -> Result<()> {
            append(&$head, &mut self.bytes);
            Ok(())
        }
    )*};
    (value: $($method:ident($($argument:tt: $type:ty),*) $head:expr;)*) => {$(
        fn $method<T: Serialize + ?Sized>(self, $($argument: $type,)* value: &T) -> Result<()> {
            append(&$head, &mut self.bytes);
            value.serialize(self)
        }
    )*};
    (parts: $($parts:ident $method:ident($($argument:tt: $type:ty),*) $head:expr;)*) => {$(
        type $parts = Self;
        fn $method(self, $($argument: $type),*) -> Result<Self> {
            append(&$head, &mut self.bytes);
            Ok(self)
        }
    )*};
}

impl ser::Serializer for &mut MappingEncoder<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeStruct = Self;

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Result<()> {
        if name == "NodeId" {
            self.next_id = Some(IdKind::Node);
        }
        value.serialize(self)
    }

    fn serialize_struct(self, name: Name, _: usize) -> Result<Self> {
        if name == "RequestId" {
            self.next_id = Some(IdKind::Session);
        }
        Ok(self)
    }

    fn serialize_u64(self, number: u64) -> Result<()> {
        let number = match self.next_id.take() {
            Some(IdKind::Node) => self.numbering.node(NodeId(number)).0,
            Some(IdKind::Session) => self.numbering.session(ClientId(number)).0,
            None => number,
        };
        append(&number, &mut self.bytes);
        Ok(())
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    methods! { ends:
        serialize_i8(v: i8) v; serialize_i16(v: i16) v; serialize_i32(v: i32) v; serialize_i64(v: i64) v;
        serialize_u8(v: u8) v; serialize_u16(v: u16) v; serialize_u32(v: u32) v; serialize_u128(v: u128) v;
        serialize_f32(v: f32) v; serialize_f64(v: f64) v;
        serialize_bool(v: bool) v; serialize_char(v: char) v;
        serialize_str(v: &str) v; serialize_bytes(v: &[u8]) v;
        serialize_none() false; serialize_unit() (); serialize_unit_struct(_: Name) ();
        serialize_unit_variant(_: Name, index: u32, _: Name) index;
    }
    methods! { value:
        serialize_some() true;
        serialize_newtype_variant(_: Name, index: u32, _: Name) index;
    }
    methods! { parts:
        SerializeSeq serialize_seq(length: Option<usize>) length.unwrap_or(0);
        SerializeMap serialize_map(length: Option<usize>) length.unwrap_or(0);
        SerializeTuple serialize_tuple(_: usize) ();
        SerializeTupleStruct serialize_tuple_struct(_: Name, _: usize) ();
        SerializeTupleVariant serialize_tuple_variant(_: Name, index: u32, _: Name, _: usize) index;
        SerializeStructVariant serialize_struct_variant(_: Name, index: u32, _: Name, _: usize) index;
    }
}

/// Implements Serde's traits for compound values, such as sequences and structs. Postcard writes
/// their elements one after the other, without separators or field names.
macro_rules! parts {
    ($($parts:ident $($method:ident($($name:ty)?))*;)*) => {$(
        impl ser::$parts for &mut MappingEncoder<'_> {
            type Ok = ();
            type Error = Error;
            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result<()> {
                value.serialize(&mut **self)
            })*
            fn end(self) -> Result<()> {
                Ok(())
            }
        }
    )*};
}

parts! {
    SerializeSeq serialize_element(); SerializeTuple serialize_element();
    SerializeMap serialize_key() serialize_value();
    SerializeTupleStruct serialize_field(); SerializeTupleVariant serialize_field();
    SerializeStruct serialize_field(Name); SerializeStructVariant serialize_field(Name);
}
