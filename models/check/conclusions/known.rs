//! Describes what is known about a goal that has no verdict yet: how far it was searched, and
//! whether a theorem covers it. A running check prints this as its status, and an inconclusive one
//! in its report.

use crate::check::planning::goal::Goal;
use crate::check::planning::query::Query;
use crate::check::{Cleared, Outcome, Runs, Verdict, with_delays};
use crate::cluster_model::internal::Explanation;
use crate::cluster_model::numbers::grouped;
use crate::guarantees::proved::{CONVERGENCE, theorems_for};
use crate::scenario::{Scenario, Sought};
use crate::trace::Trace;
use dynamo_protocol::words::listed;
use std::collections::BTreeMap;
use std::fmt;

/// A proof that a property holds in the abstract model. It is not a verdict, because the code
/// itself is not proved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Theorem {
    /// The names of the theorems, as `dynamo prove` prints them.
    pub names: &'static [&'static str],
    /// The number of steps in which the searches have compared the code with the model. The code
    /// has followed the model in all of them.
    pub steps: u64,
}

impl Theorem {
    /// Returns the theorem that covers `goal` in `scenario`, if there is one. `steps` is the result
    /// of `Query::followed_steps`. If it is `None`, the code was not seen to follow the model, so
    /// no theorem applies.
    pub(super) fn of(scenario: &Scenario, goal: Goal, steps: Option<u64>) -> Option<Theorem> {
        let Goal::Violation(property) = goal else { return None };
        Some(Theorem { steps: steps?, names: theorems_for(scenario, property)? })
    }
}

impl fmt::Display for Theorem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (names, steps) = (self.names.join(", "), grouped(self.steps));
        let unit = if self.steps == 1 { "step" } else { "steps" };
        let rules = if self.names == CONVERGENCE { "its safety rules" } else { "it" };
        write!(
            f,
            "Proved of the model for any size ({names}); the code followed {rules} in {steps} {unit}."
        )
    }
}

/// The set of runs that was searched in one placement. The variants are ordered from the smallest
/// set to the largest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Extent {
    WithoutHeartbeats(u8),
    Delays(u8),
    All,
}

impl Extent {
    fn of(cleared: &Cleared) -> Option<Extent> {
        match cleared.runs {
            Runs::None => cleared.delays_without_heartbeats.map(Extent::WithoutHeartbeats),
            Runs::UpTo(delays) => Some(Extent::Delays(delays)),
            Runs::All => Some(Extent::All),
        }
    }

    fn words(self) -> String {
        match self {
            Extent::WithoutHeartbeats(delays) => {
                format!("{} and no missed heartbeat or disk check", with_delays(delays))
            }
            Extent::Delays(delays) => with_delays(delays),
            Extent::All => "in any run".into(),
        }
    }
}

/// Says in one clause how far `goal` was searched in all placements, as in `no violation with up to
/// 1 delay in 15 of 50 placements`. Returns `None` if no bounded search has ended.
pub(super) fn searched(goal: Goal, placements: &[Cleared]) -> Option<String> {
    let absence = match goal {
        Goal::Violation(_) | Goal::User { is_wanted: false, .. } => "no violation",
        Goal::Outcome(Sought::Unlisted) => "no other outcome",
        _ => "not found",
    };
    if placements.iter().all(Cleared::is_empty) {
        return placements.iter().find_map(|cleared| small_change(absence, cleared));
    }
    if let [only] = placements {
        return Some(only.words(absence));
    }
    let all = placements.len();
    let mut counts = BTreeMap::new();
    for extent in placements.iter().filter_map(Extent::of) {
        *counts.entry(extent).or_insert(0) += 1;
    }
    let (widest, count) = counts.pop_last()?;
    let mut text = format!("{absence} {} in {count} of {all} placements", widest.words());
    for (extent, count) in counts.into_iter().rev() {
        text += &format!(", and {} in {count} more", extent.words());
    }
    Some(text)
}

