//! Deprecated names from earlier releases. The modules that used to define them re-export them.

use crate::gossip::GossipClock;
use crate::log::files::Files;
use crate::log::{Generation, Log};
use crate::timers::Timers;
use crate::wire::codec::{Acknowledgement, Header};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use std::ops::Add;
use std::time::Duration;

#[doc(hidden)]
#[deprecated(note = "use the crate `dynamo-latency`")]
pub mod latency {
    pub use dynamo_latency::{Delay as Spec, *};
    pub type BadDelay = anyhow::Error;
    pub type EachLeg = Legs;
}

#[doc(hidden)]
#[deprecated(note = "use the crate `dynamo-text`")]
pub mod text {
    pub use dynamo_text::*;
}

#[doc(hidden)]
impl<T: Copy + Ord + Add<Duration, Output = T>> GossipClock<T> {
    #[deprecated(note = "use `remove`")]
    pub fn take(&mut self, peer: NodeId) -> bool {
        self.remove(peer)
    }
}

#[doc(hidden)]
impl<T: Copy + Ord> Timers<T> {
    #[deprecated(note = "use `cancel`")]
    pub fn take(&mut self, timer: Timer) -> bool {
        self.cancel(timer)
    }
}

#[doc(hidden)]
impl<'a> Acknowledgement<'a> {
    #[deprecated(note = "build an `Acknowledgement` from the header's `message` and `index`")]
    pub fn read(header: Header, ahead: &'a [u8]) -> Acknowledgement<'a> {
        Acknowledgement { message: header.message, before: header.index, ahead }
    }
}

// A re-export, because a type alias cannot be called as a constructor.
pub use crate::log::Generation as Life;

#[doc(hidden)]
impl<F: Files> Log<F> {
    #[deprecated(note = "use `begin_generation`")]
    pub fn begin_life(&mut self, generation: Generation) {
        self.begin_generation(generation);
    }
}
