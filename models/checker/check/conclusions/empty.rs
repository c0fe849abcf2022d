//! Says which "holds" verdicts are *empty*, that is, vacuously true. For example,
//! `read-your-writes` holds in a scenario in which no client reads after its own write, but that
//! says nothing about the protocol.
//!
//! A verdict is empty if a *required event* happens in no run. Such an event is a fault or a
//! command that the scenario asks for, or the precondition of the property. `Demand` in
//! `cluster_model/search/demands.rs` lists these events. An example run in which the event happens
//! is called its *witness*. `searching/follow_ups.rs` has already looked for the witnesses, and
//! this file describes the missing ones. It also detects a few cases that need no search, such as a
//! layout change that moves no key.
//!
//! One example run is enough for an event, whichever nodes own the keys in that run. But `down = 1`
//! makes a claim for each node that can be down, so each choice of that node needs its own example.

use crate::check::monitor::{Monitor, UserProperties};
use crate::check::planning::goal::Goal;
use crate::check::space::SearchSpace;
use crate::check::{Finding, Report};
use crate::cluster_model::placements::has_changes;
use crate::cluster_model::{ClusterModel, Demand};
use crate::cluster_model::{decided_by_setup, premises_of};
use crate::scenario::Down;
use crate::scenario::NodeNumbers;
use crate::scenario::{Property, Versioning};

impl Finding {
    /// Returns the reasons why this "holds" or "never" is vacuously true, such as "no client reads
    /// after its own write". The reasons include those of [`Report::never_happens`]. Returns `None`
    /// if the verdict is another one, or if no such reason is known.
    pub fn why_empty(&self) -> Option<String> {
        if !self.status.has_no_run() || !self.goal.has_flag() {
            return None;
        }
        let mut reasons = self.space.never_happens();
        reasons.extend(self.missing_premise());
        join_reasons(&reasons)
    }

    /// Returns the part of [`Finding::why_empty`] that is specific to this goal, such as a
    /// precondition that no run meets.
    pub fn missing_premise(&self) -> Option<String> {
        let is_flagged = self.status.has_no_run() && self.goal.has_flag();
        if is_flagged { self.space.missing_premise(self.goal.flag()) } else { None }
    }
}

impl Report {
    /// Returns [`Finding::why_empty`] for `property`.
    pub fn why_empty(&self, property: Property) -> Option<String> {
        self.property(property)?.why_empty()
    }

    /// Returns one sentence for each event that the scenario asks for, but that happens in no run.
    /// Such an event is a command, a client's step that waits for another step, a kind of fault, or
    /// the effect of an optional setting.
    pub fn never_happens(&self) -> Vec<String> {
        self.space.never_happens()
    }

    /// Whether each event of [`Report::never_happens`] is certain never to happen. If a limit
    /// stopped the search for such an event, the report can only say that a verdict may be vacuous.
    pub fn has_sought_all_witnesses(&self) -> bool {
        self.space.has_sought_all_witnesses()
    }
}

impl SearchSpace {
    fn never_happens(&self) -> Vec<String> {
        let required_events = Demand::of_scenario(self.model());
        required_events.filter_map(|event| self.describe_missing_event(event)).collect()
    }

    pub(super) fn has_sought_all_witnesses(&self) -> bool {
        self.unmet().iter().all(|(_, missing)| missing.is_certain)
    }

    fn missing_premise(&self, property: Property) -> Option<String> {
        // A layout change that moves no key tests nothing of safety. It still tests convergence,
        // which also requires that all nodes agree on the layout.
        if let Some(reason) = self.idle_change()
            && !property.is_about_convergence()
        {
            return Some(reason);
        }
        // The scenario's setup or its settings alone may make a violation impossible. That can
        // depend on which nodes are down, so test each choice of those nodes.
        let mut setup_reasons = Vec::new();
        for (down, models) in self.placed.choices() {
            if let Some(reason) = decided_by_setup(&models, property) {
                setup_reasons.push((down, reason.to_string()));
            }
        }
        if let Some(reason) = self.first_reason_with_down_nodes(setup_reasons) {
            return Some(reason);
        }
        // A violation may need an event that happens in no run, such as a read after a write.
        for precondition in premises_of(self.model(), property) {
            if let Some(reason) = self.describe_missing_event(precondition) {
                return Some(reason);
            }
        }
        self.lack_of_overlap(property)
    }

