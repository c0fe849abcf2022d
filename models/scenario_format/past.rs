//! A scenario's `[past]`: writes that were made before the search begins, and where their copies
//! are. `dynamo audit --from` describes the state of a real cluster in this way.
//!
//! ```toml
//! [[client]]
//! steps = ["put k@0", "put k@1", "get k"]
//!
//! [past]
//! writes = ["v1 on 0 1 2", "v2 over v1 on 1 hint 3-2"]
//! ```
//!
//! | words | meaning |
//! |---|---|
//! | `v2` | the second put or delete in the order of the scripts |
//! | `over v1` | it has replaced this earlier write |
//! | `unanswered` | its client got no answer |
//! | `on 0 1` | these owners hold it, or a version that has replaced it |
//! | `hint 3-2` | node 3 keeps it as a hint for node 2 |
//!
//! A client's past writes must come before its other steps. When the search begins, no request is
//! pending and no message is in flight. Under last-writer-wins, each past write has a later
//! timestamp than the writes listed before it.

use super::table::Table;
use super::{Problem, Scenario, ScenarioError, Versioning};
use std::{fmt, str::FromStr};

pub(super) const KEYS: &[&str] = &["writes"];

/// A write that was made before the search begins, such as `v2 over v1 on 0 1`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PastWrite {
    /// The number of the value that this write stores, such as 2 for `v2`. See
    /// [`super::Put::value`].
    pub value: u8,
    /// The value numbers of the earlier writes that this write has replaced.
    pub over: Vec<u8>,
    /// True if the client got no answer. The write was then never acknowledged, so losing it
    /// violates no property.
    pub unanswered: bool,
    /// The owners that hold this write, or a version that has replaced it.
    pub on: Vec<u8>,
    /// The hints that contain this write. Each pair is (node that stores the hint, owner to which
    /// it must be delivered).
    pub hints: Vec<(u8, u8)>,
}

impl PastWrite {
    /// The index of this write among the scenario's puts, from 0.
    pub fn put(&self) -> usize {
        usize::from(self.value) - 1
    }
}

impl fmt::Display for PastWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PastWrite { value, over, unanswered, on, hints } = self;
        write!(f, "v{value}")?;
        f.write_str(if over.is_empty() { "" } else { " over" })?;
        over.iter().try_for_each(|other| write!(f, " v{other}"))?;
        f.write_str(if *unanswered { " unanswered" } else { "" })?;
        f.write_str(if on.is_empty() { "" } else { " on" })?;
        on.iter().try_for_each(|node| write!(f, " {node}"))?;
        f.write_str(if hints.is_empty() { "" } else { " hint" })?;
        hints.iter().try_for_each(|(fallback, home)| write!(f, " {fallback}-{home}"))
    }
}

impl FromStr for PastWrite {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let bad = || {
            let help = "write `v1 on 0 1`, or `v2 over v1 unanswered on 0 hint 3-2`";
            Problem::new(format!("write `{text}` of the past is not understood"), help)
        };
        let value = |word: &str| word.strip_prefix('v')?.parse().ok();
        let hint = |word: &str| {
            let (fallback, home) = word.split_once('-')?;
            Some((fallback.parse().ok()?, home.parse().ok()?))
        };
        let mut words = text.split(' ');
        let first = words.next().and_then(value).ok_or_else(bad)?;
        let mut write = PastWrite { value: first, ..PastWrite::default() };
        let mut about = "";
        for word in words {
            match (about, word) {
                (_, "over" | "on" | "hint") => about = word,
                (_, "unanswered") => write.unanswered = true,
                ("over", _) => write.over.push(value(word).ok_or_else(bad)?),
                ("on", _) => write.on.push(word.parse().map_err(|_| bad())?),
                ("hint", _) => write.hints.push(hint(word).ok_or_else(bad)?),
                _ => return Err(bad()),
            }
        }
        // Accept only the canonical spelling, so that equal scenarios have equal files.
        if write.to_string() == text { Ok(write) } else { Err(bad()) }
    }
}

/// Parses `[past]`, which may be absent. It is validated against `scenario`, whose cluster and
/// clients must already be set.
pub(super) fn read(root: &Table<'_>, scenario: &Scenario) -> Result<Vec<PastWrite>, ScenarioError> {
    let Some(table) = root.table("[past]")? else { return Ok(Vec::new()) };
    table.only(KEYS)?;
    if !matches!(scenario.cluster.versioning, Versioning::Dotted | Versioning::LastWriterWins) {
        let message = "a past cannot tell the vector clocks of its copies";
        let help = "use versioning = \"dotted\" or \"last-writer-wins\"";
        return Err(table.problem(Problem::new(message, help)));
    }
    if scenario.founders() < 2 {
        let message = "a past needs two members, because each copy comes from another node";
        return Err(table.problem(Problem::new(message, "use nodes = 2")));
    }
    let check = |write: &PastWrite, before: &[PastWrite]| check(write, before, scenario);
    table.parsed("writes", "a write of the past", "[\"v1 on 0 1\"]", check)
}

fn check(write: &PastWrite, before: &[PastWrite], scenario: &Scenario) -> Result<(), Problem> {
    let wrong = |message: String, help: &str| Err(Problem::new(message, help));
    let puts = scenario.puts();
    let is_known = |value: u8| before.iter().any(|other| other.value == value);
    let Some(put) = puts.iter().find(|put| put.value == write.value) else {
        let help = "number the puts and deletes of all scripts from v1";
        return wrong(format!("no client writes v{}", write.value), help);
    };
    // A client's `[past]` writes must come before all its other steps, including gets. A later put
    // could need the context that an earlier get returned, and `[past]` cannot express contexts.
    let of_client = before
        .iter()
        .filter(|other| puts.iter().any(|it| it.value == other.value && it.client == put.client));
    if of_client.count() != put.index || is_known(write.value) {
        let help = "begin the script of its client with the writes of the past, in their order";
        return wrong(format!("v{} cannot be past here", write.value), help);
    }
    let key = |value: u8| puts.iter().find(|it| it.value == value).map(|it| &it.step.key);
    let is_before = |value: u8| is_known(value) && key(value) == Some(&put.step.key);
    if let Some(other) = write.over.iter().find(|other| !is_before(**other)) {
        let help = "name earlier writes of the same key";
        return wrong(format!("v{} cannot have replaced v{other}", write.value), help);
    }
    let PastWrite { over, on, hints, .. } = write;
    if !(over.is_sorted_by(|a, b| a < b)
        && on.is_sorted_by(|a, b| a < b)
        && hints.is_sorted_by(|a, b| a < b))
    {
        return wrong(
            format!("`{write}` is not in order"),
            "name each number once, the lowest first",
        );
    }
    let nodes = write.hints.iter().flat_map(|(fallback, home)| [fallback, home]);
    match write.on.iter().chain(nodes).find(|node| **node >= scenario.cluster.nodes) {
        Some(node) => {
            let help = format!("number the nodes 0 to {}", scenario.cluster.nodes - 1);
            wrong(format!("v{} is on node {node}, which does not exist", write.value), &help)
        }
        None => Ok(()),
    }
}
