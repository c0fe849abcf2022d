//! Runs the sequence of searches that `decide.rs` describes, on one model. Tracks the verdicts, the
//! statistics, and how much of each limit remains.

mod bounded;
mod candidates;

use super::decide::{Decision, Method, Strategy};
use super::hunt::{Hunt, Hunted};
use super::schedule::Stage;
use super::storage::Storage;
use super::{CheckError, Runs};
use crate::clock::Instant;
use crate::cluster_model::{Abstraction, Action, Class, ClusterModel, Orders, Packed};
use crate::scenario::{FaultCounts, Property};
use crate::search::{Exploration, Limits, Progress, Stopped};
use candidates::Search;
use std::sync::Arc;

/// The limit of the first search, if another placement has already been too large for it.
const BRIEF_STATES: u64 = 2_000;

type Report<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// How far the searches came without finding a violation of the open properties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Extent {
    /// The search of the whole model has visited all states up to this many steps from the start.
    pub(super) depth: u32,
    /// The steps of the random walks.
    pub(super) walked: u64,
}

impl Extent {
    /// How far both searches came.
    pub(super) fn shared(self, other: Extent) -> Extent {
        Extent { depth: self.depth.min(other.depth), walked: self.walked.min(other.walked) }
    }
}

/// One pass of a check: a sequence of searches on one model, and their results so far.
pub(super) struct Pass<'a> {
    pub(super) model: &'a ClusterModel,
    pub(super) asked: Vec<Property>,
    strategy: Strategy,
    storage: Storage<'a>,
    began: Instant,
    /// The over-approximating model that still has to be searched. `None` if that search is
    /// finished, or if the scenario has no such model.
    abstraction: Option<Abstraction>,
    no_abstraction: Option<String>,
    /// The properties that still need searching. With `every_way`, a refuted property can stay
    /// here, because other sets of faults may also break it.
    open: Vec<Property>,
    /// The counterexamples of the over-approximating model for which no real run was found. Each
    /// entry gives the violated property and the faults used.
    unreal: Vec<(Property, FaultCounts)>,
    found: Exploration<Action>,
    methods: Vec<(Property, Method)>,
    /// The statistics of the latest search of the whole model. A later search of the whole model
    /// visits the same states again. These numbers are then subtracted from the totals in
    /// `found.progress`, so that each state counts only once.
    exhausted: Progress,
    /// True once a search has hit one of the caller's limits. No further search runs after that.
    has_ended: bool,
    extent: Extent,
    pub(super) finished: Vec<bounded::Finished>,
    packed: Option<Arc<Packed>>,
    /// Whether the bounded searches prune. They stop doing so if a pruned answer has an effect.
    is_pruned: bool,
    /// The open properties that another placement has refuted.
    given_up: Vec<Property>,
    /// The states of the other placements, which count towards the limit.
    other_states: u64,
    /// Whether an earlier placement is still undecided.
    is_behind: bool,
    pub(super) hunt: Hunt,
    pub(super) hunted: Hunted,
}

impl<'a> Pass<'a> {
    /// Prepares the searches on one model. The time limit is measured from `began`.
    pub(super) fn new(
        model: &'a ClusterModel,
        asked: &[Property],
        strategy: Strategy,
        storage: Storage<'a>,
        began: Instant,
    ) -> Pass<'a> {
        Pass {
            model,
            asked: asked.to_vec(),
            strategy,
            storage,
            began,
            abstraction: None,
            no_abstraction: None,
            open: asked.to_vec(),
            unreal: Vec::new(),
            found: Exploration::empty(),
            methods: Vec::new(),
            exhausted: Progress::default(),
            has_ended: false,
            extent: Extent::default(),
            finished: Vec::new(),
            packed: None,
            is_pruned: model.prunes(),
            given_up: Vec::new(),
            other_states: 0,
            is_behind: false,
            hunt: Hunt { every_way: strategy.every_way, ..strategy.limits.into() },
            hunted: Hunted::default(),
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.has_ended || (self.open.is_empty() && !self.found.hit_limit())
    }

