//! Lists the *endings* of an application on the ideal store, a store without nodes
//! (`ideal_store/`). An ending is one way in which a run can end: the requests of all clients, with
//! their answers.

use super::logs::{Answer, Logs};
use super::points::Points;
use super::{ApplicationError, Failed};
use crate::ideal_store::{Bounds, Clients as _, IdealSearch, Point, Rule};
use crate::scenario::{MAX_CLIENTS, MAX_STEPS};
use crate::search::Stopped;
use std::collections::{BTreeMap, BTreeSet};

/// The budget of a short search on the ideal store, as a number of replies to try. This many
/// replies take less than a second.
pub(super) const FEW_REPLIES: usize = 200_000;
/// A search on the ideal store checks the user's limits each time that it has tried this many
/// further replies to the clients' requests.
const REPLIES_A_LOOK: usize = 8_192;

/// A callback that a search calls from time to time, with the number of replies tried so far. It
/// returns the limit that was reached, if any, and the search then stops.
pub(super) type Watch<'a> = &'a mut dyn FnMut(usize) -> Option<Stopped>;

/// The parameters of one search on the ideal store: what a get may return (`rule`), which runs are
/// searched (`bounds`), and the maximum number of replies to try.
#[derive(Clone, Copy)]
pub(super) struct SearchScope {
    pub(super) rule: Rule,
    pub(super) bounds: Bounds,
    pub(super) replies: usize,
}

/// The end of one run: the final state of each client (`points`), and the goals that the run meets.
/// A goal is the index of a condition that the run violates (`always`) or satisfies (`sometimes`).
pub(super) struct Ending {
    pub(super) points: Vec<Point>,
    pub(super) goals: Vec<usize>,
    /// Whether all clients have returned or panicked.
    pub(super) is_complete: bool,
}

/// A search on the ideal store that returns the endings of its runs one by one.
pub(super) struct Endings {
    pub(super) search: IdealSearch,
    scope: SearchScope,
    next_look: usize,
    /// Whether the search has given up, because `scope` allows too many runs or endless ones.
    pub(super) is_too_large: bool,
    /// The user's limit that has stopped the search.
    pub(super) stopped: Option<Stopped>,
}

impl Endings {
    pub(super) fn new(points: &Points<'_>, scope: SearchScope) -> Endings {
        let search = IdealSearch::new(&points.first(), scope.rule, scope.bounds);
        Endings { search, scope, next_look: REPLIES_A_LOOK, is_too_large: false, stopped: None }
    }

    /// Returns the next ending. Returns `None` if the search is complete, has given up, or was
    /// stopped.
    pub(super) fn next(
        &mut self,
        points: &mut Points<'_>,
        watch: Watch<'_>,
    ) -> Result<Option<Ending>, ApplicationError> {
        while let Some(visit) = self.search.visit(points) {
            if let Some(error) = points.error.take() {
                return Err(error);
            }
            if self.search.replies >= self.next_look {
                self.next_look = self.search.replies + REPLIES_A_LOOK;
                self.stopped = watch(self.search.replies);
            }
            // If failures are unbounded and a client had to be cut off, the client probably retries
            // for ever. Give up then, so that the caller can bound the failures.
            let is_endless = self.search.is_cut && self.scope.bounds.failures.is_none();
            self.is_too_large = is_endless
                || self.search.has_overflowed
                || self.search.replies > self.scope.replies;
            if self.is_too_large || self.stopped.is_some() {
                break;
            }
            if visit.is_last {
                let is_complete = visit.points.iter().all(|point| points.call(*point).is_none());
                let goals = points.goals(&visit.points);
                return Ok(Some(Ending { points: visit.points, goals, is_complete }));
            }
        }
        Ok(None)
    }
}

/// The maximum number of endings (the clients' requests and answers in one run) that a `Listing`
/// keeps for one goal, such as the violation of one condition. The limit also applies to the goal
/// `SUCCESS`. It is needed because the model checker must later decide, for each kept ending,
/// whether the cluster can produce it.
const MAX_KEPT: usize = 50_000;

