//! Describes each property in a few words, for the first lines of a report. [`Property::meaning`]
//! has the exact definitions.

use crate::cluster_model::numbers::counted;
use crate::scenario::{Property, Scenario};

/// Returns two clauses: what it means that `property` holds, and what it means that it is refuted.
pub(crate) fn short_meaning(property: Property, scenario: &Scenario) -> [String; 2] {
    use Property as P;
    // `scenario.f` is the number of nodes whose failure the cluster should tolerate. If the nodes
    // have zones, it counts whole zones.
    let unit = if scenario.placement.zones.is_empty() { "node" } else { "zone" };
    let tolerated = counted(scenario.f.into(), unit);
    let clauses: [&str; 2] = match property {
        P::NoLostWrite => ["no acknowledged write is lost", "an acknowledged write is lost"],
        P::UniqueDots => ["no two writes share an id", "two writes share an id"],
        P::NoFalseConcurrency => {
            ["a replaced value does not stay as a sibling", "a replaced value stays as a sibling"]
        }
        P::BoundedSiblings => {
            ["only concurrent puts make siblings", "a key has more siblings than concurrent puts"]
        }
        P::ReadYourWrites => {
            ["a client reads its own acknowledged writes", "a client misses its own write"]
        }
        P::MonotonicReads => [
            "a client never reads an older value after a newer one",
            "a client reads an older value after a newer one",
        ],
        P::Regular => ["a get sees every write that was acknowledged before it", "a get is stale"],
        P::Linearizable => {
            ["the replicas act like a single copy", "no single copy could give these answers"]
        }
        P::DurableF => [
            &format!("acknowledged writes survive the further loss of {tolerated}"),
            &format!("a write would not survive the further loss of {tolerated}"),
        ],
        P::NoResurrection => {
            ["a deleted or replaced value never comes back", "an old value comes back"]
        }
        P::Converges => [
            "the replicas become equal once faults and clients stop",
            "the replicas can stay different for ever",
        ],
        P::AvailableWrites => [
            &format!("a put can succeed with {tolerated} down"),
            &format!("{tolerated} down can block puts"),
        ],
        P::AvailableReads => [
            &format!("a get can succeed with {tolerated} down"),
            &format!("{tolerated} down can block gets"),
        ],
        P::NoFalseFailure => {
            ["a request fails only after a fault", "a request fails without a new fault"]
        }
        P::CanConverge => {
            ["the replicas can always become equal", "the replicas cannot become equal any more"]
        }
        P::NoPanic => ["the variant never panics", "the variant panics"],
        P::NotTheOutcome => ["the outcome never happens", "the outcome happens"],
        P::OnlyMerges => [
            "a replica drops no version that is still needed",
            "a replica drops a version that is still needed",
        ],
        P::Refines => ["every step follows the proved model", "a step leaves the proved model"],
        P::NoSiblings => {
            ["at most one of two concurrent writes succeeds", "two concurrent writes both succeed"]
        }
        P::NoLostItem => ["an added item stays in the merged cart", "an added item is lost"],
        P::NoReturnedItem => {
            ["a removed item stays out of the merged cart", "a removed item returns"]
        }
    };
    clauses.map(String::from)
}
