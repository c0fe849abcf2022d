//! The `[cluster]` table in the configuration files of nodes and simulations.

use dynamo_protocol::config::Config;
use dynamo_protocol::names::Problem;
use dynamo_protocol::ring::Member;
use dynamo_protocol::settings::{BadSetting, Settings};
use serde::{Deserialize, Serialize};
use std::fmt::Debug;
use std::ops::{Deref, DerefMut};

/// The `[cluster]` table of a configuration file. It contains the cluster's settings, and
/// dereferences to them.
///
/// The table also accepts the keys that describe the nodes of a model-checking scenario, so that
/// users can copy it from a scenario. Those keys must match the nodes that the file lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterTable {
    #[serde(flatten)]
    pub settings: Settings,
    /// A name that distinguishes this cluster from others with the same nodes and settings. A node
    /// refuses the data folder of a cluster with a different name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<u32>,
    /// The weight of each node; empty if all weigh 1.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub weights: Vec<u32>,
    /// The zone of each node; empty if there are no zones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
}

impl ClusterTable {
    /// Checks that the table agrees with `members`, the nodes that the file lists.
    pub fn check(&self, members: &[Member]) -> Result<(), BadSetting> {
        let count = members.len() as u32;
        is_true("nodes", &self.nodes.unwrap_or(count), &count)?;
        if !self.weights.is_empty() {
            let weights: Vec<u32> = members.iter().map(|member| member.weight).collect();
            is_true("weights", &self.weights, &weights)?;
        }
        if !self.zones.is_empty() {
            let zone = |member: &Member| member.zone.clone().unwrap_or_default();
            is_true("zones", &self.zones, &members.iter().map(zone).collect())?;
        }
        self.settings.check(Some(count))
    }

    /// Returns the core's configuration for a cluster whose initial members are `members`.
    pub fn config(&self, members: Vec<Member>) -> anyhow::Result<Config> {
        self.check(&members)?;
        let layout = self.settings.layout(members)?;
        Ok(Config::founded_as(self.name.as_deref(), self.settings, layout)?)
    }
}

fn is_true<T: PartialEq + Debug>(key: &'static str, said: &T, is: &T) -> Result<(), BadSetting> {
    if said == is {
        return Ok(());
    }
    let message = format!("{key} is {said:?}, but of the nodes in this file it is {is:?}");
    let problem = Problem::new(message, format!("correct or remove {key}"));
    Err(BadSetting { key: Some(key), problem })
}

impl From<Settings> for ClusterTable {
    fn from(settings: Settings) -> ClusterTable {
        let (weights, zones) = (Vec::new(), Vec::new());
        ClusterTable { settings, name: None, nodes: None, weights, zones }
    }
}

impl Deref for ClusterTable {
    type Target = Settings;

    fn deref(&self) -> &Settings {
        &self.settings
    }
}

impl DerefMut for ClusterTable {
    fn deref_mut(&mut self) -> &mut Settings {
        &mut self.settings
    }
}
