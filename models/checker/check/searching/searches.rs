//! Executes one search that the schedule has planned, and writes its results into a `Record`.
//!
//! A search visits either real runs of the model, or an abstraction: a smaller model that allows
//! all real runs and some impossible ones. A search *clears* a goal if it visits all its runs and
//! none of them meets the goal.

use super::caches::{Caches, Extras, Space};
use super::shorten::{confirmed, shortened};
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{Aim, GoalGroup, Query, Task};
use crate::check::planning::record::{Candidate, End, Plan, Record, Run, Search};
use crate::check::planning::storage::{OtherEngine, explore};
use crate::check::{CheckError, Deadline, Gap};
use crate::cluster_model::{
    Abstraction, Action, Bounded, ClusterModel, Packed, PremiseError, Walker,
};
use crate::cluster_model::{coarse, premise_marks};
use crate::scenario::{FaultCounts, Property};
use crate::search::{Exploration, Limits, Progress, Stopped, Threads};
use std::collections::BTreeSet;
use std::path::Path;

/// The result of the search engine: its counts and its counterexamples.
type Found = Exploration<Action>;

/// The properties for which a search with a bound on delays has visited all its runs. Such a search
/// can end for one property and hit a limit for another. Other searches have `None` here.
type Ended = Option<Vec<Property>>;

/// The value of `Ended` for a search that has one result for all its properties: it has either
/// visited all its runs for each of them, or hit a limit for each of them.
const SAME_END_FOR_ALL: Ended = None;

/// The inputs of one search, and the `record` into which the search writes its results.
pub(crate) struct Searcher<'a> {
    pub(crate) query: &'a Query<'a>,
    pub(crate) task: &'a Task,
    pub(crate) record: &'a mut Record,
    pub(crate) deadline: Deadline,
    pub(crate) caches: &'a mut Caches,
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
}

impl<'a> Searcher<'a> {
    /// Executes the planned search. If `engine` is given, that function searches the full model in
    /// place of our own engine.
    pub(crate) fn run(mut self, engine: Option<&mut OtherEngine<'_>>) -> Result<(), CheckError> {
        let model = &self.task.model;
        let search = self.record.plan.search;
        // A search without a budget of states may need all the memory.
        if self.record.plan.budget == UNLIMITED {
            self.caches.clear();
        }
        self.caches.move_to(model);
        if let GoalGroup::Example(wanted) = self.task.group {
            self.example(wanted);
            return Ok(());
        }
        // Some searches add behaviour of real nodes that the scenario leaves out: a node suspects a
        // peer whose heartbeats it misses, and a restarted node checks its disk with its
        // neighbours.
        let heartbeats = search.adds_heartbeats() && Gap::Heartbeats.applies(model.scenario());
        let disk_check = matches!(search, Search::Heartbeats(_)) && self.query.checks_disks;
        let extras = Extras { heartbeats, disk_check, unpruned: false };
        match (engine, search) {
            (Some(engine), _) => {
                let found = engine(model, &self.flags(), self.limits(), self.progress)?;
                self.count(&found);
                self.conclude(model, &found, SAME_END_FOR_ALL);
            }
            (None, Search::Coarse(_) | Search::Abstraction) => self.abstraction(),
            #[cfg(feature = "stateright")]
            (None, Search::Repeating) => self.repeating(),
            // All remaining searches visit real runs, either on Stateright actors or on our model.
            #[cfg(feature = "stateright")]
            (None, _) if self.query.runs_actors(self.task, search) => self.actors(extras),
            (None, _) => self.concrete(extras)?,
        }
        if heartbeats {
            // A mechanism that the scenario lists in `reaches` must occur without the added missed
            // heartbeats. So forget which mechanisms this search has seen. Keep only the bits that
            // report a violated assumption about the protocol code.
            self.record.counts.marks = premise_marks(self.record.counts.marks);
        }
        if matches!(self.record.end, End::MovesToDisk | End::Limit(Stopped::Memory)) {
            self.caches.clear();
        }
        Ok(())
    }

