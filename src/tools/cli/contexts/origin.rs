//! Identifies the cluster from which a saved context was read.
//!
//! A cluster that is created again from the same configuration files has the same configuration
//! hash, and its version counters restart at 1. An old context could then replace values that the
//! user has never read. To detect this, a saved context also records the random id that each node's
//! store got when it was created.

use dynamo_udp::client::book::Identity;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Origin {
    /// The hash of the cluster's initial configuration; `None` if no node has reported it.
    pub(super) cluster: Option<String>,
    /// The id of each node's store, by node name.
    pub(super) stores: BTreeMap<String, u64>,
}

impl Origin {
    /// Takes the cluster hash and the store ids from the answers of nodes. Ignores a node whose
    /// cluster differs from that of the first.
    pub(crate) fn of<'a>(answers: impl Iterator<Item = &'a Identity>) -> Origin {
        let mut origin = Origin::default();
        for answer in answers {
            let cluster = answer.cluster.id.to_string();
            if *origin.cluster.get_or_insert_with(|| cluster.clone()) == cluster {
                origin.stores.extend(answer.store.clone());
            }
        }
        origin
    }

    pub(crate) fn is_known(&self) -> bool {
        self.cluster.is_some()
    }

    /// Returns whether `self` and `other` are known to be the same cluster. The cluster hashes must
    /// be equal. If `self` has store ids, at least one of them must match too.
    pub(crate) fn is_same(&self, other: &Origin) -> bool {
        let has_no_stores = self.stores.is_empty();
        self.cluster == other.cluster && (has_no_stores || self.kept_stores(other).any(|is| is))
    }

    /// Returns whether `self` and `other` are known to be different clusters. They are if their
    /// hashes differ, or if every node that both list has a different store id. One different store
    /// id proves nothing, because that node may have lost its disk.
    pub(crate) fn is_other(&self, other: &Origin) -> bool {
        let is_compared = self.cluster != other.cluster || self.kept_stores(other).next().is_some();
        self.is_known() && other.is_known() && is_compared && !self.is_same(other)
    }

    /// For each node that both `self` and `other` list, returns whether its store id is the same.
    fn kept_stores(&self, other: &Origin) -> impl Iterator<Item = bool> {
        self.stores.iter().filter_map(|(node, id)| Some(other.stores.get(node)? == id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(cluster: &str, stores: &[(&str, u64)]) -> Origin {
        let stores = stores.iter().map(|(node, id)| ((*node).into(), *id)).collect();
        Origin { cluster: Some(cluster.into()), stores }
    }

    #[test]
    fn a_cluster_is_another_one_if_its_hash_or_every_compared_store_differs() {
        let read = origin("x", &[("a", 1), ("b", 2)]);
        assert!(read.is_other(&origin("y", &[])));
        assert!(read.is_other(&origin("x", &[("a", 3), ("c", 2)])));
        assert!(!read.is_other(&origin("x", &[("a", 3), ("b", 2)])), "a has lost its disk");
        assert!(!read.is_other(&origin("x", &[])), "nodes of an earlier version");
        assert!(!read.is_other(&Origin::default()), "no node answers");
    }
}
