//! The latest layout that any node has committed. The simulator judges the cluster by it.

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

    /// Takes `known` as the latest membership if it is ahead of all earlier ones. Returns the membership
    /// that it has replaced.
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

/// A proposal is no progress, because it can be lost or withdrawn.
fn progress(membership: &Membership) -> (u64, Stage) {
    (membership.version(), membership.change().map_or(Stage::Proposed, |change| change.stage))
}
