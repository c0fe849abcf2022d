//! Checks a scenario: [`Check`] executes the necessary searches and sums them up in a [`Report`].
//!
//! Most scenarios have too many states for one exhaustive search. So a check tries several
//! searches, the cheapest first, until each property is decided or a limit is reached.
//!
//! # The concepts
//!
//! - A *run* is a sequence of steps of the model, such as the delivery of a message or a crash.
//! - A *goal* is something for which the check seeks a run: a violation of a property, a line of
//!   `[outcomes]`, or an example of a mechanism. A property holds if its goal has no run.
//! - A *placement* is one way in which the ring can assign the keys to nodes. Each placement has
//!   its own model.
//! - A *goal group* is a set of goals that one model can evaluate together. `linearizable` has its
//!   own group, for example, because its states must record the order of all operations.
//! - A *task* is one goal group in one placement. A *query* is the list of all tasks, with the
//!   limits.
//! - A *search* visits a set of runs of one task, within a *budget* of states. It leaves a *record*
//!   of the runs that it found, and of the goals that it has *cleared*: those without a run in that
//!   set.
//! - A *pass* is the result of all searches for one goal group, summed over the placements. The
//!   *main pass* has the scenario's properties except `linearizable`, which has the *pass with
//!   history*.
//! - A *gap* is a behaviour of real nodes that the scenario leaves out, such as missed heartbeats.
//!   Before the check says "holds", the *gap searches* try some runs with missed heartbeats and
//!   with a restarted node's check of its disk.
//! - A *premise* is an assumption about the protocol code on which an abstraction, a reduction or a
//!   proof relies. For example, `only-merges` says that a node never drops data from a copy. The
//!   searches test the premises at each step. The *premise of a property* is something else: an
//!   event without which the property says nothing, such as a client's read after its own write.
//! - A *lemma* is a property from which it follows that a line of `[outcomes]` never happens.
//!   Checking the lemma is often much faster than searching for the outcome itself.
//! - A "holds" is an *empty verdict* (vacuously true) if an event that it presupposes happens in no
//!   run. Such an event is a fault or command of the scenario, or the premise of the property. A
//!   *witness* is an example run with the event, which shows that the verdict is not empty.
//! - The *past* of a check is the part of a saved run that has already happened. A check with a
//!   past searches only the continuations of that part. The scenario's table `[past]` is something
//!   else: it lists writes that have happened before the search begins.
//! - The *flag* of a goal is the property that the model notes as violated in a state that meets
//!   the goal. An outcome has no flag of its own, and borrows that of `linearizable`.
//! - *Marks* are coverage bits. A step sets one bit for each mechanism that it uses, such as read
//!   repair. Further bits note other events, such as the violation of a premise.
//!
//! # The searches
//!
//! | search | set of runs | what it can show |
//! |---|---|---|
//! | the full model | all runs | that a goal has no run, or a shortest run |
//! | an abstraction | all runs, and some impossible ones | that a goal has no run, or a *candidate*, which may be impossible |
//! | a bound on delays | the runs with few late messages | a run, or that the goal has none within the bound |
//! | a guided or random search | some real runs | only a run |
//!
//! There are two abstractions. The usual one replaces background repair by merges at any time. The
//! *coarse form* also follows only one request at a time, and so has far fewer states.
//! `docs/search.md` describes each search.
//!
//! # The loop
//!
//! The check goes through *rounds* with growing budgets of states. The first round is the
//! *opening*: a short look at each placement, which finds the easy counterexamples early. In each
//! round, each task asks the *schedule* for its next search, executes it, and adds the record,
//! until the schedule has nothing more for this budget. The schedule is a table of rows, and the
//! first row that wants a search gets it. Both the schedule and the verdicts are functions of the
//! records alone:
//!
//! - A property is *refuted* if any record has a real run for its goal.
//! - A property *holds* if, in each placement, the full model or an abstraction has shown that its
//!   goal has no run. The gap searches, which add missed heartbeats and a restarted node's check of
//!   its disk, must also have ended without such a run. If the scenario has a bound on delays, a
//!   search up to that bound is enough, and the verdict names the bound.
//! - Otherwise the property is *inconclusive*. A limit can only prevent records, so it never causes
//!   a "holds".
//!
//! # An example
//!
//! `dynamo check defaults-five-nodes --verbose` asks `no-lost-write` and `converges` of five nodes
//! with one key and a crash. These are two goals in one group and one placement, so there is one
//! task.
//!
//! 1. The schedule first tries the full model, which exceeds its small budget of states.
//! 2. A search without delays and some random walks look for a quick counterexample, in vain.
//! 3. The coarse abstraction, which follows one request at a time, visits all its states without a
//!    violation. That clears both goals: the scenario has no run for them.
//! 4. The scenario has a crash, so a short gap search adds what the scenario leaves out: a
//!    restarted node checks its disk with its neighbours. This search finds no violation either.
//!
//! Neither goal has a run in the only placement, so both properties hold, by the method
//! `abstraction`. With `--with versioning=vector-clock`, an early search finds a run that loses a
//! write. The check shortens that run, and `no-lost-write` is refuted. With `--encoding actor`, the
//! schedule has one deciding search: Stateright's checker visits the full model. For `converges`,
//! this project's engine then searches the same actors for cycles, which Stateright cannot find.
//!
//! # The parts
//!
//! | part | job |
//! |---|---|
//! | `builder.rs`, `engine.rs`, `deadline.rs` | the options of a check: its model, its engine and its limits |
//! | `finder.rs`, [`find`], `ahead.rs`, `monitor.rs` | searches for one run, for front ends that show it step by step |
//! | `planning/` | the query, the records, the schedule and the verdicts; it executes no search |
//! | `searching/` | the loop, each kind of search, and the conversion of records to a [`Report`] |
//! | `findings.rs`, `delays.rs`, `gaps.rs`, `assumptions.rs` | a report's results by name, its bounds on delays, and what it does not cover |
//! | `conclusions/` | the text of a verdict with its limits, as every front end shows it |
//! | `internal.rs` | items for our other crates |
//!
//! Each folder uses only the folders above it in this table. This file defines the results of a
//! check ([`Verdict`], [`Judgement`], [`Report`] and [`Outcome`]), its options and its errors.

