//! Answers "What can still go wrong from here?" for the Explorer and the web page.
//!
//! "Here" is the last state of a run (a sequence of steps) that the user is looking at. The answer
//! lists the properties that this run has violated already, and gives a verdict on the rest.

use super::conclusions::conclusion::Conclusion;
use super::finder::Finder;
use super::monitor::broken_in;
use crate::cluster_model::ModelError;
use crate::scenario::Property;
use crate::trace::Trace;

/// The verdicts on all possible continuations of a given run (a sequence of steps).
pub struct Ahead {
    /// The properties that the given run has broken already.
    pub broken: Vec<Property>,
    /// The verdicts on the other properties and on the lines of `[outcomes]`. Verdicts that have a
    /// counterexample or an example come first.
    pub verdicts: Vec<Conclusion>,
    /// A sentence that says how many more faults the continuations may have.
    pub scope: String,
}

impl Ahead {
    /// Searches the continuations of `run`, starting in its last state. `run` must come from the
    /// unchanged protocol code, and not from a variant that a user has written.
    pub fn of(run: &Trace, mut finder: Finder<'_>) -> Result<Ahead, ModelError> {
        // The finder keeps the results of this search, and `conclusions` reads them below.
        finder.ahead(run)?;
        let broken = already_broken(run);
        let mut verdicts = finder.conclusions();
        // A property that `run` has broken already needs no verdict on the continuations.
        verdicts.retain(|verdict| match verdict.property() {
            Some(property) => !broken.contains(&property),
            None => true,
        });
        // `false` sorts first, so verdicts with a counterexample or an example move to the front.
        verdicts.sort_by_key(|verdict| verdict.run.is_none());
        let scope = format!("These are the runs that go on from here, {}.", faults_left(run));
        Ok(Ahead { broken, verdicts, scope })
    }
}

/// Returns the properties that `run` is known to violate, each once.
fn already_broken(run: &Trace) -> Vec<Property> {
    let step_count = run.steps.len();
    // The states of `run` record violations, but only of the properties that its model evaluates.
    // `run.before(step_count)` is the last state.
    let mut broken = Vec::from_iter(run.model.asked());
    broken.retain(|property| (0..=step_count).any(|step| run.before(step).violated.has(*property)));
    // The scenario may list more properties. `broken_in` replays `run` to evaluate them at its end.
    for property in broken_in(run, step_count) {
        if !broken.contains(&property) {
            broken.push(property);
        }
    }
    broken
}

/// Returns a phrase that says how many more faults the scenario allows after the end of `run`.
fn faults_left(run: &Trace) -> String {
    let faults = &run.model.scenario().faults;
    // A scenario limits the count of each kind of fault, and may also limit the total count.
    let total_limit = faults.total.unwrap_or(u8::MAX);
    let allowed = total_limit.min(faults.budgets.total());
    let spent = run.last().spent.total();
    match allowed.saturating_sub(spent) {
        0 => "without further faults".into(),
        1 => "with at most one more fault".into(),
        left => format!("with at most {left} more faults"),
    }
}
