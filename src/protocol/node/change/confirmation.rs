//! The confirmation of a node's layout after a disk loss (museum bug E15).
//!
//! A node with an empty disk knows only the cluster's first layout, and a backup has the layout of
//! the time when it was made. The members, N, R and W may have changed since. So the node is
//! *unconfirmed*, and coordinates no request, until a member gossips the same membership. An
//! unconfirmed member sends `News` instead of `Gossip`, so two such nodes cannot confirm each
//! other. A node of any release answers `News` with `Gossip` if it has the same membership, and
//! with its own `News` if it has a newer one.
//!
//! If all members are unconfirmed, somebody must guess that a layout is current: an operator, or
//! the `Server` of a node that has data. `Command::Up` with the node's own id confirms its layout.
//! A guess can be wrong, and so can a confirmation from a member that is itself outdated. The node
//! then serves with an old layout, and `leftovers.rs` later hands its puts to the real owners.
//!
//! If the cluster has removed tombstones, an outdated member is more dangerous: it may have been
//! removed while it was down, and still hold deleted values (museum bug B13). The node then accepts
//! no copies while it is unconfirmed, and needs the confirmation of half of the members. That is
//! enough, because fewer than half of the members can miss a layout change. If too many members are
//! unconfirmed themselves, the node instead waits until it has heard from every member that is not
//! declared down.

use super::Change;
use crate::ids::NodeId;
use crate::membership::Command;
use crate::node::base::{Base, Recovery};

impl Change {
    /// Records that `member` has the same membership as this node. Marks this node's layout as
    /// confirmed if enough members have now reported it. `is_confirmed` is false if `member` may
    /// have lost its disk too.
    pub(crate) fn vouch(&mut self, base: &mut Base, member: NodeId, is_confirmed: bool) {
        *self.vouchers.entry(member).or_default() |= is_confirmed;
        // Count only the members of the layout that gets use. In the last stage of a change, this
        // excludes the leaving members: any number of them may have missed the end of the change.
        let members = base.rings.read().nodes();
        let confirmed =
            members.iter().filter(|member| self.vouchers.get(member) == Some(&true)).count();
        let is_skipped = |member: &NodeId| {
            *member == base.id || (confirmed > 0 && base.rings.down.contains(member))
        };
        let is_enough = base.may_take_copies()
            || 2 * confirmed >= members.len()
            || members
                .iter()
                .all(|member| is_skipped(member) || self.vouchers.contains_key(member));
        if is_enough && self.vouchers.values().any(|is_confirmed| *is_confirmed) {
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
