//! The steps of an operator's plan, the commands that an operator gives to a node, and why a
//! command is refused.

use super::LayoutHash;
use crate::ids::NodeId;
use crate::ring::{Layout, LayoutError, Member, Replication};
use alloc::string::String;
use serde::{Deserialize, Serialize};

/// One step of an operator's plan to change the cluster's layout: its members and their ranges.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Step {
    /// Adds a member.
    Join(Member),
    /// Removes a member.
    Leave(NodeId),
    /// Replaces a member. The old member leaves, and the new member takes over its ranges.
    Replace {
        /// The member that leaves.
        old: NodeId,
        /// The member that joins.
        new: Member,
    },
    /// Changes a member's weight.
    Weight {
        /// The member.
        node: NodeId,
        /// The new weight.
        weight: u32,
    },
    /// Changes a member's zone.
    Zone {
        /// The member.
        node: NodeId,
        /// The new zone, or none.
        zone: Option<String>,
    },
    /// Changes a member's address.
    Address {
        /// The member.
        node: NodeId,
        /// The new address.
        address: String,
    },
    /// Changes N, R and W.
    Replication(Replication),
}

/// An operator's command to a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Command {
    /// Adds a step to the operator's uncommitted plan on this node.
    Stage(Step),
    /// Discards the operator's uncommitted plan on this node.
    Clear,
    /// Commits the operator's plan, and so proposes a new layout. The argument is the hash of the
    /// layout that the operator has reviewed. The command fails if the plan produces a different
    /// layout.
    Commit(LayoutHash),
    /// Declares a member down, so that the layout change in progress does not wait for it.
    Down(NodeId),
    /// Declares a member up again, so that the layout change in progress waits for it.
    ///
    /// The command has a second meaning for a node that has started with an empty or old disk and
    /// still waits for a member to confirm its layout. Sent with that node's own id, it confirms
    /// the layout.
    Up(NodeId),
    /// Withdraws (cancels) the proposed layout change.
    Abort,
}

impl Command {
    /// Returns the command that tells `node` to trust its layout after a disk loss, although no
    /// member has confirmed that the layout is current. The command must be sent to `node` itself:
    /// it is encoded as `Up`, which has this meaning only if it names the receiver.
    pub fn confirm(node: NodeId) -> Command {
        Command::Up(node)
    }
}

/// Why a node refuses a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The plan leads to an invalid layout.
    #[error(transparent)]
    Layout(#[from] LayoutError),
    /// Another layout change is still in progress.
    #[error("a change is under way; wait until it has come to its end")]
    ChangeUnderWay,
    /// The command applies to a layout change in progress, but there is none.
    #[error("no change is under way, so nobody waits for {0}")]
    NoChange(NodeId),
    /// The layout change in progress does not wait for this node.
    #[error("the change under way does not wait for {0}")]
    NotAwaited(NodeId),
    /// A joining node cannot be declared down until data has begun to move. If the layout change
    /// stopped waiting for that node any earlier, the node could join with outdated copies.
    #[error("{0} is only to join, and no data moves yet; withdraw the change instead")]
    Newcomer(NodeId),
    /// This node was not declared down.
    #[error("{0} was not declared down")]
    NotDown(NodeId),
    /// It is too late to declare the node up. The layout change has reached its last stage, and the
    /// node has not fetched its data.
    #[error(
        "reads have moved already, without {0}; it takes part again when the change is at its end"
    )]
    TooLateForUp(NodeId),
    /// There is no change to withdraw.
    #[error("no change is under way")]
    NothingProposed,
    /// The change cannot be withdrawn, because it already moves data.
    #[error("data moves already; let the change come to its end, then plan the way back")]
    TooLateToAbort,
    /// The layout change is already being withdrawn (cancelled). No node can be declared down now,
    /// because a node that seems down may already have started to move data.
    #[error("the change is being withdrawn; that waits for every present member")]
    Withdrawn,
    /// Too many nodes would be declared down. An acknowledged write could then be lost, or two
    /// changes could move data at the same time.
    #[error(
        "without {0} too few owners of some key are left to hand it over or to take it; bring a node back"
    )]
    TooManyDown(NodeId),
    /// The plan already has [`crate::limits::MAX_STAGED`] steps.
    #[error("the plan has as many steps as a plan may have; commit it first")]
    TooManySteps,
    /// The plan is empty.
    #[error("nothing is staged")]
    NothingStaged,
    /// The plan or the current layout has changed since the operator reviewed the plan, so the plan
    /// now produces a different layout.
    #[error("the plan is not the one that was looked at; look at it again")]
    OtherPlan,
    /// The node that got the command is not a member of the cluster.
    #[error("this node is no member of the cluster; ask one that is")]
    NotAMember,
    /// The node has lost its disk, so it may not know the present layout.
    #[error("this node has lost its disk and is being filled again; ask another, or wait")]
    LostDisk,
    /// The cluster was configured with explicit tokens instead of members, so it has no layout to
    /// change.
    #[error("the cluster was not founded on a layout")]
    NoLayout,
    /// No member can be declared down or up, because the change in progress has won against a
    /// competing change that was already moving data. It must wait for every member: if it skipped
    /// one, both changes could finish.
    #[error(
        "the change is contested and waits for every member; start a dead one on an empty disk"
    )]
    Contested,
}

impl Step {
    /// The layout after this step.
    pub fn apply(&self, layout: &Layout) -> Result<Layout, LayoutError> {
        match self {
            Step::Join(member) => layout.join(member.clone()),
            Step::Leave(node) => layout.leave(*node),
            Step::Replace { old, new } => layout.replace(*old, new.clone()),
            Step::Weight { node, weight } => layout.reweigh(*node, *weight),
            Step::Zone { node, zone } => layout.rezone(*node, zone.clone()),
            Step::Address { node, address } => layout.readdress(*node, address.clone()),
            Step::Replication(replication) => layout.replicate(*replication),
        }
    }
}

/// The layout after all `steps`, in order.
pub fn plan<'a>(
    layout: &Layout,
    steps: impl IntoIterator<Item = &'a Step>,
) -> Result<Layout, LayoutError> {
    steps.into_iter().try_fold(layout.clone(), |layout, step| step.apply(&layout))
}
