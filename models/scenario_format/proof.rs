//! Decides whether the proofs cover a scenario.

use super::{Scenario, Step};
use dynamo_proofs::refinement::Outside;

impl Scenario {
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
