//! Says which `holds` verdicts are empty: something that the scenario asks for never happens, or the
//! premise of the property never occurs (`cluster_model/search/demands.rs`).
//!
//! A witness in any placement of the keys is enough. But `down = 1` claims something about each choice
//! of the node, so each choice needs its own witness.

use crate::check::Report;
use crate::check::monitor::Monitor;
use crate::check::planning::goal::Goal;
use crate::cluster_model::internal::{decided_by_setup, premises_of};
use crate::cluster_model::placements::has_changes;
use crate::cluster_model::{ClusterModel, Demand};
use crate::scenario::internal::Down;
use crate::scenario::internal::NodeNumbers;
use crate::scenario::{Property, Versioning};

impl Report {
    /// If `property` holds only because nothing can break it, returns the reasons, such as "no
    /// client reads after its own write". They include those of [`Report::never_happens`].
    pub fn why_empty(&self, property: Property) -> Option<String> {
        let mut reasons = self.holds(property).then(|| self.never_happens())?;
        reasons.extend(self.missing_premise(property));
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    /// One sentence for each command, kind of fault and switch of the scenario that no run has.
    pub fn never_happens(&self) -> Vec<String> {
        let asked = Demand::of_scenario(&self.model);
        asked.filter_map(|demand| self.unmet(demand)).collect()
    }

    /// The part of [`Report::why_empty`] that concerns only `property`.
    #[doc(hidden)]
    pub fn missing_premise(&self, property: Property) -> Option<String> {
        let model = self.holds(property).then_some(&self.model)?;
        // Convergence also demands one layout, so it can fail even if no key moves.
        if let Some(why) = self.idle_change().filter(|_| !property.is_about_convergence()) {
            return Some(why);
        }
        let decided = |(down, models): &(Down, Vec<&ClusterModel>)| {
            Some((*down, decided_by_setup(models, property)?.to_string()))
        };
        let unmet = || premises_of(model, property).into_iter().find_map(|it| self.unmet(it));
        self.naming_the_choice(self.placed.choices().iter().filter_map(decided).collect())
            .or_else(unmet)
            .or_else(|| self.lack_of_overlap(property))
    }

    /// Last-writer-wins loses one of two acknowledged puts that overlap. So if `no-lost-write` holds,
    /// no run has such puts, and a search for a witness would be in vain.
    pub(crate) fn lack_of_overlap(&self, property: Property) -> Option<String> {
        let is_register = self.model.scenario().cluster.versioning == Versioning::LastWriterWins;
        (is_register && property == Property::NoLostWrite)
            .then(|| "no concurrent write was tried, and last-writer-wins can lose one".into())
    }

    /// Why a user's property says nothing.
    pub(crate) fn why_user_goal_is_empty(&self, goal: Goal) -> Option<String> {
        let mut reasons = self.never_happens();
        reasons.extend(self.idle_change());
        if let Goal::User { name, is_liveness: true, .. } = goal {
            let invariant = Goal::User { name, is_wanted: false, is_liveness: false };
            let is_true = |model| {
                Monitor::new(invariant, model, &self.user_goals.properties)
                    .is_some_and(|at| !at.is_met())
            };
            if self.placed.models.iter().all(is_true) {
                reasons.push("it is true from the start".into());
            }
        }
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    fn idle_change(&self) -> Option<String> {
        let stays = has_changes(self.model.scenario())
            && !self.placed.models.iter().any(ClusterModel::moves_a_key);
        let is_refused = |it| matches!(it, Demand::Order(..)) && self.unmet(it).is_some();
        (stays && !Demand::of_scenario(&self.model).any(is_refused))
            .then(|| "no key moves in the change".into())
    }

    /// Says that `demand` has no witness.
    fn unmet(&self, demand: Demand) -> Option<String> {
        let its = self.follow_ups.unmet.iter().filter(|(_, it)| it.demand == demand);
        self.naming_the_choice(its.map(|(down, it)| (*down, it.to_string())).collect())
    }

    /// The first of `reasons`, with its choice of `down` unless each choice has one.
    fn naming_the_choice(&self, reasons: Vec<(Down, String)>) -> Option<String> {
        let (down, reason) = reasons.first()?;
        let down = NodeNumbers::of(self.model.scenario()).down(*down);
        let is_in_all = reasons.len() == self.placed.choices().len();
        Some(if is_in_all { reason.clone() } else { format!("with {down} down, {reason}") })
    }
}

/// Whether no demand lacks its witness only as far as an incomplete search can tell.
pub fn has_sought_all_witnesses(report: &Report) -> bool {
    report.follow_ups.unmet.iter().all(|(_, unmet)| unmet.is_certain)
}
