//! Finds a run that violates a property, or a run that exercises a protocol mechanism. The run is a
//! shortest one, unless [`Trace::may_be_longer`] is set.

use super::decide::decide_each;
use super::hunt::{Hunted, hunted};
use super::schedule::Stage;
use super::{Decision, Encoding, Method, decide, reach};
use crate::cluster_model::placements::Placements;
use crate::cluster_model::{Action, ClusterModel, ModelError};
use crate::scenario::{Expectation, Fault, Mechanism, Property, Scenario};
use crate::search::{Exploration, Limits, Progress};
use crate::trace::{Trace, model_for};

/// The result of a search for a counterexample or an example.
#[derive(Clone)]
pub enum Found {
    /// A run was found.
    Trace(Box<Trace>),
    /// The scenario allows no such run. So the property holds, or no run uses the requested
    /// mechanisms.
    Holds,
    /// A limit ended the search.
    Inconclusive,
}

/// Searches for a counterexample of `property`, and stops at the first violation.
///
/// If `property` is `None`, the search first tries the first property that the scenario expects to
/// be refuted. If that finds no counterexample, or if no refutation is expected, it tries all of
/// the scenario's properties.
pub fn counterexample(
    scenario: &Scenario,
    property: Option<Property>,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    counterexample_in(Encoding::Cluster, scenario, property, limits, report)
}

/// Like [`counterexample`], but searches the given encoding: the cluster model or the actors.
#[doc(hidden)]
pub fn counterexample_in(
    encoding: Encoding,
    scenario: &Scenario,
    property: Option<Property>,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let refuted = |&&(_, expected): &&(_, _)| expected == Some(Expectation::Refuted);
    let expected = scenario.expect.iter().find(refuted).map(|&(property, _)| property);
    let asked_for = property.is_some();
    if let Some(property) = property.or(expected) {
        let found = look(encoding, scenario, &[property], limits, report)?;
        if asked_for || !matches!(found, Found::Holds) {
            return Ok(found);
        }
    }
    let asked = scenario.expect.iter().map(|&(property, _)| property);
    let (history, main): (Vec<_>, Vec<_>) = asked.partition(|&p| p == Property::Linearizable);
    let mut verdict = Found::Holds;
    for properties in [main, history].iter().filter(|pass| !pass.is_empty()) {
        match look(encoding, scenario, properties, limits, report)? {
            Found::Holds => {}
            Found::Inconclusive => verdict = Found::Inconclusive,
            found => return Ok(found),
        }
    }
    Ok(verdict)
}

/// Searches for a shortest run that uses all of `mechanisms`, in any order. [`Trace::reaches`]
/// gives the step at which each mechanism is used. The result [`Found::Holds`] means that no single
/// run uses them all. Each mechanism may still occur in a different run.
pub fn example(
    scenario: &Scenario,
    mechanisms: &[Mechanism],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    example_in(Encoding::Cluster, scenario, mechanisms, limits, report)
}

/// Like [`example`], but searches the given encoding: the cluster model or the actors.
#[doc(hidden)]
pub fn example_in(
    encoding: Encoding,
    scenario: &Scenario,
    mechanisms: &[Mechanism],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let models = Placements::of(scenario)?.scenarios.into_iter().map(|it| ClusterModel::new(&it));
    let mut models = models.collect::<Result<Vec<_>, _>>()?;
    models.sort_by_cached_key(|model| !model.moves_a_key());
    for model in models {
        match reach::search(encoding, &model, mechanisms, limits, report) {
            (Some(run), _) => {
                return Ok(Found::Trace(
                    Trace::new(&model, None, &run).reaching(mechanisms).into(),
                ));
            }
            (None, done) if done.hit_limit() => return Ok(Found::Inconclusive),
            (None, _) => {}
        }
    }
    Ok(Found::Holds)
}

