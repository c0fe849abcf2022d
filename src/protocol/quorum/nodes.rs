//! A set that holds up to three nodes without allocating, because every request builds such sets.

use crate::ids::NodeId;
use alloc::collections::BTreeSet;
use core::fmt;
use core::ops::Deref;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The nodes are sorted, so equal sets have equal encodings and hashes.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "BTreeSet<NodeId>")]
pub(super) struct FewNodes(SmallVec<[NodeId; 3]>);

impl FewNodes {
    pub(super) fn insert(&mut self, node: NodeId) {
        if let Err(index) = self.0.binary_search(&node) {
            self.0.insert(index, node);
        }
    }

    /// Returns whether the set had `node`.
    pub(super) fn remove(&mut self, node: NodeId) -> bool {
        let Some(index) = self.0.iter().position(|other| *other == node) else { return false };
        self.0.remove(index);
        true
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}

impl From<BTreeSet<NodeId>> for FewNodes {
    fn from(nodes: BTreeSet<NodeId>) -> FewNodes {
        FewNodes(nodes.into_iter().collect())
    }
}

impl Deref for FewNodes {
    type Target = [NodeId];

    fn deref(&self) -> &[NodeId] {
        &self.0
    }
}

impl fmt::Debug for FewNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}
