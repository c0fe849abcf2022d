//! Says for each property whether a violation fails a simulation, is only counted, or is not
//! checked.

use crate::file::setup::Property;

/// How the simulator treats a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// The property must hold, unless the setup says that it may fail.
    MustHold,
    /// Violations are counted, but do not fail the simulation. Even a correct cluster violates such
    /// a property with some settings for quorums, sessions and read repair.
    Counted,
    /// The simulator does not check the property.
    Unjudged,
}

/// How the simulator treats `property`, unless the setup says otherwise.
pub const fn demand_on(property: Property) -> Demand {
    match property {
        Property::NoLostWrite
        | Property::UniqueDots
        | Property::NoFalseConcurrency
        | Property::NoResurrection
        | Property::Converges
        | Property::CanConverge
        | Property::OnlyMerges
        | Property::NoFalseFailure => Demand::MustHold,
        Property::ReadYourWrites | Property::MonotonicReads | Property::Regular => Demand::Counted,
        // The property `refines` is checked separately, in `parts/refiner.rs`, which reports its
        // own result.
        Property::Refines
        | Property::BoundedSiblings
        | Property::Linearizable
        | Property::NoPanic
        | Property::NotTheOutcome
        | Property::DurableF
        | Property::NoSiblings
        | Property::NoLostItem
        | Property::NoReturnedItem
        | Property::AvailableWrites
        | Property::AvailableReads => Demand::Unjudged,
    }
}
