//! The results of the searches with a bound on delays. If a property has no verdict, they say up to
//! how many delays it has no violation.

use super::searching::small_change::Omitted;
use super::{Method, Report, Verdict};
use crate::cluster_model::numbers::counted;
use crate::scenario::Property;
use std::fmt;

/// How far one placement of the keys was searched without finding a violation of a property.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cleared {
    /// The owners of the keys. `None` if all positions on the ring are alike.
    pub placement: Option<String>,
    /// The runs that were searched.
    pub runs: Runs,
    /// A weaker result, for the case that `runs` is [`Runs::None`] because no search with missed
    /// heartbeats has ended. The property has no violation with this many delays, if no node misses
    /// a heartbeat or checks its disk.
    pub delays_without_heartbeats: Option<u8>,
    /// If the search `small-change` has found no violation in this placement, what that search left out.
    pub(crate) small_change: Option<Omitted>,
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
    /// Whether no search with a delay has ended.
    pub fn is_empty(&self) -> bool {
        self.runs == Runs::None && self.delays_without_heartbeats.is_none()
    }

    /// Describes these runs in one clause. `absence` says what they lack, such as `no violation`.
    pub(super) fn words(&self, absence: &str) -> String {
        let mut text = match (self.runs, self.delays_without_heartbeats) {
            (Runs::None, None) => "no bounded search has ended".into(),
            (Runs::None, Some(delays)) => format!(
                "{absence} in any run {} in which no node misses a heartbeat or checks its disk",
                with_delays(delays)
            ),
            (Runs::UpTo(delays), _) => format!("{absence} in any run {}", with_delays(delays)),
            (Runs::All, _) => format!("{absence} in any run"),
        };
        text.extend(self.placement.iter().map(|placement| format!(", for {placement}")));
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
    /// Whether `can-converge` is undecided, because the replicas need more delays to agree.
    pub(super) fn is_stuck_within_bound(&self) -> bool {
        let open = self.judgements.iter().filter(|it| it.verdict == Verdict::Inconclusive);
        self.model.scenario().delays().is_some()
            && open.map(|it| it.property).eq([Property::CanConverge])
    }

    /// How far `property` was searched in each placement, in the order of the search.
    /// Empty if the property is refuted, or holds without a bound on delays.
    pub fn cleared(&self, property: Property) -> Vec<Cleared> {
        let mut verdicts = self.judgements.iter().filter(|it| it.property == property);
        let is_bounded = verdicts.any(|it| it.verdict == Verdict::Inconclusive)
            || self.method(property) == Some(Method::Bounded);
        let all = self.details.cleared.iter().filter(|it| is_bounded && it.0 == property);
        all.map(|(_, cleared)| cleared.clone()).collect()
    }

    /// Returns a bound on delays within which `property` has no violation. The bound is that of the
    /// first placement that was not searched completely. [`Report::cleared`] has those of all
    /// placements.
    pub fn delays(&self, property: Property) -> Option<u8> {
        self.cleared(property).iter().find(|it| it.runs != Runs::All)?.runs.delays()
    }
}

/// Prints `no violation in any run with up to 2 delays, for k on n0 -> n1`.
impl fmt::Display for Cleared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words("no violation"))
    }
}

/// The words for a bound: `with up to 2 delays`.
#[doc(hidden)]
pub fn with_delays(delays: u8) -> String {
    format!("with up to {}", counted(delays.into(), "delay"))
}
