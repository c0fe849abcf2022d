//! The verdict on one goal, with everything that limits it. A goal is something that a check
//! searches for: a violation of a property, a line of `[outcomes]`, or an example of mechanisms.
//!
//! A bare "holds" is easy to misread. It may cover only a few late messages, be vacuously true, or
//! leave out something that real nodes do. So each front end shows a [`Conclusion`], and none
//! builds the text of a verdict itself.
//!
//! The first half of this file turns a `Conclusion` into text. The second half builds conclusions
//! from a `Report`.

use super::known::{Theorem, searched};
use crate::check::assumptions::{assumes_equal_clocks, smaller_question};
use crate::check::planning::goal::{Goal, mechanisms};
use crate::check::{Finding, Outcome, Report, Status, Variation, with_delays};
use crate::cluster_model::numbers::counted;
use crate::cluster_model::{Explanation, overlapping_puts, unnoticed_crash};
use crate::scenario::{ClientOutcome, Mechanism, Property, Scenario};
use crate::scenario::{in_words, sought_line};
use crate::trace::Trace;
use dynamo_protocol::words::listed;
use std::fmt;
use std::time::Duration;

/// The verdict on one goal, with everything that limits that verdict. The goal is a built-in
/// property, a line of `[outcomes]`, an example of some protocol mechanisms, or a user's property.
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
    /// If the goal is a condition on a user's own client code (`Application`), this has one line of
    /// text for each request of the counterexample or example.
    pub(super) requests: Vec<String>,
    /// If the goal is a line of `[outcomes]`, these are the answers that the line asks about.
    line: Option<ClientOutcome>,
    /// The words that restrict a verdict that has no counterexample or example, such as ` with up
    /// to 1 delay`.
    pub(super) scope: String,
    /// If the verdict is empty (vacuously true), this says why the scenario could never have given
    /// another verdict. For example, no client reads after its own write.
    pub empty: Option<String>,
    /// Whether the reason in `empty` is certain. That reason usually names an event that never
    /// happens. If a search for such an event hit a limit, the verdict only may be vacuous.
    is_vacuity_certain: bool,
    /// Clauses on what the check has not tried, although it could change the verdict: further
    /// nodes or other clients.
    untried: Vec<String>,
    /// Set if `run` was found in a changed copy of the scenario, such as one with skewed clocks.
    /// The value names the first change.
    pub variation: Option<Variation>,
    /// All changes to the scenario that `run` has.
    variations: Vec<Variation>,
    /// A sentence that says which placements of the keys on the ring the verdict covers. `None` if
    /// the verdict covers all of them.
    pub placement: Option<String>,
    /// If the goal is an outcome that never happens, these are similar answers that do happen. They
    /// differ from that outcome only in that a get returns further siblings.
    pub larger: Option<ClientOutcome>,
    /// The behaviours of real nodes that the searches do not cover.
    gaps: Vec<String>,
    /// The limit that has left the verdict inconclusive.
    pub(super) limit: Option<&'static str>,
    /// If the verdict is inconclusive, this clause says how much was searched, such as `no
    /// violation with up to 1 delay in 15 of 50 placements`.
    pub searched: Option<String>,
    /// A weaker clause of that kind, such as `no violation in any run without a delay`.
    weak_result: Option<String>,
    /// If the verdict on a property is inconclusive, this may name a theorem that proves the
    /// property for an abstract model of the protocol.
    pub theorem: Option<Theorem>,
    /// The scenario's bound on delays (on how often a message is late). `None` if the scenario has
    /// no bound.
    pub delays: Option<u8>,
    /// The time that the searches of the whole check have taken.
    pub search_time: Duration,
    /// The number of states that the searches of the whole check have visited.
    pub search_states: u64,
}

impl Conclusion {
    /// The built-in property, if the goal is one.
    pub fn property(&self) -> Option<Property> {
        if let Goal::Violation(property) = self.goal { Some(property) } else { None }
    }

    /// If the goal is an example of protocol mechanisms, such as read repair, returns the
    /// mechanisms that the example must use. For other goals, the list has no entries.
    pub fn mechanisms(&self) -> Vec<Mechanism> {
        if let Goal::Example(bit_set) = self.goal { mechanisms(bit_set) } else { Vec::new() }
    }

    /// Describes the goal in a sentence, if it is a built-in property or a single mechanism.
    /// Otherwise returns the goal's name.
    pub fn meaning(&self) -> String {
        if let Some(property) = self.property() {
            return property.meaning().into();
        }
        match &self.mechanisms()[..] {
            [mechanism] => mechanism.meaning().to_string(),
            _ => self.name.clone(),
        }
    }

