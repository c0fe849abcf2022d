//! Runs one search that the schedule has planned, and fills in its record. A search visits either
//! real runs or an abstraction.

use super::caches::{Caches, Extras, Space};
use super::shorten::{confirmed, shortened};
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{Aim, GoalGroup, Query, Task};
use crate::check::planning::record::{Candidate, End, Plan, Record, Run, Search};
use crate::check::planning::storage::{OtherEngine, explore};
use crate::check::{CheckError, Deadline, Gap};
use crate::cluster_model::internal::{
    coarse, premise_marks, probes, search_each, violated_premises, walk_from_last_put,
    walk_withholding, withheld_puts,
};
use crate::cluster_model::{
    Abstraction, Action, Bound, Bounded, ClusterModel, Narrowed, Orders, Packed, PremiseError,
};
use crate::scenario::{Fault, Property};
use crate::search::{Exploration, Limits, Progress, Stopped, Threads};
use std::collections::BTreeSet;
use std::path::Path;

type Found = Exploration<Action>;

/// The properties for which a bounded search has visited all its runs. It is `None` for other
/// searches, which end for all properties at once.
type Ended = Option<Vec<Property>>;

/// Everything that one search needs. Its results go into `record`.
pub(crate) struct Searcher<'a> {
    pub(crate) query: &'a Query<'a>,
    pub(crate) task: &'a Task,
    pub(crate) record: &'a mut Record,
    pub(crate) deadline: Deadline,
    pub(crate) caches: &'a mut Caches,
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
}

impl<'a> Searcher<'a> {
    /// Runs the search. If `engine` is given, it searches the full model in place of our own
    /// engine.
    pub(crate) fn run(mut self, engine: Option<&mut OtherEngine<'_>>) -> Result<(), CheckError> {
        let model = &self.task.model;
        let search = self.record.plan.search;
        if self.record.plan.budget == UNLIMITED {
            self.caches.clear();
        }
        self.caches.move_to(model);
        if let GoalGroup::Example(wanted) = self.task.group {
            self.example(wanted);
            return Ok(());
        }
        let heartbeats = search.adds_heartbeats() && Gap::Heartbeats.applies(model.scenario());
        let disk_check = matches!(search, Search::Heartbeats(_)) && self.query.checks_disks;
        let extras = Extras { heartbeats, disk_check, unpruned: false };
        match (engine, search) {
            (Some(engine), _) => {
                let found = engine(model, &self.flags(), self.limits(), self.progress)?;
                self.count(&found);
                self.conclude(model, &found, None);
            }
            (None, Search::Coarse(_) | Search::Abstraction) => self.abstraction(),
            (None, Search::SmallChange) => self.small_change(),
            #[cfg(feature = "stateright")]
            (None, _) if self.query.runs_actors(self.task, search) => self.actors(extras),
            (None, _) => self.concrete(extras)?,
        }
        if heartbeats {
            // A mechanism of `reaches` must occur in the scenario as it is written, so those that
            // this wider search has seen do not count. Only its violated premises are kept.
            self.record.counts.marks = premise_marks(self.record.counts.marks);
        }
        if matches!(self.record.end, End::MovesToDisk | End::Limit(Stopped::Memory)) {
            self.caches.clear();
        }
        Ok(())
    }

    /// Runs a search of real runs, and records its results.
    ///
    /// The model normally prunes answers that come too late to have an effect. If such an answer
    /// turns out to have one, the search runs again without pruning.
    fn concrete(&mut self, extras: Extras) -> Result<(), CheckError> {
        let space = self.caches.space(self.task, self.query.past.as_deref(), extras);
        let search = self.record.plan.search;
        // The full model fills its cache with node states that no other search needs, so that cache
        // is not kept.
        self.caches.spaces.retain(|it| search != Search::Full || it.0 != (self.task.group, extras));
        let model = &space.model;
        let (found, ended) = self.explore(model, &space.packed)?;
        let mut refuted = self.flags();
        refuted.retain(|it| found.trace(*it).is_some());
        // The search has added the check of the disk, and has found a run. Look for one without
        // that check too, because it is easier to understand.
        if model.scenario() != self.task.model.scenario() && !refuted.is_empty() {
            let plain = self.caches.space(
                self.task,
                self.query.past.as_deref(),
                Extras { disk_check: false, ..extras },
            );
            let space = Bounded::new(&plain.packed, bound(search));
            let found =
                space.search_for(&refuted, self.is_every_way(), self.limits(), self.progress);
            self.conclude(&plain.model, &found, None);
        }
        self.conclude(model, &found, ended);
        match self.has_pruned_wrongly(&space) {
            true => self.concrete(Extras { unpruned: true, ..extras }),
            false => Ok(()),
        }
    }

