//! Dynamo as Stateright actors. Programs use this crate through `dynamo_models::stateright`.
//!
//! Each layer uses only the layers above it in this table.
//!
//! | layer | job |
//! |---|---|
//! | `message.rs` | the messages and timers of the actors |
//! | `node.rs` | the protocol's node as a Stateright actor |
//! | `json.rs` | the wire format of actors that Stateright spawns over UDP |
//! | `state/` | a state of the actors, and one step of one actor |
//! | `snapshot.rs` | the view of that state that a user's property gets |
//! | `properties.rs` | the properties that Stateright checks |
//! | `model.rs` | the cluster of actors as a Stateright model |
//! | `search/` | runs Stateright's checkers, and our engine on the actors |
//! | `plain/` | a second model, with clients as actors too, whose states tests compare with the cluster model |

pub mod json;
pub mod message;
pub mod model;
pub mod node;
pub mod plain;
pub mod properties;
pub mod search;
pub mod snapshot;
pub mod state;
