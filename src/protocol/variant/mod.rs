//! A user's variant of the protocol: an actor that wraps a [`Node`](crate::node::Node).
//! `docs/variants.md` is the manual.
//!
//! The *shipped* protocol is this crate's own, without a variant. The node's *guards* are the
//! checks that it applies to a message before it handles it, such as whether the sender uses the
//! same layouts.
//!
//! A variant's code is part of the [`Config`](crate::config::Config), and its state is part of the
//! node. So the checker, the simulator and a real server all run the variant when they run the
//! node.
//!
//! | file | job |
//! |---|---|
//! | `out.rs` | what a variant can do in one step |
//! | `running.rs` | passes each input to the variant, after the guards have checked a message |
//! | `protocol.rs` | erases the variant's types, so that no other type is generic over a variant |
//! | `carried.rs` | the encoded forms of the variant's messages and timers |

mod carried;
mod out;
mod protocol;
mod running;

pub use carried::{Alarm, Custom};
pub use out::Out;
pub use protocol::Protocol;

use crate::door::Input;
use crate::ids::{NodeId, RequestId};
use crate::membership::View;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::hash::Hash;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A variant of the protocol. Each method must depend only on its arguments.
///
/// No method is called while the node is stopped, or while a restarted node waits for its
/// neighbours to say whether its disk is an old backup.
#[allow(unused_variables)]
pub trait Variant: Sized + Send + Sync + 'static {
    /// The variant's name. It is part of the cluster's identity, so nodes whose variants have
    /// different names refuse each other. Put a version into the name, and raise the version when a
    /// message or a record changes.
    const NAME: &'static str;
    /// The variant's own messages. Traces show them with `Debug`.
    type Msg: Debug + Serialize + DeserializeOwned;
    /// The variant's own memory on each node. A crash resets it.
    type State: Data + Default;
    /// The variant's own timers. In the checker, such a timer may fire at any time.
    type Timer: Data;

    /// Says which part a message plays in a client's request.
    fn role(msg: &Self::Msg) -> Role;

    /// Returns the id of the request whose timeout `timer` postpones, if any. That request cannot
    /// time out while `timer` is set. The checker ignores durations, so this is the only way to
    /// ensure that a retry comes before the timeout.
    fn postpones(timer: &Self::Timer) -> Option<RequestId> {
        None
    }

    /// Called when the node has started. Messages that this method sends are dropped, so set a
    /// timer instead.
    fn on_start(&self, state: &mut Self::State, out: &mut Out<Self>) {}

    /// Called for each input other than the variant's own messages and timers. By default, it
    /// passes the input to the unmodified (shipped) protocol.
    fn on_input(&self, state: &mut Self::State, input: Input, out: &mut Out<Self>) {
        out.handle(input);
    }

    /// Called when one of the variant's messages has arrived, and has passed the checks that the
    /// node applies to every message, such as whether the sender uses the same layouts.
    fn on_msg(&self, state: &mut Self::State, from: Peer, msg: Self::Msg, out: &mut Out<Self>) {}

    /// Called when one of the variant's timers fires.
    fn on_timeout(&self, state: &mut Self::State, timer: Self::Timer, out: &mut Out<Self>) {}
}

/// A type that a variant can keep in a node's memory.
pub trait Data:
    Clone + Debug + PartialEq + Hash + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<T> Data for T where
    T: Clone + Debug + PartialEq + Hash + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

/// The part that a variant's message plays in a client's request. A server retransmits a `Read` or
/// a `Write` while the request waits for the receiver's answer. If sender and receiver use
/// different layouts, the receiver accepts only `ReadAnswer` and `WriteAnswer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Role {
    /// Asks a replica on behalf of a get.
    Read(RequestId),
    /// Answers a `Read`.
    ReadAnswer(RequestId),
    /// Asks a replica on behalf of a put.
    Write(RequestId),
    /// Answers a `Write`.
    WriteAnswer(RequestId),
    /// Belongs to no request, and is never repeated.
    Background,
}

/// The sender of a message, with the view of the layouts that it had when it sent the message. A
/// variant may keep an answer and deliver it later. The stored view then prevents that answer from
/// counting as if it had been sent under newer layouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Peer {
    /// The sender.
    pub id: NodeId,
    view: View,
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    crate::encoding::append(value, &mut bytes);
    bytes
}