#[derive(Default)]
pub(super) struct Listing {
    /// For each goal, the endings that meet it.
    pub(super) meeting: BTreeMap<usize, BTreeSet<Logs>>,
    /// The goals that have more than `MAX_KEPT` endings, so that their sets in `meeting` are
    /// incomplete.
    pub(super) overfull: BTreeSet<usize>,
    /// Whether some client was cut off, because it wanted to send more requests than the bound
    /// allows.
    pub(super) is_cut: bool,
    /// Whether some runs were left out, because they have more failed requests than the bound
    /// allows.
    pub(super) lacks_failures: bool,
    /// The user's limit that has ended the listing early.
    pub(super) stopped: Option<Stopped>,
    pub(super) replies: usize,
}

/// A special goal number for the endings in which all clients finish and no request fails. A run
/// with such an ending shows that a "holds" is not vacuous.
pub(super) const SUCCESS: usize = usize::MAX;

/// Runs the user's clients in every order on the ideal store, a model of the store without nodes.
/// For each of the user's conditions that is not in `skipped`, lists the final results of the
/// clients (endings) that violate it, or that satisfy it if it is a `sometimes`. Returns `None` if
/// `scope` allows too many runs to list.
pub(super) fn list(
    points: &mut Points<'_>,
    scope: SearchScope,
    skipped: &BTreeSet<usize>,
    watch: Watch<'_>,
) -> Result<Option<Listing>, ApplicationError> {
    let (mut endings, mut listing) = (Endings::new(points, scope), Listing::default());
    while let Some(mut ending) = endings.next(points, watch)? {
        if ending.is_complete && !skipped.contains(&SUCCESS) && !points.has_failed(&ending.points) {
            ending.goals.push(SUCCESS);
        }
        for goal in ending.goals.into_iter().filter(|goal| !skipped.contains(goal)) {
            let kept = listing.meeting.entry(goal).or_default();
            if kept.len() < MAX_KEPT {
                kept.insert(points.logs(&ending.points));
            } else {
                listing.overfull.insert(goal);
            }
        }
    }
    if endings.is_too_large {
        return Ok(None);
    }
    listing.meeting.values_mut().for_each(merge_kinds_of_failure);
    let IdealSearch { is_cut, lacks_failures, replies, .. } = endings.search;
    Ok(Some(Listing { is_cut, lacks_failures, replies, stopped: endings.stopped, ..listing }))
}

/// Returns those of `goals` that some run of the ideal store within `scope` meets. A goal is the
/// index of a condition, and a run meets it by violating an `always` or satisfying a `sometimes`.
/// If the search is incomplete, no goal can be ruled out, so the function returns all of `goals`.
pub(super) fn possible(
    points: &mut Points<'_>,
    scope: SearchScope,
    goals: &BTreeSet<usize>,
    watch: Watch<'_>,
) -> Result<BTreeSet<usize>, ApplicationError> {
    let (mut endings, mut met) = (Endings::new(points, scope), BTreeSet::new());
    while met != *goals
        && let Some(ending) = endings.next(points, watch)?
    {
        met.extend(ending.goals.into_iter().filter(|goal| goals.contains(goal)));
    }
    let is_complete = !endings.is_too_large && endings.stopped.is_none() && !endings.search.is_cut;
    Ok(if is_complete { met } else { goals.clone() })
}

/// Merges two endings into one if they differ only in how one request fails: "not applied" or
/// "maybe applied". This saves time, because each ending needs its own search of the cluster.
fn merge_kinds_of_failure(endings: &mut BTreeSet<Logs>) {
    for client in 0..MAX_CLIENTS {
        for step in 0..MAX_STEPS {
            let with = |logs: &Logs, kind| {
                let mut logs = logs.clone();
                logs.0[client][step].1 = Answer::Failed(kind);
                logs
            };
            let is_refused = |logs: &&Logs| {
                let entry = logs.0.get(client).and_then(|log| log.get(step));
                entry.is_some_and(|(_, answer)| *answer == Answer::Failed(Some(Failed::NotApplied)))
            };
            for refused in Vec::from_iter(endings.iter().filter(is_refused).cloned()) {
                if endings.remove(&with(&refused, Some(Failed::MaybeApplied))) {
                    endings.remove(&refused);
                    endings.insert(with(&refused, None));
                }
            }
        }
    }
}
