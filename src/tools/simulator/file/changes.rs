//! The table `[changes]` of a setup file. `models/simulations/changes.toml` is an example.

use crate::file::check::within;
use crate::file::procedure::Procedure;
use crate::file::setup::{MAX_MS, Simulation};
use anyhow::{Context as _, Result, anyhow, ensure};
use dynamo_protocol::config::Config;
use dynamo_protocol::quorum::level::{Count, Level};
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

impl Simulation {
    /// Returns the configuration with which the cluster is founded.
    pub(crate) fn founding_config(&self) -> Result<Config> {
        let config = self.config()?;
        let Some(changes) = &self.changes else { return Ok(config) };
        changes.check(self)?;
        let founders = changes.founders.unwrap_or(self.nodes - changes.spares);
        let most = u8::try_from(founders).unwrap_or(u8::MAX);
        let [n, r, w] = [self.cluster.n, self.cluster.r, self.cluster.w].map(|it| it.min(most));
        let settings = Replication { n, r, w }.over(&self.cluster);
        self.founded_by(founders, settings)
    }

    pub(crate) fn levels(&self) -> Result<Vec<Level>> {
        let names = self.changes.iter().flat_map(|changes| &changes.levels);
        let level = |name: &String| {
            let count: Count = name.parse().map_err(|error| anyhow!("changes.levels: {error}"))?;
            within("a number in changes.levels", count.of(1).into(), 1, self.nodes)?;
            Ok(Level::from(count))
        };
        names.map(level).collect()
    }
}

impl Changes {
    fn check(&self, setup: &Simulation) -> Result<()> {
        within("changes.spares", self.spares, 0, setup.nodes - u32::from(setup.cluster.n))?;
        within("changes.founders", self.founders.unwrap_or(1), 1, setup.nodes - self.spares)?;
        within("changes.every-ms", self.every_ms.unwrap_or(1), 1, MAX_MS)?;
        within("changes.down-after-ms", self.down_after_ms.unwrap_or(0), 0, MAX_MS)?;
        let has_pace = self.procedures.is_empty() || self.every_ms.is_some();
        ensure!(has_pace, "changes.procedures would never begin; set changes.every-ms");
        self.replications.iter().try_for_each(|replication| {
            within("n in changes.replications", replication.n.into(), 1, setup.nodes)?;
            replication.check().context("changes.replications")
        })
    }
}
