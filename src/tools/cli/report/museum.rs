//! The report's section on the museum, a collection of known bugs that the checker re-creates.
//! Defines the saved results and their table.

use super::kept::KeptFinding;
use super::{Sheet, fill};
use anyhow::Context as _;
use dynamo_models::SOURCES;
use dynamo_models::analyses::museum::{LEFT_OUT, Shown, try_cases};
use dynamo_models::check::Outcome;
use dynamo_models::scenario::{Enumerated, Exhibit};
use dynamo_models::trace::{Trace, TraceFile, replay_on_core};
use serde::{Deserialize, Serialize};
use std::time::Instant;

/// The result of checking one museum bug. It is saved in this form, and `--json` prints it.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Record {
    pub bug: String,
    pub title: String,
    pub source: String,
    property: String,
    /// The protocol decisions and settings that are changed to re-create the bug.
    changes: Vec<(String, String)>,
    /// The maximum length that the museum (the catalogue of known bugs) allows for this bug's
    /// counterexample. The length counts client operations, faults and anti-entropy exchanges.
    /// `None` if the bug is demonstrated without a run of the cluster, by testing one rule on all
    /// small inputs.
    within: Option<usize>,
    length: Option<usize>,
    counterexample: Option<TraceFile>,
    /// The first input for which a buggy rule, such as a placement rule, gives a wrong result. Set
    /// only if the bug is demonstrated by testing that rule on all small inputs.
    pub case: Option<String>,
    broken_states: u64,
    safe: String,
    safe_states: u64,
    /// `as-catalogued` if the result is as the museum predicts, otherwise `different` or
    /// `inconclusive`.
    outcome: String,
    seconds: f64,
    /// The cache key, which identifies all inputs of this result (see [`key`]).
    key: String,
}

impl Record {
    pub fn of(exhibit: &Exhibit, shown: &Shown, key: String) -> Record {
        Record {
            bug: exhibit.bug.clone(),
            title: exhibit.safe.title.clone(),
            source: exhibit.source.clone(),
            property: exhibit.property.to_string(),
            changes: exhibit.changes.clone(),
            within: Some(exhibit.within),
            length: shown.length(),
            counterexample: shown.counterexample.as_ref().map(TraceFile::of),
            case: None,
            broken_states: shown.broken.unique(),
            safe: shown.safe.properties()[0].word().into(),
            safe_states: shown.safe.unique(),
            outcome: named(shown.outcome(exhibit)),
            seconds: (shown.broken.elapsed() + shown.safe.elapsed()).as_secs_f64(),
            key,
        }
    }

    /// Replays the saved counterexample on the protocol core, and returns its trace. `None` if
    /// there is no counterexample, or if the current core behaves differently.
    pub fn trace(&self) -> Option<Trace> {
        replay_on_core(self.counterexample.as_ref()?).ok()
    }

    /// Checks a known bug that lies in a single rule, such as a placement rule. Tests both the
    /// buggy and the correct version of the rule on all small inputs, and returns the result.
    pub(crate) fn of_cases(exhibit: &Enumerated) -> anyhow::Result<Record> {
        let started = Instant::now();
        let tried = try_cases(exhibit).with_context(|| {
            format!("exhibit {}: no enumeration is called {:?}", exhibit.bug, exhibit.enumeration)
        })?;
        Ok(Record {
            bug: exhibit.bug.clone(),
            title: exhibit.title.clone(),
            source: exhibit.source.clone(),
            property: "all small cases".into(),
            changes: vec![("enumeration".into(), exhibit.enumeration.clone())],
            case: tried.broken.wrong.clone(),
            broken_states: tried.broken.cases,
            safe: if tried.safe.wrong.is_none() { "holds" } else { "refuted" }.into(),
            safe_states: tried.safe.cases,
            outcome: named(tried.outcome()),
            seconds: started.elapsed().as_secs_f64(),
            ..Record::default()
        })
    }

    /// Describes the bug and the correct behaviour in two sentences. Returns `None` if the result
    /// is not what the museum predicts.
    pub(crate) fn sentences(&self) -> Option<String> {
        if !self.is_as_catalogued() {
            return None;
        }
        let changes = self.changes.iter().map(|(key, value)| format!("{key} = {value}"));
        let changes = changes.collect::<Vec<_>>().join(", ");
        Some(match (&self.case, self.length) {
            (Some(case), _) => format!(
                "The wrong rule fails in this case: {case}. The rule of this protocol is right in all {} \
                 cases that were tried.",
                self.safe_states
            ),
            (None, length) => format!(
                "With {changes}, {} breaks after {} operations, faults and background exchanges. Without it, \
                 the property holds in the same scenario.",
                self.property, length?
            ),
        })
    }