    /// How far the searches came, if a property is still open.
    pub(super) fn extent(&self) -> Option<Extent> {
        (!self.open.is_empty()).then_some(self.extent)
    }

    pub(super) fn unique(&self) -> u64 {
        self.found.progress.unique
    }

    pub(super) fn refuted(&self) -> impl Iterator<Item = Property> {
        self.found.refuted.iter().map(|(property, _)| *property)
    }

    /// The open properties without a counterexample.
    fn unrefuted(&self) -> Vec<Property> {
        self.open.iter().copied().filter(|it| self.found.trace(*it).is_none()).collect()
    }

    /// The runs that were searched for a violation of `property`, which must not be refuted.
    pub(super) fn runs(&self, property: Property) -> Runs {
        if self.methods.iter().any(|it| it.0 == property && it.1 != Method::Bounded) {
            return Runs::All;
        }
        let last = self.finished.iter().rfind(|it| it.cleared.contains(&property));
        last.map_or(Runs::None, |it| Runs::UpTo(it.delays))
    }

    /// Tells the pass how many states the other placements have, and whether one is still undecided.
    pub(super) fn beside(&mut self, states: u64, is_behind: bool) {
        (self.other_states, self.is_behind) = (states, is_behind);
    }

    /// Stops searching for violations of `refuted`.
    pub(super) fn give_up(&mut self, refuted: &[Property]) {
        if self.open.iter().any(|it| refuted.contains(it)) {
            self.given_up.extend(self.open.extract_if(.., |it| refuted.contains(it)));
            self.end_if_decided();
        }
    }

    /// Frees the caches.
    pub(super) fn forget_steps(&mut self) {
        self.packed = None;
        self.model.forget_steps();
    }

    pub(super) fn decision(&self) -> Decision {
        Decision {
            exploration: self.found.clone(),
            methods: self.methods.clone(),
            no_abstraction: self.no_abstraction.clone(),
        }
    }

    /// Runs one stage, and then hunts for counterexamples of what that stage has cleared.
    pub(super) fn run(&mut self, stage: Stage, report: Report<'_>) -> Result<(), CheckError> {
        let mut closed = self.open.clone();
        self.run_stage(stage, report)?;
        closed
            .retain(|it| !self.open.contains(it) && !self.is_covered(*it, FaultCounts::default()));
        for (property, trace) in self.hunt.run(self.model, &closed, &mut self.hunted) {
            if self.found.trace(property).is_none() {
                self.methods.retain(|(decided, _)| *decided != property);
            }
            self.refute(property, trace, Method::Narrowed);
        }
        for (property, limit) in self.hunted.stopped.drain(..) {
            self.methods.retain(|(decided, _)| *decided != property);
            self.open.push(property);
            (self.has_ended, self.found.stopped) = (true, Some(limit));
        }
        Ok(())
    }

    fn run_stage(&mut self, stage: Stage, report: Report<'_>) -> Result<(), CheckError> {
        if self.is_done() {
            return Ok(());
        }
        let (began, before) = (Instant::now(), self.found.elapsed);
        match stage {
            Stage::First => return self.first(report),
            Stage::Second { bounded, .. } if self.finished.iter().any(|it| it.states > bounded) => {
            }
            Stage::Second { states, .. } => return self.second(states, report),
            Stage::Half => return self.exhaust(self.limits(None).halved(), false, report),
            Stage::Last => return self.exhaust(self.limits(None), true, report),
            Stage::Abstraction(states) if self.has_marks() => self.abstracted(states, report),
            Stage::Abstraction(_) => {
                self.no_abstraction = Some("a mechanism of `reaches` was not reached early".into())
            }
            Stage::Delays(class, delays, most) => self.delayed(class, delays, most, report),
            Stage::Hunt(class, bound, most) => _ = self.bounded(class, bound, Some(most), report),
            Stage::Selected => self.narrowed(Search::BreadthFirst, Orders::Prompt, report),
            Stage::Walks(orders, steps) => self.narrowed(Search::Walks(steps), orders, report),
        }
        self.found.elapsed = before + began.elapsed();
        self.end_if_decided();
        Ok(())
    }

