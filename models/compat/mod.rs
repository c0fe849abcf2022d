//! Deprecated modules of earlier releases. Each name forwards to its replacement.
//!
//! `explore/` has the deprecated search functions. `explorable.rs` has a trait bound of the
//! Explorer that depends on them. A deprecated name in a module that still exists is in the
//! `compat.rs` of that module.

#![allow(deprecated)]

#[cfg(feature = "stateright")]
pub(crate) mod explorable;
pub mod explore;

/// Re-exports modules under the paths that they had in earlier releases.
pub(crate) mod paths {
    pub use super::{explore, seal};
    pub use crate::analyses::{
        families, incident, moment, museum, promises, shrink, situation, theorems, ways,
    };
    pub use dynamo_cluster_model::{self as world, hashed, numbers};
}

pub mod seal {
    pub use crate::cluster_model::hashed::{fingerprint, long_fingerprint};

    #[deprecated(note = "use `hashed::Hashed`")]
    pub type Sealed<T> = crate::cluster_model::hashed::Hashed<T>;
}