    /// Searches real runs of the model, as opposed to an abstraction, and records the results.
    ///
    /// The model normally prunes (removes) messages that come too late to have an effect. If such a
    /// message turns out to have an effect, the search is repeated without pruning.
    fn concrete(&mut self, extras: Extras) -> Result<(), CheckError> {
        let space = self.caches.space(self.task, self.query.past.as_deref(), extras);
        let search = self.record.plan.search;
        if search == Search::Full {
            // A search of all runs fills its cache with node states that no other search needs, so
            // that cache is not kept for later searches.
            self.caches.spaces.retain(|(key, _)| *key != (self.task.group, extras));
        }
        let model = &space.model;
        let (found, ended) = self.explore(model, &space.packed)?;
        let mut refuted = self.flags();
        refuted.retain(|property| found.trace(*property).is_some());
        // The scenarios differ only if this search lets restarted nodes check their disks, which
        // the user's scenario does not. If the search has found a counterexample, look for one
        // without that addition too, and record it first, because it is easier to understand.
        let has_added_disk_check = model.scenario() != self.task.model.scenario();
        if let Some(bound) = search.bound()
            && has_added_disk_check
            && !refuted.is_empty()
        {
            let plain = self.caches.space(
                self.task,
                self.query.past.as_deref(),
                Extras { disk_check: false, ..extras },
            );
            let bounded = Bounded::new(&plain.packed, bound);
            let (found_in_plain, _ended) =
                bounded.search_each(&refuted, self.is_every_way(), self.limits(), self.progress);
            self.conclude(&plain.model, &found_in_plain, SAME_END_FOR_ALL);
        }
        self.conclude(model, &found, ended);
        if self.has_pruned_wrongly(&space) {
            return self.concrete(Extras { unpruned: true, ..extras });
        }
        Ok(())
    }

    /// Whether the search has concluded that some goal has no run, although this search or an
    /// earlier one shows that a pruned message could have had an effect. In that case, this function
    /// also deletes those conclusions from the record.
    pub(crate) fn has_pruned_wrongly(&mut self, space: &Space) -> bool {
        let search = self.record.plan.search;
        let covers_late_messages =
            search == Search::Full || search.delays().is_some_and(|delays| delays > 0);
        if !space.model.prunes() || !covers_late_messages {
            return false;
        }
        let mut disputed = self.task.records.iter().flat_map(|record| &record.needs_unpruned);
        if disputed.any(|goal| self.record.cleared.contains(goal)) {
            self.record.cleared.clear();
            return true;
        }
        self.broken_premise(|resources| space.packed.pruned_messages_are_idle(resources)).is_some()
    }

    /// Lets the engine search the set of real runs that the plan names, and records the counts.
    /// Returns the engine's result with its counterexamples, and the properties whose search has
    /// ended.
    fn explore(
        &mut self,
        model: &ClusterModel,
        whole: &Packed,
    ) -> Result<(Found, Ended), CheckError> {
        let plan = self.record.plan;
        let task = self.task;
        let properties = self.flags();
        let every_way = self.is_every_way();
        let limits = self.limits();
        let storage = self.query.storage_of(task);
        let disk = self.disk();
        let is_saved = plan.search == Search::Full && storage.is_saved();
        // Probes are the steps of the extra requests that test availability. They count towards the
        // budget of states, except in a search that uses files. That search reports its progress at
        // moments that depend on its threads, so the result would not be reproducible.
        let probes_before = whole.probes();
        let uses_files = is_saved || disk.is_some();
        let new_probes = || if uses_files { 0 } else { whole.probes() - probes_before };
        let mut is_over_budget = false;
        // The engine calls this function with its counts, and stops if the function returns false.
        let report = &mut |now: &Progress| {
            if !(self.progress)(now) {
                return false;
            }
            is_over_budget = new_probes() > 0 && now.unique + new_probes() >= plan.budget;
            is_over_budget |= !is_saved && would_take_all(plan, now, self.deadline.limits);
            !is_over_budget
        };
        let (found, ended) = if let Some(bound) = plan.search.bound() {
            let space = Bounded::new(whole, bound);
            let (found, ended) = space.search_each(&properties, every_way, limits, report);
            (found, Some(ended))
        } else {
            let found = if let Search::Walks(faults) = plan.search {
                // The budget is the seed, so that an attempt with more steps takes new walks.
                let walker = Walker { whole, faults, seed: plan.budget };
                walker.walk(&properties, plan.budget, limits, report)
            } else if is_saved {
                storage.resume(whole, model, limits, report)?
            } else {
                explore((whole, disk), &properties, every_way, limits, report)
            };
            (whole.unpacked(found), SAME_END_FOR_ALL)
        };
        self.count_real_runs(&found, whole, new_probes(), limits);
        if is_over_budget {
            self.record.end = End::Budget;
        }
        Ok((found, ended))
    }

