//! What makes a scenario too large to be explored, measured on smaller ones.
//!
//! Everything that can be left out is left out first. Then part after part comes back, the one that
//! multiplies the states least before the others, if the space can still be explored to its end. What is left
//! out at last is what makes the scenario large. It depends on what comes back first: the clients' steps, or
//! everything else.

use crate::check::Report;
use crate::scenario::{Part, Scenario};

/// What came of a smaller scenario.
#[derive(Debug)]
pub enum Tried {
    /// It was explored to its end.
    Done(Box<Report>),
    /// A limit came first, after so many states.
    TooLarge(u64),
    TimeIsUp,
}

/// What is to stay rather than the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// The steps of clients.
    Steps,
    /// Faults, nodes and whatever else there is.
    Features,
}

/// The largest scenario found that can be explored to its end.
#[derive(Debug)]
pub struct Smaller {
    pub report: Report,
    /// What it leaves out, the parts that multiply the states most first.
    pub left_out: Vec<Costly>,
}

/// A part that was left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Costly {
    pub part: Part,
    /// The states of the largest scenario that was explored both ways: without the part, and with it.
    pub grew: Option<(u64, u64)>,
}

/// States that a part may multiply beyond the largest space that was given up, before it is given up
/// without a trial.
const HOPELESS: u64 = 2;

/// Looks for the largest scenario that can be explored to its end; `explore` tries one. Nothing if not
/// even the smallest can be.
///
/// # Errors
/// Those of `explore`.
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
            // Parts that cannot be without each other say nothing about sizes.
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
    /// By how much it has multiplied the states; without end if there were too many in every trial.
    pub fn factor(&self) -> f64 {
        self.grew.map_or(f64::INFINITY, |(without, with)| with as f64 / without as f64)
    }
}
