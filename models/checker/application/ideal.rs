//! Runs an application on the ideal store alone, so that tests can compare that store with the nodes.

use super::endings::{FEW_REPLIES, SearchScope, possible};
use super::points::Points;
use super::{Application, ApplicationError};
use crate::ideal_store::{Bounds, Rule};
use std::collections::BTreeSet;
use std::fmt::Debug;

impl<T: Debug + PartialEq> Application<'_, T> {
    /// Returns the indexes of the conditions that some run of the ideal store violates (`always`)
    /// or satisfies (`sometimes`). This runs no protocol code.
    pub fn met_on_ideal_store(&self) -> Result<BTreeSet<usize>, ApplicationError> {
        let Application { closures, plan } = self;
        let mut points = Points::new(closures, &plan.setting.stages, true)?;
        let bounds = Bounds { requests: usize::MAX, failures: None, has_instant_gets: false };
        let scope = SearchScope { rule: Rule::Exact, bounds, replies: FEW_REPLIES };
        possible(&mut points, scope, &(0..plan.conditions.len()).collect(), &mut |_| None)
    }
}
