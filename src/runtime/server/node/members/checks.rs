//! Checks an operator's command before the core gets it.

use crate::addresses::NOWHERE;
use crate::names::named;
use dynamo_protocol::membership::{Command, CommandError, Membership, Step, plan};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{LayoutError, Member};
use dynamo_transport::name_of;
use std::net::SocketAddr;
use std::sync::Arc;

/// Checks `command`, and returns it as a list of one command for the core. The error says why
/// `node` refuses the command.
pub(crate) fn checked(node: &Node, command: Command) -> Result<Vec<Command>, String> {
    check(node, &command)?;
    Ok(vec![command])
}

/// Checks that `node` can execute `command`. The core must accept the command, and a member's new
/// address must be valid and unique. Unchanged addresses are not checked: one may be unspecified,
/// if the member's host name did not resolve when the cluster was founded.
fn check(node: &Node, command: &Command) -> Result<(), String> {
    node.check_command(command).map_err(|error| refusal(&error, node.membership()))?;
    let (step, membership) = match (command, node.membership()) {
        (Command::Stage(step), Some(membership)) => (Some(step), membership),
        (Command::Commit(_), Some(membership)) => (None, membership),
        _ => return Ok(()),
    };
    let layout = plan(membership.current(), node.staged().iter().chain(step));
    let layout = layout.map_err(|error| refusal(&error.into(), Some(membership)))?;
    // Allow a duplicate address while an address change is being staged. When two members swap
    // their addresses, both have the same address until the second step is staged.
    let may_share = matches!(step, Some(Step::Address { .. }));
    let old = membership.current().members();
    let is_new =
        |it: &&Member| !old.iter().any(|old| (old.id, &old.address) == (it.id, &it.address));
    for Member { id, name, address, .. } in layout.members().iter().filter(is_new) {
        let Ok(parsed) = address.parse::<SocketAddr>() else {
            return Err(format!("{name} cannot be reached at {address:?}; write IP:PORT"));
        };
        let is_given = matches!(step, Some(Step::Address { node, .. }) if node == id);
        if parsed == NOWHERE && membership.current().has(*id) && !is_given {
            // Accept the placeholder for an unknown address. The operator did not give it: an
            // earlier commit has staged it automatically (`restate.rs`).
            continue;
        }
        if parsed.port() == 0 || parsed.ip().is_unspecified() {
            return Err(format!("{name} cannot be reached at {address}; name address and port"));
        }
        let shares = |it: &&Member| it.id != *id && it.address.parse() == Ok(parsed);
        if let Some(other) = layout.members().iter().find(shares).filter(|_| !may_share) {
            return Err(format!("{} and {name} would both have the address {address}", other.name));
        }
    }
    Ok(())
}

/// Formats the reason why the core refused a command. Node ids are replaced by node names.
fn refusal(error: &CommandError, known: Option<&Arc<Membership>>) -> String {
    match (error, known) {
        // Print the duplicate id as well as the name, because the operator must change the id.
        (CommandError::Layout(LayoutError::DuplicateId(id)), Some(membership)) => {
            let name = name_of(membership, *id);
            format!("{} is the id of {name} already; give each node its own", id.0)
        }
        _ => named(&error.to_string(), known),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::config::Config;
    use dynamo_protocol::ids::NodeId;
    use dynamo_protocol::settings::Settings;

    #[test]
    fn founders_without_an_address_block_no_step() {
        let (settings, unresolved) = (Settings::new(3, 2, 2), "0.0.0.0:0");
        let member = |id| Member {
            id: NodeId(id),
            name: format!("n{id}"),
            weight: 1,
            zone: None,
            address: unresolved.into(),
        };
        let layout = settings.layout((0..3).map(member).collect()).unwrap();
        let config = Arc::new(Config::founded_on(settings, layout).unwrap());
        let node = Node::new(config, NodeId(0), dynamo_fixtures::Disk::default());
        let stage = |step| check(&node, &Command::Stage(step));
        assert_eq!(stage(Step::Weight { node: NodeId(0), weight: 2 }), Ok(()));
        assert_eq!(stage(Step::Address { node: NodeId(1), address: "127.0.0.1:1".into() }), Ok(()));
        assert!(stage(Step::Join(member(3))).is_err());
    }
}
