//! Replaces a counterexample or example by one with fewer kinds of fault, so that its explanation
//! blames only the faults that are needed.
//!
//! Removing steps from the run cannot do this, because a faulty step often does necessary work too.
//! A duplicate also delivers the message, and a step that loses an answer also makes the client's
//! call. A shortest run may also use a fault only because that saves steps.

use super::follow_ups::{FollowUp, flagged, original_of, scenario_asking_only, spaces};
use super::shorten::states_of;
use crate::check::space::SearchSpace;
use crate::check::{Finding, Method, Report};
use crate::cluster_model::ClusterModel;
use crate::scenario::{Fault, FaultCounts, Property};
use crate::trace::Trace;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The budget of states for each search that omits one kind of fault.
const STATES: u64 = 40_000;

impl FollowUp<'_> {
    /// For each kind of fault that a run in `report` uses, searches briefly without that kind. If
    /// that search finds a run, the new run replaces the old one, even if it is longer.
    pub(crate) fn drop_needless_faults(&mut self, report: &mut Report) {
        for space in &spaces(report) {
            let mut tried = BTreeSet::new();
            loop {
                let mut untried = flagged(report, space).flat_map(with_fewer_faults);
                let Some(fewer) = untried.find(|fewer| !tried.contains(fewer)) else { break };
                drop(untried);
                tried.insert(fewer);
                self.seek_within(fewer, report, space);
            }
        }
    }

    /// Searches for runs with at most the fault counts `faults`, for each finding of `space` whose
    /// run uses all these faults and more. A run that is found replaces the finding's trace.
    fn seek_within(
        &mut self,
        faults: FaultCounts,
        report: &mut Report,
        space: &Arc<SearchSpace>,
    ) -> Option<()> {
        let has_more = |finding: &&Finding| {
            faults_of(finding).is_some_and(|own| faults.is_within(own) && faults != own)
        };
        let wanted = flagged(report, space).filter(has_more);
        let properties = Vec::from_iter(wanted.map(|finding| finding.goal.flag()));
        let mut scenario = scenario_asking_only(space, &properties);
        for &fault in Fault::ALL {
            scenario.faults.budgets[fault] = scenario.faults[fault].min(faults[fault]);
        }
        let changed = self.check_changed(report, space, ("fewer-faults", STATES), &scenario)?;
        for finding in &changed.findings {
            let Some(run) = finding.trace.as_ref().and_then(|run| self.in_own_scenario(run)) else {
                continue;
            };
            // Compare the run's faults with `faults`, although the scenario was limited to these
            // counts. A search that adds missed heartbeats can find a run with more suspicions of
            // peers than the scenario allows.
            if run.before(run.steps.len()).spent.is_within(faults)
                && let Some(original) = original_of(finding, report, space)
            {
                (original.trace, original.method) = (Some(run), Some(Method::Narrowed));
            }
        }
        Some(())
    }

    /// Replays `run` with the fault budgets, properties and outcomes of the user's scenario.
    /// Returns `None` if the run is impossible there, or no longer violates its property.
    fn in_own_scenario(&self, run: &Trace) -> Option<Trace> {
        let mut scenario = run.model.scenario().clone().asking_as(self.query.scenario);
        scenario.faults.budgets = self.query.scenario.faults.budgets;
        let model = ClusterModel::varied(&scenario, run.model.variant().clone()).ok()?;
        let model = if run.model.prunes() { model } else { model.without_pruning() };
        let has_history = run.property == Some(Property::Linearizable);
        let model = if has_history { model.with_history() } else { model };
        let actions = run.actions_after_setup();
        states_of(&model, &actions)?;
        let mut trace = Trace::new(&model, run.property, &actions);
        trace.may_be_longer = true;
        (run.property.is_none() || trace.refutes()).then_some(trace)
    }
}

/// Returns the faults of the run of `finding`, if it has a run of the scenario as it is written.
fn faults_of(finding: &Finding) -> Option<FaultCounts> {
    let run = finding.trace.as_ref().filter(|_| finding.variations.is_empty())?;
    Some(run.before(run.steps.len()).spent)
}

/// Returns one set of fault counts for each kind of fault in the run of `finding`. Each set has the
/// run's faults without that kind. Faults that the scenario's `setup` uses are never removed.
fn with_fewer_faults(finding: &Finding) -> Vec<FaultCounts> {
    let Some(spent) = faults_of(finding) else { return Vec::new() };
    let in_setup = finding.space.model().initial().spent;
    let mut all = Vec::new();
    for (fault, count) in spent.iter() {
        if count > in_setup[fault] {
            let mut fewer = spent;
            fewer[fault] = in_setup[fault];
            all.push(fewer);
        }
    }
    all
}
