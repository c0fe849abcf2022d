//! The main loop of a check, and the share of the user's limits that each search gets.
//!
//! The loop goes through rounds with growing budgets of states. A task is a group of goals in one
//! placement of the keys. In each round, each task executes the searches that the schedule chooses
//! for it, and stores a record of the results of each search.
//!
//! After one of the first two rounds, the loop adds tasks for *lemmas*. A lemma is a property that,
//! if it holds, shows that a line of the scenario's `[outcomes]` can never happen.

use super::caches::Caches;
use super::searches::Searcher;
use crate::check::deadline::Deadline;
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::lemmas::ruling_out;
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::{Aim, GoalGroup, Query, Task};
use crate::check::planning::record::{End, Plan, Record, Search};
use crate::check::planning::row_input::Phase;
use crate::check::planning::schedule::Round;
use crate::check::planning::storage::{OtherEngine, Storage};
use crate::check::{CheckError, Gap};
use crate::clock::Instant;
use crate::cluster_model::ModelError;
use crate::cluster_model::coarse_form;
use crate::guarantees::proved::theorems_for;
use crate::scenario::{Property, Sought};
use crate::search::{Limits, Progress, Stopped};
use std::collections::VecDeque;

/// A moment at which the caller of the loop can report what the check knows so far.
pub(crate) enum Event<'t> {
    /// A search of this task has ended, and the task now has the record of its results.
    Searched(&'t Task),
    /// A search has reported its progress. It has not ended, so its results are not recorded yet.
    Searching,
}

/// The functions through which the loop reports to its caller.
pub(crate) struct Callbacks<'a> {
    /// Receives the counts so far, and returns false to interrupt the check.
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
    /// Searches the full model in place of our breadth-first engine, if the caller has chosen
    /// another engine.
    pub(crate) engine: Option<&'a mut OtherEngine<'a>>,
    /// Receives the query after each event, so that the caller can print early results.
    pub(crate) observe: &'a mut dyn FnMut(&Query<'_>, Event<'_>),
}

