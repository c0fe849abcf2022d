//! The searches that [`Check`](crate::check::Check) runs on the actors.

use super::checker::{Order, Until, search};
use crate::actor_model::ActorCluster;
use crate::cluster_model::{Action, ClusterModel};
use crate::properties::{Claim, UserProperty};
use crate::scenario::Property;
use crate::search::{self, Exploration, Limits, Marks, Progress};
use ::stateright::{Expectation, Model as _};

type Report<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// Checks the properties in `asked` on the actor model. If `order` is set, Stateright's checker
/// runs first. Our engine then searches the same model for the violations that Stateright cannot
/// find: livelocks, and violations of `can-converge` and `available-*`.
pub(crate) fn on_actors(
    cluster: &ClusterModel,
    asked: &[Property],
    order: Option<Order>,
    limits: Limits,
    report: Report<'_>,
) -> Exploration<Action> {
    let actors = ActorCluster::new(cluster.clone());
    let Some(order) = order else {
        return search::of(&actors, asked, limits, report).breadth_first();
    };
    let mut properties = actors.properties();
    let is_asked = |name| asked.iter().any(|property| property.name() == name);
    properties.retain(|it| it.expectation == Expectation::Sometimes || is_asked(it.name));
    let searched = search(actors.clone(), properties, Until::Decided, order, limits, report);
    let mut first = searched.exploration(asked);
    let is_open = |it: &Property| it.is_about_continuations() && first.trace(*it).is_none();
    let open: Vec<Property> = asked.iter().copied().filter(is_open).collect();
    if open.is_empty() || first.hit_limit() {
        return first;
    }
    let time = limits.time.map(|time| time.saturating_sub(first.elapsed));
    let mut second = search::of(&actors, &open, Limits { time, ..limits }, report).breadth_first();
    first.refuted.append(&mut second.refuted);
    // A `holds` verdict needs only one of the two searches to be exhaustive. So report an early
    // stop only if both searches stopped early, or if the second one hit a limit.
    let is_early = first.stopped.is_some() && second.stopped.is_some();
    Exploration {
        stopped: second.stopped.filter(|_| is_early || second.hit_limit()),
        elapsed: first.elapsed + second.elapsed,
        progress: std::cmp::max_by_key(first.progress, second.progress, |it| it.unique),
        marks: first.marks.with(second.marks),
        ..first
    }
}

/// Searches the actor model breadth-first for each user-defined property in `own`. Returns, for
/// each, the counterexample that was found, or the example if the property is a goal. Also returns
/// whether the search was complete and sound.
pub(crate) fn own_on_actors(
    cluster: &ClusterModel,
    own: &[UserProperty],
    limits: Limits,
    report: Report<'_>,
) -> (Vec<Option<Vec<Action>>>, bool) {
    let actors = own.iter().cloned().fold(ActorCluster::new(cluster.clone()), ActorCluster::with);
    let mut properties = actors.properties();
    properties.drain(..properties.len() - own.len());
    let mut found = search(actors, properties, Until::Decided, Order::BreadthFirst, limits, report);
    let runs = own.iter().map(|own| found.runs.remove(own.name)).collect();
    let effort = found.exploration(&[]);
    (runs, !effort.hit_limit() && !cluster.is_reduced_wrongly(effort.marks))
}

/// Searches the actors breadth-first for one run that reaches all mechanisms of `goal`.
pub(crate) fn example_on_actors(
    cluster: &ClusterModel,
    goal: Marks,
    limits: Limits,
    report: Report<'_>,
) -> (Option<Vec<Action>>, Exploration<Action>) {
    let mut actors = ActorCluster::new(cluster.clone());
    (actors.goal, actors.claims) = (goal, vec![Claim::Goal]);
    let properties = actors.properties();
    let mut found = search(actors, properties, Until::Decided, Order::BreadthFirst, limits, report);
    let run = found.runs.drain().next().map(|(_, run)| run);
    (run, found.exploration(&[]))
}
