//! Runs the sequence of searches that `decide.rs` describes, on one model. Tracks the verdicts, the
//! statistics, and how much of each limit remains.

mod candidates;

use super::CheckError;
use super::decide::{Decision, Method, Strategy};
use super::hunt::hunt;
use super::storage::Storage;
use crate::clock::Instant;
use crate::cluster_model::{Abstraction, Action, ClusterModel};
use crate::scenario::{FaultCounts, Property};
use crate::search::{Exploration, Limits, Progress, Space as _, Stopped};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    First,
    /// Searches the smaller, over-approximating model. The number, if given, is the state limit.
    Abstraction(Option<u64>),
    Narrowed,
    /// Searches the whole model like `Last`, but uses only half of the remaining time. This stage
    /// is for `linearizable`, and leaves the other half for the scenario's other properties.
    Half,
    Last,
}

/// The searches on one model, in order. The over-approximating model (`Abstraction`) is searched
/// twice. The first search is brief and finds most violations. The second is complete, but skips
/// the properties that are already refuted, which saves states.
pub(super) const STAGES: &[Stage] = &[
    Stage::First,
    Stage::Abstraction(Some(30_000)),
    Stage::Abstraction(None),
    Stage::Narrowed,
    Stage::Last,
];

type Report<'a> = &'a mut dyn FnMut(&Progress) -> bool;

/// How far the searches came without finding a violation of the open properties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Extent {
    /// The search of the whole model has visited all states up to this many steps from the start.
    pub(super) depth: u32,
    /// The steps of the random walks.
    pub(super) walked: u64,
}

/// One pass of a check: a sequence of searches on one model, and their results so far.
pub(super) struct Pass<'a> {
    model: &'a ClusterModel,
    asked: &'a [Property],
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
}

impl<'a> Pass<'a> {
    /// Prepares the searches on one model. The time limit is measured from `began`.
    pub(super) fn new(
        model: &'a ClusterModel,
        asked: &'a [Property],
        strategy: Strategy,
        storage: Storage<'a>,
        began: Instant,
    ) -> Pass<'a> {
        Pass {
            model,
            asked,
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
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.has_ended || (self.open.is_empty() && !self.found.hit_limit())
    }

    /// How far the searches came, if a property is still open.
    pub(super) fn extent(&self) -> Option<Extent> {
        (!self.open.is_empty()).then_some(self.extent)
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
        let Strategy { every_way, limits, .. } = self.strategy;
        for (property, trace) in hunt(self.model, &closed, every_way, limits) {
            if self.found.trace(property).is_none() {
                self.methods.retain(|(decided, _)| *decided != property);
            }
            self.refute(property, trace, Method::Narrowed);
        }
        Ok(())
    }

    fn run_stage(&mut self, stage: Stage, report: Report<'_>) -> Result<(), CheckError> {
        if self.is_done() {
            return Ok(());
        }
        let (began, before) = (Instant::now(), self.found.elapsed);
        // Check whether the searches have seen every mechanism that the scenario requires in
        // `reaches`. If one is missing, an exhaustive search is needed, because only that search
        // can show that a mechanism is unreachable.
        let has_marks = self.found.marks.include(self.model.wanted());
        match stage {
            Stage::First => return self.first(report),
            Stage::Half => return self.exhaust(self.limits(None).halved(), false, report),
            Stage::Last => return self.exhaust(self.limits(None), true, report),
            _ if !has_marks => {
                self.no_abstraction = Some("a mechanism of `reaches` was not reached early".into())
            }
            Stage::Abstraction(states) => self.abstracted(states, report),
            Stage::Narrowed => self.narrowed(report),
        }
        self.found.elapsed = before + began.elapsed();
        if self.open.is_empty() && has_marks {
            let is_refuted = |property: &Property| self.found.trace(*property).is_some();
            self.found.stopped = self.asked.iter().all(is_refuted).then_some(Stopped::AllRefuted);
            self.abstraction = None;
        }
        Ok(())
    }

    fn first(&mut self, report: Report<'_>) -> Result<(), CheckError> {
        self.exhaust(self.limits(Some(self.strategy.first_states)), true, report)?;
        if !self.is_done() {
            let abstraction = Abstraction::of(self.model);
            self.no_abstraction = abstraction.as_ref().err().map(ToString::to_string);
            self.abstraction = abstraction.ok();
        }
        Ok(())
    }

    /// Returns the limits for the next search: the unused part of the caller's limits, capped at
    /// `states` states.
    fn limits(&self, states: Option<u64>) -> Limits {
        let all = self.strategy.limits;
        let left = all.states.map(|all| all.saturating_sub(self.found.progress.unique));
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
        self.abstraction = None;
        self.found.progress.unique -= self.exhausted.unique;
        self.found.progress.generated -= self.exhausted.generated;
        limits.states = limits.states.map(|states| states + self.exhausted.unique);
        let (model, storage, every_way) = (self.model, self.storage, self.strategy.every_way);
        // A resumable search checks all properties, even those already decided. A checkpoint is
        // valid only for the same list of properties, so that list must not change between runs.
        let asked = if storage.continues() || self.open.is_empty() {
            self.asked.to_vec()
        } else {
            self.open.clone()
        };
        if storage.continues() {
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
            let holds = |property: &Property| self.found.trace(*property).is_none();
            self.found.stopped = stopped.filter(|_| !self.asked.iter().any(holds));
        }
        Ok(())
    }

    /// Whether a known counterexample makes it unnecessary to search for one with these `faults`.
    /// Normally any counterexample of `property` is enough. If all minimal sets of faults are
    /// wanted (`every_way`), the known counterexample must use a subset of `faults`.
    fn is_covered(&self, property: Property, faults: FaultCounts) -> bool {
        let mut known = self.found.refuted.iter().filter(|(refuted, _)| *refuted == property);
        known.any(|(_, trace)| !self.strategy.every_way || self.spent(trace).is_within(faults))
    }

    fn spent(&self, trace: &[Action]) -> FaultCounts {
        trace
            .iter()
            .fold(self.model.initial(), |state, action| self.model.step(&state, action))
            .spent
    }

    fn refute(&mut self, property: Property, trace: Vec<Action>, method: Method) {
        let spent = self.spent(&trace);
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