    /// The verdict in one word, as in JSON.
    pub fn word(&self) -> &'static str {
        self.goal.word(self.status)
    }

    /// Returns the opposite verdict in one word, such as `refuted` for a property that holds.
    pub fn opposite(&self) -> &'static str {
        let is_outcome = self.line.is_some();
        let has_run = self.run.is_some();
        if is_outcome {
            // An outcome with an example is possible, so the opposite is `never`.
            if has_run { "never" } else { "possible" }
        } else {
            // A property with a counterexample is refuted, so the opposite is `holds`.
            if has_run { "holds" } else { "refuted" }
        }
    }

    /// Returns the verdict in one word with its restrictions, such as `never with up to 1 delay`.
    pub fn claim(&self) -> String {
        format!("{}{}", self.word(), self.scope)
    }

    /// Returns [`Conclusion::claim`], followed by the length of the counterexample or example. If
    /// there is none, a clause with "but" may follow, which warns that the verdict is weaker than
    /// it seems.
    pub fn verdict(&self) -> String {
        match (&self.run, self.reservation()) {
            (Some(run), _) => {
                format!("{} after {}", self.claim(), counted(run.steps.len(), "action"))
            }
            (None, Some(reservation)) => format!("{}, but {reservation}", self.claim()),
            (None, None) => self.claim(),
        }
    }

    /// Returns a clause that says why a verdict such as "holds" or "never" is weaker than it seems.
    /// The verdict may be vacuously true, or the check may have left out something that matters.
    /// Returns `None` if neither applies.
    pub fn reservation(&self) -> Option<String> {
        let mut clauses = Vec::from_iter(self.empty.clone());
        clauses.extend_from_slice(&self.untried);
        if clauses.is_empty() { None } else { Some(clauses.join("; ")) }
    }

    /// The verdict with a capital letter.
    pub fn heading(&self) -> String {
        let mut text = self.verdict();
        text[..1].make_ascii_uppercase();
        text
    }

    /// The verdict as a sentence, such as `Possible: the get c0.2 finds nothing.`
    pub fn answer(&self) -> String {
        let is_outcome = self.line.is_some();
        let subject = self.start_of_answer();
        let meaning = &self.words;

        // For an inconclusive verdict, say how much was searched. A theorem that applies says more
        // than a weak result.
        let is_unknown = self.status == Status::Inconclusive && self.theorem.is_none();
        let fallback =
            is_unknown.then(|| self.weak_result.as_deref().unwrap_or("nothing is known"));
        if let Some(extent) = self.searched.as_deref().or(fallback) {
            return if is_outcome {
                format!("{subject}: {meaning} ({extent}).")
            } else {
                format!("{subject}: {extent}.")
            };
        }

        let Some(reservation) = self.reservation() else {
            return if meaning.is_empty() {
                subject + "."
            } else {
                format!("{subject}: {meaning}.")
            };
        };
        let is_vacuous = self.empty.is_some();
        let has_untried_cases = !self.untried.is_empty();
        if !is_outcome && (is_vacuous || has_untried_cases) {
            // Omit what the property means, because that would overstate such a weak verdict.
            format!("{subject}, but {reservation}.")
        } else if is_vacuous {
            let verb = if self.is_vacuity_certain { "is" } else { "may be" };
            format!("{subject}: {meaning}. This {verb} EMPTY: {reservation}.")
        } else {
            format!("{subject}: {meaning}. But {reservation}.")
        }
    }

    /// Returns the first words of the sentence that `answer` builds, such as `Possible`,
    /// `no-lost-write holds` or `no-lost-write is refuted`.
    fn start_of_answer(&self) -> String {
        let is_outcome = self.line.is_some();
        if is_outcome {
            let mut claim = self.claim();
            claim[..1].make_ascii_uppercase();
            claim
        } else if self.status == Status::Holds {
            format!("{} {}", self.name, self.claim())
        } else {
            format!("{} is {}", self.name, self.claim())
        }
    }

    /// Explains how the counterexample violates the property, or how the example leads to the
    /// outcome. Returns `None` if the verdict has neither, or if the goal is of another kind.
    pub fn explanation(&self) -> Option<Explanation> {
        let run = self.run.as_ref()?;
        let is_property_or_outcome = self.goal.has_flag();
        if is_property_or_outcome { Some(Explanation::of(run, self.line.as_ref())) } else { None }
    }

    /// Returns the text of [`Conclusion::explanation`]. If the run was found in a changed copy of
    /// the scenario, such as one with skewed clocks, a further sentence names that change. Returns
    /// `None` if there is no explanation, or if the text is empty.
    pub fn cause(&self) -> Option<String> {
        let mut text = self.explanation()?.text();
        if let Some(run) = &self.run {
            for variation in &self.variations {
                text = format!("{text} {}", variation.remark(run)).trim_start().into();
            }
        }
        if text.is_empty() { None } else { Some(text) }
    }

    /// Whether the verdict is good news. Returns `None` if the verdict is inconclusive, or if it
    /// would be good news but comes with a warning, for example that it is vacuously true.
    pub fn is_good(&self) -> Option<bool> {
        if self.status == Status::Inconclusive {
            return None;
        }
        let is_good_news = match self.goal {
            // An outcome is neither good nor bad in itself, so the scenario's expectation decides.
            Goal::Outcome(_) => self.outcome == Outcome::AsExpected,
            _ => matches!(self.status, Status::Holds | Status::Reached),
        };
        if is_good_news && self.reservation().is_some() { None } else { Some(is_good_news) }
    }

    /// If an outcome never happens, but the same answers with further siblings do, returns a
    /// sentence that points out those answers ([`Conclusion::larger`]).
    pub fn about_siblings(&self) -> Option<String> {
        let larger = self.larger.as_ref()?;
        Some(format!(
            "`=` names all siblings. This does happen: {larger}. To ask for one sibling, \
             write `has`."
        ))
    }

    /// Returns all sentences that limit the verdict. They remark on the settings, say how far an
    /// inconclusive search came, and name the placements of the keys that were covered and the
    /// behaviours of real nodes that were not.
    pub fn caveats(&self) -> Vec<String> {
        let mut sentences = self.remarks.clone();
        if let Some(limit) = self.limit {
            sentences.push(format!("The search is inconclusive, {limit} came first."));
        }
        if let Some(extent) = &self.searched {
            sentences.push(format!("{}: {extent}.", self.name));
        }
        if let Some(theorem) = &self.theorem {
            sentences.push(format!("{}: {theorem}", self.name));
        }
        sentences.extend(self.about_siblings());
        sentences.extend(self.placement.clone());
        if !self.gaps.is_empty() {
            let behaviours = self.gaps.join("; ");
            sentences.push(format!("Real nodes do more under these faults: {behaviours}."));
        }
        sentences
    }
}

