//! A brief search for a counterexample in a scenario that is too large to decide.

use crate::cluster_model::{Action, ClusterModel, Narrowed, Orders};
use crate::scenario::Property;
use crate::search::Limits;

/// Searches for a counterexample in a subset of the runs: those in which responses arrive without
/// delay and anti-entropy is off. So `None` does not mean that the property holds.
pub fn refute_in_part(
    model: &ClusterModel,
    property: Property,
    limits: Limits,
) -> Option<Vec<Action>> {
    let (whole, faults) = (model.packed(), model.scenario().faults.budgets);
    let part = Narrowed { whole: &whole, orders: Orders::Prompt, calls: None, faults };
    let done = whole.unpacked(part.in_memory(&[property], false, limits, &mut |_| true));
    done.trace(property).map(<[Action]>::to_vec)
}
