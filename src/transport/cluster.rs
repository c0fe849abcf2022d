//! Reads from a node's status answer which cluster the node belongs to.

use super::status::Status;
use dynamo_protocol::membership::LayoutHash;
use std::fmt;

/// The prefix of the key `cluster-name NAME` in [`Status::counters`].
pub const CLUSTER_NAME: &str = "cluster-name ";

#[derive(Clone, Debug, Default)]
pub struct Cluster {
    pub id: LayoutHash,
    /// `None` if the cluster has no name.
    pub name: Option<String>,
}

impl Cluster {
    pub fn of(status: &Status) -> Option<Cluster> {
        let id = status.members.as_ref()?.membership.cluster();
        let name = status.counters.keys().find_map(|key| key.strip_prefix(CLUSTER_NAME));
        Some(Cluster { id, name: name.map(Into::into) })
    }

    /// Whether `wanted` equals the cluster's name, or the printed form of the cluster's id.
    pub fn is_called(&self, wanted: &str) -> bool {
        self.name.as_deref() == Some(wanted) || self.id.to_string() == wanted
    }
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{name:?} ({})", self.id),
            None => write!(f, "{}", self.id),
        }
    }
}
