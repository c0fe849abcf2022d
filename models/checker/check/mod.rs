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
//! - A *variation* is the scenario with other owners of the key, with clocks that disagree, or with
//!   a late put. Short searches try each one before a goal is said to have no run.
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
//!   the goal.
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
//! `checker/README.md` describes each search.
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
//! | `run.rs` | turns the options into a query, executes its searches, and returns the report |
//! | `finder.rs`, [`find`], `ahead.rs`, `monitor.rs` | searches for one run, for front ends that show it step by step |
//! | `planning/` | the query, the records, the schedule and the verdicts; it executes no search |
//! | `searching/` | the loop, each kind of search, and the conversion of records to a [`Report`] |
//! | `report.rs`, `findings.rs`, `space.rs` | the result of a check, of one goal, and the models in which a goal was sought |
//! | `delays.rs`, `gaps.rs`, `assumptions.rs` | a finding's bounds on delays, and what it does not cover |
//! | `conclusions/` | the text of a verdict with its limits, as every front end shows it |
//!
//! Each folder uses only the folders above it in this table.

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
pub(crate) mod monitor;
pub(crate) mod planning;
mod report;
mod run;
pub(crate) mod searching;
mod space;

pub use crate::guarantees::proved::theorems_for;
pub use ahead::Ahead;
pub use assumptions::{Assumption, Variation};
pub use builder::Check;
pub use conclusions::caption::{Caption, settings_line};
pub use conclusions::conclusion::{Conclusion, caveats, placements, remarks};
pub use conclusions::counts::VerdictCounts;
pub use conclusions::header::Label;
pub use conclusions::known::{Known, Theorem};
pub use conclusions::method::method_line;
pub use conclusions::printer::{Paragraph, ReportPrinter};
pub(crate) use deadline::Deadline;
pub use delays::with_delays;
pub use delays::{Cleared, Runs};
pub use engine::{Encoding, Engine};
pub use finder::Finder;
pub use findings::{Finding, Status};
pub use gaps::Gap;
pub use monitor::outcomes_of;
pub use planning::lemmas::{needs_stale_read, ruling_out};
pub use planning::schedule::schedule;
pub use planning::search_folder::SearchFolder;
pub use planning::verdicts::Method;
pub use report::{OutcomeList, Report, Searched};
pub use searching::decide::decide_with_searches;
pub(crate) use searching::decide::ways;
pub use searching::decide::{Decision, Strategy, decide};
pub use searching::premise::{Outside, Refinement};
pub use searching::shorten::refutes;

use crate::SOURCES;
use crate::cluster_model::{Action, ClusterModel, ModelError};
use crate::scenario::Property;
use crate::search::{CheckpointError, SpillError};

/// What the searches on one model have shown about one property (see [`decide`]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The property is true in every state that the scenario can reach.
    Holds,
    /// These actions violate the property.
    Refuted(Vec<Action>),
    /// The search hit a limit of states, time or memory before it could decide.
    Inconclusive,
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
    /// `Limits::memory_bytes` was set for a Stateright checker, which does not report its memory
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

/// Whether the depth-first search can check a property. Convergence needs the state graph, which
/// that search does not keep.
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

/// A text for reports, which lists the things that the model cannot express. No verdict applies to
/// these things. `docs/check.md` has the full list.
pub const NEVER_COVERED: &str = "requests that are lost or late on the way to a node, real time, limits of size, and all that lies outside the protocol core (docs/check.md has the whole list)";
