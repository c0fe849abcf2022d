//! Sorts messages by the four legs of the WARS model (PBS), so that each leg can have a latency of
//! its own.

use dynamo_protocol::message::{AnyLayout, Message, SameLayout};

/// A leg of WARS. Messages that are neither part of a put nor of a get count as acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leg {
    /// W: a write on its way to a replica.
    Write,
    /// A: its acknowledgement.
    Acknowledgement,
    /// R: a read on its way to a replica.
    Read,
    /// S: its answer.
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
