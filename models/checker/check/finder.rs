//! Searches for one run (a sequence of steps), for the front ends that show it: `dynamo trace`, the
//! Explorer and the web page. The run is a counterexample, an example of an outcome or of protocol
//! mechanisms, or the continuation of a saved run.
//!
//! Each search is a [`Check`] whose `Focus` restricts it to some of the scenario's properties and
//! outcomes. `first_run_of` then picks the run to show from the report of that check.

use super::builder::Focus;
use super::conclusions::conclusion::Conclusion;
use super::monitor::broken_in;
use super::planning::budgets::THOROUGH_STATES;
use super::planning::goal::marks;
use super::{Check, CheckError, Deadline, Encoding, Outcome, Report, Status};
use crate::cluster_model::ModelError;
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

/// Searches for counterexamples and examples. All searches of one `Finder` share one time limit,
/// and the `Finder` collects their verdicts.
pub struct Finder<'a> {
    /// The model that is searched. A search that continues a saved run ignores this field, and
    /// always uses the cluster model.
    pub encoding: Encoding,
    /// Whether each search ends after a fixed effort, as with [`Check::quick`].
    pub is_quick: bool,
    /// Set if the caller wants only a run and no verdict. The value is the budget of states for the
    /// gap searches, which add missed heartbeats and a restarted node's check of its disk.
    brief_states: Option<u64>,
    deadline: Deadline,
    progress: &'a mut dyn FnMut(&Progress) -> bool,
    /// The reports of all searches so far.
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

    /// Selects the model to search, and skips the optional searches that only refine the caveats
    /// of a "holds". This is for a caller
    /// that wants only the run, and never reads [`Finder::conclusions`].
    pub(super) fn brief(self, encoding: Encoding) -> Finder<'a> {
        Finder { encoding, brief_states: Some(THOROUGH_STATES), ..self }
    }

    /// Returns the verdicts of all searches so far.
    pub fn conclusions(&self) -> Vec<Conclusion> {
        self.reports.iter().flat_map(Report::conclusions).collect()
    }

    /// Searches for a run that violates `property`. If `property` is `None`, any of the scenario's
    /// properties will do. See [`super::find::counterexample`].
    pub fn counterexample(
        &mut self,
        scenario: &Scenario,
        property: Option<Property>,
    ) -> Result<Found, ModelError> {
        let scenario = &scenario_with_property(scenario, property);
        let focus_on =
            |properties| Focus { properties, ends_at_first_run: true, ..Focus::default() };
        if let Some(property) = property {
            return self.search(scenario, focus_on(vec![property]), Vec::new());
        }
        // Start with the first property that the scenario expects to be refuted, if there is one.
        // Try the other properties only if that property turns out to hold.
        let expected_to_fail = scenario
            .expect
            .iter()
            .find(|(_, expectation)| *expectation == Some(Expectation::Refuted))
            .map(|(property, _)| *property);
        if let Some(property) = expected_to_fail {
            let found = self.search(scenario, focus_on(vec![property]), Vec::new())?;
            if matches!(found, Found::Trace(_) | Found::Inconclusive) {
                return Ok(found);
            }
        }
        let mut others = listed_properties(scenario);
        others.retain(|property| Some(*property) != expected_to_fail);
        self.search(scenario, focus_on(others), Vec::new())
    }

    /// Searches for a run with one of the outcomes in the scenario's `[outcomes]`. The search
    /// prefers an outcome that the scenario claims never to happen.
    pub fn outcome(&mut self, scenario: &Scenario) -> Result<Found, ModelError> {
        let only_outcomes = Focus { has_outcomes: true, ..Focus::default() };
        self.search(scenario, only_outcomes, Vec::new())
    }

    /// Searches for a counterexample, or else for a run with one of the scenario's outcomes.
    pub fn any(&mut self, scenario: &Scenario) -> Result<Found, ModelError> {
        let counterexample = self.counterexample(scenario, None)?;
        if matches!(counterexample, Found::Trace(_)) || scenario.outcomes.is_empty() {
            return Ok(counterexample);
        }
        let run_with_outcome = self.outcome(scenario)?;
        let properties_hold = matches!(counterexample, Found::Holds);
        let has_unexpected_run = self
            .reports
            .iter()
            .flat_map(Report::outcomes)
            .any(|verdict| verdict.outcome() == Outcome::Different && verdict.trace.is_some());
        if properties_hold || has_unexpected_run {
            Ok(run_with_outcome)
        } else {
            // The search for a counterexample was inconclusive. A run with an expected outcome
            // must not hide that.
            Ok(Found::Inconclusive)
        }
    }

    /// Searches for one run that uses all `mechanisms`.
    pub fn example(
        &mut self,
        scenario: &Scenario,
        mechanisms: &[Mechanism],
    ) -> Result<Found, ModelError> {
        let no_properties_or_outcomes = Focus::default();
        self.search(scenario, no_properties_or_outcomes, vec![marks(mechanisms)])
    }

    /// Searches for a counterexample that begins with the first `step` steps of `run`, and has the
    /// shortest continuation.
    ///
    /// If `property` is `None`, the search tries all of the scenario's properties that are not yet
    /// violated. `faults` is the number of additional faults to allow. Their kinds are those in
    /// `Fault::USUAL`, plus any that the scenario enables. If `faults` is `None`, the continuation
    /// may have the faults that the scenario allows and that the first steps have not used.
    pub fn continuation(
        &mut self,
        (run, step): (&Trace, usize),
        property: Option<Property>,
        faults: Option<u8>,
    ) -> Result<Found, ModelError> {
        // Every run begins with the scenario's setup, so a continuation cannot start within it.
        let step = step.clamp(run.model.setup().len(), run.steps.len());
        let spent = run.before(step).spent;
        let mut scenario = scenario_with_property(run.model.scenario(), property);
        // The limits on faults apply to the whole run. So each new limit is the number of faults in
        // the first steps, plus the additional faults.
        if let Some(additional) = faults {
            let enabled_faults = scenario.faults.budgets.iter().map(|(fault, _)| fault);
            for fault in enabled_faults.chain(Fault::USUAL.iter().copied()) {
                scenario.faults.budgets[fault] = spent[fault] + additional;
            }
            scenario.faults.total = Some(spent.total() + additional);
        }
        let mut focus =
            Focus { ends_at_first_run: true, has_outcomes: false, ..focus_after(run, step) };
        if let Some(property) = property {
            focus.properties = vec![property];
        }
        self.search(&scenario, focus, Vec::new())
    }

    /// Checks all runs that continue `run` after its last step. Decides each outcome, and each
    /// property that `run` has not already violated.
    pub fn ahead(&mut self, run: &Trace) -> Result<Found, ModelError> {
        let focus = focus_after(run, run.steps.len());
        self.search(run.model.scenario(), focus, Vec::new())
    }

    /// Checks the properties and outcomes in `focus`, keeps the report, and returns the run to
    /// show. Each entry of `examples` is a set of protocol mechanisms, for which the check also
    /// seeks one run that uses them all.
    fn search(
        &mut self,
        scenario: &Scenario,
        focus: Focus,
        examples: Vec<Marks>,
    ) -> Result<Found, ModelError> {
        let continues_saved_run = focus.past.is_some();
        let encoding = if continues_saved_run { Encoding::Cluster } else { self.encoding };
        let mut check = Check::new(scenario)
            .encoding(encoding)
            .limits(self.deadline.left())
            .progress(&mut *self.progress);
        check.focus = Some(focus);
        check.examples = examples;
        check.is_quick = self.is_quick;
        check.brief_states = self.brief_states;
        let report = match check.run() {
            Ok(report) => report,
            Err(CheckError::Model(error)) => return Err(error),
            // This check uses no files. So the only other error is a limit on memory, which
            // Stateright's checker cannot enforce.
            Err(_) => return Ok(Found::Inconclusive),
        };
        let found = first_run_of(&report);
        self.reports.push(report);
        found
    }
}

