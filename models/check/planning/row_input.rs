//! The input of a row of the schedule, with the questions that several rows ask of the records.

use super::budgets::{FIRST_STATES, GROWTH, UNLIMITED, cost, estimate};
use super::goal::Goal;
use super::query::{Query, Task};
use super::record::{Plan, Search};
use crate::cluster_model::Class::Availability;
use crate::scenario::MAX_BUDGET;

/// A layout change counts as large from this number of nodes on.
const LARGE_NODES: u8 = 5;

/// The three phases of a check. They run in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// One round with a small budget, which finds most counterexamples early.
    Opening,
    /// The rounds with growing budgets.
    Rounds,
    /// One round without a budget. `--quick` omits it.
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
    /// The user has turned the reductions off, or a saved check has used half of its time.
    Unreduced,
    /// Another engine searches the full model, such as Stateright's checker.
    OtherEngine,
}

/// What a row of the schedule decides on: one goal of one task, in a round with this `budget`.
pub(super) struct RowInput<'a> {
    pub(super) query: &'a Query<'a>,
    pub(super) task: &'a Task,
    pub(super) goal: Goal,
    pub(super) mode: Mode,
    pub(super) phase: Phase,
    pub(super) budget: u64,
}

impl RowInput<'_> {
    /// Returns a plan to run `search` with `budget`, or `None` if that is useless now. It is
    /// useless if the search has finished, or has already exceeded this budget in any placement,
    /// because placements have similar sizes.
    pub(super) fn plan(&self, search: Search, budget: u64) -> Option<Plan> {
        let plan = self.task.untried(search, self.goal, budget)?;
        if self.spent(search) >= budget || self.waits(search) {
            return None;
        }
        Some(plan)
    }

    /// Like [`RowInput::plan`], but only if the search will probably end within `budget`.
    pub(super) fn plan_if_it_fits(&self, search: Search, budget: u64) -> Option<Plan> {
        if self.fits(search, budget) { self.plan(search, budget) } else { None }
    }

    /// Whether `search` will probably end within `budget`. The size is known if the search has
    /// ended for other goals, and is otherwise estimated from smaller searches.
    pub(super) fn fits(&self, search: Search, budget: u64) -> bool {
        match self.task.complete(search) {
            Some(for_other_goals) => for_other_goals.states() <= budget,
            None => estimate(search, |smaller| self.states(smaller)) <= budget,
        }
    }

    /// Whether `search` must wait, because this goal is about availability and other goals are
    /// still open.
    ///
    /// Testing availability in one state can use up a whole budget, and would starve the other
    /// goals. So it waits until they have finished the same search. The first attempt of a search
    /// that can decide all goals does not wait.
    fn waits(&self, search: Search) -> bool {
        let RowInput { query, task, goal, .. } = *self;
        if goal.class() != Availability || search.is_abstract() {
            return false;
        }
        let can_decide = search == Search::Full || query.scenario.delays().is_some();
        if can_decide && self.spent(search) == 0 {
            return false;
        }
        task.goals.iter().any(|&other| {
            let is_open = !query.is_found(other) && query.covering_search(task, other).is_none();
            other.class() != Availability && is_open && !task.has_finished(search, other)
        })
    }

    /// Returns half of the user's limit on states. An early search gets at most this much, so that
    /// later ones can still run.
    pub(super) fn half_the_limit(&self) -> u64 {
        self.query.deadline.limits.states.unwrap_or(UNLIMITED).div_ceil(2)
    }

    /// Returns the next bounded search of this `kind`, up to the scenario's bound on delays.
    pub(super) fn next_bound(&self, kind: fn(u8) -> Search) -> Option<Search> {
        self.task.next_bound(kind, self.goal, self.query.scenario.delays().unwrap_or(MAX_BUDGET))
    }

    /// Returns the most states that `search` has visited in any placement.
    pub(super) fn states(&self, search: Search) -> u64 {
        let tasks = self.query.tasks_for(self.goal);
        tasks.map(|task| task.states(search, self.goal)).max().unwrap_or(0)
    }

    /// Returns the largest budget that was too small for `search` in any placement.
    fn spent(&self, search: Search) -> u64 {
        let tasks = self.query.tasks_for(self.goal);
        tasks.map(|task| task.spent(search, self.goal)).max().unwrap_or(0)
    }

    /// Returns the abstraction to try next: the coarse form if it applies and has not ended, or
    /// else the usual one. Returns `None` if both have ended, or cannot decide this goal.
    pub(super) fn pending_form(&self) -> Option<Search> {
        let RowInput { task, goal, .. } = *self;
        // An abstraction cannot show that a mechanism of `reaches` never happens. So it waits until
        // real runs have reached all of them.
        if !goal.has_flag() || !task.has_reached_all() {
            return None;
        }
        let coarse = if self.mode == Mode::Usual { task.coarse_form(goal) } else { None };
        let mut forms = coarse.into_iter().chain([Search::Abstraction]);
        forms.find(|form| self.plan(*form, UNLIMITED).is_some())
    }

    /// Whether the layout can change, so that the nodes gossip.
    pub(super) fn has_gossip(&self) -> bool {
        self.query.scenario.membership.is_some()
    }

    /// Whether the cluster has so many nodes that a layout change with one delay takes minutes to
    /// search.
    pub(super) fn is_large(&self) -> bool {
        self.query.scenario.cluster.nodes >= LARGE_NODES
    }

    /// Returns the number by which the budget of the coarse form is divided in a layout change.
    /// Each further node makes a state of that form about twice as slow, and in a large cluster the
    /// form rarely ends.
    pub(super) fn cost_of_gossip(&self) -> u64 {
        if self.is_large() { GROWTH * GROWTH } else { 1 }
    }

    /// Returns the number of placements in which this goal is searched.
    pub(super) fn placements(&self) -> u64 {
        self.query.tasks_for(self.goal).count() as u64
    }

    pub(super) fn is_first_placement(&self) -> bool {
        self.query.tasks_for(self.goal).next().is_some_and(|task| std::ptr::eq(task, self.task))
    }

    /// Whether the first placement is already cleared, and so cheaply that all placements together
    /// will fit the first budget. A quick look for counterexamples then gains nothing.
    pub(super) fn is_small(&self) -> bool {
        let first = self.query.tasks_for(self.goal).take(1);
        first.flat_map(|task| &task.records).any(|record| {
            // In a layout change, the coarse form alone is not enough to skip the quick look. Real
            // runs can show mistakes there that none of its premises would notice.
            let is_enough = match record.plan.search {
                Search::Coarse(_) => !self.has_gossip(),
                search => search == Search::Full,
            };
            is_enough
                && record.cleared.contains(&self.goal)
                && cost(record) * self.placements() <= FIRST_STATES
        })
    }
}
