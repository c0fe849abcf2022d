//! A whole setup file: the [`Setup`], and the tables `[changes]`, `[steady]` and `[library]`.
//! `models/simulations/changes.toml` is an example.

use crate::file::check::within;
use crate::file::procedure::Procedure;
use crate::file::setup::{Contact, MAX_MS, Setup};
use crate::file::steady::Steady;
use anyhow::{Context as _, Result, anyhow, ensure};
use dynamo_protocol::config::Config;
use dynamo_protocol::quorum::level::{Count, Level};
use dynamo_protocol::ring::Replication;
use dynamo_server::internal::parse_with_extras;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The content of a whole setup file, which describes what to simulate.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Simulation {
    /// The cluster, its clients and its faults.
    #[serde(flatten)]
    pub setup: Setup,
    /// The changes of members and quorums during the run; `None` if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes: Option<Changes>,
    /// A write load that continues after the last fault; `None` if the clients stop at that point.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub steady: Option<Steady>,
    /// If set, the clients send their requests through the real client library. If `None`, the
    /// simulator's own simple clients send them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub library: Option<Library>,
}

#[derive(Deserialize)]
struct ExtraTables {
    changes: Option<Changes>,
    steady: Option<Steady>,
    library: Option<Library>,
}

/// The table `[library]`, which has no keys. If the table is present, each simulated client runs
/// the real `Client` of the client library.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Library {}

/// The table `[changes]`: how a simulated operator changes the members and the quorums during a
/// run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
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

impl From<Setup> for Simulation {
    fn from(setup: Setup) -> Simulation {
        Simulation { setup, changes: None, steady: None, library: None }
    }
}

impl Simulation {
    /// Reads and checks a setup file.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn read(path: &Path) -> Result<Simulation> {
        let text = dynamo_latency::read(path)?;
        let fits = |setup: &Setup| setup.cluster.check(&setup.members());
        let (mut setup, ExtraTables { changes, steady, library }) =
            parse_with_extras(path, &text, &["changes", "steady", "library"], fits)?;
        setup.folder = path.parent().unwrap_or(Path::new("")).into();
        let simulation = Simulation { setup, changes, steady, library };
        simulation.check().with_context(|| path.display().to_string())?;
        Ok(simulation)
    }

    /// Formats this simulation as a setup file.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn to_toml(&self) -> Result<String> {
        Ok(toml::to_string(self)?)
    }

    pub(crate) fn check(&self) -> Result<()> {
        self.setup.check()?;
        if let Some(steady) = self.steady {
            steady.check(&self.setup)?;
        }
        self.check_library()?;
        self.config().and(self.levels()).map(drop)
    }

    /// Fails if the setup has the table `[library]` together with a setting that the simulation of
    /// the client library does not support.
    pub(crate) fn check_library(&self) -> Result<()> {
        if self.library.is_none() {
            return Ok(());
        }
        let load = &self.setup.load;
        ensure!(cfg!(unix), "[library] needs a Unix system; remove the table");
        ensure!(!self.setup.sealed, "[library] cannot check sealed requests; remove `sealed`");
        ensure!(self.steady.is_none(), "[library] cannot keep up a load; remove [steady]");
        ensure!(load.probes_ms.is_empty(), "[library] cannot time a get; remove load.probes-ms");
        ensure!(
            load.contact == Contact::Random,
            "[library] chooses the nodes itself; remove load.contact"
        );
        Ok(())
    }

    /// Returns the configuration with which the cluster is founded.
    pub(crate) fn config(&self) -> Result<Config> {
        let (setup, config) = (&self.setup, self.setup.config()?);
        let Some(changes) = &self.changes else { return Ok(config) };
        changes.check(setup)?;
        let founders = changes.founders.unwrap_or(setup.nodes - changes.spares);
        let most = u8::try_from(founders).unwrap_or(u8::MAX);
        let [n, r, w] = [setup.cluster.n, setup.cluster.r, setup.cluster.w].map(|it| it.min(most));
        let settings = Replication { n, r, w }.over(&setup.cluster);
        let layout = settings.layout(setup.members()[..founders as usize].to_vec())?;
        Ok(Config::founded_as(setup.cluster.name.as_deref(), settings, layout)?)
    }

    pub(crate) fn levels(&self) -> Result<Vec<Level>> {
        let names = self.changes.iter().flat_map(|changes| &changes.levels);
        let level = |name: &String| {
            let count: Count = name.parse().map_err(|error| anyhow!("changes.levels: {error}"))?;
            within("a number in changes.levels", count.of(1).into(), 1, self.setup.nodes)?;
            Ok(Level::from(count))
        };
        names.map(level).collect()
    }
}

impl Changes {
    fn check(&self, setup: &Setup) -> Result<()> {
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