    /// Returns the reason why `no-lost-write` can hold only vacuously under last-writer-wins.
    /// Returns `None` for any other property or kind of versioning.
    ///
    /// Last-writer-wins always loses one of two concurrent acknowledged puts. So if the property
    /// holds, the scenario has no such puts, and the check need not search for an example of them.
    pub(crate) fn lack_of_overlap(&self, property: Property) -> Option<String> {
        let versioning = self.scenario().cluster.versioning;
        if versioning == Versioning::LastWriterWins && property == Property::NoLostWrite {
            Some("no concurrent write was tried, and last-writer-wins can lose one".into())
        } else {
            None
        }
    }

    /// Returns the reasons why a property that a user has written in Rust holds only vacuously, or
    /// `None` if there is no such reason. A liveness property is also vacuous if its condition is
    /// already true in the initial state.
    pub(crate) fn why_user_goal_is_empty(
        &self,
        goal: Goal,
        own: &UserProperties,
    ) -> Option<String> {
        let mut reasons = self.never_happens();
        reasons.extend(self.idle_change());
        if let Goal::User { name, is_liveness: true, .. } = goal {
            // Evaluate the condition in the initial state, as if it were an invariant. A new
            // `Monitor` starts in that state, and `is_met` says that the invariant is violated.
            let violation = Goal::User { name, is_wanted: false, is_liveness: false };
            let is_true_at_start = |model| {
                Monitor::new(violation, model, own).is_some_and(|monitor| !monitor.is_met())
            };
            if self.placed.models.iter().all(is_true_at_start) {
                reasons.push("it is true from the start".into());
            }
        }
        join_reasons(&reasons)
    }

    /// If the scenario has a layout change in which no key gets a new owner, returns a sentence
    /// that says so. Returns `None` if some operator command is accepted in no run, because that
    /// explains better why the change tests nothing.
    fn idle_change(&self) -> Option<String> {
        if !has_changes(self.scenario()) {
            return None;
        }
        if self.placed.models.iter().any(ClusterModel::moves_a_key) {
            return None;
        }
        for event in Demand::of_scenario(self.model()) {
            let is_command = matches!(event, Demand::Order(..));
            if is_command && self.describe_missing_event(event).is_some() {
                return None;
            }
        }
        Some("no key moves in the change".into())
    }

    /// Returns a sentence that says that `event` never happens. Returns `None` unless the check has
    /// looked for a run with that event and has found none.
    fn describe_missing_event(&self, event: Demand) -> Option<String> {
        let mut reasons = Vec::new();
        for (down, missing) in self.unmet() {
            if missing.demand == event {
                reasons.push((*down, missing.to_string()));
            }
        }
        self.first_reason_with_down_nodes(reasons)
    }

    /// Returns the first of `reasons`. Each reason belongs to one choice of the nodes that are down
    /// from the start. If some choices have no reason, the text names the nodes of the first
    /// reason, as in `with n1 down, ...`.
    fn first_reason_with_down_nodes(&self, reasons: Vec<(Down, String)>) -> Option<String> {
        let (down, reason) = reasons.first()?;
        let down_nodes = NodeNumbers::of(self.scenario()).down(*down);
        let each_choice_has_a_reason = reasons.len() == self.placed.choices().len();
        if each_choice_has_a_reason {
            Some(reason.clone())
        } else {
            Some(format!("with {down_nodes} down, {reason}"))
        }
    }
}

/// Joins `reasons` with semicolons. Returns `None` if there are no reasons.
fn join_reasons(reasons: &[String]) -> Option<String> {
    if reasons.is_empty() { None } else { Some(reasons.join("; ")) }
}
