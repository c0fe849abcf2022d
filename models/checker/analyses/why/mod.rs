//! Explains a verdict, for `dynamo check --why`. If a property holds, it finds the settings and
//! protections that the property depends on. If a run was found, it finds the changes that prevent
//! that run (*remedies*).
//!
//! [`Report::why`] checks each *neighbour*: the scenario with one change (a *choice*). A choice
//! sets another value for a setting, sets another consistency level for a request, or removes one
//! protection of the protocol. Two combinations also count as one choice: raising all quorums to
//! majorities, and letting new owners answer before they have fetched their data.
//!
//! | file | job |
//! |---|---|
//! | `neighbours.rs`, `idle.rs` | lists the choices to try; finds those that change no step of a node |
//! | `search.rs` | checks the neighbours in rounds |
//! | `price.rs`, `words.rs` | what a remedy costs; the sentences and the JSON |
//!
//! ```
//! use dynamo_models::{check::Check, scenario::Scenario, search::Limits};
//!
//! let text = r#"format = 1
//!     cluster = { nodes = 2, n = 2, r = 1, w = 1 }
//!     client = [{ steps = ["put k", "get k"] }]
//!     expect = { regular = "?" }"#;
//! let report = Check::new(&Scenario::parse(text, "stale.toml")?).run()?;
//! let reasons = report.why(Limits::default(), &mut |reason| println!("{reason}"), &mut |_| true);
//! assert_eq!(reasons[0].found[0].choice.to_string(), "r=2");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod idle;
mod neighbours;
mod price;
mod search;
pub(crate) mod words;

use crate::check::Conclusion;
use crate::check::Report;
use crate::scenario::{Choice, Property};
use crate::search::{Limits, Progress};
use crate::trace::Trace;
use std::collections::BTreeMap;

/// One change to the scenario that reverses one verdict. `Display` prints it as a paragraph.
#[derive(Clone)]
#[non_exhaustive]
pub struct Reason {
    /// The name of the property, or the line of `[outcomes]`, whose verdict is reversed.
    pub goal: String,
    /// The property whose verdict is reversed. `None` if the verdict is on a line of `[outcomes]`.
    pub property: Option<Property>,
    /// The change to the scenario, such as `r=2`.
    pub choice: Choice,
    /// The counterexample or example that becomes possible with the change. `None` if the change is
    /// a remedy, which prevents the run that was found in the original scenario.
    pub run: Option<Trace>,
    /// The id of the known bug that the change re-creates, if any, as `dynamo museum` lists it.
    pub bug: Option<&'static str>,
    /// The drawback of the change, if the change is a remedy.
    pub cost: Option<String>,
    /// Sentences that warn of the limits of a remedy, for example that it makes more requests fail.
    pub warnings: Vec<String>,
    sentence: String,
}

/// The results of all changes that were tried for one verdict. `Display` prints a summary, without
/// the details of [`Reasons::found`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Reasons {
    /// The name of the property, or the line of `[outcomes]`, that the verdict is about.
    pub goal: String,
    /// The choices that reverse the verdict.
    pub found: Vec<Reason>,
    /// The changes to the scenario (choices) with which the verdict stays the same. Their checks
    /// are less thorough than an ordinary check: the extra searches that add missed heartbeats and
    /// a restarted node's check of its disk have a smaller state limit.
    pub same: Vec<Choice>,
    /// Caveats on the verdicts of the changed scenarios. Each sentence maps to the choices to which
    /// it applies.
    pub caveats: BTreeMap<String, Vec<Choice>>,
    /// The choices without a verdict: their check hit its budget, or the scenario's setup steps
    /// cannot run with them.
    pub unknown: Vec<Choice>,
    /// The injected bugs that got no check of their own, because they changed no step of any node
    /// during a search of the original scenario.
    pub skipped: Vec<Choice>,
    /// Whether the search that selected the `skipped` choices was exhaustive.
    has_seen_all_steps: bool,
    verdict: Conclusion,
}

impl Report {
    /// Finds the single changes to the scenario that reverse a verdict. Returns one entry for each
    /// property and each line of `[outcomes]`. User-defined properties are left out.
    ///
    /// `limits.states` limits the check of each changed scenario. If it is not set, the whole
    /// search stops after a fixed amount of work. `found` is called with each reason as soon as it
    /// is known. The search stops if `progress` returns false.
    pub fn why(
        &self,
        limits: Limits,
        found: &mut dyn FnMut(&Reason),
        progress: &mut dyn FnMut(&Progress) -> bool,
    ) -> Vec<Reasons> {
        search::Search::new(self, limits, progress).run(found)
    }
}

/// Returns each change to the scenario (choice) whose effect on at least one verdict is still
/// unknown, without duplicates. `goals` has one entry for each verdict.
fn open_choices(goals: &[Reasons]) -> Vec<Choice> {
    let mut all = Vec::new();
    for choice in goals.iter().flat_map(|goal| &goal.unknown) {
        if !all.contains(choice) {
            all.push(choice.clone());
        }
    }
    all
}
