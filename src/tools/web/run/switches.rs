//! Stores in a link the model's switches that have no key in a scenario file. A switch changes
//! which actions are possible, or their effects. A link lists its steps as indexes of actions, so
//! without the switch it would select a different run.

use crate::Query;
use dynamo_models::scenario::Scenario;

/// The run comes from a trace of format 2, and needs the effects that faults had in that format.
const FORMAT_2: &str = "format-2";
/// The run comes from the checker's search with late puts.
const LATE_PUTS: &str = "late-puts";

/// Returns `link` with one field for each switch that is on in `scenario`.
pub(super) fn written(link: Query, scenario: &Scenario) -> Query {
    let faults = &scenario.faults;
    let mut link = link.without(&[FORMAT_2, LATE_PUTS]);
    for (field, is_on) in
        [(FORMAT_2, faults.has_effects_of_format_2), (LATE_PUTS, faults.doubtful_puts_are_late)]
    {
        if is_on {
            link = link.with(field, "on");
        }
    }
    link
}

/// Turns on, in `scenario`, each switch that `link` names.
pub(super) fn read(link: &Query, scenario: &mut Scenario) {
    // Without `steps`, the page runs a new search, which must use the current fault model.
    scenario.faults.has_effects_of_format_2 |= link.has(FORMAT_2) && link.has("steps");
    scenario.faults.doubtful_puts_are_late |= link.has(LATE_PUTS);
}
