//! Tests the rules of the cluster model: its clients, faults, placements and initial states.

mod answers;
mod applications;
mod bounded;
mod clients;
mod continuations;
mod expiry;
mod former_members;
mod histories;
mod horizons;
mod inputs;
mod large;
mod late_puts;
mod past;
mod placements;
mod refinement;
mod setups;
mod splits;
mod stuck;
