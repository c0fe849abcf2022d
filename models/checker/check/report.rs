//! [`Report`], the result of a whole check: its searches, and one list of findings.

use super::monitor::UserProperties;
use super::planning::goal::Goal;
use super::planning::placed_models::PlacedModels;
use super::planning::query::GoalGroup;
use super::space::SearchSpace;
use super::{Finding, Method, Outcome};
use crate::cluster_model::{Action, ClusterModel, Kind};
use crate::scenario::{ClientOutcome, Mechanism, Property};
use crate::search::{Coverage, Exploration, Limits, Marks, Stopped};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The result of a [`Check`](super::Check). Start with [`Report::findings`], or print it.
#[derive(Clone, Debug)]
pub struct Report {
    /// The model of the scenario. Each key is at the ring position that its name hashes to.
    pub model: ClusterModel,
    pub(crate) space: Arc<SearchSpace>,
    /// The results. Those for built-in properties come first. Then come those for a user's
    /// properties and for examples of mechanisms, and last those for outcomes. Properties that the
    /// chosen engine cannot check are left out.
    pub(crate) findings: Vec<Finding>,
    /// The counts of the searches, with one entry (a *pass*) for each group of goals.
    pub(crate) passes: Vec<(GoalGroup, Exploration<Action>)>,
    /// A summary of each search, in the order in which the searches took place.
    pub(crate) searches: Vec<Searched>,
    pub(crate) no_abstraction: Option<String>,
    pub(crate) extent: Option<(u32, u64)>,
    /// The number of steps of the protocol code that the searches have compared with the model of
    /// the proofs. It is `None` if there are none, or if the proofs do not apply to this code.
    pub(crate) followed_steps: Option<u64>,
    /// The kind of fixed effort that the check has used up, if it has stopped for that reason
    /// although it could have searched further.
    pub(crate) spent_effort: Option<FixedEffort>,
    /// Whether a client omits a write in some run, because its get of the key has failed.
    pub(crate) omits_writes: bool,
    pub(crate) limits_left: Limits,
    /// The properties that the user has written in Rust.
    pub(crate) own_properties: UserProperties,
    /// If the clients are a user's own code (an `Application`), this describes them, as in
    /// `3 clients with up to 2 requests each`.
    pub(crate) application: Option<String>,
}

/// A summary of one search, for `--verbose` and `--json`. `checker/README.md` explains the fields.
#[derive(Clone, Debug, Default)]
pub struct Searched {
    /// The name of the kind of search, such as `full` or `walks`.
    pub kind: &'static str,
    /// The name of the rule (row) in the schedule's table that has asked for this search.
    pub row: &'static str,
    /// The bound on delays, if the search has one.
    pub delays: Option<u8>,
    /// Whether the search has added missed heartbeats to the scenario.
    pub heartbeats: bool,
    /// The owners of the keys. `None` if all positions on the ring are alike.
    pub placement: Option<String>,
    /// The most states, or steps of random walks, that the schedule has allowed. `None` if
    /// unlimited.
    pub budget: Option<u64>,
    /// The number of states that the search has visited. For random walks, it is the number of
    /// steps.
    pub states: u64,
    /// The number of steps of the extra requests that have tested availability.
    pub probes: u64,
    /// The wall-clock time of the search.
    pub elapsed: Duration,
    /// The reason why the search has ended.
    pub end: &'static str,
    /// The names of the goals for which the search has sought a run.
    pub asked: Vec<String>,
    /// The names of the goals for which the search has found a run.
    pub refuted: Vec<String>,
    /// The names of the goals for which the search was complete: among the runs that it covers,
    /// only those that it has recorded meet the goal.
    pub cleared: Vec<String>,
}

/// The reason why a check has ended by itself with open verdicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FixedEffort {
    /// The check is quick, as with `--quick` or a variant.
    Quick,
    /// The open verdicts seem too large to prove.
    BeyondProof,
}

/// The list of all combinations of answers that the clients of a scenario can get.
#[derive(Clone, Debug)]
pub struct OutcomeList {
    /// The outcomes that were found. Each happens in some run, and has the answers to all requests.
    pub outcomes: BTreeSet<ClientOutcome>,
    /// False if a limit stopped the search for a further outcome, or if it left out placements.
    pub is_complete: bool,
    /// The report on the last search, which looked for an outcome that is not in the list.
    pub report: Report,
}

impl OutcomeList {
    /// The result of the search for an outcome that is not in the list.
    pub fn finding(&self) -> &Finding {
        &self.report.findings[0]
    }
}

impl Report {
    /// Builds a report on `model` that has no searches and no findings.
    pub(crate) fn of(model: &ClusterModel) -> Report {
        let has_past = false;
        Report::in_space(SearchSpace::new(
            PlacedModels { models: vec![model.clone()], missed: 0 },
            has_past,
        ))
    }

