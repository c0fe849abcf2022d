//! The table `[steady]` of a setup file: clients that continue to write after the last fault.
//! `world/backlog.rs` checks that background work, such as hint handoff, finishes under this load.

use crate::file::unsteady::LinkBounds;
use serde::{Deserialize, Serialize};

/// A write load that continues after the last fault, at the rate `load.rate`. It determines the
/// operations and keys of the whole run, so `load.mix` and `load.choice` are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Steady {
    /// The keys that the clients write.
    pub writes: WritePattern,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) large: Option<LargeValues>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) links: Option<LinkBounds>,
}

/// Makes one value in every `one_in` large. Such a value has `bytes` bytes instead of
/// `load.value-bytes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct LargeValues {
    pub(crate) bytes: u32,
    pub(crate) one_in: u32,
}

/// Which keys the clients write in a simulation with the table `[steady]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum WritePattern {
    /// New keys in ascending order, such as order numbers.
    Rising,
    /// Random keys, most of which are new.
    Scattered,
    /// New keys in ascending order, each of which is deleted two seconds after it was written.
    Queue,
    /// Random keys until the last fault. After it, all clients update the same key.
    Hot,
}
