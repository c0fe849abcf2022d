//! Finds a run that violates a property, or a run that exercises a protocol mechanism. The run is a
//! shortest one, unless [`Trace::may_be_longer`] is set.

use super::placed::Placed;
use super::question::{Aim, Goal, Question};
use super::{Deadline, Encoding, Method, reach, ways};
use crate::cluster_model::internal::{check_comparable, model_like};
use crate::cluster_model::{Action, ModelError, Variant};
use crate::scenario::{Expectation, Fault, Mechanism, Property, Scenario, Switch};
use crate::search::{Limits, Progress};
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
    let (asked_for, deadline) = (property.is_some(), Deadline::start(limits));
    if let Some(property) = property.or(expected) {
        let found = look(encoding, scenario, &[property], deadline, report)?;
        if asked_for || !matches!(found, Found::Holds) {
            return Ok(found);
        }
    }
    let all = Vec::from_iter(scenario.expect.iter().map(|it| it.0));
    look(encoding, scenario, &all, deadline, report)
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
    let deadline = Deadline::start(limits);
    for placed in Placed::of(scenario, &Variant::default(), Switch::On)?.in_order() {
        let model = model_like(placed, placed.scenario())?;
        match reach::search(encoding, &model, mechanisms, deadline.left(), report) {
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
    check_comparable(model.scenario())?;
    let is_open = |property: &Property| !state.violated.has(*property);
    let asked: Vec<Property> = match property {
        Some(property) => vec![property],
        None => model.asked().filter(is_open).collect(),
    };
    let taken: Vec<Action> =
        run.steps[setup..step].iter().map(|step| step.action.clone()).collect();
    let begun = Trace::new(&model, property, &taken);
    let rest = model.clone().continued(begun.last());
    let (done, _) = ways(&rest, &asked, (limits.into(), Switch::Off), report);
    let ways = asked.iter().filter_map(|&property| Some((property, done.trace(property)?)));
    Ok(match ways.min_by_key(|(_, way)| way.len()) {
        Some((property, way)) => {
            Found::Trace(Trace::new(&model, Some(property), &[&taken, way].concat()).into())
        }
        None if done.hit_limit() => Found::Inconclusive,
        None => Found::Holds,
    })
}

/// Runs the loop of a check until one of `properties` is refuted.
fn look(
    encoding: Encoding,
    scenario: &Scenario,
    properties: &[Property],
    deadline: Deadline,
    progress: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let mut asked = scenario.clone();
    let is_new = |property: &&Property| scenario.expect.iter().all(|(it, _)| it != *property);
    asked.expect.extend(properties.iter().filter(is_new).map(|&property| (property, None)));
    let actors = (encoding != Encoding::Cluster).then(|| encoding.usual_engine());
    let mut question = Question { aim: Aim::FirstRun, actors, ..Question::new(&asked, deadline) };
    question.ask([&Placed::of(&asked, &Variant::default(), Switch::On)?], |it| {
        properties.contains(&it)
    });
    question.answer(progress);
    let Some((run, method)) =
        properties.iter().find_map(|it| question.runs(Goal::Violation(*it)).next())
    else {
        return Ok(if question.tasks.iter().all(|it| question.is_done(it)) {
            Found::Holds
        } else {
            Found::Inconclusive
        });
    };
    let property = Some(run.goal.flag());
    let mut trace = Trace::new(&model_for(run.model.scenario(), property)?, property, &run.actions);
    trace.may_be_longer = method == Method::Narrowed;
    Ok(Found::Trace(trace.into()))
}