/// Returns the properties that `scenario` asks to check.
fn listed_properties(scenario: &Scenario) -> Vec<Property> {
    scenario.expect.iter().map(|(property, _)| *property).collect()
}

/// Restricts a check to the runs that begin with the first `step` steps of `run`. The check covers
/// all outcomes, and the properties that these steps have not already violated.
fn focus_after(run: &Trace, step: usize) -> Focus {
    // The model takes the steps of the scenario's setup by itself, so leave them out.
    let steps_after_setup = &run.steps[run.model.setup().len()..step];
    let already_violated = broken_in(run, step);
    let mut properties = listed_properties(run.model.scenario());
    properties.retain(|property| !already_violated.contains(property));
    Focus {
        properties,
        has_outcomes: true,
        ends_at_first_run: false,
        past: Some(steps_after_setup.iter().map(|taken| taken.action.clone()).collect()),
    }
}

/// Returns a copy of `scenario` that also checks `property`, if one is given.
fn scenario_with_property(scenario: &Scenario, property: Option<Property>) -> Scenario {
    let mut extended = scenario.clone();
    if let Some(property) = property
        && !listed_properties(scenario).contains(&property)
    {
        let no_expected_verdict = None;
        extended.expect.push((property, no_expected_verdict));
    }
    extended
}

/// Picks the run of `report` that a front end shows. Counterexamples of built-in properties come
/// first, then runs with outcomes, and then the other runs, such as examples of mechanisms.
fn first_run_of(report: &Report) -> Result<Found, ModelError> {
    let mut findings = Vec::from_iter(report.properties());
    // If the check continues a saved run, prefer the violation that needs the fewest steps.
    if report.space.has_past {
        findings.sort_by_key(|finding| finding.trace.as_ref().map(|run| run.steps.len()));
    }
    // Prefer the outcomes that the scenario claims never to happen: `false` sorts before `true`.
    let mut outcomes = Vec::from_iter(report.outcomes());
    outcomes.sort_by_key(|outcome| outcome.expected != Some(Status::Unreachable));
    findings.extend(outcomes);
    findings.extend(report.findings.iter().filter(|finding| !finding.goal.has_flag()));

    let Some(run) = findings.iter().find_map(|finding| finding.trace.as_ref()) else {
        let is_undecided = findings.iter().any(|finding| finding.status == Status::Inconclusive);
        return Ok(if is_undecided { Found::Inconclusive } else { Found::Holds });
    };
    Ok(Found::Trace(Box::new(replay_without_symmetry(run)?)))
}

/// Replays `run` in a model without symmetry reduction, because that is how a trace file or a link
/// will replay the run.
fn replay_without_symmetry(run: &Trace) -> Result<Trace, ModelError> {
    let actions = run.actions_after_setup();
    let model = model_for(run.model.scenario(), run.property)?;
    let mut replayed = Trace::new(&model, run.property, &actions);
    replayed.may_be_longer = run.may_be_longer;
    // If the run is an example of protocol mechanisms, label the steps that use them again.
    let mechanisms = Vec::from_iter(run.reaches().iter().map(|(mechanism, _)| *mechanism));
    Ok(replayed.reaching(&mechanisms))
}
