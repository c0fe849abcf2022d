//! The verdict on one goal, with all that limits it. Front ends show this value, and derive none.

use super::question::Goal;
use super::reach::mechanisms;
use super::{Finding, Outcome, OutcomeVerdict, Report, Status, with_delays};
use crate::cluster_model::internal::{cause, false_refusal, unnoticed_crash};
use crate::cluster_model::numbers::counted;
use crate::scenario::internal::{self, in_words, sought_line};
use crate::scenario::{ClientOutcome, Mechanism, Property, Sought};
use crate::trace::Trace;
use dynamo_protocol::words::listed;
use std::fmt;

/// The verdict on a property, an outcome, some mechanisms, or a user's property.
#[derive(Clone)]
pub struct Conclusion {
    pub(crate) goal: Goal,
    /// The goal as the user writes it.
    pub name: String,
    /// The verdict without its limits.
    pub status: Status,
    /// The counterexample or the example.
    pub run: Option<Trace>,
    /// Whether the verdict is the expected one.
    pub outcome: Outcome,
    /// The remarks, and sentences on placements, gaps, or how far a search came.
    pub caveats: Vec<String>,
    /// Sentences on what the user may have meant otherwise.
    remarks: Vec<String>,
    /// The verdict as a clause, such as `a get is stale`.
    words: String,
    line: Option<&'static ClientOutcome>,
    /// Why nothing in the scenario could have met the goal.
    empty: Option<String>,
    /// The runs for which a verdict without a run is true.
    scope: String,
}

impl Conclusion {
    /// The built-in property, if the goal is one.
    pub fn property(&self) -> Option<Property> {
        if let Goal::Violation(property) = self.goal { Some(property) } else { None }
    }

    /// The mechanisms that one run must use. Empty for other goals.
    pub fn mechanisms(&self) -> Vec<Mechanism> {
        if let Goal::Example(marks) = self.goal { mechanisms(marks) } else { Vec::new() }
    }

    /// The goal as a sentence, or else its name.
    pub fn meaning(&self) -> String {
        match (self.property(), &self.mechanisms()[..]) {
            (Some(property), _) => property.meaning().into(),
            (_, [mechanism]) => mechanism.meaning().to_string(),
            _ => self.name.clone(),
        }
    }

    /// The verdict in one word, as in JSON.
    pub fn word(&self) -> &'static str {
        match (self.goal, self.status) {
            (Goal::Outcome(_), Status::Reached) => "possible",
            (Goal::Outcome(_), Status::Unreachable) => "never",
            (_, status) => status.name(),
        }
    }

    /// Such as `never with up to 1 delay`.
    pub fn claim(&self) -> String {
        format!("{}{}", self.word(), self.scope)
    }

    /// The claim, with the length of its run or the reason for which it is empty.
    pub fn verdict(&self) -> String {
        match (&self.run, &self.empty) {
            (Some(run), _) => {
                format!("{} after {}", self.claim(), counted(run.steps.len(), "action"))
            }
            (None, Some(why)) => format!("{}, but {why}", self.claim()),
            (None, None) => self.claim(),
        }
    }

    /// The verdict with a capital letter.
    pub fn heading(&self) -> String {
        let mut text = self.verdict();
        text[..1].make_ascii_uppercase();
        text
    }

    /// The verdict as a sentence, such as `Possible: the get c0.2 finds nothing.`
    pub fn answer(&self) -> String {
        let mut text = match (self.line, self.status) {
            (Some(_), _) => self.claim(),
            (None, Status::Holds) => format!("{} {}", self.name, self.claim()),
            (None, _) => format!("{} is {}", self.name, self.claim()),
        };
        if self.line.is_some() {
            text[..1].make_ascii_uppercase();
        }
        match (&self.empty, self.line) {
            (Some(why), None) => format!("{text}, but {why}."),
            (Some(why), Some(_)) => format!("{text}: {}. This is EMPTY: {why}.", self.words),
            (None, _) if self.words.is_empty() => text + ".",
            (None, _) => format!("{text}: {}.", self.words),
        }
    }

    /// One sentence on how the run breaks the property, or comes to the outcome.
    pub fn cause(&self) -> Option<String> {
        Some(cause(self.run.as_ref().filter(|_| self.goal.has_flag())?, self.line))
    }

    /// Whether the verdict is good news. `None` if it is inconclusive or empty.
    pub fn is_good(&self) -> Option<bool> {
        let is_good = match (self.goal, self.status) {
            (_, Status::Inconclusive) => return None,
            (Goal::Outcome(_), _) => self.outcome == Outcome::AsExpected,
            (_, status) => matches!(status, Status::Holds | Status::Reached),
        };
        if is_good && self.empty.is_some() { None } else { Some(is_good) }
    }
}

