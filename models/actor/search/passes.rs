//! The searches that `Check` runs on the actors.

use super::checker::{Order, PackedActors, Until, search};
use super::space::ActorSpace;
use crate::model::ActorCluster;
use crate::properties::{Claim, UserProperty};
use dynamo_cluster_model::Action;
use dynamo_cluster_model::asked_within_bound;
use dynamo_cluster_model::search::{self, Exploration, Limits, Marks, Progress, fair_run};
use dynamo_cluster_model::search::{Exhaust as _, Space as _};
use dynamo_engine::{self as engine, PropertyKind, Search};
use dynamo_scenario::Property::{self, CanConverge, Converges};
use stateright::Model as _;

type Report<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// Checks the properties in `asked` on the actor model. If `order` is set, Stateright's checker
/// runs first. Our engine then searches the same model for the violations that Stateright cannot
/// find: livelocks, and violations of `can-converge` and `available-*`.
///
/// The second result is `Some` if the first search finished and the second one hit a limit. It then
/// lists the properties that the first search has already decided.
pub fn on_actors(
    mut actors: ActorCluster,
    asked: &[Property],
    order: Option<Order>,
    limits: Limits,
    report: Report<'_>,
) -> (Exploration<Action>, Option<Vec<Property>>) {
    // Skip Stateright's search if all the properties are about convergence or availability.
    // Stateright cannot prove these properties, so our engine would have to search the same states
    // again.
    let needs_stateright = asked.iter().any(|property| !property.is_about_continuations());
    let Some(order) = order.filter(|_| needs_stateright) else {
        return (by_our_engine(&actors, asked, limits, report), None);
    };
    actors.claims.retain(|claim| claim.flag().is_none_or(|flag| asked.contains(&flag)));
    let (mut first, runs) = by_stateright(&actors, order, limits, report);
    first
        .refuted
        .extend(actors.claims.iter().zip(runs).filter_map(|(claim, run)| claim.flag().zip(run)));
    let is_open =
        |property: &Property| property.is_about_continuations() && first.trace(*property).is_none();
    let (open, ended): (Vec<_>, Vec<_>) = asked.iter().copied().partition(is_open);
    if open.is_empty() || first.hit_limit() {
        return (first, None);
    }
    let time = limits.time.map(|time| time.saturating_sub(first.elapsed));
    let mut second = by_our_engine(&actors, &open, Limits { time, ..limits }, report);
    first.refuted.append(&mut second.refuted);
    // A `holds` verdict needs only one of the two searches to be exhaustive. So report an early
    // stop only if both searches stopped early, or if the second one hit a limit.
    let is_early = first.stopped.is_some() && second.stopped.is_some();
    let both = Exploration {
        stopped: second.stopped.filter(|_| is_early || second.hit_limit()),
        elapsed: first.elapsed + second.elapsed,
        progress: std::cmp::max_by_key(first.progress, second.progress, |progress| progress.unique),
        marks: first.marks.with(second.marks),
        ..first
    };
    (both, second.hit_limit().then_some(ended))
}

/// The result of a search, and for each property or goal the run that was found, if any: a
/// counterexample or an example.
type Runs = (Exploration<Action>, Vec<Option<Vec<Action>>>);

/// Searches for a counterexample or an example of each user-defined property in `own`. Uses
/// Stateright's checker if `order` is set, and our own engine otherwise.
pub fn own_on_actors(
    mut actors: ActorCluster,
    own: &[UserProperty],
    order: Option<Order>,
    limits: Limits,
    report: Report<'_>,
) -> Runs {
    actors.claims.clear();
    let actors = own.iter().cloned().fold(actors, ActorCluster::with);
    if let Some(order) = order {
        return by_stateright(&actors, order, limits, report);
    }
    let (space, indexes) =
        (ActorSpace { actors: &actors, own, checks_convergence: false }, 0..own.len() as u8);
    let asked = indexes.clone().map(|index| engine::Property::new(index, PropertyKind::Invariant));
    let search = Search::named(&space, asked.collect(), |index| index.number()).limits(limits);
    let mut found = search
        .progress(report)
        .breadth_first()
        .map(|step| actors.packed.unpack_action(step.action));
    let runs = indexes.map(|index| found.trace(index).map(Vec::from)).collect();
    found.refuted.clear();
    (found.map_properties(|_| unreachable!("no run is left")), runs)
}

