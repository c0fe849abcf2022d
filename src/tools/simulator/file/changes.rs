//! The table `[changes]` of a setup file. `models/simulations/changes.toml` is an example.

use crate::file::procedure::Procedure;
use dynamo_protocol::ring::Replication;
use serde::{Deserialize, Serialize};

/// The table `[changes]`: how a simulated operator changes the members and the quorums during a
/// run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Changes {
    /// The number of spare nodes, which are not members when the clients begin. The spares are the
    /// nodes with the highest numbers.
    pub spares: u32,
    /// The number of nodes in the cluster's first layout. By default, all members are in it. With
    /// fewer founders, N, R and W are at first limited to their number. The cluster then grows to
    /// its configured members and quorums before clients and faults begin.
    pub founders: Option<u32>,
    /// The mean time between two changes, in milliseconds. Each change is a join, a leave, a
    /// replacement, or a switch to one of `replications`. `None` means that nothing changes.
    pub every_ms: Option<u64>,
    /// The values that N, R and W may change to.
    pub replications: Vec<Replication>,
    /// When a layout change has lasted this many milliseconds, the operator declares the suspected
    /// members down, so that the change can finish without them. `None` means never.
    pub down_after_ms: Option<u64>,
    /// Consistency levels, such as `"all"`. Half of the requests ask for one of them.
    pub levels: Vec<String>,
    /// Operator's procedures, such as replacing a dead node. If any are listed, three of four
    /// changes are one of these procedures instead of an ordinary change.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub procedures: Vec<Procedure>,
}
