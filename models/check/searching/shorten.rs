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

/// Removes unnecessary actions from a counterexample, until no single one can go. A fault goes together with
/// the actions that depend on it, such as a crash with its restart. Stops early if `goes_on` returns false.
/// A counterexample of `converges` is then extended to a lasso: a run that ends in a cycle.
pub(crate) fn shortened(
    model: &ClusterModel,
    property: Property,
    actions: Vec<Action>,
    goes_on: &dyn Fn() -> bool,
) -> Vec<Action> {
    let mut run = Run::at_start(model);
    actions.into_iter().for_each(|action| run.push(model, action));
    let widest = model.clone().with_heartbeats();
    // One removal can make a further action unnecessary, so the rounds go on until one removes nothing.
    let mut length = usize::MAX;
    while run.actions.len() < length {
        length = run.actions.len();
        for index in (0..length).rev().take_while(|_| goes_on()) {
            let sequels: &[Sequel] = match run.actions.get(index) {
                Some(action) if action.is_fault() => &[Sequel::Possible, Sequel::Similar],
                Some(_) => &[Sequel::Whole],
                None => &[],
            };
            for sequel in sequels {
                if let Some(shorter) = run.without(&widest, index, *sequel, property)
                    && shorter.refutes(model, property)
                {
                    run = shorter;
                    break;
                }
            }
        }
    }
    if property == Property::Converges {
        let cycle = fair_run(model, run.last());
        run.actions.extend(cycle.into_iter().flatten());
    }
    run.actions
}

/// Which of the actions after a removed one stay in the run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sequel {
    /// All stay, and must still be possible.
    Whole,
    /// Those that are still possible stay, up to the first violation.
    Possible,
    /// Like `Possible`, but a similar action may take the place of one that has become impossible.
    Similar,
}

/// Actions, with the state before each of them and after the last.
struct Run {
    actions: Vec<Action>,
    states: Vec<State>,
}

impl Run {
    fn at_start(model: &ClusterModel) -> Run {
        Run { actions: Vec::new(), states: vec![model.initial()] }
    }

    fn last(&self) -> &State {
        &self.states[self.actions.len()]
    }

    fn push(&mut self, model: &ClusterModel, action: Action) {
        self.states.push(model.step(self.last(), &action));
        self.actions.push(action);
    }

    /// Returns this run without the action at `index`, or `None` if the `sequel` is impossible.
    fn without(
        &self,
        model: &ClusterModel,
        index: usize,
        sequel: Sequel,
        property: Property,
    ) -> Option<Run> {
        let (actions, states) = (self.actions[..index].to_vec(), self.states[..=index].to_vec());
        let mut run = Run { actions, states };
        for action in &self.actions[index + 1..] {
            let offered = model.actions(run.last());
            if offered.contains(action) {
                run.push(model, action.clone());
            } else if sequel == Sequel::Whole {
                return None;
            } else if sequel == Sequel::Similar
                && let Some(similar) = offered.into_iter().find(|new| is_like(new, action))
            {
                run.push(model, similar);
            }
            if sequel != Sequel::Whole && run.last().violated.has(property) {
                break;
            }
        }
        Some(run)
    }

    /// Whether the last state violates `property`. A liveness property needs a further search from that
    /// state. If that search hits its state limit, the result is false.
    fn refutes(&self, model: &ClusterModel, property: Property) -> bool {
        let last = self.last();
        match property {
            Property::Converges => {
                stem(model, &Vec::from_iter(&self.states), &Vec::from_iter(&self.actions)).is_some()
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
}

/// Whether `new` takes the place of `old` in a run that lacks a fault. After a lost disk, for example, the
/// same request has messages with other versions.
fn is_like(new: &Action, old: &Action) -> bool {
    match (new, old) {
        (Action::Deliver(new), Action::Deliver(old)) => {
            let (one, other) = (&new.message, &old.message);
            (new.from, new.to, one.request()) == (old.from, old.to, other.request())
                && (one == other
                    || (one.request().is_some() && one.is_answer() == other.is_answer()))
        }
        (Action::Call { client, node, .. }, Action::Call { client: same, node: old_node, .. }) => {
            (client, node) == (same, old_node)
        }
        _ => false,
    }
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
/// violates `property`.
pub fn refutes(model: &ClusterModel, property: Property, trace: &[Action]) -> bool {
    states_of(model, trace)
        .is_some_and(|states| Run { actions: trace.to_vec(), states }.refutes(model, property))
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
