//! Classifies messages into the four legs of the WARS model from the paper on Probabilistically
//! Bounded Staleness (PBS), so that each leg can have its own latency.

use dynamo_protocol::message::{Message, Role};

/// The kind of a message in the WARS latency model: write, acknowledgement, read or response. A
/// message that belongs to no put or get counts as an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Leg {
    /// W: a write on its way to a replica.
    Write,
    /// A: a replica's acknowledgement of a write.
    Acknowledgement,
    /// R: a read on its way to a replica.
    Read,
    /// S: a replica's response to a read.
    Answer,
}

impl Leg {
    pub fn of(message: &Message) -> Leg {
        match message.role() {
            Role::Write(_) => Leg::Write,
            Role::Read(_) => Leg::Read,
            Role::ReadAnswer(_) => Leg::Answer,
            Role::Confirm(_)
            | Role::Forward(_)
            | Role::Acknowledgement(_)
            | Role::Repair
            | Role::Transfer
            | Role::Bookkeeping
            | Role::Gossip
            | Role::Notice => Leg::Acknowledgement,
        }
    }
}
