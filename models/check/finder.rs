//! Searches for one run, for the front ends that show it: `dynamo trace`, the Explorer and the web
//! page. Each search is a [`Check`] of only some of the scenario's goals.

use super::builder::Focus;
use super::conclusions::conclusion::Conclusion;
use super::monitor::broken_in;
use super::planning::budgets::THOROUGH_STATES;
use super::planning::goal::marks;
use super::{Check, CheckError, Deadline, Encoding, Outcome, Report, Status};
use crate::cluster_model::ModelError;
use crate::cluster_model::internal::actions_after_setup;
use crate::scenario::{Expectation, Fault, Mechanism, Property, Scenario};
use crate::search::{Limits, Marks, Progress};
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

/// Runs several such searches under one time limit, and collects their verdicts.
pub struct Finder<'a> {
    /// The model that is searched. A continuation always uses the cluster model.
    pub encoding: Encoding,
    /// Whether each search ends after a fixed effort, as with [`Check::quick`].
    pub is_quick: bool,
    brief_states: Option<u64>,
    deadline: Deadline,
    progress: &'a mut dyn FnMut(&Progress) -> bool,
    reports: Vec<Report>,
}

impl<'a> Finder<'a> {
    /// Starts the clock for `limits`. A search stops if `progress` returns false.
    pub fn new(limits: Limits, progress: &'a mut dyn FnMut(&Progress) -> bool) -> Finder<'a> {
        Finder {
            encoding: Encoding::Cluster,
            is_quick: false,
            brief_states: None,
            deadline: Deadline::start(limits),
            progress,
            reports: Vec::new(),
        }
    }

    /// Gives the gap searches a small budget. This is for a caller that wants only the run, and
    /// never reads [`Finder::conclusions`].
    pub(super) fn brief(self, encoding: Encoding) -> Finder<'a> {
        Finder { encoding, brief_states: Some(THOROUGH_STATES), ..self }
    }

    /// The verdicts of all questions so far.
    pub fn conclusions(&self) -> Vec<Conclusion> {
        self.reports.iter().flat_map(Report::conclusions).collect()
    }

    /// See [`super::find::counterexample`].
    pub fn counterexample(
        &mut self,
        scenario: &Scenario,
        property: Option<Property>,
    ) -> Result<Found, ModelError> {
        let scenario = &asking(scenario, property);
        let focus = |properties| Focus { properties, ends_at_first_run: true, ..Focus::default() };
        let expected = scenario.expect.iter().find(|it| it.1 == Some(Expectation::Refuted));
        let first = property.or(expected.map(|it| it.0));
        if let Some(first) = first {
            let found = self.ask(scenario, focus(vec![first]), None)?;
            if property.is_some() || !matches!(found, Found::Holds) {
                return Ok(found);
            }
        }
        let others = scenario.expect.iter().map(|it| it.0).filter(|it| Some(*it) != first);
        self.ask(scenario, focus(others.collect()), None)
    }

    /// A run with one of the scenario's outcomes. One that is expected never to happen comes first.
    pub fn outcome(&mut self, scenario: &Scenario) -> Result<Found, ModelError> {
        self.ask(scenario, Focus { has_outcomes: true, ..Focus::default() }, None)
    }

    /// A counterexample, or else a run with one of the outcomes.
    pub fn any(&mut self, scenario: &Scenario) -> Result<Found, ModelError> {
        let found = self.counterexample(scenario, None)?;
        if matches!(found, Found::Trace(_)) || scenario.outcomes().is_empty() {
            return Ok(found);
        }
        let outcome = self.outcome(scenario)?;
        let is_wrong = self
            .reports
            .iter()
            .flat_map(Report::outcomes)
            .any(|it| it.outcome() == Outcome::Different && it.finding.trace.is_some());
        Ok(if is_wrong || matches!(found, Found::Holds) { outcome } else { found })
    }

    /// One run that uses all `mechanisms`.
    pub fn example(
        &mut self,
        scenario: &Scenario,
        mechanisms: &[Mechanism],
    ) -> Result<Found, ModelError> {
        self.ask(scenario, Focus::default(), Some(marks(mechanisms)))
    }

