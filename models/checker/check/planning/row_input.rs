//! The input of a row of the schedule, with the helper functions that several rows use.
//!
//! The schedule (`schedule.rs`) is a table that chooses the next search. Each row is a function
//! that decides whether one kind of search is due. It decides from the phase of the check, the mode
//! of the check, and the results of the searches so far.

use super::budgets::{
    FIRST_STATES, GROWTH, QUICK_EFFORT, UNLIMITED, abstract_states_within, cost, estimate,
};
use super::goal::Goal;
use super::query::{Aim, Query, Task};
use super::record::{Plan, Search};
use crate::cluster_model::Class::Availability;
use crate::cluster_model::Repeating;
use crate::scenario::MAX_BUDGET;

/// A cluster counts as large if it has at least this many nodes. Searching a layout change is slow
/// in such a cluster.
const LARGE_NODES: u8 = 5;

/// The three phases of a check, in their order. Each phase has one or more rounds. In a round, all
/// tasks do the searches that are due for one budget of states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// A first, short look at the placements of the keys: one round with a small budget of states.
    /// It finds most counterexamples early.
    Opening,
    /// The rounds whose budget of states grows from each to the next.
    Rounds,
    /// One round with an unlimited budget of states. `--quick` omits it.
    Last,
}

/// The kind of check, which follows from its options. Each row of the schedule applies to some
/// modes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// None of the other modes applies, so the schedule may choose any search.
    Usual,
    /// The check prefers the full model, because it tests the protocol code or seeks all minimal
    /// sets of faults.
    Suite,
    /// The search of the full model writes files, so that it can be resumed.
    Saved,
    /// The scenario has a bound on delays.
    Bounded,
    /// The check skips the abstractions and the optional searches, and spends its time on the full
    /// model. Either the user has turned the reductions off, or a check that saves its search to
    /// files has used half of its time.
    Unreduced,
    /// Another engine searches the full model, such as Stateright's checker.
    OtherEngine,
}

/// The input from which a row of the schedule decides whether its search is due: one goal of one
/// task, in one round of the check.
pub(super) struct RowInput<'a> {
    pub(super) query: &'a Query<'a>,
    pub(super) task: &'a Task,
    pub(super) goal: Goal,
    pub(super) mode: Mode,
    pub(super) phase: Phase,
    /// The budget of this round, in states. Each row derives the budget of its search in its own
    /// way.
    pub(super) budget: u64,
}

