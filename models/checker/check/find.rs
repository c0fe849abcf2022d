//! Finds a run that violates a property, or a run that exercises a protocol mechanism. The run is a
//! shortest one, unless [`Trace::may_be_longer`](crate::trace::Trace::may_be_longer) is set.
//!
//! Each function calls its argument `report` with the progress of the search. The search stops if
//! `report` returns false.

use super::Encoding;
use super::finder::Finder;
pub use super::finder::Found;
use crate::cluster_model::ModelError;
use crate::scenario::{Mechanism, Property, Scenario};
use crate::search::{Limits, Progress};

/// Searches for a counterexample of `property`, and stops at the first violation.
///
/// If `property` is `None`, the search first tries the first property that the scenario expects to
/// be refuted. If that finds no counterexample, or if no refutation is expected, it tries all of
/// the scenario's properties.
pub fn counterexample(
    scenario: &Scenario,
    property: Option<Property>,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    counterexample_in(Encoding::Cluster, scenario, property, limits, report)
}

/// Like [`counterexample`], but searches the given encoding: the cluster model or the actors.
pub(crate) fn counterexample_in(
    encoding: Encoding,
    scenario: &Scenario,
    property: Option<Property>,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    Finder::new(limits, report).brief(encoding).counterexample(scenario, property)
}

/// Searches for a shortest run that uses all of `mechanisms`, in any order. [`Trace::reaches`](crate::trace::Trace::reaches)
/// gives the step at which each mechanism is used. The result [`Found::Holds`] means that no single
/// run uses them all. Each mechanism may still occur in a different run.
pub fn example(
    scenario: &Scenario,
    mechanisms: &[Mechanism],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    example_in(Encoding::Cluster, scenario, mechanisms, limits, report)
}

/// Like [`example`], but searches the given encoding: the cluster model or the actors.
pub(crate) fn example_in(
    encoding: Encoding,
    scenario: &Scenario,
    mechanisms: &[Mechanism],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    Finder::new(limits, report).brief(encoding).example(scenario, mechanisms)
}
