//! Counts verdicts.

use crate::check::{Finding, Outcome, Report, Status};

/// The number of verdicts of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VerdictCounts {
    /// The number of properties that hold. A property that holds although its scenario expects a
    /// counterexample is counted in `different` instead.
    pub holding: usize,
    /// The number of properties that are refuted, as their scenario expects.
    pub on_purpose: usize,
    /// The number of refuted properties for which the scenario states no expected verdict.
    pub refuted: usize,
    /// The number of verdicts that differ from the expected ones.
    pub different: usize,
    /// The number of properties without a verdict, because a limit stopped the search.
    pub inconclusive: usize,
}

impl VerdictCounts {
    /// Counts the verdicts on the built-in properties of `reports`.
    pub fn of<'a>(reports: impl IntoIterator<Item = &'a Report>) -> VerdictCounts {
        let findings = reports.into_iter().flat_map(Report::properties);
        findings.fold(VerdictCounts::default(), VerdictCounts::with)
    }

    /// Also counts the verdict of `finding`.
    #[must_use]
    pub fn with(self, finding: &Finding) -> VerdictCounts {
        self.counting(finding.status, finding.expected())
    }

    /// Also counts `verdict`, for which the scenario has the expectation `expected`.
    #[must_use]
    pub fn counting(mut self, verdict: Status, expected: Option<Status>) -> VerdictCounts {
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

    /// The number of all verdicts.
    pub fn all(&self) -> usize {
        let VerdictCounts { holding, on_purpose, refuted, different, inconclusive } = self;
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
        if parts.is_empty() { "no property is decided".into() } else { parts.join(", ") }
    }
}
