//! Counts verdicts.

use super::suite::Checked;
use dynamo_models::check::{Finding, NEVER_COVERED, Outcome, Status};
use dynamo_models::cluster_model::numbers::grouped;
use std::time::Duration;

/// The number of verdicts of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of properties that hold. A property that holds although its scenario expects a
    /// counterexample is counted in `different` instead.
    pub holding: usize,
    /// The number of properties that are refuted, as their scenario expects.
    pub(crate) on_purpose: usize,
    /// The number of refuted properties for which the scenario states no expected verdict.
    pub refuted: usize,
    /// The number of verdicts that differ from the expected ones.
    pub different: usize,
    /// The number of properties without a verdict, because a limit stopped the search.
    pub inconclusive: usize,
}

impl Tally {
    /// Counts the verdicts of some scenarios.
    pub fn of(reports: &[Checked]) -> Tally {
        let findings = reports.iter().flat_map(|(_, report)| report.properties());
        findings.fold(Tally::default(), Tally::with)
    }

    #[must_use]
    pub fn with(self, finding: &Finding) -> Tally {
        self.counting(finding.status, finding.expected())
    }

    #[must_use]
    pub fn counting(mut self, verdict: Status, expected: Option<Status>) -> Tally {
        let count = match verdict.compared_with(expected) {
            Outcome::Different => &mut self.different,
            Outcome::Inconclusive => &mut self.inconclusive,
            Outcome::AsExpected if verdict == Status::Holds => &mut self.holding,
            Outcome::AsExpected if expected.is_some() => &mut self.on_purpose,
            Outcome::AsExpected => &mut self.refuted,
        };
        *count += 1;
        self
    }

    pub fn all(&self) -> usize {
        let Tally { holding, on_purpose, refuted, different, inconclusive } = self;
        holding + on_purpose + refuted + different + inconclusive
    }

    /// A sentence about all conclusive verdicts, such as
    /// `6 properties hold, 2 are refuted on purpose`.
    pub fn sentence(&self) -> String {
        let counts = [
            (self.holding, ["holds", "hold"]),
            (self.on_purpose, ["is refuted on purpose", "are refuted on purpose"]),
            (self.refuted, ["is refuted", "are refuted"]),
            (self.different, ["is NOT as expected", "are NOT as expected"]),
        ];
        let mut parts: Vec<String> = Vec::new();
        for (count, [one, many]) in counts.into_iter().filter(|(count, _)| *count > 0) {
            let noun = match (parts.is_empty(), count) {
                (true, 1) => " property",
                (true, _) => " properties",
                (false, _) => "",
            };
            parts.push(format!("{count}{noun} {}", if count == 1 { one } else { many }));
        }
        match parts.is_empty() {
            true => "no property is decided".into(),
            false => parts.join(", "),
        }
    }
}

/// Summarises the searches in a few sentences: the number of states, the time, the probability of a
/// hash collision, and what the model does not cover.
pub fn effort(reports: &[Checked], elapsed: Option<Duration>) -> String {
    let states: u64 = reports.iter().map(|(_, report)| report.unique()).sum();
    let passes = reports.iter().flat_map(|(_, report)| report.passes());
    let odds: f64 = passes.map(|pass| pass.omission_odds()).sum();
    let scenarios = match reports.len() {
        1 => String::new(),
        count => format!("{count} scenarios, "),
    };
    let time = elapsed.map_or(String::new(), |time| format!(", {:.1} s", time.as_secs_f64()));
    format!(
        "{scenarios}{} states{time}. A hash collision hid a state with a probability of {}. \
         Not covered: {NEVER_COVERED}.",
        grouped(states),
        one_in(odds)
    )
}

/// Formats a small probability, rounded up, as in `1 in 60,000,000`.
fn one_in(probability: f64) -> String {
    const TRILLION: f64 = 1e12;
    let inverse = 1.0 / probability;
    if inverse >= TRILLION {
        return "less than 1 in a trillion".into();
    }
    let unit = 10f64.powf(inverse.max(1.0).log10().floor());
    format!("1 in {}", grouped(((inverse / unit).floor() * unit) as u64))
}

#[cfg(test)]
mod tests {
    use super::one_in;

    #[test]
    fn a_probability_is_rounded_up() {
        let cases = [(2.1e-8, "1 in 40,000,000"), (0.5, "1 in 2"), (1.0, "1 in 1")];
        for (probability, text) in cases.into_iter().chain([(0.0, "less than 1 in a trillion")]) {
            assert_eq!(one_in(probability), text);
        }
    }
}