    /// Whether the search has cleared a goal although some pruned late answer would have changed a
    /// node. In that case, it also withdraws the cleared goals.
    pub(crate) fn has_pruned_wrongly(&mut self, space: &Space) -> bool {
        let search = self.record.plan.search;
        let claims = space.model.prunes() && (search == Search::Full || search.delays() > Some(0));
        claims && self.broken_premise(|it| space.packed.late_answers_are_idle(it)).is_some()
    }

    /// Runs the engine on the set of real runs that the plan names, and records the counts. Returns
    /// the counterexamples that it has found.
    fn explore(
        &mut self,
        model: &ClusterModel,
        whole: &Packed,
    ) -> Result<(Found, Ended), CheckError> {
        let plan = self.record.plan;
        let task = self.task;
        let flags = self.flags();
        let every_way = self.is_every_way();
        let limits = self.limits();
        let storage = self.query.storage_of(task);
        let disk = self.disk();
        let is_saved = plan.search == Search::Full && storage.is_saved();
        let before = probes(whole);
        let mut is_spent = false;
        // Probes do not count for a search on disk. It reports its progress at moments that depend
        // on its threads, so the result would not be reproducible.
        let probed = || if is_saved || disk.is_some() { 0 } else { probes(whole) - before };
        let report = &mut |now: &Progress| {
            if !(self.progress)(now) {
                return false;
            }
            is_spent = probed() > 0 && now.unique + probed() >= plan.budget;
            is_spent |= !is_saved && would_take_all(plan, now, self.deadline.limits);
            !is_spent
        };
        let mut all = task.model.scenario().faults.budgets;
        all[Fault::Suspicion] = u8::MAX;
        let part = |calls, faults| Narrowed { whole, orders: Orders::Prompt, calls, faults };
        let candidate = |faults| {
            let mut candidates = self.query.unconfirmed(task, self.record.asked[0]);
            candidates.find(|one| one.faults == faults)
        };
        let contacts = |faults| candidate(faults).map(|one| &one.outline[..]);
        let steps = plan.budget;
        let packed = match plan.search {
            Search::Full if is_saved => Some(storage.resume(whole, model, limits, report)?),
            Search::Full => Some(explore((whole, disk), &flags, every_way, limits, report)),
            Search::Candidate(_, faults) => {
                let guided = part(contacts(faults), faults.unwrap_or(all));
                Some(guided.in_memory(&flags, false, limits, report))
            }
            Search::CandidateWalks(_, Some(faults)) => {
                Some(part(None, faults).walk(&flags, steps, limits, report))
            }
            Search::CandidateWalks(_, None) => {
                let withheld = candidate(None).map_or(&[][..], |one| &one.withheld);
                let guided = (&part(contacts(None), all), withheld);
                Some(walk_withholding(guided, &flags, steps, limits, report))
            }
            Search::Selected => Some(part(None, all).in_memory(&flags, every_way, limits, report)),
            Search::Walks => Some(part(None, all).walk(&flags, steps, limits, report)),
            _ => None,
        };
        let (found, ended) = match packed {
            Some(found) => (whole.unpacked(found), None),
            None if plan.search == Search::LastPutWalks => {
                (walk_from_last_put(&part(None, all), &flags, steps, limits, report), None)
            }
            None => {
                let space = Bounded::new(whole, bound(plan.search));
                let (found, ended) = search_each(space, &flags, every_way, limits, report);
                (found, Some(ended))
            }
        };
        self.count(&found);
        self.record.counts.marks = found.marks.with(violated_premises(whole));
        // When one probe gives up, the other threads stop at arbitrary points. Record the whole
        // budget in that case, so that the count is reproducible.
        let has_given_up = found.stopped == Some(Stopped::StatesAhead) && probed() > 0;
        self.record.probes = limits.states.filter(|_| has_given_up).unwrap_or_else(probed);
        if is_spent {
            self.record.end = End::Budget;
        }
        Ok((found, ended))
    }

