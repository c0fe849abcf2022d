//! Keeps three APIs of earlier releases: the Explorer for a model that was not checked first, the
//! old actor model, and the function `check`. `Explorer`, `ActorCluster` and `Check` replace them.

#![allow(deprecated)]

pub use crate::cluster_model::stateright::{
    ActorEncoding, DynamoNode, Encoded, EncodedAction, EncodedState, EncodingError, Participant,
    ParticipantState, Saved, observed, seen,
};
pub use crate::compat::explorable::Explorable;

use super::explorer::front::{self, Corrections};
use super::explorer::{follow, indexes, joined};
use super::{EXPLORE_EVERYTHING, ExplorerError, Order, listen};
use crate::check::{Check, CheckError, Engine, Report};
use crate::cluster_model::ClusterModel;
use crate::compat::explorable::space;
use crate::scenario::{Property, Scenario, Switch};
use crate::search::{Limits, Progress, Stopped};
use ::stateright::Model;
use serde_json::Value;
use std::net::SocketAddr;

/// Runs a [`Check`] of the cluster model, using one of Stateright's checkers as the engine.
#[doc(hidden)]
pub fn check(
    scenario: &Scenario,
    reductions: Switch,
    order: Order,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    let engine = match order {
        Order::BreadthFirst => Engine::StaterightBfs,
        Order::DepthFirst => Engine::StaterightDfs,
    };
    Check::new(scenario).engine(engine).reductions(reductions).limits(limits).progress(report).run()
}

/// The result of a search, with the page at which to open the Explorer.
#[derive(Clone, Debug)]
pub struct Opening {
    pub progress: Progress,
    pub stopped: Option<Stopped>,
    /// The property with the shortest counterexample, and its length.
    pub refuted: Option<(Property, usize)>,
    /// The URL path at which to open the Explorer. It shows the end of the shortest counterexample,
    /// or the initial state if there is none.
    pub path: String,
}

/// The object-safe form of [`Explorable`].
pub trait Browsable: Send {
    fn search(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Opening;

    fn serve(self: Box<Self>, address: SocketAddr) -> ExplorerError;
}

impl<M: Explorable> Browsable for M {
    fn search(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Opening {
        let found = self.explore(asked, limits, report);
        let shortest = found.refuted.iter().min_by_key(|(_, trace)| trace.len());
        Opening {
            progress: found.progress,
            stopped: found.stopped,
            refuted: shortest.map(|(property, trace)| (*property, trace.len())),
            path: explorer_path(self, shortest.map_or(&[][..], |(_, trace)| trace)),
        }
    }

    fn serve(self: Box<Self>, address: SocketAddr) -> ExplorerError {
        serve(*self, address)
    }
}

#[inline] // With `inline`, the Explorer for this model is compiled only in a crate that calls this.
pub fn browse_cluster(model: ClusterModel) -> Box<dyn Browsable> {
    Box::new(model)
}

#[inline]
pub fn browse_actors(model: Encoded) -> Box<dyn Browsable> {
    Box::new(model)
}

/// Serves Stateright's Explorer at `address`. Returns only on failure. No properties are checked
/// until the user starts a complete search from the page.
pub fn serve<M: Explorable>(model: M, address: SocketAddr) -> ExplorerError {
    match listen(address) {
        Ok(listener) => front::serve(model.clone(), listener, &OnDemand(model)),
        Err(error) => error,
    }
}

/// Corrects the JSON that Stateright's Explorer sends to the browser. Used when no check has run
/// beforehand, so that Stateright searches the model on demand.
struct OnDemand<M>(M);

impl<M: Explorable> Corrections for OnDemand<M> {
    fn status(&self, status: &mut Value) {
        hide_the_dummy(status);
    }

    /// Shows a warning for a property only in the states where the property is false. Stateright
    /// 0.31 would instead warn along the one counterexample that it found, and would show all other
    /// states as safe.
    fn state(&self, path: &[usize], view: &mut Value) -> Option<()> {
        hide_the_dummy(view);
        let violated = self.0.violated(&follow(&space(&self.0), &path[1..])?.1);
        for property in view["properties"].as_array_mut()? {
            let name = property[1].as_str()?.parse::<Property>();
            let is_false = name.is_ok_and(|property| violated.has(property));
            property[2] = is_false.then(|| joined(path)).into();
        }
        Some(())
    }
}

fn hide_the_dummy(answer: &mut Value) {
    if let Some(properties) = answer["properties"].as_array_mut() {
        properties.retain(|property| property[1] != EXPLORE_EVERYTHING);
    }
}

/// The path of the page that shows the state after `actions`, such as `/#/steps/0/3/1`. The first
/// number is the initial state. Each further number is the index of an action among the possible
/// ones.
pub fn explorer_path<M: Explorable>(model: &M, actions: &[<M as Model>::Action]) -> String {
    match actions {
        [] => "/#/steps".into(),
        _ => format!("/#/steps/{}", joined(&[vec![0], indexes(&space(model), actions)].concat())),
    }
}
