//! Items for the other crates of this project. They are not an API, and may change in any version.

use crate::search::{Exploration, Limits, Marks, Progress};
use crate::{Action, Bounded, ClusterModel, DEVIATED, Demand, Handled, ModelError, Packed, Unmet};
use dynamo_scenario::{Property, Scenario};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

pub use crate::properties::outcomes::{dropping_hopeless, is_dropped, sample_outcomes};
pub use crate::reductions::bounded::asked_within_bound;
pub use crate::reductions::bounded::external::{DelayBound, Delayed};
pub use crate::refinement::{check_comparable, uncompared};
pub use crate::waits::waits_for_a_change;

/// The model of `scenario`, which may differ from that of `model` only in its placement, its clocks and
/// what it asks. The two share their rings, which take long to build. Symmetry and history are off.
pub fn model_like(model: &ClusterModel, scenario: &Scenario) -> Result<ClusterModel, ModelError> {
    let like = ClusterModel::configured(scenario, model.variant().clone(), model.config.clone())?;
    Ok(ClusterModel { rings: model.rings.clone(), is_unpruned: model.is_unpruned, ..like })
}

/// The steps that searches of `packed` have taken to test availability.
pub fn probes(packed: &Packed) -> u64 {
    packed.model.probed.load(Ordering::Relaxed)
}

/// Adds a step that ran elsewhere to those on which `packed` checks the premise of pruning.
pub fn note_step(packed: &Packed, node: usize, step: &Handled) {
    packed.pack_host(node, &step.host);
    step.sent.iter().for_each(|it| _ = packed.pack_envelope(it));
}

/// The marks of violated premises, without those of mechanisms.
pub fn premise_marks(marks: Marks) -> Marks {
    Marks(marks.0 >> DEVIATED << DEVIATED)
}

/// Like [`ClusterModel::unmet`], but gives up when `goes_on` returns false, and frees the caches.
pub fn unmet_while(
    model: &ClusterModel,
    wanted: BTreeSet<Demand>,
    goes_on: &dyn Fn() -> bool,
) -> Vec<Unmet> {
    let unmet = model.unmet_while(wanted, goes_on);
    model.forget_steps();
    unmet
}

/// Like [`Bounded::search_for`], and returns the properties whose search came to its end.
pub fn search_each(
    space: Bounded<'_>,
    asked: &[Property],
    every_way: bool,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> (Exploration<Action>, Vec<Property>) {
    space.search_each(asked, every_way, limits, report)
}

/// Like [`Bounded::search`], but stores every state. Tests compare the two.
pub fn search_in_single_steps(space: Bounded<'_>, asked: &[Property]) -> Exploration<Action> {
    space.search_once(asked, false, Limits::default(), &mut |_| true)
}

/// Whether the scenario fixes the position of some key on the ring.
pub fn pins_a_key(scenario: &Scenario) -> bool {
    scenario.pins_keys() || scenario.keys().iter().any(|it| dynamo_scenario::stem(it) != *it)
}

/// A clause that says how many placements a search of `scenario` covers; empty if it covers all.
pub fn in_some_placements(scenario: &Scenario) -> String {
    let some = crate::placements::Placements::of(scenario).ok().filter(|it| it.missed > 0);
    let count = some.map(|it| it.scenarios.len() / (1 + scenario.with_other_clocks().count()));
    count.map_or(String::new(), |it| format!(" (in only {it} of the placements of the keys)"))
}

/// Why the setup alone keeps each of `models` from violating `property`, or from the outcome that it seeks.
pub fn decided_by_setup(models: &[ClusterModel], property: Property) -> Option<&'static str> {
    let is_hopeless = |it: &ClusterModel| {
        it.seeks_outcome() && it.is_hopeless(&it.clone().with_history().initial())
    };
    if property == Property::NoFalseFailure && models.iter().all(|it| it.starts_in_fault) {
        return Some("a lasting fault of the setup excuses every failure");
    }
    models
        .iter()
        .all(is_hopeless)
        .then_some("the one run of the setup has already given another answer")
}
