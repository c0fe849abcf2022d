//! Checks and executes operator commands (`dynamo admin`), and remembers their answers.

use super::{Server, hosts};
use crate::addresses::NOWHERE;
use crate::names::{debugged, named};
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, CommandError, Membership, Step, plan};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{LayoutError, Member};
use dynamo_transport::codec::Frame;
use dynamo_transport::name_of;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;

/// The maximum number of answers to operator commands that a node remembers. The oldest is dropped
/// first.
const MAX_ANSWERS: usize = 256;

/// The answers to the latest commands, each with its command's nonce. If a command arrives twice,
/// the node repeats the stored answer and does not execute the command again.
#[derive(Debug, Default)]
pub(super) struct Answers(VecDeque<(u64, Result<(), String>)>);

impl Answers {
    pub(super) fn to(&self, nonce: u64) -> Option<Result<(), String>> {
        self.0.iter().find(|(other, _)| *other == nonce).map(|(_, answer)| answer.clone())
    }

    pub(super) fn keep(&mut self, nonce: u64, answer: Result<(), String>) {
        self.0.push_back((nonce, answer));
        if self.0.len() > MAX_ANSWERS {
            self.0.pop_front();
        }
    }
}

impl Server {
    /// Executes an operator's command, or repeats the earlier answer if `nonce` is known. The
    /// answer is sent after the commit.
    pub(super) fn command(&mut self, address: SocketAddr, nonce: u64, command: Command) {
        let result = self.answers.to(nonce).unwrap_or_else(|| {
            let result = self.obey(command);
            self.answers.keep(nonce, result.clone());
            result
        });
        self.send_to(address, &Frame::Obeyed { nonce, result });
    }

    fn obey(&mut self, command: Command) -> Result<(), String> {
        if let Command::Stage(Step::Address { node, address }) = &command
            && self.is_unplanned_joiner(*node)
        {
            return self.follow_joiner(*node, address);
        }
        let told = debugged(&command, self.node.membership());
        let checked = match command {
            Command::Commit(hash) => self.commit(hash),
            _ => self.checked(command.clone()),
        };
        let name = &self.me.name;
        let commands = checked.inspect_err(|why| tracing::info!("{name} refuses {told}: {why}"))?;
        if let Command::Stage(Step::Address { node, .. }) = command {
            self.named.insert(node);
        }
        // If this node's layout is unconfirmed, the only command that passes the check above is
        // `admin up` with the node's own name. With it, the operator confirms the layout.
        self.observed.vouched |= self.node.is_unconfirmed();
        for command in commands {
            let told = debugged(&command, self.node.membership());
            tracing::info!("{} carries out {told}", self.me.name);
            self.step(Input::Operator(command));
        }
        self.follow_plan();
        Ok(())
    }

    /// Whether `node` is joining in the change in progress, and this node's staged steps do not add
    /// it. A step cannot change the address of such a node, because steps apply to the present
    /// layout, which does not have the node yet.
    fn is_unplanned_joiner(&self, node: NodeId) -> bool {
        let Some(known) = self.node.membership() else { return false };
        let is_planned = || plan(known.current(), &self.node.staged()).is_ok_and(|it| it.has(node));
        known.has(node) && !known.current().has(node) && !is_planned()
    }

    /// Makes this node contact the joining `node` at `address`, so that the layout change can
    /// finish. The address is kept only in memory.
    fn follow_joiner(&mut self, node: NodeId, address: &str) -> Result<(), String> {
        let name = named(&node.to_string(), self.node.membership());
        let is_usable = |it: &SocketAddr| it.port() != 0 && !it.ip().is_unspecified();
        let Some(address) = address.parse().ok().filter(is_usable) else {
            return Err(format!("{name} cannot be reached at {address:?}; write IP:PORT"));
        };
        tracing::info!("{} looks for {name} at {address}", self.me.name);
        self.book.give(node, address);
        hosts::trust(&self.book, &mut self.endpoint);
        Ok(())
    }

    pub(super) fn checked(&self, command: Command) -> Result<Vec<Command>, String> {
        check(&self.node, &command)?;
        Ok(vec![command])
    }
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

    #[test]
    fn a_repeated_command_gets_the_same_answer() {
        let mut answers = Answers::default();
        answers.keep(1, Err("no".into()));
        answers.keep(2, Ok(()));
        assert_eq!(answers.to(1), Some(Err("no".into())));
        assert_eq!(answers.to(3), None);
        (10..10 + MAX_ANSWERS as u64).for_each(|nonce| answers.keep(nonce, Ok(())));
        assert_eq!((answers.to(2), answers.0.len()), (None, MAX_ANSWERS));
    }
}
