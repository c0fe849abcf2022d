//! Says what a verdict rests on, or what would prevent a run. [`Report::why`] checks each *neighbour*:
//! the scenario with one other setting, one other level, or one protection of the protocol removed.
//! Majorities count as one change, and so do new owners that answer before they have fetched.
//!
//! | file | job |
//! |---|---|
//! | `neighbours.rs`, `idle.rs` | the choices to try; those that change no step of a node |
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

use crate::check::Report;
use crate::check::internal::Conclusion;
use crate::scenario::{Choice, Property};
use crate::search::{Limits, Progress};
use crate::trace::Trace;
use std::collections::BTreeMap;

/// One choice that reverses one verdict. It prints as a paragraph.
#[derive(Clone)]
#[non_exhaustive]
pub struct Reason {
    /// The property, or the line of `[outcomes]`.
    pub goal: String,
    /// `None` for an outcome.
    pub property: Option<Property>,
    /// The choice in which the neighbour differs.
    pub choice: Choice,
    /// The run that the choice allows. `None` for a remedy, which prevents the scenario's run.
    pub run: Option<Trace>,
    /// The bug of the museum that has this choice.
    pub bug: Option<&'static str>,
    /// The drawback of a remedy.
    pub cost: Option<String>,
    /// Sentences on why a remedy gives less than it seems to.
    pub warnings: Vec<String>,
    sentence: String,
}

/// The neighbours of one verdict. It prints as a paragraph on those that are not in [`Reasons::found`].
#[derive(Clone)]
#[non_exhaustive]
pub struct Reasons {
    /// The property, or the line of `[outcomes]`.
    pub goal: String,
    /// The choices that reverse the verdict.
    pub found: Vec<Reason>,
    /// The choices that keep it. Missed heartbeats get a shorter search than in a plain check.
    pub same: Vec<Choice>,
    /// Sentences that limit the verdicts of neighbours, each with the choices that it concerns.
    pub caveats: BTreeMap<String, Vec<Choice>>,
    /// The choices whose check has ended at its budget, or in which the scenario's setup is impossible.
    pub unknown: Vec<Choice>,
    /// The wrong choices that were not checked, because they changed no step of a search.
    pub skipped: Vec<Choice>,
    /// Whether that search came to its end.
    has_seen_all_steps: bool,
    verdict: Conclusion,
}

impl Report {
    /// The reasons for the verdict on each property and outcome of the scenario, without your own properties.
    ///
    /// `limits.states` is for each neighbour. Without it, the search ends after a fixed effort. `found` gets
    /// each reason at once, and the search stops if `progress` returns false.
    pub fn why(
        &self,
        limits: Limits,
        found: &mut dyn FnMut(&Reason),
        progress: &mut dyn FnMut(&Progress) -> bool,
    ) -> Vec<Reasons> {
        search::Search::new(self, limits, progress).run(found)
    }
}

/// The choices that are not known for some of `goals`, each once.
fn open_choices(goals: &[Reasons]) -> Vec<Choice> {
    let mut all = Vec::new();
    for choice in goals.iter().flat_map(|goal| &goal.unknown) {
        if !all.contains(choice) {
            all.push(choice.clone());
        }
    }
    all
}
