//! A brief search for a counterexample in a scenario that is too large to decide.

use crate::explore::{Limits, explore};
use crate::scenario::Property;
use crate::world::{Action, ClusterModel, Narrowed, Orders};

/// A run that refutes the property, from the part of the model in which answers arrive at once and anti-entropy rests.
/// `None` says nothing about the whole model.
pub fn refute_in_part(
    model: &ClusterModel,
    property: Property,
    limits: Limits,
) -> Option<Vec<Action>> {
    let (whole, faults) = (model.packed(), model.scenario().faults.budgets);
    let part = Narrowed { whole: &whole, orders: Orders::Prompt, calls: None, faults };
    let done = whole.unpacked(explore(&part, &[property], limits, &mut |_| true));
    done.trace(property).map(<[Action]>::to_vec)
}
