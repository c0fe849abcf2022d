//! Defines how properties treat former members, the nodes that have left the cluster. Their data
//! and messages count only if they can affect a client or a current member.
//!
//! | property | ignores | still counts |
//! |---|---|---|
//! | `no-resurrection` | a copy on a former member | that copy, once a get returns it or a member merges it |
//! | `converges` | a former member's refill, and its messages that change no node | its hints, if members accept them |

use super::shown::is_outside;
use crate::rules::ClusterModel;
use crate::rules::pruning::LONGEST_CHAT;
use crate::state::summary::Disks;
use crate::state::{Envelope, Hashed, State};

/// Returns the nodes that are not members of the newest layout on any disk, as a set of bits. Such
/// a node may not know yet that it has left the cluster.
pub(crate) fn former(disks: &Disks) -> u32 {
    let rosters = || disks.iter().filter_map(|disk| disk.roster);
    let Some(newest) = rosters().map(|it| it.version).max() else { return 0 };
    !rosters().filter(|it| it.version == newest).fold(0, |set, it| set | it.members)
}

impl ClusterModel {
    /// Whether a message comes from or goes to a non-member, and changes neither of the two nodes.
    pub(crate) fn is_idle_outside(&self, state: &State, envelope: &Hashed<Envelope>) -> bool {
        [envelope.from, envelope.to].into_iter().any(|node| is_outside(state.host(node)))
            && self.is_idle(state, envelope, LONGEST_CHAT)
    }
}
