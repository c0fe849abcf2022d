//! Two small checks that follow a verdict without a run. They ask what the user may have meant, and
//! change only the words of the verdict.

use crate::check::{Check, Gap, Report, Status};
use crate::cluster_model::internal::{
    begins_alike_anywhere, has_untried_placements, owners_in_words,
};
use crate::scenario::internal::{sought_line, try_keys_anywhere, widened};
use crate::scenario::{ClientOutcome, Property, Scenario, Versioning};
use crate::search::Limits;
use std::sync::OnceLock;

/// The other placements are tried only after a check of at most this many states.
const CHEAP_STATES: u64 = 50_000;

/// The limit for all placements together.
const PLACEMENT_STATES: u64 = 300_000;

/// The limit of the search for a larger answer.
const LARGER_STATES: u64 = 100_000;

/// The verdict in the placements that the scenario does not try.
#[derive(Clone, Debug)]
pub(crate) enum Elsewhere {
    Unknown,
    Same,
    /// With these owners, a run meets the goal.
    Opposite(String),
}

/// The results of these checks. Each is computed on first use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Further {
    elsewhere: OnceLock<Vec<(Property, Elsewhere)>>,
    larger: OnceLock<Option<ClientOutcome>>,
}

impl Report {
    pub(crate) fn elsewhere(&self, property: Property) -> Elsewhere {
        let all =
            self.further.elsewhere.get_or_init(|| self.try_other_placements().unwrap_or_default());
        all.iter().find(|it| it.0 == property).map_or(Elsewhere::Unknown, |it| it.1.clone())
    }

    fn try_other_placements(&self) -> Option<Vec<(Property, Elsewhere)>> {
        let mut scenario = self.model.scenario().clone();
        let own_states: u64 =
            self.main.iter().chain(&self.history).map(|it| it.progress.unique).sum();
        let is_cheap = own_states <= CHEAP_STATES && !self.details.keeps_placement;
        if !is_cheap || self.details.has_past || !has_untried_placements(&scenario) {
            return None;
        }
        // The reason for an empty verdict is that of one placement.
        let mut asked = Vec::from_iter(self.judgements.iter().map(|it| it.property));
        asked.retain(|it| self.holds(*it) && self.why_empty(*it).is_none());
        asked.first()?;
        let line = sought_line(&scenario);
        // The list of all outcomes seeks no line.
        if line.is_none() && scenario.sought().is_some() {
            return None;
        }
        scenario.set_outcomes(line.map(|it| (it.clone(), true)));
        scenario.expect = asked.iter().filter(|_| line.is_none()).map(|it| (*it, None)).collect();
        scenario.reaches.clear();
        try_keys_anywhere(&mut scenario);
        let whole = self.check_briefly(&scenario, PLACEMENT_STATES)?;
        let elsewhere = |property: Property| {
            let (report, finding) = match whole.outcomes.first() {
                Some(line) => (&line.search.report, Some(line.finding.clone())),
                None => (&whole, whole.finding(property.name())),
            };
            let delays = |report: &Report| {
                (
                    !report.leaves_open(Gap::Heartbeats, property),
                    report.delays_in(Gap::Heartbeats, property),
                )
            };
            let covers_as_much = report.placed.missed == 0
                && begins_alike_anywhere(&scenario)
                && delays(report) >= delays(self);
            match finding.map(|it| (it.status, it.trace)) {
                Some((_, Some(run))) => Elsewhere::Opposite(owners_in_words(&run.model)),
                Some((Status::Holds | Status::Unreachable, _)) if covers_as_much => Elsewhere::Same,
                _ => Elsewhere::Unknown,
            }
        };
        Some(asked.into_iter().map(|it| (it, elsewhere(it))).collect())
    }

    /// If this report is on a line of `[outcomes]` that never happens: answers that differ from it only
    /// by further siblings, and that do happen.
    pub(crate) fn larger(&self) -> Option<ClientOutcome> {
        self.further.larger.get_or_init(|| self.look_for_larger()).clone()
    }

    fn look_for_larger(&self) -> Option<ClientOutcome> {
        let mut scenario = self.model.scenario().clone();
        let line = sought_line(&scenario).filter(|_| !self.details.has_past)?;
        let has_siblings =
            scenario.cluster.versioning != Versioning::LastWriterWins && scenario.puts().len() > 1;
        if !has_siblings || widened(line) == *line {
            return None;
        }
        scenario.expect.clear();
        scenario.set_outcomes([(widened(line), true)]);
        let report = self.check_briefly(&scenario, LARGER_STATES)?;
        let mut answers = report.outcomes.first()?.finding.trace.as_ref()?.outcome();
        answers.endings.retain(|request, _| line.endings.contains_key(request));
        Some(answers)
    }

    /// Keeps to the limits that this check has left.
    fn check_briefly(&self, scenario: &Scenario, states: u64) -> Option<Report> {
        let limits = Limits { states: Some(states), ..self.details.limits_left };
        let mut check = Check::new(scenario).limits(limits);
        check.variant = self.model.variant().clone();
        check.run().ok()
    }
}