/// Checks the user's liveness property `own`. As for `converges`, a counterexample is a fair run in
/// which the condition never becomes true.
///
/// The returned flag says that the search found a state from which no run within the bound on
/// delays makes the condition true. The bound itself may be the cause. So without a counterexample,
/// the property is then neither refuted nor known to hold.
pub fn eventually_on_actors(
    mut actors: ActorCluster,
    own: &UserProperty,
    limits: Limits,
    report: Report<'_>,
) -> (Runs, bool) {
    let (actors, own) = (&mut actors, std::slice::from_ref(own));
    actors.keep_answers();
    let is_bounded = actors.bound.is_some();
    let asked = if is_bounded { asked_within_bound(&[Converges]) } else { vec![Converges] };
    let space = ActorSpace { actors, own, checks_convergence: true };
    let mut found =
        search::of(&space, &asked, limits, report).breadth_first().map(|step| step.action);
    let mut lasso = found.trace(Converges).map(Vec::from);
    let stuck = found.trace(CanConverge).map(Vec::from);
    found.refuted.clear();
    if let (None, Some(run)) = (&lasso, &stuck) {
        actors.bound = None;
        let step = |state, action| actors.step(&state, action, &mut Marks::default());
        let last = Some(run.iter().fold(actors.initial(), step));
        let rest = fair_run(&ActorSpace { actors, own, checks_convergence: true }, &last);
        let rest = rest.map(|moves| moves.into_iter().map(|next| next.action));
        lasso = rest.map(|rest| run.iter().copied().chain(rest).collect());
    }
    let unpack = |action| actors.packed.unpack_action(action);
    let lasso = lasso.map(|run| run.into_iter().map(unpack).collect());
    ((found.map(unpack), vec![lasso]), stuck.is_some())
}

/// Searches the actors breadth-first for one run that reaches all mechanisms of `goal`.
pub fn example_on_actors(
    mut actors: ActorCluster,
    goal: Marks,
    limits: Limits,
    report: Report<'_>,
) -> (Option<Vec<Action>>, Exploration<Action>) {
    (actors.goal, actors.claims) = (goal, vec![Claim::Goal]);
    let (effort, mut runs) = by_stateright(&actors, Order::BreadthFirst, limits, report);
    (runs.remove(0), effort)
}

fn by_stateright(actors: &ActorCluster, order: Order, limits: Limits, report: Report<'_>) -> Runs {
    let model = PackedActors(actors.clone());
    let properties = model.properties();
    let mut found = search(model, properties, Until::Decided, order, limits, report);
    let unpack = |action| actors.packed.unpack_action(action);
    let mut run_of = |claim: &Claim| {
        Some(found.runs.remove(claim.heading().1)?.into_iter().map(unpack).collect())
    };
    let runs = actors.claims.iter().map(&mut run_of).collect();
    (found.exploration(&[]).map(unpack), runs)
}

fn by_our_engine(
    actors: &ActorCluster,
    asked: &[Property],
    limits: Limits,
    report: Report<'_>,
) -> Exploration<Action> {
    // Without a history, a bound on delays or repeating messages, a state of the actors is just its
    // packed state. So search the packed model directly.
    if !actors.history.is_kept() && actors.bound.is_none() && actors.repeating.is_none() {
        return actors.packed.unpacked(actors.packed.in_memory(asked, false, limits, report));
    }
    let checks_convergence = asked.iter().any(|property| property.is_about_convergence());
    let asked = if actors.bound.is_some() { &asked_within_bound(asked) } else { asked };
    let space = ActorSpace { actors, own: &[], checks_convergence };
    let found = search::of(&space, asked, limits, report).breadth_first();
    found.map(|step| actors.packed.unpack_action(step.action))
}
