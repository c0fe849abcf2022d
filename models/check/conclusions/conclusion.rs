//! The verdict on one goal, with everything that limits it.
//!
//! A bare "holds" is easy to misread: it may have a bound on delays, be empty, or leave out what
//! real nodes do. So each front end shows a [`Conclusion`], and none builds the text of a verdict
//! itself.

use super::empty::has_sought_all_witnesses;
use super::known::{Theorem, searched};
use crate::check::planning::goal::{Goal, mechanisms};
use crate::check::searching::follow_ups::Elsewhere;
use crate::check::{
    Finding, Judgement, Outcome, OutcomeList, OutcomeVerdict, Report, Status, with_delays,
};
use crate::cluster_model::internal::{Explanation, kept_session, unnoticed_crash};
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
    /// The name of the goal, as the user writes it.
    pub name: String,
    /// The verdict without its limits.
    pub status: Status,
    /// The counterexample or the example.
    pub run: Option<Trace>,
    /// Whether the verdict is the expected one.
    pub outcome: Outcome,
    /// Sentences on settings that the user may have misunderstood, such as a word that means
    /// something else in Cassandra.
    pub(super) remarks: Vec<String>,
    /// The meaning of the verdict as a clause, such as `a get is stale`.
    pub(crate) words: String,
    /// If the goal is a condition of an application, this has one line for each request of the run.
    pub(super) requests: Vec<String>,
    /// The line of `[outcomes]`, if the goal is one.
    line: Option<&'static ClientOutcome>,
    /// The words that restrict a verdict without a run, such as ` with up to 1 delay`.
    pub(super) scope: String,
    /// If the verdict is empty, this says why no run of the scenario could have met the goal.
    pub empty: Option<String>,
    /// Whether `empty` rests on complete searches. Otherwise the verdict only may be empty.
    lacks_witness_for_sure: bool,
    /// Clauses on what the check has not tried, although it could change the verdict: further
    /// nodes, other clients, skewed clocks or late puts.
    untried: Vec<String>,
    /// If the goal has a run when the key has other owners, this names those owners.
    elsewhere: Option<String>,
    /// A sentence on the placements that the verdict covers, unless it covers all.
    pub placement: Option<String>,
    /// For an outcome that never happens: answers that do happen, and differ from it only by
    /// further siblings.
    pub larger: Option<ClientOutcome>,
    /// The behaviours of real nodes that the searches do not cover.
    gaps: Vec<String>,
    /// The limit that has left the verdict inconclusive.
    pub(super) limit: Option<&'static str>,
    /// A clause on how far an inconclusive search came, in all placements together.
    pub searched: Option<String>,
    /// If the property is inconclusive, this is the theorem that proves it for the abstract model.
    pub theorem: Option<Theorem>,
    /// The scenario's bound on delays, unless the verdict holds without it.
    pub delays: Option<u8>,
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

    /// Returns the opposite verdict in one word, such as `refuted` for a property that holds.
    pub fn opposite(&self) -> &'static str {
        match (self.line, self.run.is_some()) {
            (Some(_), true) => "never",
            (Some(_), false) => "possible",
            (None, true) => "holds",
            (None, false) => "refuted",
        }
    }

    /// Returns the verdict in one word with its restrictions, such as `never with up to 1 delay`.
    pub fn claim(&self) -> String {
        format!("{}{}", self.word(), self.scope)
    }

    /// Returns [`Conclusion::claim`], followed by the length of its run or by its reservation.
    pub fn verdict(&self) -> String {
        match (&self.run, self.reservation()) {
            (Some(run), _) => {
                format!("{} after {}", self.claim(), counted(run.steps.len(), "action"))
            }
            (None, Some(but)) => format!("{}, but {but}", self.claim()),
            (None, None) => self.claim(),
        }
    }

    /// Returns a clause on why a verdict without a run says less than it seems to. The verdict may
    /// be empty, other owners of the key may reverse it, or the check may have left out something
    /// that matters.
    pub fn reservation(&self) -> Option<String> {
        let opposite = self.opposite();
        let elsewhere =
            self.elsewhere.as_ref().map(|owners| format!("it is {opposite} with {owners}"));
        let mut clauses = Vec::from_iter(self.empty.clone().or(elsewhere));
        clauses.extend_from_slice(&self.untried);
        (!clauses.is_empty()).then(|| clauses.join("; "))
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
        let is_unknown = self.status == Status::Inconclusive && self.theorem.is_none();
        if let Some(far) = self.searched.as_deref().or(is_unknown.then_some("nothing is known")) {
            return match self.line {
                Some(_) => format!("{text}: {} ({far}).", self.words),
                None => format!("{text}: {far}."),
            };
        }
        let says_little = self.empty.is_some() || !self.untried.is_empty();
        match self.reservation() {
            Some(but) if says_little && self.line.is_none() => format!("{text}, but {but}."),
            Some(but) if self.empty.is_some() => {
                let is = if self.lacks_witness_for_sure { "is" } else { "may be" };
                format!("{text}: {}. This {is} EMPTY: {but}.", self.words)
            }
            Some(but) => format!("{text}: {}. But {but}.", self.words),
            None if self.words.is_empty() => text + ".",
            None => format!("{text}: {}.", self.words),
        }
    }

    /// Explains how the run violates the property, or how it leads to the outcome.
    pub fn explanation(&self) -> Option<Explanation> {
        Some(Explanation::of(self.run.as_ref().filter(|_| self.goal.has_flag())?, self.line))
    }

    /// The text of [`Conclusion::explanation`].
    pub fn cause(&self) -> Option<String> {
        self.explanation().map(|it| it.text()).filter(|it| !it.is_empty())
    }

    /// Whether the verdict is good news. `None` if it is inconclusive, or has a reservation.
    pub fn is_good(&self) -> Option<bool> {
        let is_good = match (self.goal, self.status) {
            (_, Status::Inconclusive) => return None,
            (Goal::Outcome(_), _) => self.outcome == Outcome::AsExpected,
            (_, status) => matches!(status, Status::Holds | Status::Reached),
        };
        if is_good && self.reservation().is_some() { None } else { Some(is_good) }
    }

    /// Returns a sentence that points out [`Conclusion::larger`], if there are such answers.
    pub fn about_siblings(&self) -> Option<String> {
        let larger = self.larger.as_ref()?;
        Some(format!(
            "`=` names all siblings. This does happen: {larger}. To ask for one sibling, write `has`."
        ))
    }

    /// All sentences that limit the verdict: remarks, placements, gaps, and how far a search came.
    pub fn caveats(&self) -> Vec<String> {
        let mut all = self.remarks.clone();
        all.extend(self.limit.map(|it| format!("The search is inconclusive, {it} came first.")));
        all.extend(self.searched.iter().map(|it| format!("{}: {it}.", self.name)));
        all.extend(self.theorem.map(|it| format!("{}: {it}", self.name)));
        all.extend(self.about_siblings());
        all.extend(self.placement.clone());
        if !self.gaps.is_empty() {
            all.push(format!("Real nodes do more under these faults: {}.", self.gaps.join("; ")));
        }
        all
    }
}