impl fmt::Display for Conclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.verdict())
    }
}

/// Returns the sentences that limit any of these verdicts, without repetitions.
pub fn caveats(conclusions: &[Conclusion]) -> Vec<String> {
    each_once(conclusions.iter().flat_map(Conclusion::caveats))
}

/// Returns the remarks on settings that the user may have misunderstood, without repetitions.
pub fn remarks(conclusions: &[Conclusion]) -> Vec<String> {
    each_once(conclusions.iter().flat_map(|conclusion| conclusion.remarks.clone()))
}

/// Returns the sentences that say which placements of the keys on the ring these verdicts cover,
/// without repetitions.
pub fn placements(conclusions: &[Conclusion]) -> Vec<String> {
    each_once(conclusions.iter().filter_map(|conclusion| conclusion.placement.clone()))
}

/// Collects `sentences` in their order, and keeps only the first occurrence of each.
fn each_once(sentences: impl Iterator<Item = String>) -> Vec<String> {
    let mut distinct = Vec::new();
    for sentence in sentences {
        if !distinct.contains(&sentence) {
            distinct.push(sentence);
        }
    }
    distinct
}

/// Returns the meaning of a verdict as a clause, such as `a get is stale`. `run` is the verdict's
/// counterexample or example. The result has no text if the goal has no such clause.
fn meaning_of_verdict(
    goal: Goal,
    status: Status,
    run: Option<&Trace>,
    scenario: &Scenario,
) -> String {
    // A node may store a put that was reported to its client as refused. That is a special way to
    // violate `no-false-failure`, so it has its own text.
    if run.is_some_and(Explanation::is_false_refusal) {
        return "a refused put takes effect".into();
    }
    if let Goal::Violation(property) = goal
        && matches!(status, Status::Holds | Status::Refuted)
    {
        let [if_holds, if_refuted] = super::short_meanings::short_meaning(property, scenario);
        return if status == Status::Holds { if_holds } else { if_refuted };
    }
    match sought_line(scenario) {
        Some(answers) => in_words(answers, scenario),
        None => String::new(),
    }
}

impl Report {
    /// Returns each verdict with its limits, in the form that every front end shows.
    pub fn conclusions(&self) -> Vec<Conclusion> {
        self.findings.iter().map(|finding| self.conclusion(finding)).collect()
    }