mod ahead;
mod assumptions;
mod builder;
pub(crate) mod conclusions;
mod deadline;
mod delays;
mod engine;
pub mod find;
mod finder;
mod findings;
mod gaps;
#[doc(hidden)]
pub mod internal;
pub(crate) mod monitor;
pub(crate) mod planning;
pub(crate) mod searching;

pub use builder::Check;
pub(crate) use deadline::Deadline;
#[doc(hidden)]
pub use delays::with_delays;
pub use delays::{Cleared, Runs};
pub use engine::{Encoding, Engine};
pub use findings::{Finding, Status};
pub use gaps::Gap;
pub use planning::verdicts::Method;
pub(crate) use searching::decide::ways;
#[doc(hidden)]
pub use searching::decide::{Decision, Strategy, decide};
pub use searching::outcomes::{OutcomeList, OutcomeSearch, OutcomeVerdict};
pub use searching::premise::{Outside, Refinement};
#[doc(hidden)]
pub use searching::shorten::refutes;

use crate::SOURCES;
use crate::cluster_model::{Action, ClusterModel, Kind, ModelError};
use crate::scenario::{Expectation, Mechanism, Property, Scenario, Switch};
use crate::search::{
    CheckpointError, Coverage, Exploration, Limits, Marks, Progress, SpillError, Stopped,
};
use std::path::PathBuf;
use std::time::Duration;

/// The result for one property. `Holds` is not a general proof: it applies only to the cluster,
/// requests and faults of the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The property is true in every state that the scenario can reach.
    Holds,
    /// These actions violate the property. [`Report::method`] tells whether a shorter
    /// counterexample may exist.
    Refuted(Vec<Action>),
    /// The search hit a limit of states, time or memory before it could decide.
    Inconclusive,
}

/// The verdict on one property, and the verdict that the scenario expects.
#[derive(Clone, Debug)]
pub struct Judgement {
    /// The property that was checked.
    pub property: Property,
    /// The verdict.
    pub verdict: Verdict,
    /// The verdict in the scenario's `[expect]`, if it has one.
    pub expected: Option<Expectation>,
}

