//! Compares the nodes that a local cluster has started with its current members.

use super::LocalCluster;
use anyhow::Result;
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::membership::Membership;
use dynamo_transport::status::Digests;
use std::net::SocketAddr;

/// Says which of the node processes that a local cluster has started are members of the newest
/// layout, and which other members do not answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roll {
    /// The started nodes that are members. A node that does not answer is assumed to be a member.
    pub members: Vec<SocketAddr>,
    /// The started nodes that were removed from the cluster.
    pub removed: Vec<SocketAddr>,
    /// The name and address of each member that does not answer a ping. Nodes that this
    /// `LocalCluster` has started are not listed.
    pub absent: Vec<(String, String)>,
}

impl LocalCluster {
    /// Asks the started nodes for their layouts, and checks which of these nodes are members of the
    /// newest layout. If that layout contains no started node, all started nodes are reported as
    /// members.
    pub fn roll(&self) -> Result<Roll> {
        let (mut roll, mut known) = (Roll::default(), Vec::new());
        for &address in &self.addresses {
            let status =
                Caller::towards(address)?.examine(address, Digests::Nothing, PING_TIMEOUT)?;
            known.push((address, status.and_then(|status| status.members)));
        }
        let all =
            known.iter().flat_map(|(_, its)| its).map(|its| Membership::clone(&its.membership));
        let newest = all.reduce(|one, other| one.merge(&other));
        for (address, its) in known {
            let is_removed =
                its.is_some_and(|its| newest.as_ref().is_some_and(|newest| !newest.has(its.me.id)));
            if is_removed { &mut roll.removed } else { &mut roll.members }.push(address);
        }
        if roll.members.is_empty() {
            std::mem::swap(&mut roll.members, &mut roll.removed);
        }
        for member in newest.iter().flat_map(Membership::members) {
            let Ok(address) = member.address.parse() else { continue };
            let is_ours = self.addresses.contains(&address);
            if !is_ours && Caller::towards(address)?.ping(address, PING_TIMEOUT)?.is_none() {
                roll.absent.push((member.name.clone(), member.address.clone()));
            }
        }
        Ok(roll)
    }

    pub fn dismiss(&mut self, nodes: &[SocketAddr]) {
        for (address, input) in self.addresses.iter().zip(&mut self.inputs) {
            if nodes.contains(address) {
                *input = None;
            }
        }
    }

    /// Whether the node with this name was stopped by [`Self::dismiss`].
    pub fn is_dismissed(&self, name: &str) -> bool {
        let place = name.strip_prefix('n').and_then(|number| number.parse::<usize>().ok());
        place.and_then(|place| self.inputs.get(place)).is_some_and(Option::is_none)
    }
}