    /// Returns the verdict of `finding`, with everything that limits it.
    pub fn conclusion(&self, finding: &Finding) -> Conclusion {
        let Finding { goal, status, ref space, .. } = *finding;
        let run = finding.trace.clone();
        // An example of several protocol mechanisms is named after all of them.
        let name = if let Goal::Example(bit_set) = goal {
            listed(mechanisms(bit_set), " and ")
        } else {
            finding.name.clone()
        };
        let scenario = space.scenario();
        let line = sought_line(scenario).cloned();
        let words = meaning_of_verdict(goal, status, run.as_ref(), scenario);
        let mut remarks = crate::scenario::remarks(scenario);
        remarks.extend(run.as_ref().and_then(unnoticed_crash));
        remarks.extend(run.as_ref().and_then(overlapping_puts));
        let variations = if run.is_some() { finding.variations.clone() } else { Vec::new() };
        // Start with a conclusion that has no limits. The code below adds those that apply.
        let mut conclusion = Conclusion {
            goal,
            name,
            status,
            run,
            outcome: finding.outcome(),
            remarks,
            words,
            requests: Vec::new(),
            line,
            scope: String::new(),
            empty: None,
            is_vacuity_certain: space.has_sought_all_witnesses(),
            untried: Vec::new(),
            variation: variations.first().copied(),
            variations,
            placement: None,
            larger: None,
            gaps: Vec::new(),
            limit: None,
            searched: None,
            weak_result: finding.weak_result.clone(),
            theorem: None,
            delays: scenario.search.delays,
            search_time: self.searches.iter().map(|search| search.elapsed).sum(),
            search_states: self.unique(),
        };
        if status == Status::Inconclusive {
            conclusion.limit = Some(finding.limit.or(self.limit_in(space)).unwrap_or("a limit"));
            conclusion.remarks.extend(smaller_question(&finding.variations));
            conclusion.searched = searched(goal, &finding.cleared);
            let has_result = conclusion.searched.is_some() || finding.weak_result.is_some();
            if has_result && finding.variations.is_empty() && assumes_equal_clocks(scenario) {
                conclusion.remarks.push("These runs have equal clocks.".into());
            }
            conclusion.theorem = Theorem::of(scenario, goal, self.followed_steps);
        } else if status.has_no_run() {
            self.add_limits_to_conclusion(finding, &mut conclusion);
        }
        if let Some(condition) = &finding.condition {
            condition.describe(&mut conclusion);
        }
        conclusion
    }

    /// Adds everything that limits a verdict for which no counterexample or example was found, such
    /// as "holds" or "never": the bounds of the search, the behaviours of real nodes that it left
    /// out, and the reasons why the verdict may be vacuously true.
    fn add_limits_to_conclusion(&self, finding: &Finding, conclusion: &mut Conclusion) {
        let space = &finding.space;
        let scenario = space.scenario();
        let is_property_or_outcome = conclusion.goal.has_flag();
        if let Some(delays) = conclusion.delays {
            conclusion.scope += &format!(" {}", with_delays(delays));
        }
        for assumption in finding.assumptions() {
            conclusion.scope.extend(assumption.scope_in(scenario));
        }
        let continues_saved_trace = space.has_past;
        if continues_saved_trace {
            conclusion.scope += " from here";
            // This check covers only the continuations of one saved trace. An outcome that the
            // scenario calls possible may be impossible after that trace, so this is no surprise.
            if conclusion.line.is_some() {
                conclusion.outcome = Outcome::AsExpected;
            }
        }
        if space.placed.missed > 0 {
            conclusion.scope += " in the searched placements";
        }
        conclusion.placement = space.placement_caveat();
        conclusion.gaps = self.gaps_of(finding);
        conclusion.untried.extend(crate::scenario::lack_of_nodes(scenario));
        // The remaining limits are known only for built-in properties and for outcomes.
        if !is_property_or_outcome {
            conclusion.empty = space.why_user_goal_is_empty(conclusion.goal, &self.own_properties);
            return;
        }

        conclusion.empty = finding.why_empty();
        conclusion.larger = finding.larger.clone();
        // Warn if other clients might break the property. A vacuous verdict has a warning already.
        if let Some(property) = conclusion.property()
            && conclusion.empty.is_none()
        {
            conclusion.untried.extend(super::clients::reservation(scenario, property));
        }
        // Drop the caveat on placements if the search with other owners has confirmed the verdict.
        // A vacuous verdict keeps the caveat, because it may not be vacuous in another placement.
        if finding.covered.contains(&Variation::OtherOwners) && conclusion.empty.is_none() {
            conclusion.placement = None;
        }
    }

    /// Builds a conclusion from a `status` and a `trace` that do not come from this report's own
    /// searches. The conclusion still gets the limits that this report knows.
    pub(crate) fn conclude(&self, goal: Goal, status: Status, trace: Option<Trace>) -> Conclusion {
        self.conclusion(&Finding::new(goal, &self.space, status, trace))
    }
}
