//! The interface between an application and its store (paper §4.1).
//!
//! Code that uses only [`Store`] runs on real nodes through the client library. The same code also
//! runs in the model checker, which explores every interleaving of its requests, with faults.

use alloc::string::String;
use alloc::vec::Vec;

/// One client's view of a cluster. It remembers the context of each key that it has read.
///
/// A put replaces the values of the last successful get of that key, and no others. So
/// without a get it replaces nothing, and two puts after one get become siblings. Under
/// last-writer-wins, the write with the later timestamp replaces all others.
pub trait Store {
    /// Returns all siblings of `key`, sorted. Two puts of one value are two siblings. A key that is
    /// missing or deleted has none.
    ///
    /// # Errors
    /// [`Failed::NotApplied`] if too few replicas have answered, or [`Failed::NotText`].
    fn get(&mut self, key: &str) -> Result<Vec<String>, Failed>;

    /// Writes `value`.
    ///
    /// # Errors
    /// [`Failed::NotApplied`] or [`Failed::MaybeApplied`].
    fn put(&mut self, key: &str, value: &str) -> Result<(), Failed>;

    /// Removes the values of the last get of `key`. If there was no such get, or this client has
    /// put or deleted the key since, the delete first gets the key itself.
    ///
    /// # Errors
    /// As [`Store::put`], and as [`Store::get`] if it gets the key.
    fn delete(&mut self, key: &str) -> Result<(), Failed>;
}

/// The ways in which a request to a [`Store`] can fail. The error deliberately omits the cause. An
/// application can thus branch only on the cases that the model checker explores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum Failed {
    /// The request has had no effect, and never will. It is safe to send it again.
    #[error("the request has failed, and was not applied")]
    NotApplied,
    /// The outcome of the write is unknown. It may have taken effect, may take effect later, or
    /// never.
    #[error("the write has failed, but may be applied now or later")]
    MaybeApplied,
    /// The key has a value that is not UTF-8. Such a value can only come from a writer that does
    /// not use this `Store` interface.
    #[error("the key has a value that is not UTF-8")]
    NotText,
}