    /// Whether the searches have seen every mechanism that the scenario requires in `reaches`. Only
    /// a search of all the scenario's runs can show that a mechanism is unreachable.
    fn has_marks(&self) -> bool {
        self.found.marks.include(self.model.wanted())
    }

    fn is_all_refuted(&self) -> bool {
        self.asked.iter().all(|it| self.given_up.contains(it) || self.found.trace(*it).is_some())
    }

    fn end_if_decided(&mut self) {
        let is_bounded = self.model.scenario().delays().is_some();
        if self.open.is_empty() && (self.has_marks() || is_bounded || self.is_all_refuted()) {
            self.found.stopped = self.is_all_refuted().then_some(Stopped::AllRefuted);
            (self.abstraction, self.packed) = (None, None);
        }
    }

    fn first(&mut self, report: Report<'_>) -> Result<(), CheckError> {
        let most = if self.is_behind { BRIEF_STATES } else { u64::MAX };
        self.exhaust(self.limits(Some(self.strategy.first_states.min(most))), true, report)?;
        if !self.is_done() {
            let abstraction = Abstraction::of(self.model);
            self.no_abstraction = abstraction.as_ref().err().map(ToString::to_string);
            self.abstraction = abstraction.ok();
        }
        Ok(())
    }

    fn second(&mut self, states: u64, report: Report<'_>) -> Result<(), CheckError> {
        if self.exhausted.unique >= states {
            return Ok(());
        }
        let is_dear = |it: &mut Property| Class::of(*it) == Class::Availability;
        let dear = Vec::from_iter(self.open.extract_if(.., is_dear));
        let has_cheap = !self.open.is_empty();
        if has_cheap {
            self.exhaust(self.limits(Some(states)), true, report)?;
        }
        self.open.extend(&dear);
        let is_too_large = has_cheap && self.found.hit_limit();
        if !dear.is_empty() && !is_too_large {
            self.exhaust(self.limits(Some(states)), true, report)?;
        }
        Ok(())
    }

    /// Returns the limits for the next search: the unused part of the caller's limits, capped at
    /// `states` states.
    fn limits(&self, states: Option<u64>) -> Limits {
        let all = self.strategy.limits;
        let left = all.states.map(|all| all.saturating_sub(self.unique() + self.other_states));
        let time = all.time.map(|time| time.saturating_sub(self.began.elapsed()));
        Limits { states: left.into_iter().chain(states).min(), time, ..all }
    }

    /// Returns a closure that returns false once the time is up or the user has interrupted. Long
    /// computations outside a search call the closure to find out whether to continue.
    fn goes_on(&self) -> impl Fn() -> bool + Sync + use<> {
        let (Limits { time, stop, .. }, began) = (self.strategy.limits, self.began);
        let limits = Limits { time, stop, ..Limits::default() };
        move || limits.met(&Progress::default(), 0, began.elapsed()).is_none()
    }

