//! After a fault, real nodes miss the heartbeats of silent peers (`cluster_model/heartbeats.rs`), and
//! check their disks when they restart. The full model has too many states with both. So a search with
//! a bound on delays adds them before any `holds` is told. Its states are not counted.

use super::shorten::{confirmed, shortened};
use super::{Decision, Gap, Method};
use crate::cluster_model::{Action, Bound, Bounded, Class, ClusterModel};
use crate::scenario::Property;
use crate::search::Limits;

/// The state limit of each search.
const MOST_STATES: u64 = 500_000;

/// One delay is tried if the search without delays has at most this many states.
const SMALL_STATES: u64 = 20_000;

#[derive(Clone, Copy)]
pub(super) struct Hunt {
    /// Whether a property gets a counterexample for each minimal set of faults.
    pub(super) every_way: bool,
    /// Whether restarted nodes check their disks. The caller must then heed [`Hunted::models`].
    pub(super) checks_disks: bool,
    pub(super) limits: Limits,
}

/// What the hunts on one model have shown, apart from their counterexamples.
#[derive(Clone, Debug, Default)]
pub(super) struct Hunted {
    /// For each property that is not refuted, the most delays with which a search has ended.
    pub(super) delays: Vec<(Property, Option<u8>)>,
    /// The model of each counterexample that needs the check of the disk.
    pub(super) models: Vec<(Property, ClusterModel)>,
}

type Runs = Vec<(Property, Vec<Action>)>;

impl Hunt {
    /// Returns counterexamples of `asked`. Availability is not searched.
    pub(super) fn run(self, model: &ClusterModel, asked: &[Property], log: &mut Hunted) -> Runs {
        if asked.is_empty() || !Gap::Heartbeats.applies(model.scenario()) {
            return Runs::new();
        }
        let Some(checking) = self.checks_disks.then(|| model.checking_disks()).flatten() else {
            return self.search(model, asked, &mut log.delays);
        };
        let found = self.search(&checking, asked, &mut log.delays);
        let refuted = Vec::from_iter(found.iter().map(|(property, _)| *property));
        // A run of the scenario as it was written is easier to understand.
        let mut runs = self.search(model, &refuted, &mut Vec::new());
        for (property, run) in found {
            if runs.iter().all(|(plain, _)| *plain != property) {
                log.models.push((property, checking.clone()));
                runs.push((property, run));
            }
        }
        runs
    }

    fn search(
        self,
        model: &ClusterModel,
        asked: &[Property],
        cleared: &mut Vec<(Property, Option<u8>)>,
    ) -> Runs {
        let (whole, mut runs) = (model.clone().with_heartbeats().packed(), Runs::new());
        let limits = Limits { states: Some(MOST_STATES), time: None, ..self.limits };
        for class in [Class::Safety, Class::Convergence] {
            let mut open =
                Vec::from_iter(asked.iter().copied().filter(|it| Class::of(*it) == class));
            let mut ended = None;
            for delays in 0..=1 {
                if open.is_empty() {
                    break;
                }
                let space = Bounded::new(&whole, Bound::Delays(delays));
                let done = space.search_for(&open, self.every_way, limits, &mut |_| true);
                open.retain(|&property| {
                    let real = confirmed(model, property, &done).map(|it| it.to_vec());
                    let real = real.take(if self.every_way { usize::MAX } else { 1 });
                    let before = runs.len();
                    runs.extend(
                        real.map(|it| (property, shortened(model, property, it, &|| true))),
                    );
                    // The bound may keep the replicas from agreeing. That neither refutes nor clears.
                    let is_doubtful = runs.len() == before && done.trace(property).is_some();
                    cleared.extend(is_doubtful.then_some((property, ended)));
                    !is_doubtful && (self.every_way || runs.len() == before)
                });
                ended = if done.hit_limit() { ended } else { Some(delays) };
                if done.hit_limit() || done.progress.unique > SMALL_STATES {
                    break;
                }
            }
            cleared.extend(open.into_iter().map(|property| (property, ended)));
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
    (decision, log)
}

impl From<Limits> for Hunt {
    fn from(limits: Limits) -> Hunt {
        Hunt { every_way: false, checks_disks: true, limits }
    }
}

impl Hunted {
    pub(super) fn model_of(&self, property: Property) -> Option<&ClusterModel> {
        self.models.iter().find(|(refuted, _)| *refuted == property).map(|(_, model)| model)
    }
}