    pub(crate) fn in_space(space: Arc<SearchSpace>) -> Report {
        Report {
            model: space.model().clone(),
            space,
            findings: Vec::new(),
            passes: Vec::new(),
            searches: Vec::new(),
            no_abstraction: None,
            extent: None,
            followed_steps: None,
            spent_effort: None,
            omits_writes: false,
            limits_left: Limits::default(),
            own_properties: UserProperties::default(),
            application: None,
        }
    }

    /// Returns the results for the scenario's properties, then those for your own properties and
    /// goals, and then those for the scenario's outcomes.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        self.asked().cloned()
    }

    /// Returns all findings except the examples of mechanisms.
    pub(crate) fn asked(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| !matches!(finding.goal, Goal::Example(_)))
    }

    /// Returns the result for the property or goal of this name, such as `no-lost-write`. Returns
    /// `None` if nothing of this name was checked.
    pub fn finding(&self, name: &str) -> Option<Finding> {
        self.asked().find(|finding| finding.name == name).cloned()
    }

    /// The results for the built-in properties, in the scenario's order.
    pub fn properties(&self) -> &[Finding] {
        &self.findings[..self.findings.partition_point(|finding| finding.property().is_some())]
    }

    /// The result for `property`, if it was checked.
    pub fn property(&self, property: Property) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.property() == Some(property))
    }

    /// The results for the lines of `[outcomes]`.
    pub fn outcomes(&self) -> &[Finding] {
        &self.findings[self.findings.partition_point(|finding| finding.line().is_none())..]
    }

    /// The search that decided a property; `None` if it is inconclusive.
    pub fn method(&self, property: Property) -> Option<Method> {
        self.property(property)?.method
    }

    /// Returns the model on which `property` was checked, and on which its counterexample replays.
    /// Unlike [`Report::model`], this model may record the history of operations, or place the keys
    /// differently on the ring.
    pub fn model_of(&self, property: Property) -> ClusterModel {
        let trace = self.property(property).and_then(|finding| finding.trace.as_ref());
        let model = trace.map_or(&self.model, |trace| &trace.model).clone();
        if property == Property::Linearizable { model.with_history() } else { model }
    }

    /// Asserts that every verdict is the expected one. Use this as the last line of a test.
    ///
    /// # Panics
    /// Panics with the text of this report if a verdict is unexpected or inconclusive. Also panics
    /// if a "holds" is empty (vacuously true), because nothing could have violated the property.
    #[track_caller]
    pub fn assert_holds(&self) {
        let has_vacuous_verdict =
            self.conclusions().iter().any(|conclusion| conclusion.empty.is_some());
        assert!(self.outcome() == Outcome::AsExpected && !has_vacuous_verdict, "\n{self}");
    }

    /// Returns the worst result among all properties, user-defined goals, lines of `[outcomes]`,
    /// and mechanisms that the scenario requires in `reaches`.
    pub fn outcome(&self) -> Outcome {
        let of_mechanisms = if self.unreached().next().is_none() {
            Outcome::AsExpected
        } else if self.limited_by().is_some() {
            // A longer search might still reach the missing mechanism.
            Outcome::Inconclusive
        } else {
            Outcome::Different
        };
        // `Outcome` is ordered from best to worst, so the maximum is the worst.
        self.asked().map(Finding::outcome).fold(of_mechanisms, Ord::max)
    }

    /// Whether the verdict on a built-in property comes from an over-approximation of the model.
    /// That approximation does not execute the code of anti-entropy and read repair. Instead, it
    /// lets replicas merge their copies at any time.
    pub fn omits_repair(&self) -> bool {
        self.properties().iter().any(|finding| finding.method == Some(Method::Abstraction))
    }

    /// The reason why the abstraction (a smaller, over-approximating model) could not be used.
    /// `None` if it was used, or if the scenario was too small to need it.
    pub fn no_abstraction(&self) -> Option<&str> {
        self.no_abstraction.as_deref()
    }

    /// How far an inconclusive check came: the depth up to which it has searched the full model,
    /// and the number of steps of its random walks.
    pub fn extent(&self) -> Option<(u32, u64)> {
        self.extent
    }

    /// Returns a summary of each search of the check, in the order in which they were executed.
    pub fn searches(&self) -> &[Searched] {
        &self.searches
    }

    /// Returns the limits of the check, less the time that the check has used.
    pub fn limits_left(&self) -> Limits {
        self.limits_left
    }

    /// Returns the protocol mechanisms, such as read repair, that at least one explored step used.
    pub fn reached(&self) -> impl Iterator<Item = Mechanism> {
        let used = self.marks();
        Mechanism::ALL.iter().copied().filter(move |&mechanism| used.has(mechanism as u32))
    }

    /// Returns the protocol mechanisms that the scenario requires in `reaches`, but that no
    /// explored step used. The list is empty if every property was refuted, because the search then
    /// stops early. This is safe, because `reaches` exists only to detect vacuous `holds` verdicts.
    pub fn unreached(&self) -> impl Iterator<Item = Mechanism> {
        let used = self.marks();
        let is_all_refuted = self.passes().all(|pass| pass.stopped == Some(Stopped::AllRefuted));
        let required = self.model.scenario().reaches.iter().copied();
        required.filter(move |&mechanism| !is_all_refuted && !used.has(mechanism as u32))
    }

    /// Returns the union of the coverage bits of all searches. A mechanism's bit is set if some
    /// step has used that mechanism.
    pub(crate) fn marks(&self) -> Marks {
        self.passes().fold(Marks::default(), |union, pass| union.with(pass.marks))
    }

    /// Returns how many steps of each [`Kind`] of action the searches took in total.
    pub fn coverage(&self) -> Coverage {
        self.passes().fold(Coverage::default(), |sum, pass| sum.with(pass.coverage))
    }

    /// Returns the kinds of action that the scenario allows, but that never occurred in the search.
    pub fn never_taken(&self) -> impl Iterator<Item = Kind> {
        let coverage = self.coverage();
        self.allowed().filter(move |&kind| coverage.of(kind as u8).steps == 0)
    }

    /// The kinds of action that the scenario's settings and its numbers of faults allow.
    pub fn allowed(&self) -> impl Iterator<Item = Kind> {
        Kind::ALL.iter().copied().filter(|kind| kind.is_allowed(self.model.scenario()))
    }

    /// Returns one search result (a *pass*) for each group of goals that are searched together. The
    /// first is for all properties except `linearizable`, and the second for `linearizable`, if the
    /// scenario has them. Then come those for outcomes, for properties that rule out an outcome,
    /// and for your own properties.
    pub fn passes(&self) -> impl Iterator<Item = &Exploration<Action>> {
        self.passes.iter().map(|(_, pass)| pass)
    }

    /// Returns the combined result of the searches (the *pass*) for all built-in properties except
    /// `linearizable`. Returns `None` if the scenario has no such property.
    pub fn main(&self) -> Option<&Exploration<Action>> {
        self.pass_of(GoalGroup::Main)
    }

    /// Returns the combined result of the searches (the *pass*) for `linearizable`, whose states
    /// include the history of operations. Returns `None` if that property was not checked.
    pub fn history(&self) -> Option<&Exploration<Action>> {
        self.pass_of(GoalGroup::History)
    }

    fn pass_of(&self, wanted: GoalGroup) -> Option<&Exploration<Action>> {
        self.passes.iter().find(|(group, _)| *group == wanted).map(|(_, pass)| pass)
    }

    /// Returns the search results (*passes*) that apply to the models in `space`. If these models
    /// seek one outcome, only the pass for that outcome applies. Otherwise all passes apply.
    pub(crate) fn passes_in(&self, space: &SearchSpace) -> Vec<&Exploration<Action>> {
        match space.sought() {
            Some(outcome) => self.pass_of(GoalGroup::Outcome(outcome)).into_iter().collect(),
            None => self.passes().collect(),
        }
    }

    /// The number of unique states, summed over the searches for all properties and outcomes.
    pub fn unique(&self) -> u64 {
        self.passes().map(|pass| pass.progress.unique).sum()
    }

    /// The number of generated states, including duplicates, summed over all searches.
    pub fn generated(&self) -> u64 {
        self.passes().map(|pass| pass.progress.generated).sum()
    }

    /// The greatest depth that any search reached.
    pub fn depth(&self) -> u32 {
        self.passes().map(|pass| pass.progress.depth).max().unwrap_or(0)
    }

    /// The total running time of all searches.
    pub fn elapsed(&self) -> Duration {
        self.passes().map(|pass| pass.elapsed).sum()
    }

    /// Returns the error if the search could not write a checkpoint, or could not move its states
    /// to disk.
    pub fn unkept(&self) -> Option<&str> {
        self.passes().find_map(|pass| pass.unkept.as_deref())
    }

    /// Returns the limit that stopped a search early, as a phrase such as `the limit of time`.
    pub fn limited_by(&self) -> Option<&'static str> {
        self.limit_in(&self.space)
            .or_else(|| self.findings.iter().find_map(|finding| finding.limit))
    }

    /// Whether the check has ended by itself, because its open verdicts are probably too large to
    /// prove. A limit on time or states would let it search further.
    pub fn is_beyond_proof(&self) -> bool {
        self.spent_effort == Some(FixedEffort::BeyondProof)
    }

    pub(crate) fn limit_in(&self, space: &SearchSpace) -> Option<&'static str> {
        let stopped = self.passes_in(space).into_iter().find(|pass| pass.hit_limit())?.stopped?;
        // In the first three cases, the check knows a more exact reason than the search engine.
        Some(match stopped {
            Stopped::BrokenPremise => "a violation of only-merges",
            Stopped::States => match self.spent_effort {
                Some(FixedEffort::Quick) => "the effort of a quick check",
                Some(FixedEffort::BeyondProof) => {
                    "the fixed effort for what seems too large to prove"
                }
                None => stopped.reason(),
            },
            Stopped::StatesAhead if self.is_stuck_within_bound() => "the bound on delays",
            _ => stopped.reason(),
        })
    }
}
