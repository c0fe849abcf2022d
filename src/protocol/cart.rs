//! A shopping cart as the value of a key, and how its siblings merge (paper §4.4).
//!
//! Nodes never look into a cart. The client library and the clients of the model both use this
//! file.
//!
//! A cart is a set of *adds*, and siblings merge by the union of these sets. The two kinds of cart
//! differ in what a remove leaves behind:
//!
//! | [`Merge`] | after `add milk` | after `remove milk` | merged with a sibling that has the same add |
//! |---|---|---|---|
//! | `union` | `[+milk]` | `[]` | `[+milk]`: the item is back |
//! | `observed-remove` | `[+milk#7]` | `[-milk#7]` | `[-milk#7]` |
//!
//! The table shows the stored values. In an item, `%`, `#` and a space are written as `%25`, `%23`
//! and `%20`.

use crate::ids::Value;
use crate::named;
use crate::versions::Written;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

named! {
    /// How the siblings of a cart merge.
    pub enum Merge: "merge of carts" {
        /// Each add has a unique tag, and a remove marks the tags that it has read.
        ObservedRemove = "observed-remove",
        /// The cart holds each item that any sibling holds, as in the Dynamo paper.
        Union = "union",
    }
}

/// The unique id of one add to a cart. Two adds of an item need different tags, or removing the
/// first add would also remove the second. A retry of an add must reuse the tag, or a delayed
/// attempt could bring a removed item back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(pub u64);

/// An error: the stored value cannot be parsed as a cart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the key holds a value that is not a cart")]
pub struct NotACart;

/// The contents of a cart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Contents {
    /// Maps each add (an item and its tag) to `true` if that add was removed. An add without a tag
    /// is never marked in this way: removing it deletes its entry from the map.
    adds: BTreeMap<(String, Option<Tag>), bool>,
}

impl Contents {
    /// Merges the siblings that a get has returned. Their order and repetitions make no difference.
    ///
    /// # Errors
    /// If a sibling is neither a cart nor a tombstone.
    pub fn merged<'a>(siblings: impl IntoIterator<Item = &'a Written>) -> Result<Self, NotACart> {
        let mut cart = Contents::default();
        for Value(bytes) in siblings.into_iter().filter_map(|sibling| sibling.value.as_ref()) {
            let list = bytes.strip_prefix(b"[").and_then(|rest| rest.strip_suffix(b"]"));
            let list = list.and_then(|list| str::from_utf8(list).ok()).ok_or(NotACart)?;
            for entry in list.split_terminator(' ') {
                let (add, is_removed) = decode(entry).ok_or(NotACart)?;
                *cart.adds.entry(add).or_default() |= is_removed;
            }
        }
        Ok(cart)
    }

    /// Adds an item. [`Merge::Union`] ignores the tag.
    pub fn add(&mut self, merge: Merge, item: &str, tag: Tag) {
        let tag = (merge == Merge::ObservedRemove).then_some(tag);
        self.adds.entry((item.into(), tag)).or_default();
    }

    /// Removes an item, by cancelling every add of it that this cart has seen. A concurrent add
    /// that this cart has not seen survives the merge.
    pub fn remove(&mut self, item: &str) {
        self.adds.remove(&(item.into(), None));
        let adds = self.adds.iter_mut().filter(|((added, _), _)| added == item);
        adds.for_each(|(_, is_removed)| *is_removed = true);
    }

    /// The items in the cart.
    pub fn items(&self) -> BTreeSet<&str> {
        let present = self.adds.iter().filter(|(_, is_removed)| !**is_removed);
        present.map(|((item, _), _)| item.as_str()).collect()
    }

    /// Encodes the cart as the value for a put.
    pub fn to_value(&self) -> Value {
        let entry = |((item, tag), &is_removed): (&(String, Option<Tag>), &bool)| {
            let sign = if is_removed { '-' } else { '+' };
            let item = item.replace('%', "%25").replace('#', "%23").replace(' ', "%20");
            match tag {
                Some(Tag(tag)) => format!("{sign}{item}#{tag}"),
                None => format!("{sign}{item}"),
            }
        };
        let entries: Vec<String> = self.adds.iter().map(entry).collect();
        Value(format!("[{}]", entries.join(" ")).into_bytes())
    }
}

/// Parses an entry such as `-milk#7`. Returns its item and tag, and whether the add was removed.
fn decode(entry: &str) -> Option<((String, Option<Tag>), bool)> {
    let (sign, add) = entry.split_at_checked(1)?;
    let (item, tag) = match add.split_once('#') {
        Some((item, tag)) => (item, Some(Tag(tag.parse().ok()?))),
        None => (add, None),
    };
    let item = item.replace("%20", " ").replace("%23", "#").replace("%25", "%");
    let is_removed = sign == "-" && tag.is_some();
    (is_removed || sign == "+").then_some(((item, tag), is_removed))
}