impl fmt::Display for Conclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.verdict())
    }
}

/// Returns the caveats of all these conclusions, without repetitions.
pub fn caveats(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().flat_map(Conclusion::caveats))
}

/// Returns the remarks on settings that the user may have misunderstood, without repetitions.
pub fn remarks(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().flat_map(|it| it.remarks.clone()))
}

/// Returns the sentences on which placements these conclusions cover, without repetitions.
pub fn placements(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().filter_map(|it| it.placement.clone()))
}

fn each_once(all: impl Iterator<Item = String>) -> Vec<String> {
    let mut distinct = Vec::new();
    for caveat in all {
        if !distinct.contains(&caveat) {
            distinct.push(caveat);
        }
    }
    distinct
}

/// The verdict on one line of `[outcomes]`.
pub fn conclusion_of_line(one: &OutcomeVerdict) -> Conclusion {
    let report = &one.search.report;
    let goal = Goal::Outcome(report.model.scenario().sought().unwrap_or(Sought::Unlisted));
    report.conclusion(goal, one.finding.clone(), one.outcome())
}

/// The verdict on a property of `report`.
pub fn conclusion_on(report: &Report, one: &Judgement) -> Conclusion {
    report.conclusion(Goal::Violation(one.property), report.finding_of(one), one.outcome())
}

/// Returns the verdict on the question whether the clients can get any answers that `list` lacks.
pub fn conclusion_of_list(list: &OutcomeList) -> Conclusion {
    let (report, goal) = (&list.search.report, Goal::Outcome(Sought::Unlisted));
    let status = if report.holds(goal.flag()) { Status::Unreachable } else { Status::Inconclusive };
    let name = goal.name(report.model.scenario());
    let finding = Finding { name, status, trace: None, cleared: list.search.cleared() };
    report.conclusion(goal, finding, status.outcome())
}

impl Report {
    /// Returns the conclusion on each goal of this report.
    pub(crate) fn conclusions(&self) -> Vec<Conclusion> {
        let mut all = Vec::from_iter(self.judgements.iter().map(|it| conclusion_on(self, it)));
        for one in &self.user_goals.results {
            all.push(self.conclusion(one.goal, one.finding.clone(), one.finding.status.outcome()));
        }
        all.extend(self.outcomes.iter().map(conclusion_of_line));
        all.extend(self.combined.iter().flat_map(|combined| combined.conclusions.clone()));
        all
    }

