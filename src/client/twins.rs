//! Detects a *twin*: a second cluster that was founded from the same configuration files, and so
//! uses the same private addresses in another network.
//!
//! Twins have the same cluster id and the same node ids. Only the aliases of their nodes differ. An
//! alias is a node's id combined with a number that is specific to that node's data.

use crate::book::Addresses;
use crate::wire::caller::{Caller, PING_TIMEOUT};
use anyhow::{Result, bail};
use dynamo_protocol::membership::Membership;
use dynamo_transport::alias::PingFor;
use dynamo_transport::alias::is_same_node;
use std::net::SocketAddr;

/// Returns an error if the members' addresses lead to a twin of the cluster at `given`.
///
/// This can happen if `given` is a tunnel into another network. To detect it, pings the same member
/// at `given` and at its address in `addresses`, and compares the two aliases. Without this check,
/// a command that contacts all members would read and write the wrong cluster.
pub(super) fn refuse_twin(
    caller: &mut Caller,
    given: SocketAddr,
    membership: &Membership,
    addresses: &Addresses,
) -> Result<()> {
    if addresses.all().any(|member| member == given) {
        return Ok(());
    }
    let Some((alias, _)) = caller.ping_for(PingFor::Alias, given, PING_TIMEOUT)? else {
        return Ok(());
    };
    let Some(member) = membership.members().find(|member| is_same_node(member.id, alias)) else {
        return Ok(());
    };
    for own in addresses.of(member.id) {
        if let Some((other, _)) = caller.ping_for(PingFor::Alias, own, PING_TIMEOUT)?
            && is_same_node(other, alias)
            && other != alias
        {
            bail!(
                "the node at {given} has the address {own} in its cluster, but from here that address leads to another cluster; run the command in the network of that node"
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::NodeId;
    use dynamo_protocol::ring::{Layout, Member, Strategy};
    use dynamo_transport::codec::Frame;
    use dynamo_transport::status::{Members, Status};
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    /// Starts a fake node with id 1 that answers one ping, and returns its address. `lifetime`
    /// becomes the upper half of the alias in the answer, so different values simulate twins.
    fn node(lifetime: u64) -> SocketAddr {
        let mut node = Caller::bind(([127, 0, 0, 1], 0).into()).unwrap();
        let address = node.address().unwrap();
        std::thread::spawn(move || {
            let received = node.receive(Instant::now() + Duration::from_secs(60)).unwrap();
            let Some((from, Frame::Ping { nonce })) = received else { return };
            node.send(from, &Frame::Pong { nonce, node: NodeId(lifetime << 32 | 1), clock_ms: 0 })
                .unwrap();
        });
        address
    }

    fn is_refused(given: SocketAddr, own: SocketAddr) -> bool {
        let me = Member {
            id: NodeId(1),
            name: "n1".into(),
            weight: 1,
            zone: None,
            address: own.to_string(),
        };
        let layout =
            Layout::new(Strategy::EqualPartitions { partitions: 8 }, 1, vec![me.clone()]).unwrap();
        let membership = Arc::new(Membership::founding(layout, &()));
        let (staged, awaited, has_done, is_settling, merged, hints) = Default::default();
        let members = Members {
            me,
            membership: membership.clone(),
            staged,
            awaited,
            has_done,
            is_settling,
            merged,
            hints,
        };
        let status = Status { members: Some(Box::new(members)), ..Status::default() };
        let mut caller = Caller::towards(given).unwrap();
        refuse_twin(&mut caller, given, &membership, &Addresses::told_by(given, &status)).is_err()
    }

    #[test]
    fn a_second_address_of_a_node_is_accepted_and_its_twin_is_refused() {
        assert!(!is_refused(node(7), node(7)));
        // Try several times: on a busy machine a fake node may answer too late, and the twin then
        // goes unnoticed.
        assert!((0..20).any(|_| is_refused(node(7), node(8))));
    }
}