    /// Records the runs in `found`, after shortening them. Also records as cleared each goal for
    /// which the search has ended without a run.
    pub(crate) fn conclude(&mut self, model: &ClusterModel, found: &Found, ended: Ended) {
        let search = self.record.plan.search;
        let every_way = self.is_every_way();
        self.record.cleared.clear();
        for goal in self.record.asked.clone() {
            let flag = goal.flag();
            let mut is_doubtful = found.trace(flag).is_some();
            for run in confirmed(model, flag, found, search == Search::Full) {
                is_doubtful = false;
                let spent = |run: &[Action]| {
                    run.iter().fold(model.initial(), |state, next| model.step(&state, next)).spent
                };
                let faults = spent(run);
                let mut own = self.record.runs.iter().filter(|it| it.goal == goal);
                let is_known = own.any(|it| !every_way || it.faults.is_within(faults));
                let is_shortest = search == Search::Full && !every_way;
                if !is_known && (is_shortest || !self.query.is_covered(goal, faults)) {
                    let actions = match search {
                        Search::Full => run.to_vec(),
                        _ => shortened(model, flag, run.into(), &|| self.deadline.met().is_none()),
                    };
                    let faults = spent(&actions);
                    self.record.runs.push(Run { goal, model: model.clone(), actions, faults });
                }
            }
            // `is_doubtful` means that the search has a counterexample which the full model does
            // not confirm. For example, the bound on delays may keep the replicas from agreeing.
            // The goal is then neither refuted nor cleared.
            let has_ended = ended.as_ref().map_or(!found.hit_limit(), |all| all.contains(&flag));
            let is_open = every_way || self.record.runs.iter().all(|it| it.goal != goal);
            if has_ended && is_open && !is_doubtful {
                self.record.cleared.push(goal);
            }
        }
    }

    /// Searches one of the two abstractions. Its counterexamples become candidates, and a goal
    /// without one is cleared if the premises of the abstraction hold.
    fn abstraction(&mut self) {
        let task = self.task;
        let flags = self.flags();
        let every_way = self.is_every_way();
        let search = self.record.plan.search;
        let kept =
            self.caches.abstractions.extract_if(.., |it| it.0 == (task.group, search)).next();
        let space = match (kept, search) {
            (Some((_, kept)), _) => Ok(kept),
            (None, Search::Coarse(puts)) => coarse(&task.model, puts),
            (None, _) => Abstraction::of(&task.model),
        };
        let mut space = match space {
            Ok(abstraction) => abstraction,
            Err(why) => return self.record.doubt = Some(why.into()),
        };
        self.caches.gossip.lend_to(&mut space);
        space.judge_only(&flags);
        let asked = BTreeSet::from_iter(flags.into_iter().map(Abstraction::stand_in));
        let asked = Vec::from_iter(asked);
        let limits = self.limits();
        let found = explore((&space, self.disk()), &asked, every_way, limits, self.progress);
        self.count(&found);
        // The steps of an abstraction may be impossible, so the mechanisms that they use do not
        // count as reached.
        self.record.counts.marks = violated_premises(space.real());
        for &goal in &self.record.asked {
            let stand_in = Abstraction::stand_in(goal.flag());
            for (_, steps) in found.refuted.iter().filter(|it| it.0 == stand_in) {
                let (outline, faults) = space.outline(steps);
                let faults = (search == Search::Abstraction).then_some(faults);
                let withheld = withheld_puts(&space, steps);
                self.record.candidates.push(Candidate { goal, outline, withheld, faults });
            }
            let is_open = every_way || found.trace(stand_in).is_none();
            if found.stopped.is_none() && is_open {
                self.record.cleared.push(goal);
            }
        }
        self.record.doubt = self.broken_premise(|it| space.check_premises(it.0, it.1));
        if !self.record.cleared.is_empty() {
            self.caches.gossip.learn_from(&space);
        }
        if self.record.end == End::Budget {
            self.caches.abstractions.push(((task.group, search), space));
        }
    }