/// Describes the result of the search `small-change`, as in `no violation with up to 1 delay and no
/// fault, for k on n0 n1 -> n0 n2`.
fn small_change(absence: &str, cleared: &Cleared) -> Option<String> {
    let omitted = cleared.small_change?;
    let mut limits = vec![with_delays(1)];
    if omitted.contacts {
        limits.push("fixed nodes for the clients".into());
    }
    if omitted.faults {
        limits.push("no fault".into());
    }
    let owners = cleared.placement.as_ref()?;
    Some(format!("{absence} {}, for {owners}", listed(limits, " and ")))
}

/// The status of one goal while the check is still running.
#[derive(Clone, Debug)]
pub struct Known {
    /// The name of the goal, as the user writes it.
    pub name: &'static str,
    /// The verdict without its caveats, or else how far the goal was searched.
    pub words: String,
    /// Whether the goal has no verdict yet.
    pub is_open: bool,
    /// The number of placements that are finished, up to the first one that is still open.
    pub finished: usize,
    /// The number of all placements.
    pub placements: usize,
    /// The theorem that covers the goal, if the goal is a property without a verdict.
    pub theorem: Option<Theorem>,
    /// If the goal has a run that the scenario does not expect, this is the cause of that run.
    pub surprise: Option<String>,
}

impl Query<'_> {
    /// Returns the status of each goal that the user has asked for. It is cheap, because it reads
    /// only the records. It lacks the caveats of a final verdict, which need further searches.
    pub(crate) fn known(&self) -> Vec<Known> {
        let mut goals = Vec::new();
        for goal in self.tasks.iter().flat_map(|it| &it.goals) {
            if !goals.contains(goal) && !matches!(goal, Goal::Lemma(_)) {
                goals.push(*goal);
            }
        }
        let steps = self.followed_steps();
        goals.into_iter().map(|goal| self.known_of(goal, steps)).collect()
    }

    fn known_of(&self, goal: Goal, steps: Option<u64>) -> Known {
        let [with_run, without] = match goal {
            Goal::Violation(_) | Goal::User { is_wanted: false, .. } => ["refuted", "holds"],
            Goal::Outcome(_) => ["possible", "never"],
            _ => ["reached", "unreachable"],
        };
        let (verdict, method) = self.verdict(goal);
        let is_open = verdict == Verdict::Inconclusive;
        let (finished, placements) = (self.finished_placements(goal), self.tasks_for(goal).count());
        let words = match (verdict, method.and_then(|method| method.bound(self.scenario))) {
            (Verdict::Refuted(_), _) => with_run.into(),
            (Verdict::Holds, None) => without.into(),
            (Verdict::Holds, Some(delays)) => format!("{without} {}", with_delays(delays)),
            (Verdict::Inconclusive, _) => {
                let far = searched(goal, &Vec::from_iter(self.cleared_in_each(goal)));
                let count = format!("finished in {finished} of {placements} placements");
                let far = far.or((placements > 1).then_some(count));
                far.map_or("open".into(), |far| format!("open, {far}"))
            }
        };
        let theorem = Theorem::of(self.scenario, goal, steps).filter(|_| is_open);
        let surprise = self.surprise(goal);
        Known {
            name: goal.name(self.scenario),
            words,
            is_open,
            finished,
            placements,
            theorem,
            surprise,
        }
    }

    /// Explains the run of `goal`, if the scenario expects that there is none.
    fn surprise(&self, goal: Goal) -> Option<String> {
        let ((run, _), claims) = (self.runs(goal).next()?, self.scenario.outcomes());
        let (property, line) = match goal {
            Goal::Violation(property) if self.judgement(goal).outcome() == Outcome::Different => {
                (Some(property), None)
            }
            Goal::Outcome(Sought::Line(line)) if claims[line].expected() == "never" => {
                (None, Some(&claims[line].outcome))
            }
            _ => return None,
        };
        Some(Explanation::of(&Trace::new(&run.model, property, &run.actions), line).text())
    }
}
