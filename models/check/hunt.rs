//! After a fault, real nodes miss the heartbeats of silent peers (`cluster_model/heartbeats.rs`), and
//! check their disks when they restart. The full model has too many states with both. So a search with
//! a bound on delays adds them before any `holds` is told. Its states are not counted.

use super::shorten::{confirmed, shortened};
use super::{Decision, Gap, Method};
use crate::clock::Instant;
use crate::cluster_model::{Action, Bound, Bounded, Class, ClusterModel, Narrowed, Orders};
use crate::scenario::{Fault, Property, Subject};
use crate::search::{Limits, Stopped};

/// The state limit of each search.
const MOST_STATES: u64 = 500_000;

/// A further delay is tried after a search of at most this many states.
const SMALL_STATES: u64 = 50_000;

/// The states of the search in selected orders, and the steps of its random runs.
const SELECTED_STATES: u64 = 20_000;

#[derive(Clone, Copy)]
pub(super) struct Hunt {
    /// Whether a property gets a counterexample for each minimal set of faults.
    pub(super) every_way: bool,
    /// Whether restarted nodes check their disks. The caller must then heed [`Hunted::models`].
    pub(super) checks_disks: bool,
    pub(super) limits: Limits,
}

/// The results of the hunts on one model, apart from their counterexamples.
#[derive(Clone, Debug, Default)]
pub(super) struct Hunted {
    /// For each property that is not refuted, the most delays with which a search has ended.
    pub(super) delays: Vec<(Property, Option<u8>)>,
    /// The model of each counterexample that needs the check of the disk.
    pub(super) models: Vec<(Property, ClusterModel)>,
    /// The properties whose search a limit of the caller has stopped. They are inconclusive.
    pub(super) stopped: Vec<(Property, Stopped)>,
}

type Runs = Vec<(Property, Vec<Action>)>;

impl Hunt {
    /// Returns counterexamples of `asked`. Availability is not searched.
    pub(super) fn run(self, model: &ClusterModel, asked: &[Property], log: &mut Hunted) -> Runs {
        if asked.is_empty() || !Gap::Heartbeats.applies(model.scenario()) {
            return Runs::new();
        }
        let began = Instant::now();
        let (mut runs, mut open) = (self.selected(model, asked, log), asked.to_vec());
        open.retain(|it| self.every_way || runs.iter().all(|(refuted, _)| refuted != it));
        let Some(checking) = self.checks_disks.then(|| model.checking_disks()).flatten() else {
            return [runs, self.bounded(model, &open, began, log)].concat();
        };
        let found = self.bounded(&checking, &open, began, log);
        let refuted = Vec::from_iter(found.iter().map(|(property, _)| *property));
        // A run of the scenario as it was written is easier to understand.
        runs.extend(self.bounded(model, &refuted, began, &mut Hunted::default()));
        for (property, run) in found {
            if runs.iter().all(|(plain, _)| *plain != property) {
                log.models.push((property, checking.clone()));
                runs.push((property, run));
            }
        }
        runs
    }

    /// Searches the runs in which any request between nodes may be late, but no response. A stale read
    /// can need more delays than the bounded search affords.
    fn selected(self, model: &ClusterModel, asked: &[Property], log: &mut Hunted) -> Runs {
        let mut open =
            Vec::from_iter(asked.iter().copied().filter(|it| Class::of(*it) == Class::Safety));
        if open.is_empty() {
            return Runs::new();
        }
        let scenario = model.scenario();
        // If all nodes own the key, a request has no other node to turn to.
        let effort =
            SELECTED_STATES / if scenario.cluster.nodes > scenario.cluster.n { 1 } else { 10 };
        let limits = Limits { states: Some(effort), time: None, ..self.limits };
        let (whole, mut faults) =
            (model.clone().with_heartbeats().packed(), scenario.faults.budgets);
        faults[Fault::Suspicion] = u8::MAX;
        let part = Narrowed { whole: &whole, orders: Orders::Prompt, calls: None, faults };
        let mut done = part.in_memory(&open, self.every_way, limits, &mut |_| true);
        open.retain(|it| done.trace(*it).is_none());
        if !open.is_empty() && done.stopped == Some(Stopped::States) {
            let walked = part.walk(&open, effort, limits, &mut |_| true);
            open.retain(|it| walked.trace(*it).is_none());
            done.refuted.extend(walked.refuted);
            done.stopped = walked.stopped;
        }
        log.note_limit(&open, done.stopped);
        let found = whole.unpacked(done).refuted.into_iter();
        found.map(|(property, run)| (property, shortened(model, property, run, &|| true))).collect()
    }

