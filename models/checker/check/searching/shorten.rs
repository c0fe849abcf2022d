//! Shortens counterexamples, and tests by a replay whether a sequence of actions is a
//! counterexample.
//!
//! A counterexample from a search of the full model is not shortened. If that search is
//! breadth-first, the counterexample is already a shortest one.

use crate::check::planning::goal::Goal;
use crate::check::planning::query::GoalGroup;
use crate::check::{Finding, Method, Report, Status};
use crate::clock::Instant;
use crate::cluster_model::{Action, ClusterModel, MOST_STATES_AHEAD, State};
use crate::scenario::Property;
use crate::search::{Exploration, Known, Limits, Stopped, cut_off_within, fair_run, stem};
use crate::trace::Trace;
use dynamo_protocol::door::Timer;

impl Report {
    /// Builds a report from one run that refutes `property`. The run is shortened first.
    pub(crate) fn of_run(model: &ClusterModel, property: Property, run: Vec<Action>) -> Report {
        let never_stop_early = || true;
        let run = shortened(model, property, run, &never_stop_early);
        let listed = model.scenario().expect.iter().find(|(listed, _)| *listed == property);
        let expected = listed.and_then(|(_, expected)| expected.map(Status::from));
        let mut report = Report::of(model);
        let mut trace = Trace::new(&report.model_of(property), Some(property), &run);
        trace.may_be_longer = true;
        let finding =
            Finding::new(Goal::Violation(property), &report.space, Status::Refuted, Some(trace));
        report.findings.push(Finding { expected, method: Some(Method::Narrowed), ..finding });
        // No search has taken place, so the result of the main search has only this run, and no
        // counts.
        let main = Exploration {
            refuted: vec![(property, run)],
            stopped: Some(Stopped::AllRefuted),
            ..Exploration::empty()
        };
        report.passes.push((GoalGroup::Main, main));
        report
    }
}

/// Removes unnecessary actions from a counterexample, until no single action can be removed. A
/// fault is removed together with the actions that depend on it, such as a crash with its restart.
/// Stops early if `goes_on` returns false.
///
/// A counterexample of `converges` is then extended to a lasso: a run that ends in a cycle.
pub(crate) fn shortened(
    model: &ClusterModel,
    property: Property,
    actions: Vec<Action>,
    goes_on: &dyn Fn() -> bool,
) -> Vec<Action> {
    let mut run = RunWithStates::at_start(model);
    for action in actions {
        run.push(model, action);
    }
    // The counterexample may contain missed heartbeats, which `model` itself does not offer.
    let with_heartbeats = model.clone().with_heartbeats();
    // One removal can make a further action unnecessary. So go through the run again and again,
    // from its last action to its first, until its length stays the same.
    loop {
        let length_before = run.actions.len();
        for index in (0..length_before).rev() {
            if !goes_on() {
                break;
            }
            let strategies: &[KeptActions] = match run.actions.get(index) {
                Some(action) if action.is_fault() => &[KeptActions::Possible, KeptActions::Similar],
                // A retry ends a node's suspicion of a peer. Without the retry, the node cannot
                // begin to suspect that peer again, so allow later actions to be dropped too.
                Some(Action::Fire { timer: Timer::Retry(_), .. }) => &[KeptActions::Possible],
                Some(_) => &[KeptActions::All],
                // The run no longer has an action at this index.
                None => &[],
            };
            for &strategy in strategies {
                if let Some(shorter) = run.without(&with_heartbeats, index, strategy, property)
                    && shorter.refutes(model, property)
                {
                    run = shorter;
                    break;
                }
            }
        }
        if run.actions.len() == length_before {
            break;
        }
    }
    if property == Property::Converges
        && let Some(cycle) = fair_run(model, run.last())
    {
        run.actions.extend(cycle);
    }
    run.actions
}

/// Says which later actions of a run are kept when one action is removed from that run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeptActions {
    /// All later actions stay. The removal fails if one of them has become impossible.
    All,
    /// The later actions that are still possible stay. The run ends at its first violation.
    Possible,
    /// Like `Possible`, but a similar action may replace one that has become impossible.
    Similar,
}

/// A sequence of actions, with the state before each action and the state after the last one.
struct RunWithStates {
    actions: Vec<Action>,
    states: Vec<State>,
}

impl RunWithStates {
    /// Returns the run without any action, which is in the initial state of `model`.
    fn at_start(model: &ClusterModel) -> RunWithStates {
        RunWithStates { actions: Vec::new(), states: vec![model.initial()] }
    }

    /// Returns the state after the last action.
    fn last(&self) -> &State {
        &self.states[self.actions.len()]
    }

    /// Appends `action` and the state that it leads to. Does not test whether `action` is possible.
    fn push(&mut self, model: &ClusterModel, action: Action) {
        self.states.push(model.step(self.last(), &action));
        self.actions.push(action);
    }

