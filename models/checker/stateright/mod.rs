//! Lets Stateright check the same cluster, in two encodings.
//!
//! | encoding | what it is | what it is for |
//! |---|---|---|
//! | cluster | `Model` for [`ClusterModel`](crate::world::ClusterModel) | the Explorer, and a second opinion |
//! | actor | [`ActorEncoding`]: nodes and scripted clients as [`Participant`]s | the same nodes under a foreign network |
//!
//! [`check`] judges a scenario with Stateright's own checkers. The verdicts of this project come from
//! [`crate::explore`] instead, because Stateright 0.31 has these defects:
//!
//! - Its traces are not the shortest.
//! - It skips states that differ only in whose timer is set.
//! - It holds messages to crashed actors until they are back.
//! - It limits only how many actors are down at the same time, not the number of crashes.
//!
//! `models/tests/stateright_defects.rs` and `models/tests/stateright_actor_defects.rs` show each of them.
//! `models/tests/encodings.rs` shows that both encodings reach the same node states and answers if no timer is set.

mod actors;
mod checker;
mod encoding;
mod explorer;
mod front;
mod model;

pub use actors::{Msg, OwnedTimer, Participant, ParticipantState, Saved};
pub use checker::{Judged, Order, can_judge, check, run};
pub use encoding::{
    ActorEncoding, Encoded, EncodedAction, EncodedState, EncodingError, observed, seen,
};
pub use explorer::{
    Browsable, Explorable, ExplorerError, Opening, browse_actors, browse_cluster, explorer_path,
    free_address, serve,
};
pub use model::EXPLORE_EVERYTHING;
