//! Runs Stateright's Explorer, which shows states and steps in a web browser.

use super::encoding::Encoded;
use super::front::relay;
use crate::explore::{Exploration, Limits, Marks, Progress, Space, Stopped, explore};
use crate::scenario::Property;
use crate::world::ClusterModel;
use ::stateright::Model;
use std::fmt::Debug;
use std::hash::Hash;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::panic::{AssertUnwindSafe, catch_unwind};
use tiny_http::Server;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExplorerError {
    #[error(
        "{address} cannot be listened on ({error}): choose another port, or 0 for any free one"
    )]
    Address { address: SocketAddr, error: std::io::Error },
    #[error("the Explorer has stopped unexpectedly: {0}")]
    Stopped(String),
}

/// Finds a free address to serve at: `address` itself, or a free port of it if its port is 0.
pub fn free_address(address: SocketAddr) -> Result<SocketAddr, ExplorerError> {
    TcpListener::bind(address)
        .and_then(|listener| listener.local_addr())
        .map_err(|error| ExplorerError::Address { address, error })
}

/// A model that both the Explorer and our own engine can explore. Both encodings are.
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
    /// Searches with our engine. Both encodings repeat this body, so that it is compiled here, optimised.
    fn explore(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<<Self as Model>::Action> {
        explore(self, asked, limits, report)
    }
}

impl Explorable for ClusterModel {
    fn explore(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<<Self as Model>::Action> {
        explore(self, asked, limits, report)
    }
}

impl Explorable for Encoded {
    fn explore(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<<Self as Model>::Action> {
        explore(self, asked, limits, report)
    }
}

/// The page at which to open the Explorer.
#[derive(Clone, Debug)]
pub struct Opening {
    pub progress: Progress,
    pub stopped: Option<Stopped>,
    /// The property with the shortest counterexample, and its length.
    pub refuted: Option<(Property, usize)>,
    /// The path of the page for the end of that counterexample, or for the initial state.
    pub path: String,
}

/// An [`Explorable`] behind a pointer.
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

#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn browse_cluster(model: ClusterModel) -> Box<dyn Browsable> {
    Box::new(model)
}

#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn browse_actors(model: Encoded) -> Box<dyn Browsable> {
    Box::new(model)
}

/// Serves the Explorer at `address` and returns only if it fails. The Explorer checks nothing until its user
/// asks it to run to completion.
pub fn serve<M: Explorable>(model: M, address: SocketAddr) -> ExplorerError {
    let front = Server::http(address)
        .map_err(|error| ExplorerError::Address { address, error: std::io::Error::other(error) });
    let explorer = free_address(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    let (front, explorer) = match (front, explorer) {
        (Ok(front), Ok(explorer)) => (front, explorer),
        (Err(error), _) | (_, Err(error)) => return error,
    };
    let ended = std::thread::scope(|scope| {
        let ended = scope.spawn(|| {
            let checker = model.clone().checker();
            let served = catch_unwind(AssertUnwindSafe(|| drop(checker.serve(explorer))));
            front.unblock();
            served
        });
        relay(&front, &model, explorer);
        ended.join().and_then(|served| served)
    });
    let reason = match ended {
        Ok(()) => "the server has ended".to_string(),
        Err(panic) => match (panic.downcast_ref::<&str>(), panic.downcast_ref::<String>()) {
            (Some(text), _) => text.to_string(),
            (_, Some(text)) => text.clone(),
            _ => "its cause is on standard error".to_string(),
        },
    };
    ExplorerError::Stopped(reason)
}

/// The path of the page that shows the state after `actions`, such as `/#/steps/0/3/1`. The first number is the
/// initial state. Each further number is the index of an action among the possible ones.
pub fn explorer_path<M: Explorable>(model: &M, actions: &[<M as Model>::Action]) -> String {
    let mut path = String::from("/#/steps");
    if actions.is_empty() {
        return path;
    }
    let mut state = model.initial();
    path.push_str("/0");
    for action in actions {
        let possible = Space::actions(model, &state);
        let Some(place) = possible.iter().position(|candidate| candidate == action) else { break };
        path.push_str(&format!("/{place}"));
        state = model.step(&state, action, &mut Marks::default());
    }
    path
}
