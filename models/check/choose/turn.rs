//! What a row of the schedule may ask about one goal.

use super::budgets::{FIRST_STATES, GROWTH, UNLIMITED, cost, estimate};
use super::goal::Goal;
use super::question::{Question, Task};
use super::record::{Plan, Search};
use crate::cluster_model::Class::Availability;
use crate::scenario::MAX_BUDGET;

const LARGE_NODES: u8 = 5;

/// `docs/search.md` explains the phases and the modes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Opening,
    Rounds,
    Last,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Usual,
    Suite,
    Saved,
    Bounded,
    Unreduced,
    OtherEngine,
}

/// One goal of a task, in a round with this budget.
pub(super) struct Turn<'a> {
    pub(super) question: &'a Question<'a>,
    pub(super) task: &'a Task,
    pub(super) goal: Goal,
    pub(super) mode: Mode,
    pub(super) phase: Phase,
    pub(super) budget: u64,
}

impl Turn<'_> {
    /// A search that was too large in one placement is not tried in the others with the same budget.
    pub(super) fn plan(&self, search: Search, budget: u64) -> Option<Plan> {
        let plan = self.task.untried(search, self.goal, budget)?;
        if self.spent(search) >= budget || self.waits(search) {
            return None;
        }
        Some(plan)
    }

    pub(super) fn plan_if_it_fits(&self, search: Search, budget: u64) -> Option<Plan> {
        if self.fits(search, budget) { self.plan(search, budget) } else { None }
    }

    pub(super) fn fits(&self, search: Search, budget: u64) -> bool {
        match self.task.complete(search) {
            Some(for_other_goals) => for_other_goals.states() <= budget,
            None => estimate(search, |smaller| self.states(smaller)) <= budget,
        }
    }

    /// Probes of availability can spend a whole budget in one state. So they wait until the other goals
    /// have finished the same search, except in the first try of a search that can decide them all.
    fn waits(&self, search: Search) -> bool {
        let Turn { question, task, goal, .. } = *self;
        if goal.class() != Availability || search.is_abstract() {
            return false;
        }
        let can_decide = search == Search::Full || question.scenario.delays().is_some();
        if can_decide && self.spent(search) == 0 {
            return false;
        }
        task.goals.iter().any(|&other| {
            let is_open =
                !question.is_found(other) && question.covering_search(task, other).is_none();
            other.class() != Availability && is_open && !task.has_finished(search, other)
        })
    }

    pub(super) fn half_the_limit(&self) -> u64 {
        self.question.deadline.limits.states.unwrap_or(UNLIMITED).div_ceil(2)
    }

    pub(super) fn next_bound(&self, kind: fn(u8) -> Search) -> Option<Search> {
        self.task.next_bound(kind, self.goal, self.question.scenario.delays().unwrap_or(MAX_BUDGET))
    }

    /// The most states that `search` has had in any placement.
    pub(super) fn states(&self, search: Search) -> u64 {
        let tasks = self.question.tasks_for(self.goal);
        tasks.map(|task| task.states(search, self.goal)).max().unwrap_or(0)
    }

    /// The largest budget that was too small in any placement.
    fn spent(&self, search: Search) -> u64 {
        let tasks = self.question.tasks_for(self.goal);
        tasks.map(|task| task.spent(search, self.goal)).max().unwrap_or(0)
    }

    /// The coarsest form of the abstraction that applies, and that has not ended.
    pub(super) fn pending_form(&self) -> Option<Search> {
        let Turn { task, goal, .. } = *self;
        // The abstraction cannot show that a mechanism of `reaches` is unreachable.
        if !goal.has_flag() || !task.has_reached_all() {
            return None;
        }
        let coarse = if self.mode == Mode::Usual { task.coarse_form(goal) } else { None };
        let mut forms = coarse.into_iter().chain([Search::Abstraction]);
        forms.find(|form| self.plan(*form, UNLIMITED).is_some())
    }

    pub(super) fn has_gossip(&self) -> bool {
        self.question.scenario.membership.is_some()
    }

    /// Whether the cluster is so large that one delay in all its placements takes minutes.
    pub(super) fn is_large(&self) -> bool {
        self.question.scenario.cluster.nodes >= LARGE_NODES
    }

    /// The divisor for the budgets of the coarse form in a change. Each further node doubles the sets of
    /// confirmations that a state stands for, and the form rarely ends in a large cluster.
    pub(super) fn cost_of_gossip(&self) -> u64 {
        if self.is_large() { GROWTH * GROWTH } else { 1 }
    }

    pub(super) fn placements(&self) -> u64 {
        self.question.tasks_for(self.goal).count() as u64
    }

    pub(super) fn is_first_placement(&self) -> bool {
        self.question.tasks_for(self.goal).next().is_some_and(|task| std::ptr::eq(task, self.task))
    }

    /// Whether the search that has decided the first placement should soon decide them all.
    pub(super) fn is_small(&self) -> bool {
        let first = self.question.tasks_for(self.goal).take(1);
        first.flat_map(|task| &task.records).any(|record| {
            // In a change, real runs also test what no premise of the coarse form does.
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
