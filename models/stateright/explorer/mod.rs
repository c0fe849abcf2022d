//! Runs Stateright's Explorer, which shows states and steps in a web browser.
//!
//! [`Explorer`] opens it with the verdicts of a check. [`serve`] opens it for a bare model, which
//! Stateright then searches on demand.
//!
//! | file | what it does |
//! |---|---|
//! | `verdicts.rs` | [`Explorer`]: the list of verdicts, and the run behind each link |
//! | `starts.rs` | the model that Stateright serves, with one initial state for each run; what is true in each state |
//! | `front.rs` | relays the browser's requests to Stateright's server, and corrects the answers |
//! | `ports.rs` | keeps the ports of both servers from other processes |
//! | `page.js` | adapts Stateright's page, so that it shows these answers |

mod front;
mod ports;
mod starts;
mod verdicts;

pub use ports::{free_address, listen};
pub use verdicts::Explorer;

use super::{ActorCluster, EXPLORE_EVERYTHING};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Property;
use crate::search::{Exploration, Limits, Marks, Progress, Space, Stopped, explore};
use ::stateright::Model;
use front::Corrections;
use serde_json::Value;
use std::fmt::Debug;
use std::hash::Hash;
use std::net::SocketAddr;

/// Why the Explorer cannot start, or has stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExplorerError {
    /// The address cannot be bound.
    #[error(
        "{address} cannot be listened on ({error}): choose another port, or 0 for any free one"
    )]
    Address {
        /// The address to listen on.
        address: SocketAddr,
        /// The error from the operating system.
        error: std::io::Error,
    },
    /// Stateright's server has stopped, for this reason.
    #[error("the Explorer has stopped unexpectedly: {0}")]
    Stopped(String),
    /// A run contains an action that is not possible in the model that the Explorer shows.
    #[error("this encoding cannot show the run: `{0}` is not among its actions there")]
    Action(String),
}

/// A model that both Stateright's Explorer and our own engine can explore. The cluster model and
/// both actor models implement this trait.
#[doc(hidden)]
pub trait Explorable:
    Model<
        State: Debug + Hash + Clone + PartialEq + Send + Sync,
        Action: Debug + Clone + PartialEq + Send + Sync,
    > + Space<State = <Self as Model>::State, Action = <Self as Model>::Action>
    + Clone
    + Send
    + Sync
    + 'static
{
    /// Searches with our engine.
    fn explore(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<<Self as Model>::Action> {
        explore(self, asked, limits, report)
    }
}

impl Explorable for ClusterModel {}

impl Explorable for ActorCluster {}

/// A model that [`Explorer`] can show. It must use the same action type as the cluster model.
#[doc(hidden)]
pub trait Encodes: Explorable + Model<Action = Action> {}

impl<M: Explorable + Model<Action = Action>> Encodes for M {}

/// The page at which to open the Explorer.
#[doc(hidden)]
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
#[doc(hidden)]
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

#[doc(hidden)]
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn browse_cluster(model: ClusterModel) -> Box<dyn Browsable> {
    Box::new(model)
}

/// Serves Stateright's Explorer at `address`. Returns only on failure. No properties are checked
/// until the user starts a complete search from the page.
#[doc(hidden)]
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
        let violated = self.0.violated(&follow(&self.0, &path[1..])?.1);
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
#[doc(hidden)]
pub fn explorer_path<M: Explorable>(model: &M, actions: &[<M as Model>::Action]) -> String {
    match actions {
        [] => "/#/steps".into(),
        _ => format!("/#/steps/{}", joined(&[vec![0], indexes(model, actions)].concat())),
    }
}

/// Converts a run to indexes: for each action, its position among the actions that are possible at
/// that point. Stops at the first action that is not possible.
fn indexes<M: Explorable>(model: &M, actions: &[<M as Model>::Action]) -> Vec<usize> {
    let mut state = model.initial();
    let index = |action| {
        let index = Space::actions(model, &state).iter().position(|it| it == action)?;
        state = model.step(&state, action, &mut Marks::default());
        Some(index)
    };
    actions.iter().map_while(index).collect()
}

/// The reverse of [`indexes`]. Runs the actions that `indexes` selects, from the initial state.
/// Returns those actions and the resulting state.
fn follow<M: Space>(model: &M, indexes: &[usize]) -> Option<(Vec<M::Action>, M::State)> {
    let (mut actions, mut state) = (Vec::new(), model.initial());
    for &index in indexes {
        let action = model.actions(&state).into_iter().nth(index)?;
        state = model.step(&state, &action, &mut Marks::default());
        actions.push(action);
    }
    Some((actions, state))
}

/// A path as Stateright writes it: `0/3/1`.
fn joined(path: &[usize]) -> String {
    Vec::from_iter(path.iter().map(usize::to_string)).join("/")
}
