//! Shopping carts: a get that merges siblings, and a put that is safe to repeat. The merge is
//! [`dynamo_protocol::cart`], which the model checker runs too.

use super::{Client, ClientError, Context, Key, PutError, Read};
use dynamo_protocol::cart::{Contents, Merge, NotACart, Tag};
use dynamo_protocol::message::Replicas;
use std::collections::BTreeSet;

/// A shopping cart that [`Client::get_cart`] has read, plus the changes that the client has made to
/// it since then.
#[derive(Clone, Debug)]
pub struct Cart {
    key: Key,
    merge: Merge,
    contents: Contents,
    context: Context,
    is_in_doubt: bool,
}

/// Why a cart could not be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CartError {
    /// Too few replicas answered in time. Another get may succeed.
    #[error("too few nodes answered; try again")]
    Unavailable,
    /// The key holds another kind of value.
    #[error(transparent)]
    NotACart(#[from] NotACart),
    /// The get failed for another reason.
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl Cart {
    /// The items in the cart.
    pub fn items(&self) -> BTreeSet<&str> {
        self.contents.items()
    }

    /// Whether the cart may have items that the get did not find; see [`Read::is_in_doubt`]. It is
    /// safe to add items and put the cart.
    pub fn is_in_doubt(&self) -> bool {
        self.is_in_doubt
    }

    /// Adds an item. The addition gets a random tag now, so that a repeated put of this cart
    /// contains the same addition and not a second one.
    pub fn add(&mut self, item: &str) {
        self.contents.add(self.merge, item, Tag(rand::random()));
    }

    /// Removes an item. If another client has added the item concurrently, this cart has not seen
    /// that addition, and the item stays.
    pub fn remove(&mut self, item: &str) {
        self.contents.remove(item);
    }
}

impl Client {
    /// Reads a cart, and merges its siblings. A key without a value is an empty cart. `merge`
    /// selects the merge rule for items that the caller adds to the returned cart.
    ///
    /// # Errors
    /// See [`CartError`].
    pub fn get_cart(&mut self, key: &Key, merge: Merge) -> Result<Cart, CartError> {
        let read = self.get(key)?;
        let is_in_doubt = read.is_in_doubt();
        let (contents, context) = match read {
            Read::Found { siblings, context, .. } => (Contents::merged(&siblings)?, context),
            Read::NotFound { context, .. } => (Contents::default(), context),
            Read::QuorumUnavailable { .. } | Read::TimedOut => return Err(CartError::Unavailable),
        };
        Ok(Cart { key: key.clone(), merge, contents, context, is_in_doubt })
    }

    /// Writes a cart. The put replaces the siblings that the cart was read from.
    ///
    /// # Errors
    /// As [`Client::put`]. After [`PutError::MaybeApplied`], put the same cart again: if both puts
    /// take effect, they are equal siblings. Do not read a new [`Cart`] and add the item again,
    /// because that creates a second addition. If the item is then removed, the delayed first
    /// addition could bring it back.
    pub fn put_cart(&mut self, cart: &Cart) -> Result<Replicas, PutError> {
        self.put(&cart.key, cart.contents.to_value(), Some(cart.context.clone()))
    }
}