impl fmt::Display for Conclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.verdict())
    }
}

/// The caveats of `all`, each once.
pub fn caveats(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().flat_map(|it| &it.caveats))
}

/// The caveats on what the user may have meant otherwise.
pub fn remarks(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().flat_map(|it| &it.remarks))
}

fn each_once<'a>(all: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut distinct = Vec::new();
    for caveat in all {
        if !distinct.contains(caveat) {
            distinct.push(caveat.clone());
        }
    }
    distinct
}

/// The verdict on one line of `[outcomes]`.
fn of_outcome(one: &OutcomeVerdict) -> Conclusion {
    let report = &one.search.report;
    let goal = Goal::Outcome(report.model.scenario().sought().unwrap_or(Sought::Unlisted));
    report.conclusion(goal, one.finding.clone(), one.outcome())
}

impl Report {
    pub(crate) fn conclusions(&self) -> Vec<Conclusion> {
        let mut all = Vec::new();
        for one in &self.judgements {
            all.push(self.conclusion(
                Goal::Violation(one.property),
                self.finding_of(one),
                one.outcome(),
            ));
        }
        for one in &self.own.results {
            all.push(self.conclusion(one.goal, one.finding.clone(), one.finding.status.outcome()));
        }
        all.extend(self.outcomes.iter().map(of_outcome));
        all
    }

    pub(crate) fn conclusion(&self, goal: Goal, finding: Finding, outcome: Outcome) -> Conclusion {
        let Finding { name, status, trace: run, cleared } = finding;
        let name = if let Goal::Example(marks) = goal {
            listed(mechanisms(marks), " and ")
        } else {
            name.into()
        };
        let scenario = self.model.scenario();
        let line = sought_line(scenario);
        let words = match (goal, status) {
            _ if run.as_ref().and_then(false_refusal).is_some() => {
                "a refused put takes effect".into()
            }
            (Goal::Violation(property), Status::Holds | Status::Refuted) => {
                let [holds, refuted] = super::gist::gist(property, scenario);
                if status == Status::Holds { holds } else { refuted }
            }
            _ => line.map(|it| in_words(it, scenario)).unwrap_or_default(),
        };
        let mut remarks = internal::remarks(scenario);
        remarks.extend(run.as_ref().and_then(unnoticed_crash));
        let (caveats, scope) = (remarks.clone(), String::new());
        let mut it = Conclusion {
            goal,
            name,
            status,
            run,
            outcome,
            caveats,
            remarks,
            words,
            line,
            empty: None,
            scope,
        };
        if status == Status::Inconclusive {
            it.caveats.push(format!(
                "The search is inconclusive, {} came first.",
                self.limited_by().unwrap_or("a limit")
            ));
            for part in cleared.iter().filter(|it| !it.is_empty()) {
                let is_wanted =
                    !matches!(goal, Goal::Violation(_) | Goal::Own { is_wanted: false, .. });
                let text = format!("{}: {part}.", it.name);
                it.caveats.push(if is_wanted { text.replace("no violation", "not") } else { text });
            }
        } else if status.has_no_run() {
            self.limit(&mut it);
        }
        it
    }

    fn limit(&self, it: &mut Conclusion) {
        if let Some(delays) = self.model.scenario().delays() {
            it.scope += &format!(" {}", with_delays(delays));
        }
        if self.details.has_past {
            it.scope += " from here";
        }
        if self.placed.missed > 0 {
            it.scope += " in the searched placements";
        }
        it.empty = if it.goal.has_flag() {
            self.why_empty(it.goal.flag())
        } else {
            self.why_own_is_empty()
        };
        it.caveats.extend(self.placement_caveat());
        let gaps = self.gaps();
        if !gaps.is_empty() {
            it.caveats.push(format!("Real nodes do more under these faults: {}.", gaps.join("; ")));
        }
    }
}

#[cfg(feature = "stateright")]
impl Report {
    /// The verdict on a goal that was searched outside this check.
    pub(crate) fn conclude(&self, goal: Goal, status: Status, trace: Option<Trace>) -> Conclusion {
        let finding =
            Finding { name: goal.name(self.model.scenario()), status, trace, cleared: Vec::new() };
        self.conclusion(goal, finding, status.outcome())
    }

    pub(crate) fn own_properties(&self) -> &super::monitor::OwnProperties {
        &self.own.properties
    }
}
