//! Answers "What can still go wrong from here?" for the Explorer and the web page.

use super::conclusions::conclusion::Conclusion;
use super::finder::Finder;
use super::monitor::broken_in;
use crate::cluster_model::ModelError;
use crate::scenario::Property;
use crate::trace::Trace;

/// The verdicts on the runs that continue a given run.
pub struct Ahead {
    /// The properties that the given run has broken already.
    pub broken: Vec<Property>,
    /// The verdicts on the other properties and on the outcomes. Those with a run come first.
    pub verdicts: Vec<Conclusion>,
    /// A sentence on the faults that may still happen.
    pub scope: String,
}

impl Ahead {
    /// Searches from the end of `run`, which must be of the shipped protocol.
    pub fn of(run: &Trace, mut finder: Finder<'_>) -> Result<Ahead, ModelError> {
        finder.ahead(run)?;
        let mut broken = Vec::from_iter(run.model.asked());
        broken.retain(|it| (0..=run.steps.len()).any(|step| run.before(step).violated.has(*it)));
        for property in broken_in(run, run.steps.len()) {
            if !broken.contains(&property) {
                broken.push(property);
            }
        }
        let mut verdicts = finder.conclusions();
        verdicts.retain(|it| it.property().is_none_or(|property| !broken.contains(&property)));
        verdicts.sort_by_key(|it| it.run.is_none());
        let scope = format!("These are the runs that go on from here, {}.", faults_left(run));
        Ok(Ahead { broken, verdicts, scope })
    }
}

fn faults_left(run: &Trace) -> String {
    let faults = &run.model.scenario().faults;
    let most = faults.total.unwrap_or(u8::MAX).min(faults.budgets.total());
    match most.saturating_sub(run.last().spent.total()) {
        0 => "without further faults".into(),
        1 => "with at most one more fault".into(),
        left => format!("with at most {left} more faults"),
    }
}
