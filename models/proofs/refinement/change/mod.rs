//! Checks that the three Ivy models of layout changes allow one step of a real node.
//!
//! During one step, a node goes through a *path* of up to three memberships: the one before the
//! step, the one that results from the input, and the one in the next stage of the change.
//! `agreement.rs` checks this path once against `agreement.ivy`.
//!
//! `changes.ivy` and `handover.ivy` describe a single write, so they are checked once for each key
//! and each write (dot) in the step. `line.rs` lists the nodes, layouts and views that occur in the
//! step. `facts.rs` translates the step into facts of the models, and `follow.rs` chooses the
//! models' actions. `premises.rs` checks the assumptions that these models make about a single
//! node.

pub(super) mod agreement;
mod facts;
pub(super) mod follow;
pub(super) mod line;
mod premises;

use super::CoreStep;
use dynamo_protocol::door::Input;
use dynamo_protocol::inspect::Layouts;
use dynamo_protocol::membership::{Command, Membership};
use dynamo_protocol::message::{AnyLayout, Message};

impl CoreStep<'_> {
    /// Returns the memberships that the node has during this step, in order. The first is `before`,
    /// and the last is always `after`. A membership in between cannot be observed, so it is
    /// reconstructed from the input. The models' guards then check that reconstruction.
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

    /// Returns the membership that the node receives from a peer in this step, if any.
    fn news(&self) -> Option<&Membership> {
        match self.received()? {
            (_, Message::AnyLayout(AnyLayout::News(theirs))) => Some(theirs),
            _ => None,
        }
    }
}

/// Whether `a` and `b` have the same version and the same current layout. At version 0, the layouts
/// are not compared, because they can differ only in the nodes' addresses.
fn start_alike(a: &Membership, b: &Membership) -> bool {
    a.version() == b.version() && (a.version() == 0 || a.current() == b.current())
}

/// Whether `message` says that its sender has finished the present stage of this membership.
fn says_done(message: &Message, membership: &Membership) -> bool {
    let Message::AnyLayout(AnyLayout::Gossip { digest, done, .. }) = message else { return false };
    *done && *digest == membership.digest() && membership.change().is_some()
}
