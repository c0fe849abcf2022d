//! Compares a step with the three models of layout changes.
//!
//! A step takes its node along a *path* of up to three memberships: the one before the step, the one
//! that the input brings, and the next stage. `agreement.rs` follows that path once. `changes.ivy`
//! and `handover.ivy` describe one write, so they are followed for each key and each dot of the step:
//! `line.rs` has their universe, `facts.rs` the translation, and `follow.rs` chooses the actions.
//! `premises.rs` checks what these models assume about one node.

pub(super) mod agreement;
mod facts;
pub(super) mod follow;
pub(super) mod line;
mod premises;

use super::Step;
use dynamo_protocol::door::Input;
use dynamo_protocol::membership::{Command, Membership};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::node::Layouts;

impl Step<'_> {
    /// Returns the memberships that the node has in this step, in order. The last one is always the
    /// state after the step. The one in the middle is a guess, which the guards then check.
    pub(super) fn path(&self, before: Layouts, after: Layouts) -> Vec<Layouts> {
        let (first, last) = (&*before.membership, &*after.membership);
        let brought = match self.input {
            _ if first == last => None,
            Input::Operator(Command::Down(node)) => Some(first.declare_down(*node)),
            Input::Operator(Command::Abort) => Some(first.withdraw()),
            Input::Operator(Command::Commit(_)) => {
                last.change().map(|change| first.propose(change.layout.clone()))
            }
            _ => self.news().map(|theirs| first.merge(theirs)),
        };
        let middle = brought.filter(|it| it != first && it != last);
        let middle = middle.and_then(|it| self.node.layouts_with(it));
        let middle = middle.filter(|it| it.membership.advance_without(&it.down) == *last);
        [before].into_iter().chain(middle).chain([after]).collect()
    }

    /// The membership that a peer announces in this step.
    fn news(&self) -> Option<&Membership> {
        match self.received()? {
            (_, Message::AnyLayout(AnyLayout::News(theirs))) => Some(theirs),
            _ => None,
        }
    }
}

/// Whether both have one version and one present layout. At version 0, only addresses can differ.
fn start_alike(a: &Membership, b: &Membership) -> bool {
    a.version() == b.version() && (a.version() == 0 || a.current() == b.current())
}

/// Whether `message` says that its sender has finished the present stage of this membership.
fn says_done(message: &Message, membership: &Membership) -> bool {
    let Message::AnyLayout(AnyLayout::Gossip { digest, done, .. }) = message else { return false };
    *done && *digest == membership.digest() && membership.change().is_some()
}