    /// Builds the conclusion on `goal` from its finding, and from the limits that this report
    /// knows.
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
            _ if run.as_ref().is_some_and(Explanation::is_false_refusal) => {
                "a refused put takes effect".into()
            }
            (Goal::Violation(property), Status::Holds | Status::Refuted) => {
                let [holds, refuted] = super::short_meanings::short_meaning(property, scenario);
                if status == Status::Holds { holds } else { refuted }
            }
            _ => line.map(|it| in_words(it, scenario)).unwrap_or_default(),
        };
        let mut remarks = internal::remarks(scenario);
        remarks.extend(run.as_ref().and_then(unnoticed_crash));
        let mut conclusion = Conclusion {
            goal,
            name,
            status,
            run,
            outcome,
            remarks,
            words,
            requests: Vec::new(),
            line,
            scope: String::new(),
            empty: None,
            lacks_witness_for_sure: has_sought_all_witnesses(self),
            untried: Vec::new(),
            elsewhere: None,
            placement: None,
            larger: None,
            gaps: Vec::new(),
            limit: None,
            searched: None,
            theorem: None,
            delays: scenario.delays(),
        };
        if status == Status::Inconclusive {
            conclusion.limit = Some(self.limited_by().unwrap_or("a limit"));
            conclusion.searched = searched(goal, &cleared);
            conclusion.theorem = Theorem::of(scenario, goal, self.details.followed_steps);
        } else if status.has_no_run() {
            self.narrow(&mut conclusion);
        }
        conclusion
    }

    /// Adds to the conclusion on a goal without a run everything that limits it: its bound, its
    /// gaps, and the reasons why it is empty.
    fn narrow(&self, conclusion: &mut Conclusion) {
        if conclusion.goal.has_flag()
            && let Some(method) = self.method(conclusion.goal.flag())
        {
            conclusion.delays = method.bound(self.model.scenario());
        }
        if let Some(delays) = conclusion.delays {
            conclusion.scope += &format!(" {}", with_delays(delays));
        }
        if self.details.has_past {
            conclusion.scope += " from here";
            // This check covers only the continuations of one run. An outcome that the scenario
            // calls possible need not be possible in each of them.
            if conclusion.line.is_some() {
                conclusion.outcome = Outcome::AsExpected;
            }
        }
        if self.placed.missed > 0 {
            conclusion.scope += " in the searched placements";
        }
        (conclusion.placement, conclusion.gaps) = (self.placement_caveat(), self.gaps());
        conclusion.remarks.extend(
            conclusion.line.and_then(|line| kept_session(&self.model, line)).map(String::from),
        );
        conclusion.untried.extend(internal::lack_of_nodes(self.model.scenario()));
        if !conclusion.goal.has_flag() {
            conclusion.empty = self.why_user_goal_is_empty(conclusion.goal);
            return;
        }
        (conclusion.empty, conclusion.larger) =
            (self.why_empty(conclusion.goal.flag()), self.follow_ups.larger.clone());
        if let (Some(property), None) = (conclusion.property(), &conclusion.empty) {
            conclusion.untried.extend(super::clients::reservation(self.model.scenario(), property));
        }
        if self.follow_ups.with_skew.get(&conclusion.goal.flag()) == Some(&false) {
            conclusion.untried.push(format!("it is {} if clocks disagree", conclusion.opposite()));
        }
        if self.follow_ups.needs_late_put {
            let late = "if a put arrives after its client has given up (--with late-puts)";
            conclusion.untried.push(format!("it is {} {late}", conclusion.opposite()));
        }
        match self.follow_ups.elsewhere.get(&conclusion.goal.flag()) {
            None => {}
            Some(Elsewhere::Same) => conclusion.placement = None,
            Some(Elsewhere::Opposite(owners)) => conclusion.elsewhere = Some(owners.clone()),
        }
    }

    /// Builds a conclusion from a result that another search has produced, with the limits of this
    /// report.
    pub(crate) fn conclude(&self, goal: Goal, status: Status, trace: Option<Trace>) -> Conclusion {
        let finding =
            Finding { name: goal.name(self.model.scenario()), status, trace, cleared: Vec::new() };
        self.conclusion(goal, finding, status.outcome())
    }

    #[cfg(feature = "stateright")]
    pub(crate) fn own_properties(&self) -> &crate::check::monitor::UserProperties {
        &self.user_goals.properties
    }
}
