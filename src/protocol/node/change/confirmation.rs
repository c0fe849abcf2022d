//! The confirmation of a node's layout after a disk loss (museum bug E15).
//!
//! An empty disk has the founding layout, and a backup has the layout of its day. The members, N, R
//! and W may have changed since. So the node is *unconfirmed*, and coordinates no request, until a
//! member gossips the same membership. An unconfirmed member sends `News` in place of `Gossip`, so
//! two such nodes cannot confirm each other. Nodes of all releases answer equal `News` with
//! `Gossip`, and older `News` with their own.
//!
//! If all members are unconfirmed, an operator or the shell must guess: `Command::Up` with the
//! node's own id confirms its layout. A guess can be wrong, and so can a member that is itself
//! behind. The node then serves on an old layout, and `leftovers.rs` saves its puts.

use crate::membership::Command;
use crate::node::base::{Base, Flag};
use crate::policy::Flaw;

pub(crate) fn require(base: &mut Base) {
    if base.config.gossips() && !base.policy().has_flaw(Flaw::ServesUnconfirmed) {
        base.set_flag(Flag::Unconfirmed, true);
    }
}

/// Handles a guess, or a member's gossip that shows the same membership as this node's.
pub(crate) fn confirm(base: &mut Base) {
    let is_changing = base.membership().is_some_and(|known| known.change().is_some());
    if base.is(Flag::Unconfirmed) && is_changing {
        // The new owners may have fetched from the lost disk, and do not fetch again.
        base.set_flag(Flag::Unfetched, true);
    }
    base.set_flag(Flag::Unconfirmed, false);
}

pub(super) fn is_guess(base: &Base, command: &Command) -> bool {
    base.is(Flag::Unconfirmed) && *command == Command::Up(base.id)
}
