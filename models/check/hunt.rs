//! A bounded search with correct suspicions (`cluster_model/heartbeats.rs`), which runs before any `holds`
//! is told. It can only refute, and its states are not counted.

use super::shorten::shortened;
use super::{Decision, Gap, Method};
use crate::cluster_model::{Action, ClusterModel, Narrowed, Orders};
use crate::scenario::{Fault, Property};
use crate::search::Limits;

/// The states of the breadth-first search, and the steps of the random walks.
const EFFORT: u64 = 20_000;

/// Returns counterexamples of the safety properties in `asked`. With `every_way`, a property can
/// have one for each minimal set of faults.
pub(super) fn hunt(
    model: &ClusterModel,
    asked: &[Property],
    every_way: bool,
    limits: Limits,
) -> Vec<(Property, Vec<Action>)> {
    let scenario = model.scenario();
    let mut open = Vec::from_iter(asked.iter().copied().filter(|it| !it.is_about_continuations()));
    if open.is_empty() || !Gap::Heartbeats.applies(scenario) {
        return Vec::new();
    }
    // If all nodes own the key, a request has no other node to turn to.
    let effort = if scenario.cluster.nodes > scenario.cluster.n { EFFORT } else { EFFORT / 10 };
    let limits = Limits { states: Some(effort), time: None, ..limits };
    let (whole, mut faults) = (model.clone().with_heartbeats().packed(), scenario.faults.budgets);
    faults[Fault::Suspicion] = u8::MAX;
    let part = Narrowed { whole: &whole, orders: Orders::Prompt, calls: None, faults };
    let near = whole.unpacked(part.in_memory(&open, every_way, limits, &mut |_| true));
    open.retain(|it| near.trace(*it).is_none());
    let far = (!open.is_empty() && near.hit_limit())
        .then(|| whole.unpacked(part.walk(&open, effort, limits, &mut |_| true)));
    let found = near.refuted.into_iter().chain(far.into_iter().flat_map(|it| it.refuted));
    found.map(|(property, run)| (property, shortened(model, property, run, &|| true))).collect()
}

impl Decision {
    /// Tries to refute the properties that hold.
    pub(crate) fn hunted(mut self, model: &ClusterModel, limits: Limits) -> Decision {
        let decided = self.methods.iter().map(|(property, _)| *property);
        let holding = Vec::from_iter(decided.filter(|it| self.exploration.trace(*it).is_none()));
        for (property, run) in hunt(model, &holding, false, limits) {
            self.methods.retain(|(other, _)| *other != property);
            self.methods.push((property, Method::Narrowed));
            self.exploration.refuted.push((property, run));
        }
        self
    }
}
