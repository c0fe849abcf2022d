//! Says which `holds` verdicts are empty, because their premise never occurs (`cluster_model/witness.rs`).

use super::Report;
use crate::cluster_model::placements::{Placements, has_changes};
use crate::cluster_model::{ClusterModel, Premise};
use crate::scenario::Property;

impl Report {
    /// If `property` holds only because nothing can break it, returns the reason, such as "no
    /// client reads after its own write".
    pub fn why_empty(&self, property: Property) -> Option<String> {
        // Convergence also demands one layout, so it can fail even if no key moves.
        let stays = has_changes(self.model.scenario()) && !self.placed.moves;
        if stays && self.holds(property) && !property.is_about_convergence() {
            return Some("no key moves in the change".into());
        }
        let mut premises = Premise::of(&self.model, property).filter(|_| self.holds(property));
        let absent = |premise| {
            self.unwitnessed
                .get_or_init(|| self.look_for_witnesses())
                .iter()
                .find(|it| it.0 == premise)
        };
        let (premise, is_certain) = premises.find_map(absent)?;
        let doubt = if *is_certain { "" } else { ", as far as a bounded search can tell" };
        Some(format!("{}{doubt}", premise.absence()))
    }

    /// A witness in any placement of the keys is enough.
    fn look_for_witnesses(&self) -> Vec<(Premise, bool)> {
        let holding = self.judgements.iter().filter(|it| self.holds(it.property));
        let wanted = holding.flat_map(|it| Premise::of(&self.model, it.property));
        let mut absent = self.model.unwitnessed(wanted.collect());
        self.model.forget_steps();
        let placements = (!absent.is_empty()).then(|| Placements::of(self.model.scenario()));
        for other in placements.into_iter().flatten().flat_map(|it| it.scenarios).skip(1) {
            let Ok(model) = ClusterModel::varied(&other, self.model.variant().clone()) else {
                continue;
            };
            let still = model.unwitnessed(absent.iter().map(|it| it.0).collect());
            absent = still
                .into_iter()
                .map(|(it, is_sure)| (it, is_sure && absent.contains(&(it, true))))
                .collect();
        }
        absent
    }
}
