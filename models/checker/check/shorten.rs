//! Shortens a counterexample that no breadth-first search of the whole model has found.

use crate::clock::Instant;
use crate::explore::{Known, Limits, cut_off_within};
use crate::scenario::Property;
use crate::world::{Action, ClusterModel, MOST_STATES_AHEAD, State};

/// Removes the actions that a counterexample does not need, one at a time. Faults stay. Ends early if
/// `goes_on` returns false.
pub(super) fn shortened(
    model: &ClusterModel,
    property: Property,
    mut trace: Vec<Action>,
    goes_on: &dyn Fn() -> bool,
) -> Vec<Action> {
    let mut place = trace.len();
    while place > 0 && goes_on() {
        place -= 1;
        let mut shorter = trace.clone();
        let is_fault = shorter.remove(place).is_fault();
        if !is_fault && refutes(model, property, &shorter) {
            // Start again: another action may have been needed only by the removed one.
            (place, trace) = (shorter.len(), shorter);
        }
    }
    trace
}

/// Whether these actions are possible in this order, and lead into a state that violates the property. False if a
/// search of what can follow takes too many states.
pub fn refutes(model: &ClusterModel, property: Property, trace: &[Action]) -> bool {
    let step = |state: State, action: &Action| {
        let possible = model.actions(&state).contains(action);
        possible.then(|| model.step(&state, action))
    };
    trace.iter().try_fold(model.initial(), step).is_some_and(|last| match property {
        Property::Converges => {
            let packed = model.packed();
            cut_off_within(&packed, &packed.pack(&last), MOST_STATES_AHEAD).is_some()
        }
        Property::AvailableWrites | Property::AvailableReads => {
            let (mut known, states) = (Known::default(), Some(MOST_STATES_AHEAD as u64));
            known.keep_to(Limits { states, ..Limits::default() }, Instant::now());
            !model.unanswered(&last, &[property], &mut known).is_empty()
        }
        _ => last.violated.has(property),
    })
}