/// Searches for the shortest continuation of `run` from `step` that violates `property`. Returns
/// the run up to `step`, followed by that continuation.
///
/// If `property` is `None`, tries all of the scenario's properties that are not yet violated.
/// `faults` is the number of additional faults to allow. Their kinds are those in `Fault::USUAL`,
/// plus any that the scenario enables. If `faults` is `None`, the unused part of the scenario's
/// fault budget applies.
pub fn continuation(
    run: &Trace,
    step: usize,
    property: Option<Property>,
    faults: Option<u8>,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let setup = run.model.setup().len();
    let step = step.clamp(setup, run.steps.len());
    let state = run.before(step);
    let mut scenario = run.model.scenario().clone();
    if let Some(more) = faults {
        let named = scenario.faults.budgets.iter().map(|(fault, _)| fault);
        for fault in named.chain(Fault::USUAL.iter().copied()) {
            scenario.faults.budgets[fault] = state.spent[fault] + more;
        }
        scenario.faults.total = Some(state.spent.total() + more);
    }
    let model = model_for(&scenario, property)?;
    let is_open = |property: &Property| !state.violated.has(*property);
    let asked: Vec<Property> = match property {
        Some(property) => vec![property],
        None => model.asked().filter(is_open).collect(),
    };
    let taken: Vec<Action> =
        run.steps[setup..step].iter().map(|step| step.action.clone()).collect();
    let begun = Trace::new(&model, property, &taken);
    let rest = model.clone().continued(begun.last());
    let Decision { exploration: done, .. } = match scenario.delays() {
        Some(_) => decide(&rest, &asked, limits.into(), report),
        None => hunted(&rest, Decision::of(rest.search(&asked, limits, report), &asked), limits).0,
    };
    let ways = asked.iter().filter_map(|&property| Some((property, done.trace(property)?)));
    Ok(found(&model, &taken, ways.min_by_key(|(_, way)| way.len()), &done))
}

/// Searches for a counterexample of any of `properties`. Tries each distinct position of the keys
/// on the ring.
fn look(
    encoding: Encoding,
    scenario: &Scenario,
    properties: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let mut asked = scenario.clone();
    let is_new = |property: &&Property| scenario.expect.iter().all(|(it, _)| it != *property);
    asked.expect.extend(properties.iter().filter(is_new).map(|&property| (property, None)));
    let mut placements = Vec::new();
    for placed in Placements::of(&asked)?.scenarios {
        let mut open = properties.to_vec();
        open.retain(|property| placed.expect.iter().any(|(asked, _)| asked == property));
        if let Some(&first) = open.first() {
            placements.push((model_for(&placed, Some(first))?, open));
        }
    }
    placements.sort_by_cached_key(|(model, _)| !model.moves_a_key());
    #[cfg(feature = "stateright")]
    if encoding == Encoding::Actor && scenario.delays().is_none() {
        use crate::stateright::{Order, on_actors};
        let mut results = placements.iter().map(|placed @ (model, open)| {
            let done = on_actors(model, open, Some(Order::BreadthFirst), limits, report);
            first_run(placed, &hunted(model, Decision::of(done, open), limits))
        });
        return Ok(results.find(|it| !matches!(it, Found::Holds)).unwrap_or(Found::Holds));
    }
    let _ = encoding;
    // One counterexample is enough. But the abstraction may quickly refute an earlier property.
    let decisions =
        decide_each(&placements, (limits.into(), true), report, &mut |passes, stage| {
            matches!(stage, Stage::Abstraction(Some(_)))
                || passes.iter().flatten().all(|pass| pass.refuted().next().is_none())
        });
    let results = placements.iter().zip(&decisions).map(|(placed, it)| first_run(placed, it));
    Ok(most_telling(results))
}

/// The first run among the `results` of all placements, or else the weakest verdict.
fn most_telling(results: impl Iterator<Item = Found>) -> Found {
    let mut verdict = Found::Holds;
    for found in results {
        match found {
            Found::Trace(_) => return found,
            Found::Inconclusive => verdict = found,
            Found::Holds => {}
        }
    }
    verdict
}

/// The counterexample of the first refuted property in one placement.
fn first_run(
    (model, open): &(ClusterModel, Vec<Property>),
    (decision, hunted): &(Decision, Hunted),
) -> Found {
    let done = &decision.exploration;
    let first = open.iter().find_map(|&property| Some((property, done.trace(property)?)));
    let model = first.and_then(|(property, _)| hunted.model_of(property)).unwrap_or(model);
    let mut found = found(model, &[], first, done);
    if let (Found::Trace(trace), Some((property, _))) = (&mut found, first) {
        trace.may_be_longer = decision.method(property) == Some(Method::Narrowed);
    }
    found
}

/// Builds the result: the actions `taken`, followed by the counterexample `way` if there is one.
fn found(
    model: &ClusterModel,
    taken: &[Action],
    way: Option<(Property, &[Action])>,
    done: &Exploration<Action>,
) -> Found {
    match way {
        Some((property, way)) => {
            Found::Trace(Box::new(Trace::new(model, Some(property), &[taken, way].concat())))
        }
        None if done.hit_limit() => Found::Inconclusive,
        None => Found::Holds,
    }
}
