//! The results of the searches with a bound on delays. If a property has no verdict, these results
//! say up to how many delays the property has no violation.
//!
//! A *delay* is one deviation from the usual order of events, such as a message that arrives late.
//! `docs/search.md` lists all kinds of delay.

use super::{Finding, Report, Status};
use crate::cluster_model::numbers::counted;
use crate::scenario::Property;
use std::fmt;

/// How far one placement (one assignment of the keys to nodes) was searched without finding a
/// violation of a property.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cleared {
    /// The owners of the keys. `None` if all positions on the ring are alike.
    pub placement: Option<String>,
    /// The runs that were searched.
    pub runs: Runs,
    /// A weaker result, for the case that `runs` is [`Runs::None`] because no search with missed
    /// heartbeats has ended. The property has no violation with this many delays, provided that no
    /// node misses a heartbeat or checks its disk after a restart.
    pub delays_without_heartbeats: Option<u8>,
}

/// A set of runs in which a property has no violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Runs {
    /// No search with at least one delay has ended.
    None,
    /// The runs with at most this many delays.
    UpTo(u8),
    /// All runs.
    All,
}

impl Cleared {
    /// Whether there is no result yet, because no search with at least one delay has ended.
    pub fn is_empty(&self) -> bool {
        self.runs == Runs::None && self.delays_without_heartbeats.is_none()
    }

    /// Describes the searched runs in one clause. `absence` says what the search did not find in
    /// those runs, such as `no violation`.
    pub(super) fn words(&self, absence: &str) -> String {
        let mut text: String = match (self.runs, self.delays_without_heartbeats) {
            (Runs::None, None) => "no bounded search has ended".into(),
            (Runs::None, Some(delays)) => format!(
                "{absence} in any run {} in which no node misses a heartbeat or checks its disk",
                with_delays(delays)
            ),
            (Runs::UpTo(delays), _) => format!("{absence} in any run {}", with_delays(delays)),
            (Runs::All, _) => format!("{absence} in any run"),
        };
        if let Some(placement) = &self.placement {
            text += &format!(", for {placement}");
        }
        text
    }
}

impl Runs {
    /// The bound on delays, if there is one.
    pub fn delays(self) -> Option<u8> {
        if let Runs::UpTo(delays) = self { Some(delays) } else { None }
    }
}

impl Report {
    /// Whether the scenario has a bound on delays, and `can-converge` is the only undecided
    /// property. The replicas may then need more delays to agree than the bound allows.
    pub fn is_stuck_within_bound(&self) -> bool {
        let has_delay_bound = self.model.scenario().search.delays.is_some();
        let undecided =
            self.properties().iter().filter(|finding| finding.status == Status::Inconclusive);
        has_delay_bound && undecided.map(Finding::property).eq([Some(Property::CanConverge)])
    }
}

impl Finding {
    /// Returns a bound on delays within which no run meets the goal. The bound is that of the first
    /// placement (assignment of the keys to nodes) that was not searched completely.
    /// [`Finding::cleared`] has the bounds of all placements.
    pub fn delays(&self) -> Option<u8> {
        self.cleared.iter().find(|placement| placement.runs != Runs::All)?.runs.delays()
    }
}

/// Prints a clause such as `no violation in any run with up to 2 delays, for k on n0 -> n1`.
impl fmt::Display for Cleared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words("no violation"))
    }
}

/// Describes a bound on delays, as in `with up to 2 delays`.
pub fn with_delays(delays: u8) -> String {
    format!("with up to {}", counted(delays.into(), "delay"))
}
