//! The verdict on one goal, with all that limits it. Front ends show this value, and derive none.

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
    /// The goal as the user writes it.
    pub name: String,
    /// The verdict without its limits.
    pub status: Status,
    /// The counterexample or the example.
    pub run: Option<Trace>,
    /// Whether the verdict is the expected one.
    pub outcome: Outcome,
    /// Sentences on what the user may have meant otherwise.
    pub(super) remarks: Vec<String>,
    /// The verdict as a clause, such as `a get is stale`.
    pub(crate) words: String,
    /// For an application, one line for each request of the run.
    pub(super) requests: Vec<String>,
    line: Option<&'static ClientOutcome>,
    /// The words that narrow a verdict without a run, such as ` with up to 1 delay`.
    pub(super) scope: String,
    /// Why nothing in the scenario could have met the goal.
    pub empty: Option<String>,
    lacks_witness_for_sure: bool,
    /// Clauses on the nodes, requests and clocks that the checker has left out on the user's behalf.
    untried: Vec<String>,
    /// The owners of the key with which a run does meet the goal.
    elsewhere: Option<String>,
    /// A sentence on the placements that the verdict covers, unless it covers all.
    pub placement: Option<String>,
    /// Answers that differ from those of a "never" only by further siblings, and that do happen.
    pub larger: Option<ClientOutcome>,
    /// What real nodes do, and the searches do not cover.
    gaps: Vec<String>,
    /// The limit that has left the verdict inconclusive.
    pub(super) limit: Option<&'static str>,
    /// A clause on how far an inconclusive search came, in all placements together.
    pub searched: Option<String>,
    /// The theorem that covers an inconclusive property.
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

    /// The other verdict that the goal could have, in one word.
    pub fn opposite(&self) -> &'static str {
        match (self.line, self.run.is_some()) {
            (Some(_), true) => "never",
            (Some(_), false) => "possible",
            (None, true) => "holds",
            (None, false) => "refuted",
        }
    }

    /// Such as `never with up to 1 delay`.
    pub fn claim(&self) -> String {
        format!("{}{}", self.word(), self.scope)
    }

    /// The claim, with the length of its run or the reason for which it says little.
    pub fn verdict(&self) -> String {
        match (&self.run, self.reservation()) {
            (Some(run), _) => {
                format!("{} after {}", self.claim(), counted(run.steps.len(), "action"))
            }
            (None, Some(but)) => format!("{}, but {but}", self.claim()),
            (None, None) => self.claim(),
        }
    }

    /// A clause on why a verdict without a run says little: it is empty, other owners reverse it, or the
    /// checker has left out something that matters.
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

    /// How the run breaks the property, or comes to the outcome.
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

    /// A sentence on [`Conclusion::larger`].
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

/// The caveats of `all`, each once.
pub fn caveats(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().flat_map(Conclusion::caveats))
}

/// The caveats on what the user may have meant otherwise.
pub fn remarks(all: &[Conclusion]) -> Vec<String> {
    each_once(all.iter().flat_map(|it| it.remarks.clone()))
}

/// The caveats on placements.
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

/// The verdict on an outcome that `list` lacks.
pub fn conclusion_of_list(list: &OutcomeList) -> Conclusion {
    let (report, goal) = (&list.search.report, Goal::Outcome(Sought::Unlisted));
    let status = if report.holds(goal.flag()) { Status::Unreachable } else { Status::Inconclusive };
    let name = goal.name(report.model.scenario());
    let finding = Finding { name, status, trace: None, cleared: list.search.cleared() };
    report.conclusion(goal, finding, status.outcome())
}

impl Report {
    pub(crate) fn conclusions(&self) -> Vec<Conclusion> {
        let mut all = Vec::from_iter(self.judgements.iter().map(|it| conclusion_on(self, it)));
        for one in &self.user_goals.results {
            all.push(self.conclusion(one.goal, one.finding.clone(), one.finding.status.outcome()));
        }
        all.extend(self.outcomes.iter().map(conclusion_of_line));
        all.extend(self.combined.iter().flat_map(|combined| combined.conclusions.clone()));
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
        let mut it = Conclusion {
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
            it.limit = Some(self.limited_by().unwrap_or("a limit"));
            it.searched = searched(goal, &cleared);
            it.theorem = Theorem::of(scenario, goal, self.details.followed_steps);
        } else if status.has_no_run() {
            self.narrow(&mut it);
        }
        it
    }

    /// Adds all that limits a verdict without a run.
    fn narrow(&self, it: &mut Conclusion) {
        if it.goal.has_flag()
            && let Some(method) = self.method(it.goal.flag())
        {
            it.delays = method.bound(self.model.scenario());
        }
        if let Some(delays) = it.delays {
            it.scope += &format!(" {}", with_delays(delays));
        }
        if self.details.has_past {
            it.scope += " from here";
            // The scenario expects "possible" of some run, not of each continuation.
            if it.line.is_some() {
                it.outcome = Outcome::AsExpected;
            }
        }
        if self.placed.missed > 0 {
            it.scope += " in the searched placements";
        }
        (it.placement, it.gaps) = (self.placement_caveat(), self.gaps());
        it.remarks
            .extend(it.line.and_then(|line| kept_session(&self.model, line)).map(String::from));
        it.untried.extend(internal::lack_of_nodes(self.model.scenario()));
        if !it.goal.has_flag() {
            it.empty = self.why_user_goal_is_empty(it.goal);
            return;
        }
        (it.empty, it.larger) = (self.why_empty(it.goal.flag()), self.follow_ups.larger.clone());
        if let (Some(property), None) = (it.property(), &it.empty) {
            it.untried.extend(super::clients::reservation(self.model.scenario(), property));
        }
        if self.follow_ups.with_skew.get(&it.goal.flag()) == Some(&false) {
            it.untried.push(format!("it is {} if clocks disagree", it.opposite()));
        }
        if self.follow_ups.needs_late_put {
            let late = "if a put arrives after its client has given up (--with late-puts)";
            it.untried.push(format!("it is {} {late}", it.opposite()));
        }
        match self.follow_ups.elsewhere.get(&it.goal.flag()) {
            None => {}
            Some(Elsewhere::Same) => it.placement = None,
            Some(Elsewhere::Opposite(owners)) => it.elsewhere = Some(owners.clone()),
        }
    }

    /// The verdict on a goal that was searched outside this check.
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
