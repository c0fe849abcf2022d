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
//! | describe a cluster, its clients and faults | [`Scenario`], [`scenario`] |
//! | check it, also with a property or a variant of your own | [`Check`], [`Property`], [`Snapshot`], [`check`] |
//! | check your own application, and run it unchanged on real nodes | [`Application`], [`client::Store`] |
//! | check, explore or spawn it with Stateright | [`actor`] |
//! | step through the cluster model, or print a run | [`model`], [`trace`] |
//! | search any Stateright model: in memory, on disk, on many machines | [`engine`] |
//! | simulate a larger cluster with seeds | [`sim`] |
//! | talk to real nodes | [`client`] |
//! | read or drive the protocol itself | [`protocol`] |
//!
//! `docs/stateright.md` and `examples/` in the repository show more.

pub use dynamo_protocol as protocol;
pub use dynamo_udp::client;
#[cfg(feature = "verify")]
pub use {
    dynamo_engine as engine,
    dynamo_models::application::{self, Application},
    dynamo_models::check::{Check, Encoding, Engine, Report, Status},
    dynamo_models::scenario::{Property, Scenario},
    dynamo_models::search::Limits,
    dynamo_models::stateright::Snapshot,
    dynamo_models::{check, cluster_model as model, scenario, stateright as actor, trace, why},
    dynamo_simulator as sim,
};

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
