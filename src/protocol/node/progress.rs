//! Exposes a node's in-memory progress in handling requests and in fetching its data. The
//! refinement check (`models/proofs/refinement/`) compares this state with the abstract model.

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
    /// For each peer that this node is still fetching data from, the last key merged so far.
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
    /// A get. `result` is the answer that blocking read repair is writing back to the replicas.
    Get {
        key: Key,
        quorum: Quorum,
        copies: BTreeMap<NodeId, Option<Object>>,
        result: Option<Object>,
    },
    Forward(Request),
}

impl Node {
    /// Returns a snapshot of the node's in-memory progress. The snapshot includes each of
    /// `requests` that is still unfinished. Does not read the store.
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
