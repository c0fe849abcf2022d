//! The museum: known bugs of Dynamo-like databases. Each bug is re-created by changing one setting
//! or one protocol decision. With the bug, the checker must find a counterexample within a stated
//! length. Without the bug, the same property must hold in the same scenario.
//!
//! `placement.rs` and `reconcile.rs` re-create the bugs that need no scenario: bugs in the
//! placement of replicas, and bugs in the merging of membership lists.

mod placement;
mod reconcile;

use crate::check::{Check, CheckError, Outcome, Report};
use crate::scenario::{Enumerated, Exhibit, Property};
use crate::search::{Limits, Progress};
use crate::trace::{self, Trace};
use std::sync::LazyLock;

/// The result of testing one rule, such as a placement rule, on all small inputs. No cluster runs
/// in such a test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// The number of cases that were tried. The test stops at the first case that fails, and counts
    /// that case.
    pub cases: u64,
    pub wrong: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tried {
    pub broken: Found,
    pub safe: Found,
}

/// A test that demonstrates one known bug by trying all small inputs. The string is the name by
/// which the files in `models/museum/` refer to the test. The function tries both the buggy rule
/// and our own rule.
pub type Enumeration = (&'static str, fn() -> Tried);

pub const ENUMERATIONS: &[Enumeration] = &[
    ("claim-tail", placement::claim_tail),
    ("rack-tokens", placement::rack_tokens),
    ("random-ring", reconcile::random_ring),
    ("forgotten-member", reconcile::forgotten_member),
    ("unversioned-ring", reconcile::unversioned_ring),
    ("dead-twice", reconcile::dead_twice),
];

fn look<C>(cases: impl IntoIterator<Item = C>, wrong: impl Fn(&C) -> Option<String>) -> Found {
    let mut found = Found::default();
    for case in cases {
        found.cases += 1;
        found.wrong = wrong(&case);
        if found.wrong.is_some() {
            break;
        }
    }
    found
}

/// The result of checking one scenario twice: with a known bug turned on (`broken`), and with the
/// bug turned off (`safe`). Each report has one verdict.
#[derive(Clone)]
pub struct Shown {
    pub counterexample: Option<Trace>,
    pub broken: Report,
    pub safe: Report,
}

/// Demonstrates one known bug (`exhibit`). First searches for a counterexample with the bug turned
/// on. Then searches the same scenario exhaustively with the bug turned off.
pub fn show(
    exhibit: &Exhibit,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Shown, CheckError> {
    let mut check = |scenario| {
        Check::new(scenario).testing_the_protocol().limits(limits).progress(&mut *report).run()
    };
    let broken = check(&exhibit.broken)?;
    let safe = check(&exhibit.safe)?;
    let mut counterexample = broken.properties()[0].trace.clone();
    // For `converges`, look for a clearer counterexample: the shortest run to a state from which
    // the replicas can never agree. If the bug is a livelock, no such state exists, so the
    // counterexample found above is kept.
    let weaker = Some(Property::CanConverge);
    if exhibit.property == Property::Converges
        && counterexample.is_some()
        && let trace::Found::Trace(run) =
            trace::counterexample(&exhibit.broken, weaker, limits, report)?
    {
        counterexample = Some(run.continued_to_lasso());
    }
    Ok(Shown { counterexample, broken, safe })
}

pub fn try_cases(exhibit: &Enumerated) -> Option<Tried> {
    let is_it = |(name, _): &&Enumeration| *name == exhibit.enumeration;
    ENUMERATIONS.iter().find(is_it).map(|(_, rules)| rules())
}

impl Tried {
    /// Returns `AsExpected` if the buggy rule fails on some input, and our own rule passes on all
    /// inputs.
    pub fn outcome(&self) -> Outcome {
        match (&self.broken.wrong, &self.safe.wrong) {
            (Some(_), None) => Outcome::AsExpected,
            _ => Outcome::Different,
        }
    }
}

impl Shown {
    /// Returns the length of the counterexample. Counts only client operations, faults and
    /// background repairs. If the run ends in a cycle, counting stops at the step that makes the
    /// violation unavoidable.
    pub fn length(&self) -> Option<usize> {
        let mut trace = self.counterexample.clone()?;
        if let Some(step) = trace.lasso().and_then(|_| trace.point_of_no_return()) {
            trace.steps.truncate(step);
        }
        let length = trace.length();
        Some(length.operations + length.faults + length.background)
    }

    /// Checks that the known bug (`exhibit`) behaves as documented. With the bug, there must be a
    /// counterexample of at most `exhibit.within` steps. Without the bug, the property must hold.
    pub fn outcome(&self, exhibit: &Exhibit) -> Outcome {
        let broken = match self.length() {
            Some(length) if length <= exhibit.within => Outcome::AsExpected,
            None if self.broken.limited_by().is_some() => Outcome::Inconclusive,
            _ => Outcome::Different,
        };
        broken.max(self.safe.outcome())
    }
}

/// The catalogue: ids and names of the known bugs of Dynamo-like databases.
pub static CATALOGUE: Texts = LazyLock::new(|| texts(include_str!("catalogue.txt")));

/// The known bugs that are in the catalogue but are not re-created here, each with the reason.
pub static LEFT_OUT: Texts = LazyLock::new(|| texts(include_str!("left-out.txt")));

type Texts = LazyLock<Vec<(&'static str, &'static str)>>;

fn texts(lines: &'static str) -> Vec<(&'static str, &'static str)> {
    lines.lines().filter_map(|line| line.split_once(' ')).collect()
}