    /// Records the counts of a search of real runs in `packed`, and the assumptions about the
    /// protocol code that its steps have violated. `probe_steps` is the number of steps of the
    /// extra requests that have tested availability.
    fn count_real_runs(
        &mut self,
        found: &Found,
        packed: &Packed,
        probe_steps: u64,
        limits: Limits,
    ) {
        self.count(found);
        self.record.counts.marks = found.marks.with(packed.violated_premises());
        // When one test of availability hits the limit of states, the other threads stop at
        // arbitrary points, so `probe_steps` differs between executions. Record the limit itself as
        // the number of probe steps in this case, so that the count is reproducible.
        let has_given_up = found.stopped == Some(Stopped::StatesAhead) && probe_steps > 0;
        self.record.probes = match limits.states {
            Some(allowed_states) if has_given_up => allowed_states,
            _ => probe_steps,
        };
    }

    /// Records the new counterexamples in `found`, after shortening them. Also records, in
    /// `cleared`, each goal for which the search has visited all its runs and found none that meets
    /// the goal.
    pub(crate) fn conclude(&mut self, model: &ClusterModel, found: &Found, ended: Ended) {
        let search = self.record.plan.search;
        let every_way = self.is_every_way();
        let is_full_search = search == Search::Full;
        self.record.cleared.clear();
        for goal in self.record.asked.clone() {
            let property = goal.flag();
            // `is_doubtful` stays true if the search has a counterexample, but a replay without the
            // search's bound does not confirm it. For example, only the bound on delays may keep
            // the replicas from agreeing. The search then shows nothing about the goal.
            let mut is_doubtful = found.trace(property).is_some();
            for actions in confirmed(model, property, found, is_full_search) {
                is_doubtful = false;
                let mut run = Run::new(goal, model, actions.to_vec());
                if !self.is_worth_recording(goal, run.faults) {
                    continue;
                }
                // A counterexample of the full model is not shortened. If the search was
                // breadth-first, it is already a shortest one.
                if !is_full_search {
                    let has_time = || self.deadline.met().is_none();
                    run = Run::new(goal, model, shortened(model, property, run.actions, &has_time));
                }
                self.record.runs.push(run);
            }
            let has_ended = match &ended {
                Some(fully_searched) => fully_searched.contains(&property),
                None => !found.hit_limit(),
            };
            // If a run for each minimal set of faults is wanted, a goal with runs is listed in
            // `cleared` too. That entry then means that there are no further sets of faults.
            let is_open = every_way || self.record.runs.iter().all(|run| run.goal != goal);
            if has_ended && is_open && !is_doubtful {
                self.record.cleared.push(goal);
            }
        }
    }

