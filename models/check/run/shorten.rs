//! Shortens counterexamples. This is needed for every search except the exhaustive breadth-first
//! search, whose counterexamples are already shortest.

use crate::check::{Judgement, Method, Report, Verdict};
use crate::clock::Instant;
use crate::cluster_model::{Action, ClusterModel, MOST_STATES_AHEAD, State};
use crate::scenario::Property;
use crate::search::{Exploration, Known, Limits, Stopped, cut_off_within, fair_run, stem};

impl Report {
    /// Builds a report from one run that refutes `property`. The run is shortened first.
    pub(crate) fn of_run(model: &ClusterModel, property: Property, run: Vec<Action>) -> Report {
        let run = shortened(model, property, run, &|| true);
        let expected =
            model.scenario().expect.iter().find(|it| it.0 == property).and_then(|it| it.1);
        let judgement = Judgement { property, verdict: Verdict::Refuted(run.clone()), expected };
        let (refuted, stopped) = (vec![(property, run)], Some(Stopped::AllRefuted));
        let main = Some(Exploration { refuted, stopped, ..Exploration::empty() });
        Report {
            main,
            ..Report::of(model, [None, None], vec![judgement], vec![(property, Method::Narrowed)])
        }
    }
}

/// Removes unnecessary actions from a counterexample, one at a time, but keeps its faults. Stops
/// early if `goes_on` returns false. A counterexample of `converges` is then extended to a lasso: a
/// run that ends in a cycle.
pub(crate) fn shortened(
    model: &ClusterModel,
    property: Property,
    mut trace: Vec<Action>,
    goes_on: &dyn Fn() -> bool,
) -> Vec<Action> {
    let (mut place, mut length) = (trace.len(), trace.len());
    while goes_on() {
        if place == 0 {
            // If this round over the trace removed an action, start another round. One removal can
            // make a further action unnecessary.
            if std::mem::replace(&mut length, trace.len()) == trace.len() || trace.is_empty() {
                break;
            }
            place = trace.len();
        }
        place -= 1;
        let mut shorter = trace.clone();
        let is_kept =
            shorter.remove(place).fault().is_some_and(|it| model.scenario().faults[it] > 0);
        if !is_kept && refutes(model, property, &shorter) {
            trace = shorter;
        }
    }
    if property == Property::Converges {
        let last = trace.iter().fold(model.initial(), |state, action| model.step(&state, action));
        trace.extend(fair_run(model, &last).into_iter().flatten());
    }
    trace
}

/// The runs that refute `property` in the full model. `is_full` says that `done` has searched it.
pub(crate) fn confirmed<'a>(
    model: &ClusterModel,
    property: Property,
    done: &'a Exploration<Action>,
    is_full: bool,
) -> impl Iterator<Item = &'a [Action]> {
    let of = |wanted| done.refuted.iter().filter(move |it| it.0 == wanted).map(|it| &it.1[..]);
    let stuck =
        of(Property::CanConverge).filter(move |_| !is_full && property == Property::Converges);
    let is_sure = is_full || !property.is_about_convergence();
    of(property).chain(stuck).filter(move |run| is_sure || refutes(model, property, run))
}

/// Returns true if the actions of `trace` are possible in this order, and end in a state that
/// violates `property`. A liveness property needs a further search from that state. If that search
/// hits its state limit, the result is false.
pub fn refutes(model: &ClusterModel, property: Property, trace: &[Action]) -> bool {
    let Some(states) = states_of(model, trace) else { return false };
    let last = &states[trace.len()];
    match property {
        Property::Converges => {
            stem(model, &Vec::from_iter(&states), &Vec::from_iter(trace)).is_some()
                || fair_run(model, last).is_some()
        }
        Property::CanConverge => {
            let packed = model.packed();
            cut_off_within(&packed, &packed.pack(last), MOST_STATES_AHEAD).is_some()
        }
        Property::AvailableWrites | Property::AvailableReads => {
            let (mut known, states) = (Known::default(), Some(MOST_STATES_AHEAD as u64));
            known.keep_to(Limits { states, ..Limits::default() }, Instant::now());
            !model.unanswered(last, &[property], &mut known).is_empty()
        }
        _ => last.violated.has(property),
    }
}

/// The states of `run`, or `None` if one of its actions is impossible.
pub(crate) fn states_of(model: &ClusterModel, run: &[Action]) -> Option<Vec<State>> {
    let mut states = vec![model.initial()];
    let widest = model.clone().with_heartbeats();
    for action in run {
        let state = states.last()?;
        if !widest.actions(state).contains(action) {
            return None;
        }
        states.push(model.step(state, action));
    }
    Some(states)
}
