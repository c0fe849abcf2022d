//! Says which "holds" verdicts are *empty* (vacuous). For example, `read-your-writes` holds in a
//! scenario in which no client reads after its own write, but that says nothing about the protocol.
//!
//! A verdict is empty if a *required event* happens in no run. Such an event is a fault or a
//! command that the scenario asks for, or the premise of the property. `Demand` in
//! `cluster_model/search/demands.rs` lists them. A run in which the event happens is its *witness*,
//! and `searching/follow_ups.rs` has looked for those.
//!
//! A witness in any placement of the keys is enough. But `down = 1` makes a claim for each node
//! that can be down, so each choice of that node needs its own witness.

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

    /// Returns one sentence for each command, kind of fault and switch of the scenario that happens
    /// in no run.
    pub fn never_happens(&self) -> Vec<String> {
        let asked = Demand::of_scenario(&self.model);
        asked.filter_map(|event| self.unmet(event)).collect()
    }

    /// Returns the reason why `property` alone is empty, such as a premise that no run has.
    /// [`Report::why_empty`] adds the reasons that concern all properties.
    #[doc(hidden)]
    pub fn missing_premise(&self, property: Property) -> Option<String> {
        let model = self.holds(property).then_some(&self.model)?;
        // A change that moves no key tests nothing of safety. It still tests convergence, which
        // also requires that all nodes agree on the layout.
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

    /// Returns why `no-lost-write` is empty under last-writer-wins.
    ///
    /// That scheme always loses one of two concurrent acknowledged puts. So if the property holds,
    /// the scenario has no such puts, and no search for a witness is needed.
    pub(crate) fn lack_of_overlap(&self, property: Property) -> Option<String> {
        let is_register = self.model.scenario().cluster.versioning == Versioning::LastWriterWins;
        (is_register && property == Property::NoLostWrite)
            .then(|| "no concurrent write was tried, and last-writer-wins can lose one".into())
    }

    /// Returns the reasons why the verdict on a property that a user has written is empty. A
    /// liveness property is also empty if its condition is already true in the initial state.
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

    /// Returns a reason if the scenario has a layout change in which no key gets a new owner. If a
    /// command is always refused, that is the better reason, and this function returns `None`.
    fn idle_change(&self) -> Option<String> {
        let stays = has_changes(self.model.scenario())
            && !self.placed.models.iter().any(ClusterModel::moves_a_key);
        let is_refused = |it| matches!(it, Demand::Order(..)) && self.unmet(it).is_some();
        (stays && !Demand::of_scenario(&self.model).any(is_refused))
            .then(|| "no key moves in the change".into())
    }

    /// Returns a sentence that says that `event` never happens, or `None` if it has a witness.
    fn unmet(&self, event: Demand) -> Option<String> {
        let its = self.follow_ups.unmet.iter().filter(|(_, it)| it.demand == event);
        self.naming_the_choice(its.map(|(down, it)| (*down, it.to_string())).collect())
    }

    /// Returns the first of `reasons`. Each reason belongs to one choice of the nodes that are
    /// down. If some choices have no reason, the text names the choice to which it applies.
    fn naming_the_choice(&self, reasons: Vec<(Down, String)>) -> Option<String> {
        let (down, reason) = reasons.first()?;
        let down = NodeNumbers::of(self.model.scenario()).down(*down);
        let is_in_all = reasons.len() == self.placed.choices().len();
        Some(if is_in_all { reason.clone() } else { format!("with {down} down, {reason}") })
    }
}

/// Whether each search for a missing witness ran to its end. If one did not, a verdict only may be
/// empty.
pub fn has_sought_all_witnesses(report: &Report) -> bool {
    report.follow_ups.unmet.iter().all(|(_, unmet)| unmet.is_certain)
}