    /// Whether a run that meets `goal` with these `faults` adds something to the known runs.
    fn is_worth_recording(&self, goal: Goal, faults: FaultCounts) -> bool {
        let every_way = self.is_every_way();
        // Usually one run for each goal is enough. If a run for each minimal set of faults is
        // wanted, only a run with a subset of `faults` makes the new run redundant.
        let mut runs_of_this_search = self.record.runs.iter().filter(|run| run.goal == goal);
        if runs_of_this_search.any(|run| !every_way || run.faults.is_within(faults)) {
            return false;
        }
        // A shortest run is worth recording even if an earlier search has a run for the goal.
        let is_shortest = self.record.plan.search == Search::Full && !every_way;
        is_shortest || !self.query.is_covered(goal, faults)
    }

    /// Searches one of the two abstractions, which allow all real runs and some impossible ones.
    ///
    /// A counterexample of an abstraction may be impossible, so it is recorded only as a candidate.
    /// A goal without a counterexample is recorded as having no run, if the protocol code meets the
    /// assumptions on which the abstraction relies.
    fn abstraction(&mut self) {
        let task = self.task;
        let properties = self.flags();
        let every_way = self.is_every_way();
        let search = self.record.plan.search;
        // Reuse the abstraction of an earlier attempt, with its cached steps, if there is one.
        let built = match (self.caches.take_abstraction(task, search), search) {
            (Some(abstraction), _) => Ok(abstraction),
            (None, Search::Coarse(puts)) => coarse(&task.model, puts),
            (None, _) => Abstraction::of(&task.model),
        };
        let mut space = match built {
            Ok(abstraction) => abstraction,
            // The abstraction does not apply to this scenario.
            Err(reason) => {
                self.record.doubt = Some(reason.into());
                return;
            }
        };
        self.caches.gossip.lend_to(&mut space);
        space.judge_only(&properties);
        // An abstraction checks `can-converge` as a stand-in for `converges`. The set removes the
        // duplicate that this can cause.
        let stand_ins = BTreeSet::from_iter(properties.into_iter().map(Abstraction::stand_in));
        let stand_ins = Vec::from_iter(stand_ins);
        let limits = self.limits();
        let found = explore((&space, self.disk()), &stand_ins, every_way, limits, self.progress);
        self.count(&found);
        // The steps of an abstraction may be impossible, so the mechanisms that they use do not
        // count as reached. Record only which assumptions about the protocol code were violated.
        self.record.counts.marks = space.real().violated_premises();
        for &goal in &self.record.asked {
            let stand_in = Abstraction::stand_in(goal.flag());
            for (_, steps) in found.refuted.iter().filter(|(refuted, _)| *refuted == stand_in) {
                // The coarse abstraction follows one request at a time and guesses the results of
                // others, so it cannot tell which faults a real run needs.
                let faults = (search == Search::Abstraction).then(|| space.faults_of(steps));
                self.record.candidates.push(Candidate { goal, faults });
            }
            let is_open = every_way || found.trace(stand_in).is_none();
            if found.stopped.is_none() && is_open {
                self.record.cleared.push(goal);
            }
        }
        self.record.doubt =
            self.broken_premise(|(threads, goes_on)| space.check_premises(threads, goes_on));
        if !self.record.cleared.is_empty() {
            self.caches.gossip.learn_from(&space);
        }
        // A later round may try again with a larger budget of states, and can reuse the cached
        // steps.
        if self.record.end == End::Budget {
            self.caches.keep_abstraction(task, search, space);
        }
    }

    /// Calls `check`, which tests the assumptions about the protocol code on which an abstraction
    /// or the pruning of messages relies. Returns the description of an assumption that is false.
    ///
    /// The assumptions matter only for the goals in `record.cleared`, for which the search has
    /// found no run. So the test is skipped if that list is empty. If an assumption is false, or if
    /// a limit interrupts the test, the list is emptied.
    fn broken_premise(
        &mut self,
        check: impl FnOnce((Threads, &(dyn Fn() -> bool + Sync))) -> Result<(), PremiseError>,
    ) -> Option<String> {
        if self.record.cleared.is_empty() {
            return None;
        }
        let deadline = self.deadline;
        let threads = Threads::new(deadline.limits.threads);
        let Err(error) = check((threads, &|| deadline.met().is_none())) else { return None };
        self.record.cleared.clear();
        match error {
            PremiseError::Broken(premise) => Some(premise),
            PremiseError::BrokenPruning(premise) => {
                self.record.needs_unpruned = self.record.asked.clone();
                Some(premise)
            }
            PremiseError::Unfinished => {
                let limit = deadline.met().unwrap_or(Stopped::Interrupted);
                self.record.end = End::Limit(limit);
                None
            }
        }
    }

