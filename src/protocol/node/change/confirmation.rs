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
//!
//! If tombstones were removed, such a member is worse: it may have been removed while it was down,
//! and hold deleted values (museum bug B13). The node then takes no copies while it is unconfirmed,
//! and needs half of the members. That is enough, because a change skips fewer than half. If too
//! many members are unconfirmed for that, the node waits until it has heard all that are not
//! declared down.

use super::Change;
use crate::ids::NodeId;
use crate::membership::Command;
use crate::node::base::{Base, Recovery};

impl Change {
    /// Records that `member` has the same membership as this node, and confirms the layout if that is
    /// enough. `is_confirmed` is false if the member may have lost its disk too.
    pub(crate) fn vouch(&mut self, base: &mut Base, member: NodeId, is_confirmed: bool) {
        *self.vouchers.entry(member).or_default() |= is_confirmed;
        // In the last stage, any number of leaving members can have missed the end of the change.
        let members = base.rings.read().nodes();
        let confirmed = members.iter().filter(|it| self.vouchers.get(it) == Some(&true)).count();
        let is_skipped =
            |it: &NodeId| *it == base.id || (confirmed > 0 && base.rings.down.contains(it));
        let is_enough = base.may_take_copies()
            || 2 * confirmed >= members.len()
            || members.iter().all(|it| is_skipped(it) || self.vouchers.contains_key(it));
        if is_enough && self.vouchers.values().any(|it| *it) {
            base.undergo(Recovery::Confirmed);
        }
        if base.may_take_copies() {
            self.vouchers.clear();
        }
    }
}

pub(super) fn is_guess(base: &Base, command: &Command) -> bool {
    !base.is_confirmed() && *command == Command::confirm(base.id)
}