/// The result of a [`Check`]. Start with [`Report::findings`], or print it.
#[derive(Clone, Debug)]
pub struct Report {
    /// The model on which all properties except `linearizable` were checked.
    pub model: ClusterModel,
    /// The result of the searches for all properties except `linearizable`. `None` if the scenario
    /// has no such property.
    pub main: Option<Exploration<Action>>,
    /// The search for `linearizable`, if the scenario asks for it. Its states include the history
    /// of operations.
    pub history: Option<Exploration<Action>>,
    /// The verdicts, in the scenario's order. Properties that the chosen engine cannot check are
    /// left out.
    pub judgements: Vec<Judgement>,
    /// True if at least one `holds` verdict comes from an over-approximation of the model. That
    /// approximation does not execute the code of anti-entropy and read repair. Instead, it lets
    /// replicas merge their copies at any time.
    pub omits_repair: bool,
    /// The search that decided each property.
    pub methods: Vec<(Property, Method)>,
    /// The reason why the abstraction (a smaller, over-approximating model) could not be used.
    /// `None` if it was used, or if the scenario was too small to need it.
    pub no_abstraction: Option<String>,
    /// One model for each placement of the keys on the ring.
    placed: planning::placed_models::PlacedModels,
    /// Further facts about the verdicts, such as their bounds on delays and the list of searches.
    details: searching::summary::Details,
    /// The results for the properties that a user has written in Rust, and for example runs of
    /// mechanisms.
    user_goals: searching::user_goals::UserResults,
    /// The verdicts on the scenario's `[outcomes]`.
    outcomes: Vec<OutcomeVerdict>,
    /// The results of the short searches after the verdicts, such as whether a "holds" is vacuous.
    follow_ups: searching::follow_ups::FollowUpResults,
    /// Set if this report combines many checks into verdicts on a user's client code (an
    /// `Application`).
    combined: Option<Box<conclusions::combined::Combined>>,
}

/// The basic settings of a check: its reductions, its limits and its checkpoints.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Options {
    /// Turns three state-space reductions on or off, where they are sound for the scenario. The
    /// first uses symmetry between clients ([`ClusterModel::up_to_symmetry`]). The second removes
    /// messages that can no longer have an effect (see [`ClusterModel::without_pruning`]). The
    /// third replaces a large model by a smaller over-approximation.
    pub reductions: Switch,
    /// The limits of the check. `linearizable` and each outcome have their own count of states.
    pub limits: Limits,
    /// The folder for checkpoints. Without one, no checkpoint is written.
    pub checkpoints: Option<PathBuf>,
}

impl Default for Options {
    fn default() -> Options {
        Options { reductions: Switch::On, limits: Limits::default(), checkpoints: None }
    }
}

impl From<Limits> for Options {
    fn from(limits: Limits) -> Options {
        Options { limits, ..Options::default() }
    }
}

/// Why a check could not be executed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CheckError {
    /// The scenario's cluster cannot be built.
    #[error(transparent)]
    Model(#[from] ModelError),
    /// A checkpoint cannot be read or written.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// A search on disk failed.
    #[error(transparent)]
    Spill(#[from] SpillError),
    /// [`Limits::memory_bytes`] was set for a Stateright checker, which does not report its memory
    /// use.
    #[error("Stateright does not report its memory use: limit the memory of the process instead")]
    Memory,
    /// Two settings of a [`Check`] conflict.
    #[error("{0}")]
    Unsupported(&'static str),
}

/// How a check ended. The variants are ordered from best to worst, and the worst one that applies
/// decides the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// Every verdict is the expected one, or the scenario expects none.
    AsExpected,
    /// A search hit a limit, but all verdicts that were reached are as expected.
    Inconclusive,
    /// Some verdict differs from what is expected.
    Different,
}

/// Shorthand for a plain [`Check`] with these options. The check calls `on_progress` now and then,
/// and stops if that returns false.
#[doc(hidden)]
pub fn check(
    scenario: &Scenario,
    options: &Options,
    on_progress: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    Check::new(scenario).options(options).progress(on_progress).run()
}

/// Whether the depth-first search can check a property. Convergence needs the state graph, which
/// that search does not keep.
#[doc(hidden)]
pub fn can_judge_depth_first(property: Property) -> bool {
    !property.is_about_convergence()
}

/// Returns the key that identifies a checkpoint. The key must include everything that affects the
/// results of a search. Otherwise a check could resume from the checkpoint of a different search.
fn key(model: &ClusterModel, properties: &[Property]) -> String {
    let scenario_hash = model.scenario().content_hash();
    let model_flags = model.flags();
    format!("{SOURCES} {scenario_hash} {properties:?} {model_flags:?}")
}

impl Verdict {
    /// The name in reports and JSON: `holds`, `refuted` or `inconclusive`.
    pub fn name(&self) -> &'static str {
        match self {
            Verdict::Holds => "holds",
            Verdict::Refuted(_) => "refuted",
            Verdict::Inconclusive => "inconclusive",
        }
    }
}