    /// Records the counts of `found`, and the reason why the search has ended.
    pub(crate) fn count<A: Clone>(&mut self, found: &Exploration<A>) {
        let plan = self.record.plan;
        // A limit on states is either the budget that the schedule gave this search, or the user's
        // limit. Only in the first case may a later round try again.
        let is_limited_by_budget =
            self.limits().states == Some(plan.budget) || plan.search.is_random();
        let overflow_folder = self.query.storage_of(self.task).overflow(plan.search);
        let can_move_to_disk = overflow_folder.is_some() && self.disk().is_none();
        self.record.end = match found.stopped {
            None => End::Complete,
            Some(Stopped::AllRefuted) => End::AllFound,
            Some(Stopped::States | Stopped::StatesAhead) if is_limited_by_budget => End::Budget,
            Some(Stopped::Memory) if can_move_to_disk => End::MovesToDisk,
            Some(limit) => End::Limit(limit),
        };
        // Keep only the statistics. Counterexamples are recorded separately.
        self.record.counts = Exploration { refuted: Vec::new(), ..found.clone().map(drop) };
    }

    /// Returns the properties that the model must evaluate for the goals of this search.
    pub(crate) fn flags(&self) -> Vec<Property> {
        self.record.asked.iter().copied().map(Goal::flag).collect()
    }

    /// Returns the user's remaining limits. The budget of states of this search replaces the user's
    /// limit on states if the budget is lower.
    pub(crate) fn limits(&self) -> Limits {
        let mut limits = self.deadline.left();
        let budget = self.record.plan.budget;
        if budget < limits.states.unwrap_or(UNLIMITED) {
            limits.states = Some(budget);
        }
        limits
    }

    /// Whether the caller wants one run for each minimal set of faults that meets a goal, and not
    /// just one run.
    fn is_every_way(&self) -> bool {
        self.query.aim == Aim::EveryWay
    }

    /// Returns the folder in which this search must keep its states, if an earlier attempt of the
    /// same search ran out of memory.
    fn disk(&self) -> Option<&'a Path> {
        let search = self.record.plan.search;
        let mut attempts = self.task.records.iter().filter(|record| record.plan.search == search);
        let ran_out_of_memory = attempts.any(|record| record.end == End::MovesToDisk);
        if !ran_out_of_memory {
            return None;
        }
        self.query.storage_of(self.task).overflow(search)
    }
}

/// Whether a search of the full model must stop now, to leave a part of the user's limit on states
/// to the other searches.
///
/// The engine looks at its limits only after a batch of up to 1,024 states. The successors of one
/// batch can use up most of a small limit, although `plan` should get at most half of that limit.
fn would_take_all(plan: Plan, now: &Progress, limits: Limits) -> bool {
    const BATCH_STATES: u64 = 1024;
    let Some(allowed_states) = limits.states else { return false };
    // Estimate the new states of the next batch, from the average number of new states that each
    // expanded state has produced so far.
    let expanded_states = now.unique.saturating_sub(now.queue).max(1);
    let successors = now.queue.min(BATCH_STATES) * now.unique / expanded_states;
    let should_leave_half =
        plan.search == Search::Full && plan.budget <= allowed_states.div_ceil(2);
    let three_quarters = allowed_states - allowed_states / 4;
    should_leave_half && now.unique + successors > three_quarters
}
