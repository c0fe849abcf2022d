//! What a node has learned for its unfinished work, and holds only in memory. The refinement check
//! (`models/proofs/refinement/`) compares it with the abstract model.

use super::Node;
use crate::config::Quorum;
use crate::ids::{Key, NodeId, RequestId};
use crate::message::Request;
use crate::quorum::Tally;
use crate::versions::{Dot, Incarnation, Object};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// A snapshot of the volatile state that a node's answers depend on.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// `None` until the node is started.
    pub incarnation: Option<Incarnation>,
    pub requests: Vec<(RequestId, OpenRequest)>,
    /// The last key that a refill has merged from each node whose pages have not ended yet.
    pub merged_up_to: BTreeMap<NodeId, Key>,
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum OpenRequest {
    Put {
        key: Key,
        quorum: Quorum,
        dot: Dot,
        tally: Tally,
    },
    /// `result` is the answer that a blocking get is confirming.
    Get {
        key: Key,
        quorum: Quorum,
        copies: BTreeMap<NodeId, Option<Object>>,
        result: Option<Object>,
    },
    Forward(Request),
}

impl Node {
    /// The node's progress with these requests, as far as they are open. It reads no record.
    #[doc(hidden)]
    pub fn progress(&self, requests: impl IntoIterator<Item = RequestId>) -> Progress {
        let open = |id| Some((id, self.requests.progress(id)?));
        Progress {
            incarnation: self.base.incarnation,
            requests: requests.into_iter().filter_map(open).collect(),
            merged_up_to: self.refiller.merged_up_to.clone(),
        }
    }
}
