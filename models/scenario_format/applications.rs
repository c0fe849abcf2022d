//! Recognises application patterns, such as shopping carts, in the clients' requests. If a scenario
//! has no `[expect]` table, the properties that such an application needs are checked too.

use super::{Op, Property, Scenario, Step};

impl Scenario {
    /// Whether the clients behave like an application that needs `property`.
    pub(super) fn application_needs(&self, property: Property) -> bool {
        match property {
            Property::NoSiblings => self.keys().into_iter().any(|key| {
                self.clients.iter().filter(|script| checks_then_writes(script, key)).count() > 1
            }),
            Property::NoLostItem | Property::NoReturnedItem => self.has_cart(),
            _ => false,
        }
    }
}

/// Whether a client's steps (`script`) get `key` and later put it, as create-if-absent and
/// compare-and-set do.
fn checks_then_writes(script: &[Step], key: &str) -> bool {
    let mut steps = script.iter().filter(|step| step.key == key && step.edit.is_none());
    steps.any(|step| step.op == Op::Get) && steps.any(|step| step.op == Op::Put)
}
