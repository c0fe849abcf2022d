//! Reads the cluster's members from a node's configuration file, for the subcommands that take
//! `--config`.

use dynamo_node::config::NodeConfig;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::Member;

/// Returns the members in `config`: the cluster's initial nodes, followed by the joining node if
/// there is one.
pub(super) fn of(config: &NodeConfig) -> Vec<Member> {
    let mut members: Vec<Member> = config.nodes.iter().map(|it| it.member(NodeId(it.id))).collect();
    if let Some(joiner) = &config.joiner {
        let free = (0..).find(|id| config.nodes.iter().all(|node| node.id != *id));
        members.push(joiner.member(NodeId(joiner.id.or(free).unwrap_or_default())));
    }
    members
}