    /// See [`super::find::continuation`].
    pub fn continuation(
        &mut self,
        (run, step): (&Trace, usize),
        property: Option<Property>,
        faults: Option<u8>,
    ) -> Result<Found, ModelError> {
        let step = step.clamp(run.model.setup().len(), run.steps.len());
        let spent = run.before(step).spent;
        let mut scenario = asking(run.model.scenario(), property);
        if let Some(more) = faults {
            let named = scenario.faults.budgets.iter().map(|(fault, _)| fault);
            for fault in named.chain(Fault::USUAL.iter().copied()) {
                scenario.faults.budgets[fault] = spent[fault] + more;
            }
            scenario.faults.total = Some(spent.total() + more);
        }
        let mut focus = Focus { ends_at_first_run: true, has_outcomes: false, ..after(run, step) };
        if let Some(property) = property {
            focus.properties = vec![property];
        }
        self.ask(&scenario, focus, None)
    }

    /// Decides each property and outcome in the runs that continue `run`.
    pub fn ahead(&mut self, run: &Trace) -> Result<Found, ModelError> {
        self.ask(run.model.scenario(), after(run, run.steps.len()), None)
    }

    fn ask(
        &mut self,
        scenario: &Scenario,
        focus: Focus,
        example: Option<Marks>,
    ) -> Result<Found, ModelError> {
        let encoding = if focus.past.is_some() { Encoding::Cluster } else { self.encoding };
        let mut check = Check::new(scenario)
            .encoding(encoding)
            .limits(self.deadline.left())
            .progress(&mut *self.progress);
        (check.focus, check.examples, check.is_quick) =
            (Some(focus), Vec::from_iter(example), self.is_quick);
        check.brief_states = self.brief_states;
        let report = match check.run() {
            Ok(report) => report,
            Err(CheckError::Model(error)) => return Err(error),
            // Stateright cannot keep a limit on memory. No other error is possible without files.
            Err(_) => return Ok(Found::Inconclusive),
        };
        let found = found(&report);
        self.reports.push(report);
        found
    }
}

/// Returns the focus for a search that continues `run` after `step` steps. It leaves out the
/// properties that these steps have already violated.
fn after(run: &Trace, step: usize) -> Focus {
    let listed = run.model.scenario().expect.iter().map(|it| it.0);
    let past = run.steps[run.model.setup().len()..step].iter().map(|it| it.action.clone());
    let broken = broken_in(run, step);
    Focus {
        properties: listed.filter(|it| !broken.contains(it)).collect(),
        has_outcomes: true,
        ends_at_first_run: false,
        past: Some(past.collect()),
    }
}

fn asking(scenario: &Scenario, property: Option<Property>) -> Scenario {
    let mut asked = scenario.clone();
    let new = property.filter(|it| scenario.expect.iter().all(|(listed, _)| listed != it));
    asked.expect.extend(new.map(|it| (it, None)));
    asked
}

/// Returns the first run of `report`. The run is replayed in a model without symmetry, because that
/// is how a trace file or a link will replay it.
fn found(report: &Report) -> Result<Found, ModelError> {
    let mut findings = Vec::from_iter(report.judgements.iter().map(|it| report.finding_of(it)));
    if report.details.has_past {
        findings.sort_by_key(|it| it.trace.as_ref().map(|run| run.steps.len()));
    }
    let mut outcomes = Vec::from_iter(&report.outcomes);
    outcomes.sort_by_key(|it| it.claim.is_possible);
    findings.extend(outcomes.iter().map(|it| it.finding.clone()));
    findings.extend(report.user_goals.results.iter().map(|it| it.finding.clone()));
    let Some(run) = findings.iter().find_map(|it| it.trace.as_ref()) else {
        let is_open = findings.iter().any(|it| it.status == Status::Inconclusive);
        return Ok(if is_open { Found::Inconclusive } else { Found::Holds });
    };
    let actions = actions_after_setup(run);
    let mut plain =
        Trace::new(&model_for(run.model.scenario(), run.property)?, run.property, &actions);
    plain.may_be_longer = run.may_be_longer;
    Ok(Found::Trace(plain.reaching(&Vec::from_iter(run.reaches().iter().map(|it| it.0))).into()))
}
