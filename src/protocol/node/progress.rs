//! Exposes a node's in-memory progress in requests, refills and layout changes. The
//! refinement check (`models/proofs/refinement/`) compares this state with the abstract model.

use super::Node;
use super::base::Rings;
use crate::config::Quorum;
use crate::ids::{Key, NodeId, RequestId};
use crate::membership::{Membership, View};
use crate::message::Request;
use crate::quorum::Tally;
use crate::ring::Ring;
use crate::versions::{Dot, Incarnation, Object};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

/// A snapshot of the volatile state that a node's answers depend on.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// `None` until the node is started.
    pub incarnation: Option<Incarnation>,
    pub requests: Vec<(RequestId, OpenRequest)>,
    /// For each peer that this node is still fetching data from, the last key merged so far.
    pub merged_up_to: BTreeMap<NodeId, Key>,
}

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

/// A snapshot of a node's membership, and of its progress in a layout change.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Layouts {
    pub membership: Arc<Membership>,
    pub is_founding: bool,
    pub is_unconfirmed: bool,
    pub view: View,
    /// The current ring, and the ring that a layout change moves data to. They are equal if no data
    /// is moving.
    pub rings: [Arc<Ring>; 2],
    /// The members that are declared down, so that the layout change does not wait for them.
    pub down: BTreeSet<NodeId>,
    /// The peers that have finished the current stage of the layout change.
    pub finished: BTreeSet<NodeId>,
}

impl Node {
    /// Returns a snapshot of the node's layouts, or `None` if the cluster's layout cannot change.
    /// Does not read the store.
    pub fn layouts(&self) -> Option<Layouts> {
        self.snapshot(&self.base.rings, self.change.confirmed.clone())
    }

    /// Returns what [`Node::layouts`] would return if the node adopted `membership`. The node
    /// itself does not change.
    pub fn layouts_with(&self, membership: Membership) -> Option<Layouts> {
        let rings = self.base.rings.after(&self.base.config, self.base.id, Arc::new(membership));
        self.snapshot(&rings, BTreeSet::new())
    }

    fn snapshot(&self, rings: &Rings, finished: BTreeSet<NodeId>) -> Option<Layouts> {
        let membership = rings.membership.as_ref().filter(|_| self.base.config.gossips())?;
        Some(Layouts {
            membership: membership.clone(),
            is_founding: Some(membership) == self.base.config.founding(),
            is_unconfirmed: self.is_unconfirmed(),
            view: rings.view,
            rings: [&rings.current, rings.next.as_ref().unwrap_or(&rings.current)].map(Arc::clone),
            down: rings.down.clone(),
            finished,
        })
    }

    /// Returns a snapshot of the node's in-memory progress. The snapshot includes each of
    /// `requests` that is still unfinished. Does not read the store.
    pub fn progress(&self, requests: impl IntoIterator<Item = RequestId>) -> Progress {
        let open = |id| Some((id, self.requests.progress(id)?));
        Progress {
            incarnation: self.base.incarnation,
            requests: requests.into_iter().filter_map(open).collect(),
            merged_up_to: self.refiller.merged_up_to.clone(),
        }
    }
}
