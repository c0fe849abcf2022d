//! Amazon's Dynamo, written once: checked exhaustively, simulated, and run over UDP.
//!
//! ```
//! # #[cfg(feature = "verify")] {
//! use dynamo::{Check, Scenario, Status};
//!
//! let text = r#"
//!     format = 1
//!     title = "Does a client read its own write?"
//!     cluster = { n = 3, r = 1, w = 1 }
//!     client = [{ steps = ["put cart", "get cart"] }]
//! "#;
//! let report = Check::new(&Scenario::parse(text, "mine.toml")?).run()?;
//! println!("{report}"); // One line for each property.
//!
//! let finding = report.finding("read-your-writes").ok_or("not asked")?;
//! assert_eq!(finding.status, Status::Refuted);
//! println!("{}", finding.trace.ok_or("no counterexample")?);
//! # }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | to | use |
//! |---|---|
//! | describe a cluster, its clients and faults | [`Scenario`] |
//! | check it, also with a property of your own | [`Check`], [`Snapshot`] |
//! | check, simulate and run a protocol idea of your own | [`variant`], [`main_with`] |
//! | read the result | [`Report`], [`Finding`], [`Status`], [`trace`] |
//! | check your own application, and run it unchanged on real nodes | [`Application`], [`client::Store`] |
//! | check, explore or spawn it with Stateright | [`actor`] |
//! | search any Stateright model: in memory, on disk, on many machines | [`engine`] |
//! | simulate a larger cluster with seeds | [`Simulation`] |
//! | run a real node | [`NodeConfig`], [`UdpServer`] |
//! | talk to real nodes | [`client`] |
//! | read or drive the protocol itself | [`protocol`] |
//!
//! `docs/stateright.md` and `examples/` in the repository show more.

pub use dynamo_protocol as protocol;
pub use dynamo_udp::{UdpServer, client, config::NodeConfig};
#[cfg(feature = "verify")]
pub use {
    dynamo_engine as engine,
    dynamo_models::application::Application,
    dynamo_models::check::{Check, Encoding, Engine, Finding, Report, Status},
    dynamo_models::scenario::{Property, Scenario},
    dynamo_models::search::Limits,
    dynamo_models::stateright::{self as actor, Snapshot},
    dynamo_simulator::Simulation,
};

/// Runs the command `dynamo` with the arguments of this process, and with your [`variant`] of the
/// protocol in every node and model. Return the result from your `main`.
pub fn main_with(protocol: impl Into<variant::Protocol>) -> std::process::ExitCode {
    dynamo_cli::main(protocol.into())
}

/// The names that the macro `data!` uses, so that a user's crate needs no further dependency.
#[doc(hidden)]
pub mod derives {
    pub use serde;
}

/// Everything that a variant of the protocol needs. `docs/variants.md` is the manual.
pub mod variant {
    pub use crate::data;
    pub use dynamo_protocol::door::{Effect, Input};
    pub use dynamo_protocol::ids::{Key, NodeId, RequestId, Value};
    pub use dynamo_protocol::merkle::Hash;
    pub use dynamo_protocol::message::{
        Answer, AnyLayout, Message, Operation, Request, SameLayout,
    };
    pub use dynamo_protocol::variant::{Out, Peer, Protocol, Role, Variant};
    pub use dynamo_protocol::versions::Object;
}

/// Derives what the messages, the state and the timers of a [`variant::Variant`] need, for each
/// type in the braces.
#[macro_export]
macro_rules! data {
    ($($type:item)*) => {$(
        #[derive(Clone, Debug, PartialEq, Hash, $crate::derives::serde::Serialize, $crate::derives::serde::Deserialize)]
        #[serde(crate = "dynamo::derives::serde")]
        $type
    )*};
}

/// The parts of the checker's model that a variant of the protocol sees.
#[cfg(feature = "verify")]
pub mod model {
    pub use dynamo_models::cluster_model::Disk;
}

/// One run of the model, and the searches that find one.
#[cfg(feature = "verify")]
pub mod trace {
    pub use dynamo_models::trace::{Found, Trace, counterexample, example};
}

/// Asserts at compile time that a production build contains none of the deliberate bugs of the
/// museum. If the assertion fails, another package in the same build has enabled the feature
/// `museum` of `dynamo-protocol`. To avoid that, build with `-p dynamo` alone.
#[cfg(not(feature = "verify"))]
const _: () = {
    let mut left = dynamo_protocol::policy::Policy::DECISIONS;
    while let [(_, choices), rest @ ..] = left {
        assert!(choices.len() == 1, "a wrong decision of the museum is compiled in");
        left = rest;
    }
};
