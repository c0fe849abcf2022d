//! The `[outcomes]` table: which answers the clients can get, and which they never get.

use super::table::{Table, wrong_type};
use super::{ClientOutcome, NodeCondition, Problem, Property, Scenario, ScenarioError};
use dynamo_protocol::names::unknown;

/// The maximum number of lines in `[outcomes]`. Each line needs its own search.
pub const MAX_OUTCOMES: usize = 256;

/// The text that a user writes in place of an expected verdict, to ask without expecting a result.
pub const OPEN: &str = "?";

/// One line of `[outcomes]`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct OutcomeClaim {
    /// The answers to the clients' requests that this line asks about.
    pub outcome: ClientOutcome,
    /// `outcome` as text, such as `c0.1 = stored, c0.2 = none`.
    pub name: String,
    /// Whether the file allows this outcome: true for `possible` and `?`, and false for `never`.
    pub is_possible: bool,
    is_open: bool,
}

/// The runs that a search for outcomes looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Sought {
    /// A run in which the clients get the answers of the `[outcomes]` line with this index.
    Line(usize),
    /// A run in which all requests have ended, and whose answers match no line of `[outcomes]`.
    Unlisted,
}

impl OutcomeClaim {
    fn new(outcome: ClientOutcome, is_possible: bool) -> OutcomeClaim {
        OutcomeClaim { name: outcome.to_string(), outcome, is_possible, is_open: false }
    }

    /// Returns the expected verdict as the file writes it: `possible`, `never`, or `?` if the file
    /// accepts both.
    pub fn expected(&self) -> &'static str {
        match self.is_possible {
            true if self.is_open => OPEN,
            true => "possible",
            false => "never",
        }
    }
}

pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let Some(table) = root.table("[outcomes]")? else { return Ok(()) };
    let mut lines: Vec<OutcomeClaim> = Vec::new();
    for (text, offset, value) in table.entries() {
        let fail = |problem| root.source.problem_at(offset, problem);
        let outcome = ClientOutcome::parse(text, scenario).map_err(fail)?;
        if lines.iter().any(|earlier| earlier.outcome == outcome) {
            return Err(fail(Problem::new(
                format!("`{outcome}` is there twice"),
                "remove one line",
            )));
        }
        lines.push(match value.get_ref().as_str() {
            Some(word @ ("possible" | "never")) => OutcomeClaim::new(outcome, word == "possible"),
            Some(OPEN) => OutcomeClaim { is_open: true, ..OutcomeClaim::new(outcome, true) },
            Some(word @ ("impossible" | "not possible")) => {
                return Err(fail(Problem::new(
                    format!("verdict `{word}` is unknown"),
                    "write `never`",
                )));
            }
            Some("always") => {
                let help = "ask for the opposite, as in \"c0.1 != stored\" = \"never\"";
                return Err(fail(Problem::new("verdict `always` is unknown", help)));
            }
            Some(word) => return Err(fail(unknown("verdict", word, &["possible", "never", OPEN]))),
            None => return Err(fail(wrong_type(text, value, "write \"possible\" or \"never\""))),
        });
    }
    if !(1..=MAX_OUTCOMES).contains(&lines.len()) {
        let help = format!("write 1 to {MAX_OUTCOMES}, such as \"c0.1 = failed\" = \"never\"");
        return Err(
            table.problem(Problem::new(format!("[outcomes] has {} lines", lines.len()), help))
        );
    }
    scenario.outcomes = lines;
    Ok(())
}

/// Returns the line of `[outcomes]` that the search of this scenario looks for, if there is one.
#[inline]
pub fn sought_line(scenario: &Scenario) -> Option<&ClientOutcome> {
    let Sought::Line(index) = scenario.sought? else { return None };
    Some(&scenario.outcomes[index].outcome)
}

impl Scenario {
    /// Replaces the lines of `[outcomes]`. The flag of each line is true if the outcome is expected
    /// to be `possible`, and false for `never`.
    pub fn set_outcomes(&mut self, lines: impl IntoIterator<Item = (ClientOutcome, bool)>) {
        self.outcomes = lines.into_iter().map(|line| OutcomeClaim::new(line.0, line.1)).collect();
        self.sought = None;
    }

    /// Returns this scenario with a single goal: to find a run that matches `sought`.
    /// The search reports such a run as a violation of [`Property::NotTheOutcome`].
    #[must_use]
    pub fn seeking(mut self, sought: Sought) -> Scenario {
        self.sought = Some(sought);
        Scenario { expect: vec![(Property::NotTheOutcome, None)], reaches: Vec::new(), ..self }
    }

    /// Undoes [`Scenario::seeking`]: restores the properties and the outcomes that `original` asks
    /// for.
    #[must_use]
    pub fn asking_as(mut self, original: &Scenario) -> Scenario {
        (self.outcomes, self.sought) = (original.outcomes.clone(), original.sought);
        let (expect, questions) = (original.expect.clone(), original.questions.clone());
        Scenario { expect, questions, ..self }
    }

    /// Returns the conditions on the nodes' state in the `[outcomes]` line that the search looks
    /// for. The caller must check them, because [`Scenario::seeks`] compares only the clients'
    /// answers.
    #[inline]
    pub fn sought_conditions(&self) -> &[NodeCondition] {
        sought_line(self).map_or(&[], |it| &it.conditions)
    }

    /// Whether `outcome` has a result for every request of this scenario.
    pub fn is_complete(&self, outcome: &ClientOutcome) -> bool {
        outcome.endings.len() == self.clients.iter().map(Vec::len).sum()
    }

    /// Whether the search looks for a run like this one, in which the clients have got the answers
    /// `so_far`.
    pub fn seeks(&self, so_far: &ClientOutcome) -> bool {
        let fits = |line: &OutcomeClaim| so_far.includes(&line.outcome);
        self.sought.is_some_and(|sought| match sought {
            Sought::Line(index) => fits(&self.outcomes[index]),
            Sought::Unlisted => self.is_complete(so_far) && !self.outcomes.iter().any(fits),
        })
    }
}