    /// Runs a search, adds its statistics to the total, and records whether it hit one of the
    /// caller's limits.
    fn count<A, E>(
        &mut self,
        report: Report<'_>,
        search: impl FnOnce(Report<'_>) -> Result<Exploration<A>, E>,
    ) -> Result<Exploration<A>, E> {
        let before = self.found.progress;
        let done = search(&mut |progress| report(&before.and(progress)))?;
        self.found.progress = before.and(&done.progress);
        let left = self.limits(None);
        let limit = match done.stopped {
            Some(Stopped::Interrupted) => done.stopped,
            _ if !done.hit_limit() => None,
            _ if left.time.is_some_and(|time| time.is_zero()) && !self.storage.continues() => {
                Some(Stopped::Time)
            }
            _ => (left.states == Some(0)).then_some(Stopped::States),
        };
        self.has_ended |= limit.is_some();
        self.found.stopped = limit.or(self.found.stopped);
        Ok(done)
    }

    /// Searches the whole model.
    fn exhaust(
        &mut self,
        mut limits: Limits,
        has_all_time: bool,
        report: Report<'_>,
    ) -> Result<(), CheckError> {
        (self.abstraction, self.packed) = (None, None);
        self.found.progress.unique -= self.exhausted.unique;
        self.found.progress.generated -= self.exhausted.generated;
        limits.states = limits.states.map(|states| states + self.exhausted.unique);
        let (model, storage, every_way) = (self.model, self.storage, self.strategy.every_way);
        // A resumable search checks all properties, even those already decided. A checkpoint is
        // valid only for the same list of properties, so that list must not change between runs.
        let asked = if storage.continues() || self.open.is_empty() {
            self.asked.clone()
        } else {
            self.open.clone()
        };
        if storage.continues() && !self.is_behind {
            // Give this search at least a quarter of the total time limit, even if the earlier
            // searches have used up the time. Otherwise a resumed check might never make progress.
            limits.time =
                self.strategy.limits.time.map(|all| limits.time.unwrap_or(all).max(all / 4));
        }
        let done =
            self.count(report, |report| storage.exhaust(model, &asked, every_way, limits, report))?;
        let Exploration { progress, stopped, elapsed, refuted, marks, coverage, unkept } = done;
        self.exhausted = progress;
        self.extent.depth = self.extent.depth.max(progress.depth.saturating_sub(1));
        (self.found.stopped, self.found.coverage, self.found.unkept) = (stopped, coverage, unkept);
        self.has_ended |= matches!(stopped, Some(Stopped::Memory | Stopped::BrokenPremise))
            || (has_all_time && stopped == Some(Stopped::Time));
        self.found.marks = self.found.marks.with(marks);
        self.found.elapsed += elapsed;
        for (property, trace) in refuted {
            self.refute(property, trace, Method::Exhaustive);
        }
        if !self.found.hit_limit() {
            self.open
                .clone()
                .into_iter()
                .for_each(|property| self.close(property, Method::Exhaustive));
            self.found.stopped = stopped.filter(|_| self.is_all_refuted());
        }
        Ok(())
    }

    /// Whether a known counterexample makes it unnecessary to search for one with these `faults`.
    /// Normally any counterexample of `property` is enough. If all minimal sets of faults are
    /// wanted (`every_way`), the known counterexample must use a subset of `faults`.
    fn is_covered(&self, property: Property, faults: FaultCounts) -> bool {
        let mut known = self.found.refuted.iter().filter(|(refuted, _)| *refuted == property);
        known.any(|(_, trace)| {
            !self.strategy.every_way || self.spent(property, trace).is_within(faults)
        })
    }

    fn spent(&self, property: Property, trace: &[Action]) -> FaultCounts {
        let model = self.hunted.model_of(property).unwrap_or(self.model);
        trace.iter().fold(model.initial(), |state, action| model.step(&state, action)).spent
    }

    fn refute(&mut self, property: Property, trace: Vec<Action>, method: Method) {
        let spent = self.spent(property, &trace);
        if self.is_covered(property, spent) {
            return;
        }
        self.found.refuted.push((property, trace));
        if self.methods.iter().all(|(decided, _)| *decided != property) {
            self.methods.push((property, method));
        }
        if !self.strategy.every_way || spent.is_none() {
            self.close(property, method);
        }
    }

    fn close(&mut self, property: Property, method: Method) {
        self.open.retain(|open| *open != property);
        if self.methods.iter().all(|(decided, _)| *decided != property) {
            self.methods.push((property, method));
        }
    }
}
