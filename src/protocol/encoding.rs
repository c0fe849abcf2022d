//! Appends the canonical encoding (postcard) of a value to a buffer. `postcard::to_extend` does the same, but copies
//! keys and values byte by byte.

use alloc::vec::Vec;
use postcard::ser_flavors::Flavor;
use serde::Serialize;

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