    /// Whether a limit stopped the search.
    pub(crate) fn is_inconclusive(&self) -> bool {
        self.outcome == "inconclusive"
    }

    /// Whether the result is as the museum predicts: the buggy variant fails, and the correct
    /// protocol passes.
    pub(crate) fn is_as_catalogued(&self) -> bool {
        self.outcome == "as-catalogued"
    }
}

impl KeptFinding for Record {
    fn tells(&self, key: &str) -> bool {
        self.key == key && !self.is_inconclusive()
    }
}

fn named(outcome: Outcome) -> String {
    match outcome {
        Outcome::AsExpected => "as-catalogued",
        Outcome::Inconclusive => "inconclusive",
        Outcome::Different => "different",
    }
    .into()
}

/// Returns the cache key for the result of one museum bug (exhibit). The key has four parts: a hash
/// of the source code, a hash of the correct scenario, a hash of the buggy scenario, and the length
/// limit of the counterexample.
pub fn key(exhibit: &Exhibit) -> String {
    let worlds = [&exhibit.safe, &exhibit.broken].map(|world| world.content_hash());
    format!("{}-{}-{}-{}", &SOURCES[..16], &worlds[0][..16], &worlds[1][..16], exhibit.within)
}

/// Builds the table of museum bugs, with one row for each bug.
pub(crate) fn sheet(records: &[Record]) -> Sheet {
    let head = vec!["bug", "what happens", "breaks", "re-created by", "length", "safe", "seconds"];
    let row = |record: &Record| {
        let changes: Vec<String> =
            record.changes.iter().map(|(key, value)| format!("{key} = {value}")).collect();
        let length = match (record.length, record.within) {
            (Some(length), Some(within)) if length <= within => format!("{length} of {within}"),
            (Some(length), Some(within)) => format!("!{length} of {within}"),
            _ if record.case.is_some() => format!("case {}", record.broken_states),
            _ if record.is_inconclusive() => "?".into(),
            _ => "!none".into(),
        };
        vec![
            record.bug.clone(),
            record.title.clone(),
            record.property.clone(),
            changes.join(", "),
            length,
            format!(
                "{}{}, {} {}",
                if record.safe == "refuted" { "!" } else { "" },
                record.safe,
                record.safe_states,
                if record.within.is_none() { "cases" } else { "states" },
            ),
            format!("{:.1}", record.seconds),
        ]
    };
    Sheet { head, rows: records.iter().map(row).collect(), numbers: 4..7 }
}

/// Returns the legend that explains the cells of [`sheet`].
pub(crate) fn legend(records: &[Record]) -> String {
    let shown = records.iter().filter(|record| record.is_as_catalogued()).count();
    format!(
        "{} exhibits, {shown} as expected. length: client operations, faults and background \
         exchanges of the counterexample, and the most that the exhibit allows; safe: the same \
         scenario without what re-creates the bug, within its bounds. case N: the old rule was tried on all small \
         cases, and gets this one wrong first. !: not as expected; ?: a limit came first.",
        records.len(),
    )
}

/// Builds the report's page about the museum bugs. The caller replaces the placeholder `{made}`
/// with the footer.
pub fn page(records: &[Record]) -> String {
    let free = records.iter().filter(|record| record.is_as_catalogued()).count();
    let all = records.len();
    let lesson = if free == all {
        format!(
            "{all} bugs that stores of this family had or could have. Within the bounds of these small scenarios this \
         protocol shows none of them, unless a setting such as `quorum = sloppy` allows it."
        )
    } else {
        format!("{free} of {all} bugs are as expected. Those with `!` or `?` need a look.")
    };
    let cases = records.iter().filter_map(|record| Some((&record.bug, record.case.as_ref()?)));
    let cases = cases.map(|(bug, case)| format!("{bug}: {case}."));
    let left_out = LEFT_OUT.iter().map(|(bug, why)| format!("{bug} is left out: {why}."));
    let notes = cases.chain(left_out).collect::<Vec<_>>().join("\n\n");
    let values = [("lesson", lesson), ("table", sheet(records).markdown()), ("notes", notes)];
    fill(include_str!("pages/museum.md"), values)
}
