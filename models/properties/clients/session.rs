//! The writes of one key that one client has made or read.

use super::Name;
use super::writes::Number;
use alloc::{collections::VecDeque, vec::Vec};

#[derive(Debug, Default)]
pub(super) struct Session {
    pub(super) own: Vec<Number>,
    /// The writes that the session's latest read returned.
    pub(super) seen: Vec<Number>,
    /// The most recent writes that this session has seen to be deleted, at most `OWN_WRITES` of
    /// them.
    pub(super) vanished: Vec<Number>,
    /// The contexts that the client's latest reads returned, each with the writes that the read
    /// saw. They are kept when the session ends, because the client may still use them.
    pub(super) contexts: VecDeque<(Name, Vec<Number>)>,
}

impl Session {
    /// Returns the writes that later checks of this session need. The checker must not forget them.
    pub(super) fn needs(&self) -> impl Iterator<Item = Number> {
        let read = self.contexts.iter().flat_map(|(_, read)| read);
        self.own.iter().chain(&self.seen).chain(read).copied()
    }
}
