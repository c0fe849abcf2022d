//! Computes how many nodes a cluster needs, so that a search can show the violations of a
//! guarantee.

use crate::scenario::{Cluster, MAX_NODES, Quorum, Settings};

/// Returns the default cluster size. With strict quorums it is N. With sloppy quorums it is at
/// least R + W, so that a read quorum and a write quorum can be disjoint. The size may be smaller
/// if the checker does not support that many nodes.
pub fn enough_nodes(settings: &Settings) -> u8 {
    match settings.quorum {
        Quorum::Strict | Quorum::Level(_) => settings.n,
        Quorum::Sloppy => {
            settings.least_nodes().max(capped(settings, settings.r.saturating_add(settings.w)))
        }
    }
}

/// Returns a cluster size that is large enough to show every violation. The size is larger than N
/// even for strict quorums. A node that does not own the key adds new behaviour, because it
/// coordinates gets and forwards puts.
pub(crate) fn ample_nodes(settings: &Settings) -> u8 {
    enough_nodes(settings).max(capped(settings, settings.n.saturating_add(1)))
}

/// Caps `nodes` at the largest cluster that the checker can model. If the settings themselves need
/// a larger cluster than that, returns `nodes` unchanged.
fn capped(settings: &Settings, nodes: u8) -> u8 {
    if settings.least_nodes() > MAX_NODES { nodes } else { nodes.min(MAX_NODES) }
}

/// Returns the smallest cluster that violates the same guarantees as `cluster`.
pub fn smallest(cluster: Cluster) -> Cluster {
    at_most(ample_nodes(&cluster), cluster)
}

/// Shrinks the cluster by removing the nodes that never store the key. This can hide a violation: a
/// guarantee may hold in the smaller cluster but not in the original one.
pub fn without_bystanders(cluster: Cluster) -> Cluster {
    at_most(enough_nodes(&cluster), cluster)
}

fn at_most(nodes: u8, mut cluster: Cluster) -> Cluster {
    cluster.nodes = cluster.nodes.min(nodes);
    if cluster.nodes == cluster.n {
        cluster.quorum = Quorum::Strict;
    }
    cluster
}