impl RowInput<'_> {
    /// Returns a plan to start `search` with a `budget` of states, or `None` if that is useless
    /// now.
    ///
    /// It is useless if the search has finished, or if it must wait for other goals. It is also
    /// useless if this budget was already too small in any placement of the keys, because
    /// placements have similar numbers of states.
    pub(super) fn plan(&self, search: Search, budget: u64) -> Option<Plan> {
        let plan = self.task.untried(search, self.goal, budget)?;
        if self.largest_exceeded_budget(search) >= budget || self.must_wait(search) {
            return None;
        }
        Some(plan)
    }

    /// Like [`RowInput::plan`], but only if the search will probably end within `budget` states.
    pub(super) fn plan_if_it_fits(&self, search: Search, budget: u64) -> Option<Plan> {
        if self.fits(search, budget) { self.plan(search, budget) } else { None }
    }

    /// Whether `search` will probably end within `budget` states. Its size is known if it has
    /// already ended for other goals. Otherwise the size is estimated from smaller searches.
    pub(super) fn fits(&self, search: Search, budget: u64) -> bool {
        match self.task.complete(search) {
            Some(earlier_record) => earlier_record.states() <= budget,
            None => estimate(search, |smaller_search| self.states(smaller_search)) <= budget,
        }
    }

    /// Whether `search` must wait, because this goal is about availability and other goals are
    /// still undecided.
    ///
    /// Testing availability in one state can use up a whole budget of states, and would starve the
    /// other goals. So availability waits until the other goals have finished the same search. The
    /// first attempt of a search that can decide all goals does not wait.
    fn must_wait(&self, search: Search) -> bool {
        let RowInput { query, task, goal, .. } = *self;
        if goal.class() != Availability || search.is_abstract() {
            return false;
        }
        let can_decide_all_goals = search == Search::Full || query.scenario.search.delays.is_some();
        let is_first_attempt = || self.largest_exceeded_budget(search) == 0;
        if can_decide_all_goals && is_first_attempt() {
            return false;
        }
        task.goals.iter().any(|&other_goal| {
            let is_undecided =
                !query.is_found(other_goal) && query.covering_search(task, other_goal).is_none();
            other_goal.class() != Availability
                && is_undecided
                && !task.has_finished(search, other_goal)
        })
    }

    /// Returns half of the user's limit on states. An early search gets at most this many states,
    /// so that some remain for later searches.
    pub(super) fn half_the_limit(&self) -> u64 {
        self.query.deadline.limits.states.unwrap_or(UNLIMITED).div_ceil(2)
    }

    /// Returns the search with the lowest bound on delays that has not finished for this goal.
    /// `kind` is `Search::Delays` or `Search::Heartbeats`. Returns `None` if all have finished, up
    /// to the scenario's bound or, without one, up to the highest possible bound.
    pub(super) fn next_bound(&self, kind: fn(u8) -> Search) -> Option<Search> {
        let most_delays = self.query.scenario.search.delays.unwrap_or(MAX_BUDGET);
        self.task.next_bound(kind, self.goal, most_delays)
    }

    /// Returns the most states that `search` has visited for this goal in any placement of the
    /// keys.
    pub(super) fn states(&self, search: Search) -> u64 {
        let tasks = self.query.tasks_for(self.goal);
        tasks.map(|task| task.states(search, self.goal)).max().unwrap_or(0)
    }

    /// Estimates the number of states within `delays` delays, from the highest bound tried so far.
    pub(super) fn expected_states(&self, delays: u8) -> u64 {
        let states = self.states(Search::Delays(delays));
        if states > 0 || delays == 0 {
            return states;
        }
        estimate(Search::Delays(delays), |_| self.expected_states(delays - 1))
    }

    /// Returns the largest budget of states that was too small for `search` in any placement of the
    /// keys, or 0 if there is none.
    fn largest_exceeded_budget(&self, search: Search) -> u64 {
        let tasks = self.query.tasks_for(self.goal);
        tasks.map(|task| task.spent(search, self.goal)).max().unwrap_or(0)
    }

    /// Returns the abstraction to try next. That is the coarse one (it follows one request at a
    /// time) if it applies and has not ended, or else the usual one. Returns `None` if both have
    /// ended, or cannot decide this goal now.
    pub(super) fn pending_form(&self) -> Option<Search> {
        let RowInput { task, goal, .. } = *self;
        // An abstraction can decide only the goals that the cluster model itself evaluates.
        if !goal.has_flag() {
            return None;
        }
        // The scenario's `reaches` lists protocol mechanisms that some real run must use. An
        // abstraction cannot show whether one does, so it waits until real runs have used them all.
        if !task.has_reached_all() {
            return None;
        }
        let is_pending = |abstraction: Search| self.plan(abstraction, UNLIMITED).is_some();
        // What holds in all runs also holds within a bound on delays.
        let is_freely_bounded = self.mode == Mode::Bounded
            && self.query.chooses_freely()
            && self.query.actors.is_none();
        if (self.mode == Mode::Usual || is_freely_bounded)
            && let Some(coarse) = task.coarse_form(goal)
            && is_pending(coarse)
        {
            return Some(coarse);
        }
        if is_pending(Search::Abstraction) { Some(Search::Abstraction) } else { None }
    }

    /// Whether the search `repeating` can decide `goal`, and is worth a try. In that search, each
    /// background message (one that belongs to no client request) may arrive any number of times.
    /// It is worth a try if anti-entropy is on and no abstraction applies. No abstraction applies
    /// to the Stateright actors, to a user's property, or to a user's variant of the protocol.
    pub(super) fn may_repeat(&self, goal: Goal) -> bool {
        let RowInput { query, task, .. } = *self;
        let property = match goal {
            Goal::Violation(property) | Goal::Lemma(property) => Some(property),
            Goal::Outcome(_) | Goal::User { is_liveness: false, .. } => None,
            Goal::User { .. } | Goal::Example(_) => return false,
        };
        let lacks_abstraction = query.actors.is_some()
            || task.group.is_of_user()
            || task.model.variant().changes_the_protocol();
        cfg!(feature = "stateright")
            && lacks_abstraction
            && query.takes_shortcuts
            && query.past.is_none()
            && query.aim != Aim::EveryWay
            && query.scenario.cluster.anti_entropy
            && Repeating::applies(&task.model, property)
    }

    /// Whether the layout can change, so that the nodes gossip.
    pub(super) fn has_gossip(&self) -> bool {
        self.query.scenario.membership.is_some()
    }

    /// Whether the cluster has so many nodes that searching a layout change takes minutes, even
    /// with only one late message in each run.
    pub(super) fn is_large(&self) -> bool {
        self.query.scenario.cluster.nodes >= LARGE_NODES
    }

    /// Returns the divisor for the budget of states that the coarse abstraction (it follows one
    /// request at a time) gets in a layout change. Each further node makes a state of that
    /// abstraction about twice as slow, and in a large cluster its search rarely ends.
    pub(super) fn cost_of_gossip(&self) -> u64 {
        if self.is_large() { GROWTH * GROWTH } else { 1 }
    }

    /// Returns the most states that the coarse abstraction (it follows one request at a time) may
    /// visit in one task, so that a quick check can afford the same search in all tasks that need
    /// it. A check that is not quick has no such limit.
    ///
    /// A property holds only if it holds in every placement of the keys. A larger search would use
    /// up the effort in the first placements, and still give no verdict. It would also leave
    /// nothing for the searches with a bound on delays, which say how far a verdict is known.
    pub(super) fn affordable_coarse_states(&self) -> u64 {
        let query = self.query;
        if !query.is_quick {
            return UNLIMITED;
        }
        let needs_coarse_search = |task: &&Task| {
            task.goals
                .iter()
                .any(|&goal| query.is_open(task, goal) && task.coarse_form(goal).is_some())
        };
        let tasks = query.tasks.iter().filter(needs_coarse_search).count() as u64;
        abstract_states_within(QUICK_EFFORT / tasks.max(1))
    }

    /// Returns the number of placements of the keys in which this goal is searched.
    pub(super) fn placements(&self) -> u64 {
        self.query.tasks_for(self.goal).count() as u64
    }

    /// Whether this task has the first of the placements of the keys in which this goal is
    /// searched.
    pub(super) fn is_first_placement(&self) -> bool {
        self.query.tasks_for(self.goal).next().is_some_and(|task| std::ptr::eq(task, self.task))
    }

    /// Whether the scenario is so small that a quick look for counterexamples gains nothing. That
    /// is so if a search has already ruled out this goal in the first placement of the keys, and so
    /// cheaply that all placements together will fit into `FIRST_STATES` states.
    pub(super) fn is_small(&self) -> bool {
        let Some(first_task) = self.query.tasks_for(self.goal).next() else { return false };
        first_task.records.iter().any(|record| {
            let can_replace_quick_look = match record.plan.search {
                Search::Full => true,
                // In a layout change, the coarse abstraction does not replace a quick search of
                // real runs. It follows one request at a time, and can miss bugs that real runs
                // show, even though it tests its assumptions about the protocol code.
                Search::Coarse(_) => !self.has_gossip(),
                _ => false,
            };
            can_replace_quick_look
                && record.cleared.contains(&self.goal)
                && cost(record) * self.placements() <= FIRST_STATES
        })
    }
}