impl Query<'_> {
    /// Executes all searches of a query that keeps its states in memory. Such a query writes no
    /// file, and therefore cannot fail.
    pub(crate) fn answer(&mut self, progress: &mut dyn FnMut(&Progress) -> bool) {
        let callbacks = Callbacks { progress, engine: None, observe: &mut |_, _| () };
        self.run(callbacks).expect("a search in memory cannot fail");
    }

    /// Executes the searches of all rounds. Returns early in three cases: a quick check has used up
    /// its effort; all open goals seem too large to prove, and have used up their fixed effort
    /// (`beyond_proof.rs`); or the caller wants only one run, and that run is found.
    pub(crate) fn run(&mut self, mut calls: Callbacks<'_>) -> Result<(), CheckError> {
        let mut caches = Caches::default();
        let rounds = self.rounds();
        // Lemmas are properties that rule out lines of `[outcomes]`. Their tasks are added after
        // this round.
        let round_before_lemmas = if self.prefers_lemmas() { rounds[0] } else { rounds[1] };
        // Each entry is a round, with the index of the first task that takes part in that round.
        let mut remaining_rounds = VecDeque::from_iter(rounds.iter().map(|round| (*round, 0)));
        while let Some((round, first_task)) = remaining_rounds.pop_front() {
            let mut waiting_tasks = self.task_order(round, first_task);
            while let Some(index) = waiting_tasks.pop_front() {
                while let Some(next) = self.next(&self.tasks[index], round) {
                    let has_spent_quick_effort = self.is_quick && self.has_spent_quick_effort();
                    let is_hopeless = round.0 == Phase::Last && self.has_nothing_to_prove(round);
                    if has_spent_quick_effort || is_hopeless {
                        return Ok(());
                    }
                    let record = self.search(&self.tasks[index], next, &mut caches, &mut calls)?;
                    self.tasks[index].add(record, self.aim);
                    if self.aim == Aim::FirstRun && self.has_final_run(&self.tasks[index], round) {
                        return Ok(());
                    }
                    // The search may have seen a step that violates an assumption about the
                    // protocol code. A new task then seeks a counterexample to that assumption,
                    // before the other waiting tasks. If the step violates `refines`, the results
                    // of the abstractions are no longer valid.
                    for new_task in self.add_premises(index) {
                        waiting_tasks.push_front(new_task);
                    }
                    self.withdraw_abstractions();
                    (calls.observe)(self, Event::Searched(&self.tasks[index]));
                }
            }
            if round == round_before_lemmas
                && let Some(placed) = self.lemma_placements.take()
            {
                // Before the other tasks go on, the new tasks alone go through the first two
                // rounds.
                let first_new_task = self.tasks.len();
                remaining_rounds.push_front((rounds[1], first_new_task));
                remaining_rounds.push_front((rounds[0], first_new_task));
                self.ask_lemmas(&placed)?;
            }
        }
        Ok(())
    }

    /// Returns the indexes of the tasks from `first_task` on, in the order in which they search in
    /// a round.
    fn task_order(&self, (phase, _): Round, first_task: usize) -> VecDeque<usize> {
        let mut indexes = Vec::from_iter(first_task..self.tasks.len());
        let may_use_all_time = phase == Phase::Last || self.storage == Storage::OtherEngine;
        if may_use_all_time && self.aim != Aim::FirstRun {
            // Move the tasks for the scenario's main properties to the end (`false` sorts before
            // `true`). The other tasks usually end early, and the main tasks then get the unused
            // time.
            indexes.sort_by_key(|index| self.tasks[*index].group == GoalGroup::Main);
        }
        VecDeque::from(indexes)
    }

    /// Whether the searches for lemmas begin right after the first, short round, and not one round
    /// later. A lemma is a property that, if it holds, rules out a line of `[outcomes]`.
    ///
    /// The direct search for an outcome is usually fast, because it drops each run as soon as an
    /// answer differs. But it needs further searches with missed heartbeats in each placement of
    /// the keys. The coarse abstraction, which follows one request at a time, already includes
    /// missed heartbeats. So the lemma `regular` is faster if there are several placements, if that
    /// abstraction applies, and if a theorem suggests that `regular` will hold.
    fn prefers_lemmas(&self) -> bool {
        let Some(placed) = &self.lemma_placements else { return false };
        placed.models.len() > 1
            && Gap::Heartbeats.applies(self.scenario)
            && theorems_for(self.scenario, Property::Regular).is_some()
            && self.scenario.search.delays.is_none()
            && coarse_form(&placed.models[0], Property::Regular).is_some()
    }

    /// For each undecided line of `[outcomes]`, looks for a lemma: a property that, if it holds,
    /// rules out that line. Adds a task for each such property in each placement of the keys.
    fn ask_lemmas(&mut self, placed: &PlacedModels) -> Result<(), ModelError> {
        for (line, claim) in self.scenario.outcomes.iter().enumerate() {
            let (_, decided_by) = self.verdict(Goal::Outcome(Sought::Line(line)));
            if decided_by.is_some() || self.deadline.met().is_some() {
                continue;
            }
            let Some(property) = ruling_out(self.scenario, &claim.outcome) else { continue };
            self.lemmas.push((Sought::Line(line), property));
            // An earlier line may have added the tasks for the same property.
            let group = GoalGroup::Lemma(property);
            if self.tasks_in(group).next().is_some() {
                continue;
            }
            for (index, model) in placed.asking(property)?.in_order().into_iter().enumerate() {
                let task = Task::with_goals(group, model.clone(), vec![Goal::Lemma(property)]);
                self.tasks.push(Task { is_later_placement: index > 0, ..task });
            }
        }
        Ok(())
    }

    /// Whether `task` has found a run, and the schedule wants no search for a shorter one.
    fn has_final_run(&self, task: &Task, round: Round) -> bool {
        // The user has not asked about a lemma (a helper property that rules out an outcome), so a
        // counterexample to a lemma is not a result.
        let is_lemma = matches!(task.group, GoalGroup::Lemma(_));
        let has_run = task.records.iter().any(|record| !record.runs.is_empty());
        if is_lemma || !has_run {
            return false;
        }
        // A further search for a goal that already has a run can only seek a shorter run.
        let next_search = self.next(task, round);
        let seeks_shorter_run = next_search.is_some_and(|(_, goals)| self.is_found(goals[0]));
        !seeks_shorter_run
    }

    /// Executes the search `plan` for these `goals` of `task`, within the limits that are left.
    /// Returns the record of its results.
    fn search(
        &self,
        task: &Task,
        (plan, goals): (Plan, Vec<Goal>),
        caches: &mut Caches,
        Callbacks { progress, engine, observe }: &mut Callbacks<'_>,
    ) -> Result<Record, CheckError> {
        let began = Instant::now();
        let mut record = Record::new(self.records().count(), plan, goals);
        let (other_counts, mut used_states) = self.counts_beside(task, plan.search);
        // The schedule's row `first` makes a short first attempt on the full model. That attempt
        // must end at its own budget of states, because hitting the user's limit would end all
        // searches for these goals. So if both its budget and the states of earlier searches are
        // below that limit, do not subtract those states from the limit.
        let most_states = self.deadline.limits.states.unwrap_or(UNLIMITED);
        if plan.row == "first" && plan.budget.max(used_states) < most_states {
            used_states = 0;
        }
        let deadline = Deadline::start(self.limits(task, plan, used_states));
        let uses_other_engine = plan.search == Search::Full
            && self.actors.is_none()
            && self.storage_of(task) == Storage::OtherEngine;
        let reached_limit = self.reached_limit(deadline);
        let progress = &mut |current: &Progress| {
            observe(self, Event::Searching);
            progress(&other_counts.and(current))
        };
        // If a limit is already reached, the search does not start. Another engine is the
        // exception: if it searches on several machines, each machine must start, or the other
        // machines would wait for ever.
        if let Some(limit) = reached_limit
            && !uses_other_engine
        {
            record.end = End::Limit(limit);
        } else {
            let other_engine = if uses_other_engine { engine.as_deref_mut() } else { None };
            Searcher { query: self, task, record: &mut record, deadline, caches, progress }
                .run(other_engine)?;
        }
        // If the search of the full model saves its progress to files, the searches before it share
        // half of the user's time. The end of that half must not end the check. So record that this
        // search has merely used up a budget of as many states as it has visited.
        if record.end == End::Limit(Stopped::Time) && self.precedes_saved(task, plan) {
            record.end = End::Budget;
            record.plan.budget = record.states();
        }
        // If the check continues a saved run, put the actions of that run before each new run. The
        // new run then replays from the scenario's initial state.
        if let Some(past) = &self.past {
            for run in &mut record.runs {
                run.model = run.model.at_the_start();
                run.actions.splice(..0, past.clone());
            }
        }
        Ok(Record { time: began.elapsed(), ..record })
    }

    /// Returns the limit that forbids a new search with this `deadline`, if there is one: an
    /// earlier interruption, the time, or the number of states.
    fn reached_limit(&self, deadline: Deadline) -> Option<Stopped> {
        if self.records().any(|record| record.limit() == Some(Stopped::Interrupted)) {
            return Some(Stopped::Interrupted);
        }
        if let Some(limit) = deadline.met() {
            return Some(limit);
        }
        let has_no_states_left = deadline.limits.states == Some(0);
        has_no_states_left.then_some(Stopped::States)
    }

    /// Sums the counts of the searches for the goals of `task`, over all placements of the keys.
    /// Earlier attempts of `search` in this task are left out, because the new attempt visits their
    /// states again.
    ///
    /// Also returns how many of the states count towards the user's limit. Those of a short first
    /// attempt on the full model (the schedule's row `first`) do not, if it ran out of budget.
    /// Otherwise a higher limit could give a worse answer: a longer first attempt could use up the
    /// states that the deciding search needs.
    fn counts_beside(&self, task: &Task, search: Search) -> (Progress, u64) {
        let (mut sum, mut used_states) = (Progress::default(), 0);
        for task_of_group in self.tasks_in(task.group) {
            let is_same_task = std::ptr::eq(task_of_group, task);
            for record in task_of_group.counted() {
                let is_earlier_attempt = is_same_task && record.plan.search == search;
                if is_earlier_attempt {
                    continue;
                }
                sum = sum.and(&record.counts.progress);
                let is_vain_first_try = record.plan.row == "first" && record.end == End::Budget;
                if !is_vain_first_try {
                    used_states += record.states();
                }
            }
        }
        (sum, used_states)
    }

    /// Whether `plan` comes before a search of the full model that saves its progress to files. The
    /// progress of `plan` is not saved, and a resumed check repeats it. So all such searches
    /// together may use only half of the time.
    fn precedes_saved(&self, task: &Task, plan: Plan) -> bool {
        self.storage_of(task).is_saved() && plan.search != Search::Full && !plan.is_gap_search
    }

    /// Returns the part of the user's limits that the search `plan` may use. `used_states` is the
    /// number of states that the other searches for the same group of goals have visited.
    fn limits(&self, task: &Task, plan: Plan, used_states: u64) -> Limits {
        let mut limits = self.deadline.left();
        if plan.is_gap_search {
            // This search adds runs beyond the scenario, such as those with missed heartbeats. The
            // user's limit on states does not apply to these runs.
            limits.states = None;
        } else {
            limits.states = limits.states.map(|allowed| allowed.saturating_sub(used_states));
        }
        let half_time = self.deadline.halved();
        let is_unlimited_main_search =
            plan.budget == UNLIMITED && (plan.search == Search::Full || self.actors.is_some());
        if self.precedes_saved(task, plan) {
            limits.time = half_time.left().time;
        } else if is_unlimited_main_search {
            if self.storage_of(task).is_saved() {
                // A search that saves its progress gets at least a quarter of the time limit here.
                // Loading its files may have taken all the time, and each resumed check must make
                // some progress.
                let quarter_of_time = half_time.halved().limits.time;
                limits.time = limits.time.max(quarter_of_time);
            }
            // Leave half of the remaining time to the other groups of goals, if one of them still
            // has a search to do.
            let is_other_group_waiting =
                self.tasks.iter().any(|other| other.group != task.group && self.is_paused(other));
            if is_other_group_waiting {
                limits = limits.halved();
            }
        }
        limits
    }
}

impl Task {
    /// Adds the `record` of a search to this task. If the record has a run for a goal, that run
    /// replaces the earlier runs for the goal, because the schedule searches again only for a
    /// shorter run. If the caller wants a run for each minimal set of faults (`Aim::EveryWay`), all
    /// runs stay.
    fn add(&mut self, record: Record, aim: Aim) {
        if aim != Aim::EveryWay {
            for earlier in &mut self.records {
                earlier.runs.retain(|old| record.runs.iter().all(|new| new.goal != old.goal));
            }
        }
        self.records.push(record);
    }
}
