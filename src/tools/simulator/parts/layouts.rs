//! Tracks the latest layout that any node has committed. The simulator's checks use this layout to
//! decide which nodes are members and owners.

use dynamo_protocol::config::Config;
use dynamo_protocol::membership::{Membership, Stage};
use dynamo_protocol::ring::Ring;
use std::sync::Arc;

pub(crate) struct Layouts {
    pub(crate) latest: Arc<Membership>,
    /// The ring of the current layout in `latest`.
    pub(crate) ring: Arc<Ring>,
}

impl Layouts {
    pub(crate) fn new(config: &Config) -> Layouts {
        let latest = Arc::clone(config.founding().expect("a setup has members"));
        Layouts { latest, ring: Arc::clone(config.ring()) }
    }

    /// Makes `known`, the membership of some node, the latest membership if it is newer than
    /// `latest`. Of two competing memberships, the one that wins their merge counts as newer.
    /// Returns the previous `latest` if it was replaced.
    pub(crate) fn follow(&mut self, known: &Arc<Membership>) -> Option<Arc<Membership>> {
        let is_ahead = if known.is_rival_of(&self.latest) {
            !known.merge(&self.latest).is_rival_of(known)
        } else {
            progress(known) > progress(&self.latest)
        };
        if !is_ahead {
            return None;
        }
        if known.current() != self.latest.current() {
            self.ring = Arc::new(Ring::new(known.current()));
        }
        Some(std::mem::replace(&mut self.latest, Arc::clone(known)))
    }
}

/// Returns a value that orders memberships by their version, and then by the stage of their change.
/// A change that is only proposed counts like no change, because it can still be lost or withdrawn.
fn progress(membership: &Membership) -> (u64, Stage) {
    (membership.version(), membership.change().map_or(Stage::Proposed, |change| change.stage))
}
