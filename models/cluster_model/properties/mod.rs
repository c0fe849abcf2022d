//! Evaluates the properties on the model. `src/judge/property.rs` lists them.

pub(crate) mod availability;
pub(crate) mod cart;
pub(crate) mod convergence;
pub(crate) mod invariants;
mod no_lost_write;
pub(crate) mod outcomes;
pub(crate) mod refusals;