    /// Returns this run without the action at `index`, by replaying the actions after it. Returns
    /// `None` if `kept_actions` demands that all of these stay, but one has become impossible.
    fn without(
        &self,
        model: &ClusterModel,
        index: usize,
        kept_actions: KeptActions,
        property: Property,
    ) -> Option<RunWithStates> {
        let actions = self.actions[..index].to_vec();
        let states = self.states[..=index].to_vec();
        let mut run = RunWithStates { actions, states };
        for action in &self.actions[index + 1..] {
            let offered = model.actions(run.last());
            if offered.contains(action) {
                run.push(model, action.clone());
            } else if kept_actions == KeptActions::All {
                return None;
            } else if kept_actions == KeptActions::Similar
                && let Some(similar) = offered.into_iter().find(|new| is_like(new, action))
            {
                run.push(model, similar);
            }
            let may_drop_actions = kept_actions != KeptActions::All;
            if may_drop_actions && run.last().violated.has(property) {
                break;
            }
        }
        Some(run)
    }

    /// Whether this run violates `property`. For a safety property, the last state alone tells.
    /// Convergence and availability need a further search from the last state. If that search hits
    /// its limit of states, the result is false.
    fn refutes(&self, model: &ClusterModel, property: Property) -> bool {
        let last = self.last();
        match property {
            Property::Converges => {
                // The run either ends in a fair cycle on which the replicas never agree, or can be
                // continued to such a cycle.
                let states = Vec::from_iter(&self.states);
                let actions = Vec::from_iter(&self.actions);
                let is_lasso = stem(model, &states, &actions).is_some();
                is_lasso || fair_run(model, last).is_some()
            }
            Property::CanConverge => {
                // No state in which the replicas agree is reachable from the last state.
                let packed = model.packed();
                cut_off_within(&packed, &packed.pack(last), MOST_STATES_AHEAD).is_some()
            }
            Property::AvailableWrites | Property::AvailableReads => {
                // Some further request cannot succeed from the last state.
                let limits = Limits { states: Some(MOST_STATES_AHEAD as u64), ..Limits::default() };
                let mut cache = Known::default();
                cache.keep_to(limits, Instant::now());
                let failing_requests = model.unanswered(last, &[property], &mut cache);
                !failing_requests.is_empty()
            }
            _ => last.violated.has(property),
        }
    }
}

/// Whether the action `new` can replace the action `old` after a fault was removed from a run.
/// Without a lost disk, for example, the messages of the same request carry other versions.
fn is_like(new: &Action, old: &Action) -> bool {
    match (new, old) {
        (Action::Deliver(new), Action::Deliver(old)) => {
            let request = new.message.request();
            let has_same_route = new.from == old.from && new.to == old.to;
            let has_same_request = request == old.message.request();
            // The content may differ only if the messages belong to a request, and if both or
            // neither of them are answers.
            let has_same_role =
                request.is_some() && new.message.is_answer() == old.message.is_answer();
            has_same_route && has_same_request && (new.message == old.message || has_same_role)
        }
        (
            Action::Call { client, node, .. },
            Action::Call { client: old_client, node: old_node, .. },
        ) => client == old_client && node == old_node,
        _ => false,
    }
}

/// Returns those counterexamples in `found` that also refute `property` in the full model, which
/// allows all runs of the scenario. `is_full_search` says that `found` comes from a search of the
/// full model, and not of a subset of its runs.
pub(crate) fn confirmed<'a>(
    model: &ClusterModel,
    property: Property,
    found: &'a Exploration<Action>,
    is_full_search: bool,
) -> impl Iterator<Item = &'a [Action]> {
    let counterexamples_of = |wanted: Property| {
        let matching = found.refuted.iter().filter(move |(refuted, _)| *refuted == wanted);
        matching.map(|(_, run)| &run[..])
    };
    let mut runs = Vec::from_iter(counterexamples_of(property));
    if !is_full_search && property == Property::Converges {
        // If the replicas can no longer agree after a run, that run may refute `converges` too.
        runs.extend(counterexamples_of(Property::CanConverge));
    }
    // A subset of the runs may lack just the steps with which the replicas would agree. So its
    // counterexamples to convergence must be replayed in the full model.
    let is_certain = is_full_search || !property.is_about_convergence();
    runs.into_iter().filter(move |run| is_certain || refutes(model, property, run))
}

/// Returns true if the actions of `trace` are possible in this order, and end in a state that
/// violates `property`.
pub fn refutes(model: &ClusterModel, property: Property, trace: &[Action]) -> bool {
    let Some(states) = states_of(model, trace) else { return false };
    let run = RunWithStates { actions: trace.to_vec(), states };
    run.refutes(model, property)
}

/// Replays `run`, and returns the initial state followed by the state after each action. Returns
/// `None` if an action is impossible. Missed heartbeats count as possible, even if `model` does not
/// offer them.
pub(crate) fn states_of(model: &ClusterModel, run: &[Action]) -> Option<Vec<State>> {
    let mut states = vec![model.initial()];
    let with_heartbeats = model.clone().with_heartbeats();
    for action in run {
        let state = states.last()?;
        if !with_heartbeats.actions(state).contains(action) {
            return None;
        }
        states.push(model.step(state, action));
    }
    Some(states)
}
