//! Classifies messages into the four legs of the WARS model from the paper on Probabilistically
//! Bounded Staleness (PBS), so that each leg can have its own latency.

use dynamo_protocol::message::{AnyLayout, Message, SameLayout};

/// The kind of a message in the WARS latency model: write, acknowledgement, read or response. A
/// message that belongs to no put or get counts as an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
        match message {
            Message::SameLayout(SameLayout::Replicate { .. }) => Leg::Write,
            Message::SameLayout(SameLayout::Read { .. }) => Leg::Read,
            Message::AnyLayout(AnyLayout::Copy { .. }) => Leg::Answer,
            _ => Leg::Acknowledgement,
        }
    }
}
