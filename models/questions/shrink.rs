//! Finds out which parts make a scenario too large to check, by measuring smaller variants.
//!
//! The search starts with every removable part left out. It then adds the parts back, cheapest
//! first, as long as the state space can still be exhausted. The parts that remain left out are the
//! ones that make the scenario large. The result depends on what is added back first: the clients'
//! steps, or everything else.

use crate::check::Report;
use crate::scenario::{Part, Scenario};

/// The result of checking a smaller scenario.
#[derive(Debug)]
pub enum Tried {
    /// The search was exhaustive.
    Done(Box<Report>),
    /// The search hit a limit after this many states.
    TooLarge(u64),
    TimeIsUp,
}

/// Which parts of a scenario to restore first, after all removable parts have been left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// The steps of clients.
    Steps,
    /// Faults, nodes and all other features.
    Features,
}

/// The largest reduced version of a scenario that was found to be small enough for an exhaustive
/// check.
#[derive(Debug)]
pub struct Smaller {
    pub report: Report,
    /// The parts of the scenario that were left out. The part that multiplies the states most is
    /// first.
    pub left_out: Vec<Costly>,
}

/// A part of a scenario that was left out, with its cost in states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Costly {
    pub part: Part,
    /// The number of states without this part, and the number with it. Both come from the largest
    /// reduced scenario that was checked both with and without the part.
    pub grew: Option<(u64, u64)>,
}

/// A safety factor for skipping trials. Suppose that an earlier trial hit a limit at S states. A
/// part is then not added back if its predicted number of states exceeds S times this factor.
const HOPELESS: u64 = 2;

/// Finds the largest variant of `scenario` that can be checked exhaustively; `explore` checks one
/// variant. `None` if even the smallest is too large.
///
/// # Errors
/// Passes on the errors of `explore`.
pub fn shrink<E>(
    scenario: &Scenario,
    keep: Keep,
    explore: &mut dyn FnMut(&Scenario) -> Result<Tried, E>,
) -> Result<Option<Smaller>, E> {
    let mut out = scenario.parts();
    let mut try_with = |out: &[Part], part: Option<Part>| {
        let without: Vec<Part> = out.iter().copied().filter(|other| Some(*other) != part).collect();
        match scenario.without(&without) {
            Ok(smaller) => explore(&smaller),
            // This combination of parts is invalid, so reject it as too large. Report a huge size,
            // because a small one would make the search skip later trials that could succeed.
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

impl Costly {
    /// The factor by which the part multiplied the states. Infinite if every trial with it hit a
    /// limit.
    pub fn factor(&self) -> f64 {
        self.grew.map_or(f64::INFINITY, |(without, with)| with as f64 / without as f64)
    }
}
