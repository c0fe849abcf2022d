//! The steps of an operator's plan, the commands that an operator gives to a node, and why a
//! command is refused.

use super::LayoutHash;
use crate::ids::NodeId;
use crate::ring::{Layout, LayoutError, Member, Replication};
use alloc::string::String;
use serde::{Deserialize, Serialize};

/// One step of an operator's plan to change the layout. With `Replace`, the old node leaves and the
/// new node takes over all its ranges.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Step {
    /// Adds a member.
    Join(Member),
    /// Removes a member.
    Leave(NodeId),
    /// Puts a new member in place of an old one.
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
    /// Adds a step to the plan that is staged on this node.
    Stage(Step),
    /// Drops the staged plan.
    Clear,
    /// Proposes the layout that the staged plan produces. The argument is the hash of the layout
    /// that the operator has reviewed, and the command fails if the two differ.
    Commit(LayoutHash),
    /// Declares a member down, so that the change under way does not wait for it.
    Down(NodeId),
    /// Declares the member up again: the change waits for it.
    Up(NodeId),
    /// Withdraws the proposed change.
    Abort,
}

/// Why a node refuses a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The plan leads to an invalid layout.
    #[error(transparent)]
    Layout(#[from] LayoutError),
    /// Another change must end first.
    #[error("a change is under way; wait until it has come to its end")]
    ChangeUnderWay,
    /// The command needs a change under way, and there is none.
    #[error("no change is under way, so nobody waits for {0}")]
    NoChange(NodeId),
    /// The change under way does not wait for this node.
    #[error("the change under way does not wait for {0}")]
    NotAwaited(NodeId),
    /// A joining node cannot be declared down before data moves, because it might come back with
    /// outdated copies.
    #[error("{0} is only to join, and no data moves yet; withdraw the change instead")]
    Newcomer(NodeId),
    /// This node was not declared down.
    #[error("{0} was not declared down")]
    NotDown(NodeId),
    /// The node cannot be declared up: the change has reached its last stage without it, and the
    /// node has not fetched its copies.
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
    /// The change is being withdrawn, and a withdrawal must wait for every present member. A node
    /// that seems down may be the one that has started to move data.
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
    /// The plan, or the layout that it starts from, has changed since the operator looked at it.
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