    /// Runs `check` on the premises of a reduction, if the search has cleared any goal. If a
    /// premise is false or a limit interrupts, no goal stays cleared. Returns the false premise.
    fn broken_premise(
        &mut self,
        check: impl FnOnce((Threads, &(dyn Fn() -> bool + Sync))) -> Result<(), PremiseError>,
    ) -> Option<String> {
        if self.record.cleared.is_empty() {
            return None;
        }
        let deadline = self.deadline;
        let threads = Threads::new(deadline.limits.threads);
        let error = check((threads, &|| deadline.met().is_none())).err()?;
        self.record.cleared.clear();
        if let PremiseError::Broken(premise) = error {
            return Some(premise);
        }
        self.record.end = End::Limit(deadline.met().unwrap_or(Stopped::Interrupted));
        None
    }

    /// Records the counts of `found`, and the reason why the search has ended.
    pub(crate) fn count<A: Clone>(&mut self, found: &Exploration<A>) {
        let plan = self.record.plan;
        let is_own_limit = self.limits().states == Some(plan.budget) || plan.search.is_random();
        let may_move = self.query.storage_of(self.task).overflow(plan.search).is_some();
        self.record.end = match found.stopped {
            None => End::Complete,
            Some(Stopped::AllRefuted) => End::AllFound,
            Some(Stopped::States | Stopped::StatesAhead) if is_own_limit => End::Budget,
            Some(Stopped::Memory) if may_move && self.disk().is_none() => End::MovesToDisk,
            Some(limit) => End::Limit(limit),
        };
        self.record.counts = Exploration { refuted: Vec::new(), ..found.clone().map(drop) };
    }

    /// Returns the properties that the model must evaluate for the goals of this search.
    pub(crate) fn flags(&self) -> Vec<Property> {
        self.record.asked.iter().copied().map(Goal::flag).collect()
    }

    /// Returns the user's remaining limits, with the budget of this search if that is lower.
    pub(crate) fn limits(&self) -> Limits {
        let mut limits = self.deadline.left();
        let budget = self.record.plan.budget;
        if budget < limits.states.unwrap_or(UNLIMITED) {
            limits.states = Some(budget);
        }
        limits
    }

    fn is_every_way(&self) -> bool {
        self.query.aim == Aim::EveryWay
    }

    /// Returns the folder for the states, if an earlier attempt of this search ran out of memory.
    fn disk(&self) -> Option<&'a Path> {
        let search = self.record.plan.search;
        let mut attempts = self.task.records.iter().filter(|it| it.plan.search == search);
        attempts.find(|it| it.end == End::MovesToDisk)?;
        self.query.storage_of(self.task).overflow(search)
    }
}

/// Whether a search of the full model must stop now, to leave states for the other searches.
///
/// The engine looks at its limits only after a batch of up to 1,024 states. The successors of one
/// batch can exceed most of a small limit, although `plan` should get only half of it.
fn would_take_all(plan: Plan, now: &Progress, limits: Limits) -> bool {
    let successors = now.queue.min(1024) * now.unique / now.unique.saturating_sub(now.queue).max(1);
    let is_taken =
        |all: u64| plan.budget <= all.div_ceil(2) && now.unique + successors > all - all / 4;
    plan.search == Search::Full && limits.states.is_some_and(is_taken)
}

/// Converts a bounded search to the bound that the model applies.
fn bound(search: Search) -> Bound {
    let late = if search == Search::Races { Bound::Late(0) } else { Bound::LateInTurns(1) };
    search.delays().map_or(late, Bound::Delays)
}
