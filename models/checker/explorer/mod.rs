//! Runs Stateright's Explorer, which shows states and steps in a web browser.
//!
//! [`Explorer`] opens it with the verdicts of a check.
//!
//! | file | what it does |
//! |---|---|
//! | `verdicts.rs` | [`Explorer`]: the list of verdicts, and the run behind each link |
//! | `starts.rs` | the model that Stateright serves, with one initial state for each run |
//! | `states.rs` | what is true in each state, and its diagram |
//! | `ahead.rs` | what can still go wrong from a state |
//! | `front.rs` | a proxy in front of Stateright's server, which corrects its responses |
//! | `ports.rs` | reserves the ports of both servers, so that no other process takes them |
//! | `page.js` | adapts Stateright's page, so that it shows these answers |

mod ahead;
pub(crate) mod front;
mod ports;
mod starts;
mod states;
mod verdicts;

pub use ports::listen;
pub use verdicts::Explorer;

use crate::cluster_model::{Action, ClusterModel};
use ::stateright::Model;
use dynamo_actor::model::ActorCluster;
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

/// A model that [`Explorer`] can show. It must use the same action type as the cluster model.
pub trait Encodes:
    Model<State: Debug + Hash + Clone + PartialEq + Send + Sync, Action = Action>
    + Clone
    + Send
    + Sync
    + 'static
{
}

impl Encodes for ClusterModel {}

impl Encodes for ActorCluster {}

/// Converts a run to indexes: for each action, its position among the actions that are possible at
/// that point. Stops at the first action that is not possible.
pub(crate) fn indexes<M: Encodes>(model: &M, actions: &[Action]) -> Vec<usize> {
    let mut state = model.init_states().remove(0);
    let index = |action: &Action| {
        let index = actions_of(model, &state).iter().position(|other| other == action)?;
        state = model.next_state(&state, action.clone())?;
        Some(index)
    };
    actions.iter().map_while(index).collect()
}

fn actions_of<M: Encodes>(model: &M, state: &M::State) -> Vec<Action> {
    let mut actions = Vec::new();
    model.actions(state, &mut actions);
    actions
}

/// A path as Stateright writes it: `0/3/1`.
pub(crate) fn joined(path: &[usize]) -> String {
    Vec::from_iter(path.iter().map(usize::to_string)).join("/")
}
