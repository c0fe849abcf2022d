//! Helpers for the canonical encoding (postcard). `append` encodes a value into a buffer; it is
//! faster than `postcard::to_extend`, which copies keys and values byte by byte. `Extended` adds a
//! field to a released format without changing the encoding of existing values.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;
use postcard::ser_flavors::Flavor;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A buffer of this size holds most messages and records without growing.
pub const USUAL_BYTES: usize = 320;

pub fn append<T: Serialize + ?Sized>(value: &T, to: &mut Vec<u8>) {
    postcard::serialize_with_flavor(value, Append(to)).expect("encoding to memory");
}

struct Append<'a>(&'a mut Vec<u8>);

impl Flavor for Append<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        match bytes {
            [byte] => self.0.push(*byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

/// A field of a stored format that holds either one byte other than 0, or the byte 0 and then a `T`.
/// The hashes of layouts depend on this encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Extended<T> {
    Byte(u8),
    More(T),
}

impl<T: Serialize> Serialize for Extended<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Extended::Byte(byte) => byte.serialize(to),
            Extended::More(more) => (0_u8, more).serialize(to),
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Extended<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if from.is_human_readable() {
            from.deserialize_any(ExtendedVisitor(PhantomData))
        } else {
            // Read the value as the tuple `(byte, T)`. Postcard does not encode a tuple's length,
            // so the visitor can stop after the byte if no `T` follows.
            from.deserialize_tuple(2, ExtendedVisitor(PhantomData))
        }
    }
}

struct ExtendedVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ExtendedVisitor<T> {
    type Value = Extended<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number from 1 to 255, or 0 and a value")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Extended<T>, E> {
        u8::try_from(number).map(Extended::Byte).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Extended<T>, A::Error> {
        let value = match parts.next_element()? {
            Some(0_u8) => parts.next_element()?.map(Extended::More),
            byte => byte.map(Extended::Byte),
        };
        value.ok_or_else(|| Error::invalid_length(0, &self))
    }
}
