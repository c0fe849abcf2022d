//! Finds out which parts make a scenario too large to check, by measuring smaller variants.
//!
//! The search first removes every removable part. It then adds the parts back, cheapest first, as
//! long as an exhaustive check still finishes. The parts that cannot be added back are the ones
//! that make the scenario large. The result depends on whether the clients' steps or the other
//! parts are added back first.

use crate::check::Report;
use crate::scenario::internal::obstacles;
use crate::scenario::{Feature, Op, Part, Scenario};

/// The result of checking a smaller scenario.
#[derive(Debug)]
pub enum Tried {
    /// The search was exhaustive.
    Done(Box<Report>),
    /// The search hit a limit after this many states.
    TooLarge(u64),
    TimeIsUp,
}

/// Chooses which parts have priority when a scenario is too large to check. These parts are added
/// back first, after all removable parts have been removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// Prefer to keep the clients' requests.
    Steps,
    /// Prefer to keep the faults, the nodes and all other features.
    Features,
}

/// The largest reduced scenario for which an exhaustive check has finished.
#[derive(Debug)]
pub struct Smaller {
    pub report: Report,
    /// The parts that had to be removed from the scenario. The part that increases the number of
    /// states most comes first.
    pub left_out: Vec<Costly>,
}

/// A part of a scenario that was left out, with its cost in states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Costly {
    pub part: Part,
    /// The number of states without this part, and the number with it. They were measured on the
    /// largest reduced scenario for which both checks finished.
    pub grew: Option<(u64, u64)>,
}

/// The factor at which a scenario is too large to be worth trying. Suppose that an earlier check
/// hit a limit at 1,000 states. A scenario is then skipped if it is predicted to have more than
/// `HOPELESS` times 1,000 states.
const HOPELESS: u64 = 2;

/// Removes parts from `scenario`, so that it can be checked exhaustively. Returns the largest
/// reduced scenario whose check finished, or `None` if even the smallest is too large. The closure
/// `explore` checks one reduced scenario.
///
/// # Errors
/// Passes on the errors of `explore`.
pub fn shrink<E>(
    scenario: &Scenario,
    keep: Keep,
    explore: &mut dyn FnMut(&Scenario) -> Result<Tried, E>,
) -> Result<Option<Smaller>, E> {
    let mut out = removable(scenario);
    let mut try_with = |out: &[Part], part: Option<Part>| {
        let without: Vec<Part> = out.iter().copied().filter(|other| Some(*other) != part).collect();
        match scenario.without(&without) {
            Ok(smaller) => explore(&smaller),
            // Removing these parts made the scenario invalid, so reject it as if it were too large.
            // The number of states must be huge: the loop below uses it as a threshold for skipping
            // larger scenarios, and a small one would skip checks that could finish.
            Err(_) => Ok(Tried::TooLarge(u64::MAX / HOPELESS)),
        }
    };
    let Tried::Done(mut report) = try_with(&out, None)? else { return Ok(None) };
    let mut left_out = Vec::new();
    for &part in &out {
        let grew = match try_with(&out, Some(part))? {
            Tried::Done(with) => Some((report.unique().max(1), with.unique())),
            Tried::TooLarge(_) | Tried::TimeIsUp => None,
        };
        left_out.push(Costly { part, grew });
    }
    let comes_later = |costly: &Costly| costly.part.is_of_script() != (keep == Keep::Steps);
    let by_factor = |a: &Costly, b: &Costly| a.factor().total_cmp(&b.factor());
    left_out.sort_by(|a, b| comes_later(a).cmp(&comes_later(b)).then(by_factor(a, b)));
    let mut given_up_at = u64::MAX / HOPELESS;
    for costly in &mut left_out {
        let size = report.unique().max(1);
        if costly.factor() * size as f64 > (HOPELESS * given_up_at) as f64 {
            continue;
        }
        match try_with(&out, Some(costly.part))? {
            Tried::Done(with) => {
                costly.grew = Some((size, with.unique()));
                out.retain(|part| *part != costly.part);
                report = with;
            }
            Tried::TooLarge(states) => given_up_at = given_up_at.min(states.max(size)),
            Tried::TimeIsUp => break,
        }
    }
    left_out.retain(|costly| out.contains(&costly.part));
    left_out.sort_by(|a, b| by_factor(b, a).then(a.part.cmp(&b.part)));
    Ok(Some(Smaller { report: *report, left_out }))
}

/// Returns the parts that may be removed without changing what the scenario is about. These are
/// never removed: one fault of each kind, repair, fallbacks, reaping, buffering and deletes. The
/// first get also stays, because most properties are about gets.
fn removable(scenario: &Scenario) -> Vec<Part> {
    let (mut parts, mut faults, mut has_get) = (scenario.parts(), Vec::new(), false);
    parts.retain(|part| match *part {
        Part::Fault(fault) => {
            faults.push(fault);
            faults[..faults.len() - 1].contains(&fault)
        }
        _ if part.is_of_script() && obstacles(scenario).to_removing_steps.is_some() => false,
        Part::Step(client, step) => {
            let steps = &scenario.clients[usize::from(client)][usize::from(step)..];
            let is_first_get = steps[0].op == Op::Get && !std::mem::replace(&mut has_get, true);
            // Keep a delete and all earlier steps of its client, because a delete removes only the
            // values that its client has read before.
            !is_first_get && steps.iter().all(|later| later.op != Op::Delete)
        }
        Part::Feature(feature) => matches!(feature, Feature::AnyContact | Feature::Linearizable),
        Part::Client(_) => true,
    });
    parts
}

impl Costly {
    /// Returns the factor by which this part increases the number of states. The factor is infinite
    /// if every check that included the part hit a limit.
    pub fn factor(&self) -> f64 {
        self.grew.map_or(f64::INFINITY, |(without, with)| with as f64 / without as f64)
    }
}
