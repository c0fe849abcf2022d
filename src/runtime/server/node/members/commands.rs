//! Executes operator commands (`dynamo admin`), and remembers their answers.

use super::checks::checked;
use super::restate::commit;
use crate::names::{debugged, named};
use crate::node::Server;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, Step, plan};
use dynamo_transport::codec::Frame;
use std::collections::VecDeque;
use std::net::SocketAddr;

/// The maximum number of answers to operator commands that a node remembers. The oldest is dropped
/// first.
const MAX_ANSWERS: usize = 256;

/// The answers to the latest commands, each with its command's nonce. If a command arrives twice,
/// the node repeats the stored answer and does not execute the command again.
#[derive(Debug, Default)]
pub(crate) struct Answers(VecDeque<(u64, Result<(), String>)>);

impl Answers {
    pub(crate) fn to(&self, nonce: u64) -> Option<Result<(), String>> {
        self.0.iter().find(|(other, _)| *other == nonce).map(|(_, answer)| answer.clone())
    }

    pub(crate) fn keep(&mut self, nonce: u64, answer: Result<(), String>) {
        self.0.push_back((nonce, answer));
        if self.0.len() > MAX_ANSWERS {
            self.0.pop_front();
        }
    }
}

impl Server {
    /// Executes an operator's command, or repeats the earlier answer if `nonce` is known. The
    /// answer is sent after the store's next commit.
    pub(crate) fn command(&mut self, address: SocketAddr, nonce: u64, command: Command) {
        let result = self.answers.to(nonce).unwrap_or_else(|| {
            let result = self.obey(command);
            self.answers.keep(nonce, result.clone());
            result
        });
        self.base.send_to(address, &Frame::Obeyed { nonce, result });
    }

    fn obey(&mut self, command: Command) -> Result<(), String> {
        if let Command::Stage(Step::Address { node, address }) = &command
            && self.is_unplanned_joiner(*node)
        {
            return self.follow_joiner(*node, address);
        }
        let told = debugged(&command, self.base.node.membership());
        let checked = match command {
            Command::Commit(hash) => commit(&self.base, hash),
            _ => checked(&self.base.node, command.clone()),
        };
        let name = &self.base.me.name;
        let commands = checked.inspect_err(|why| tracing::info!("{name} refuses {told}: {why}"))?;
        if let Command::Stage(Step::Address { node, .. }) = command {
            self.base.named.insert(node);
        }
        // If this node's layout is unconfirmed, the only command that passes the check above is
        // `admin up` with the node's own name. With it, the operator confirms the layout.
        self.base.observed.vouched |= self.base.node.is_unconfirmed();
        for command in commands {
            let told = debugged(&command, self.base.node.membership());
            tracing::info!("{} carries out {told}", self.base.me.name);
            self.step(Input::Operator(command));
        }
        self.base.follow_plan();
        Ok(())
    }

    /// Whether `node` is joining in the change in progress, and this node's staged steps do not add
    /// it. A step cannot change the address of such a node, because steps apply to the present
    /// layout, which does not have the node yet.
    fn is_unplanned_joiner(&self, node: NodeId) -> bool {
        let Some(known) = self.base.node.membership() else { return false };
        let is_planned =
            || plan(known.current(), &self.base.node.staged()).is_ok_and(|it| it.has(node));
        known.has(node) && !known.current().has(node) && !is_planned()
    }

    /// Makes this node contact the joining `node` at `address`, so that the layout change can
    /// finish. The address is kept only in memory.
    fn follow_joiner(&mut self, node: NodeId, address: &str) -> Result<(), String> {
        let name = named(&node.to_string(), self.base.node.membership());
        let is_usable = |it: &SocketAddr| it.port() != 0 && !it.ip().is_unspecified();
        let Some(address) = address.parse().ok().filter(is_usable) else {
            return Err(format!("{name} cannot be reached at {address:?}; write IP:PORT"));
        };
        tracing::info!("{} looks for {name} at {address}", self.base.me.name);
        self.base.book.give(node, address);
        self.base.trust_members();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
