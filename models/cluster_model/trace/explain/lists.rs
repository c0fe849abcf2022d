//! Joins words into a list.

use dynamo_protocol::words::listed;
use std::fmt;

pub(super) fn and<T: fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    listed(items, " and ")
}