impl Judgement {
    /// Whether the verdict is the expected one.
    pub fn outcome(&self) -> Outcome {
        match (&self.verdict, self.expected) {
            // This arm comes first: an inconclusive verdict stays so, even if none is expected.
            (Verdict::Inconclusive, _) => Outcome::Inconclusive,
            (_, None)
            | (Verdict::Holds, Some(Expectation::Holds))
            | (Verdict::Refuted(_), Some(Expectation::Refuted)) => Outcome::AsExpected,
            _ => Outcome::Different,
        }
    }
}

impl Report {
    /// Builds a report from two optional search results. `passes[0]` is the result for all
    /// properties except `linearizable`. `passes[1]` is the result for `linearizable` or for an
    /// outcome, whose model records the history of operations.
    ///
    /// The private fields get defaults, such as `model` as the only placement of the keys. The
    /// caller fills in those that it knows.
    fn of(
        model: &ClusterModel,
        passes: [Option<Decision>; 2],
        judgements: Vec<Judgement>,
        methods: Vec<(Property, Method)>,
    ) -> Report {
        let omits_repair = methods.iter().any(|(_, method)| *method == Method::Abstraction);
        let no_abstraction = passes.iter().flatten().find_map(|pass| pass.no_abstraction.clone());
        let [main, history] = passes;
        Report {
            model: model.clone(),
            main: main.map(|decision| decision.exploration),
            history: history.map(|decision| decision.exploration),
            judgements,
            omits_repair,
            methods,
            no_abstraction,
            placed: planning::placed_models::PlacedModels {
                models: vec![model.clone()],
                missed: 0,
            },
            user_goals: searching::user_goals::UserResults::default(),
            outcomes: Vec::new(),
            follow_ups: searching::follow_ups::FollowUpResults::default(),
            details: searching::summary::Details::default(),
            combined: None,
        }
    }

    /// The search that decided a property; `None` if it is inconclusive.
    pub fn method(&self, property: Property) -> Option<Method> {
        self.methods.iter().find(|(decided, _)| *decided == property).map(|(_, method)| *method)
    }

    /// Whether this report has the verdict "holds" for `property`.
    fn holds(&self, property: Property) -> bool {
        self.judgements
            .iter()
            .any(|judgement| judgement.property == property && judgement.verdict == Verdict::Holds)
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
        let of_user_goals = self.user_findings().map(|finding| finding.status.outcome());
        let of_outcome_lines = self.outcomes.iter().map(OutcomeVerdict::outcome);
        let of_properties = self.judgements.iter().map(Judgement::outcome);
        // `Outcome` is ordered from best to worst, so the maximum is the worst.
        of_properties.chain(of_user_goals).chain(of_outcome_lines).fold(of_mechanisms, Ord::max)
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
    fn marks(&self) -> Marks {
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
        // Each outcome has its own report, which keeps the search result in `history`.
        let of_outcomes = self.outcomes.iter().flat_map(|line| &line.search.report.history);
        let of_lemmas = &self.details.lemma_searches;
        let of_user_goals = &self.user_goals.searches;
        let of_properties = self.main.iter().chain(&self.history);
        of_properties.chain(of_outcomes).chain(of_lemmas).chain(of_user_goals)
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
        let limited_pass = self.passes().find(|pass| pass.hit_limit())?;
        let stopped = limited_pass.stopped?;
        // In the first three cases, the check knows a more exact reason than the search engine.
        Some(match stopped {
            Stopped::BrokenPremise => "a violation of only-merges",
            Stopped::States if self.details.is_paused => "the effort of a quick check",
            Stopped::StatesAhead if self.is_stuck_within_bound() => "the bound on delays",
            _ => stopped.reason(),
        })
    }
}

/// A text for reports, which lists the things that the model cannot express. No verdict applies to
/// these things. `docs/check.md` has the full list.
#[doc(hidden)]
pub const NEVER_COVERED: &str = "requests that are lost or late on the way to a node, real time, limits of size, and all that lies outside the protocol core (docs/check.md has the whole list)";

impl Report {
    /// Returns the model on which `property` was checked, and on which its counterexample replays.
    /// Unlike [`Report::model`], this model may record the history of operations, or place the keys
    /// differently on the ring.
    pub fn model_of(&self, property: Property) -> ClusterModel {
        let refutation = self.details.refuting.iter().find(|(refuted, _)| *refuted == property);
        let model = match refutation {
            Some((_, model_of_counterexample)) => model_of_counterexample.clone(),
            None => self.model.clone(),
        };
        if property == Property::Linearizable { model.with_history() } else { model }
    }
}
