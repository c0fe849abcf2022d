//! Decides whether the proofs cover a scenario.

use super::{Scenario, Step};
use dynamo_proofs::refinement::Outside;

impl Scenario {
    /// Returns the reason why the proofs in `models/proofs/` do not cover this scenario. Returns
    /// `None` if they cover it.
    pub fn outside_the_proof(&self) -> Option<Outside> {
        // A scenario with `[membership]` is covered by the models of layout changes. These models
        // also allow consistency levels below R or W, although they guarantee less for such
        // requests.
        let is_of_changes =
            |it| self.membership.is_some() && matches!(it, Outside::LayoutChange | Outside::Levels);
        Outside::ALL.iter().copied().find(|it| !is_of_changes(*it) && self.has(*it))
    }

    #[doc(hidden)]
    pub fn has(&self, feature: Outside) -> bool {
        let of_step = |it: &Step| Outside::of_request(&self.cluster, it.is_put(), it.quorum);
        match feature {
            Outside::LayoutChange => self.membership.is_some(),
            Outside::UnnoticedBackup => self.faults.hides_restores(),
            Outside::Levels => self.clients.iter().flatten().find_map(of_step).is_some(),
            Outside::Expiry => self.expiry.is_on(),
            _ => Outside::of(&self.cluster) == Some(feature),
        }
    }
}