    /// Searches with more and more delays. The limit of time counts from `began`.
    fn bounded(
        self,
        model: &ClusterModel,
        asked: &[Property],
        began: Instant,
        log: &mut Hunted,
    ) -> Runs {
        if asked.is_empty() {
            return Runs::new();
        }
        let (whole, mut runs) = (model.clone().with_heartbeats().packed(), Runs::new());
        let scenario = model.scenario();
        let has_fallbacks = scenario.cluster.nodes > scenario.cluster.n && scenario.asks_sloppily();
        for class in [Class::Safety, Class::Convergence] {
            let mut open =
                Vec::from_iter(asked.iter().copied().filter(|it| Class::of(*it) == class));
            let mut ended = None;
            for delays in 0.. {
                // A get of a fallback and a slow owner needs two delays.
                let reads = open.iter().any(|it| it.subject() == Subject::Answer);
                if open.is_empty()
                    || delays > scenario.delays().unwrap_or(1 + u8::from(has_fallbacks && reads))
                {
                    break;
                }
                let time = self.limits.time.map(|it| it.saturating_sub(began.elapsed()));
                let limits = Limits { states: Some(MOST_STATES), time, ..self.limits };
                let space = Bounded::new(&whole, Bound::Delays(delays));
                let done = space.search_for(&open, self.every_way, limits, &mut |_| true);
                open.retain(|&property| {
                    let real = confirmed(model, property, &done).take(if self.every_way {
                        usize::MAX
                    } else {
                        1
                    });
                    let before = runs.len();
                    runs.extend(
                        real.map(|it| (property, shortened(model, property, it.into(), &|| true))),
                    );
                    // The bound may keep the replicas from agreeing. That neither refutes nor clears.
                    let is_doubtful = runs.len() == before && done.trace(property).is_some();
                    log.delays.extend(is_doubtful.then_some((property, ended)));
                    !is_doubtful && (self.every_way || runs.len() == before)
                });
                log.note_limit(&open, done.stopped);
                ended = if done.hit_limit() { ended } else { Some(delays) };
                if done.hit_limit() || done.progress.unique > SMALL_STATES {
                    break;
                }
            }
            log.delays.extend(open.into_iter().map(|property| (property, ended)));
        }
        runs
    }
}

/// Tries to refute the properties that hold in `decision`.
pub(super) fn hunted(
    model: &ClusterModel,
    mut decision: Decision,
    limits: Limits,
) -> (Decision, Hunted) {
    let Decision { methods, exploration, .. } = &mut decision;
    let decided = methods.iter().map(|(property, _)| *property);
    let holding = Vec::from_iter(decided.filter(|it| exploration.trace(*it).is_none()));
    let mut log = Hunted::default();
    for (property, run) in Hunt::from(limits).run(model, &holding, &mut log) {
        methods.retain(|(other, _)| *other != property);
        methods.push((property, Method::Narrowed));
        exploration.refuted.push((property, run));
    }
    for &(property, limit) in &log.stopped {
        methods.retain(|(other, _)| *other != property);
        exploration.stopped = Some(limit);
    }
    (decision, log)
}

impl From<Limits> for Hunt {
    fn from(limits: Limits) -> Hunt {
        Hunt { every_way: false, checks_disks: true, limits }
    }
}

impl Hunted {
    fn note_limit(&mut self, open: &[Property], stopped: Option<Stopped>) {
        if let Some(limit) =
            stopped.filter(|it| !matches!(it, Stopped::States | Stopped::AllRefuted))
        {
            self.stopped.extend(open.iter().map(|property| (*property, limit)));
        }
    }

    pub(super) fn model_of(&self, property: Property) -> Option<&ClusterModel> {
        self.models.iter().find(|(refuted, _)| *refuted == property).map(|(_, model)| model)
    }
}
