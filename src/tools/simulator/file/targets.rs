//! The nodes that a fault or a link names, by their numbers or by their zone.

use crate::file::setup::{Event, Simulation};
use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// One node, or all nodes of one zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected the number of a node, or the name of a zone")]
pub enum Target {
    /// The node with this number.
    Node(u32),
    /// The nodes of the zone with this name.
    Zone(String),
}

impl From<u32> for Target {
    fn from(node: u32) -> Target {
        Target::Node(node)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Node(node) => write!(f, "n{node}"),
            Target::Zone(zone) => write!(f, "zone {zone}"),
        }
    }
}

impl Simulation {
    /// Returns the numbers of the nodes that `targets` name.
    pub fn nodes_in<'t>(&self, targets: impl IntoIterator<Item = &'t Target>) -> Vec<u32> {
        let mut nodes = Vec::new();
        for target in targets {
            match target {
                Target::Node(node) => nodes.push(*node),
                Target::Zone(zone) => nodes.extend(self.nodes_of_zone(zone)),
            }
        }
        nodes
    }

    pub(crate) fn nodes_of_zone(&self, zone: &str) -> Vec<u32> {
        let zones = (0..).zip(&self.cluster.zones);
        zones.filter(|(_, own)| *own == zone).map(|(node, _)| node).collect()
    }

    /// Fails if `target` is not in the cluster. `place` says, for the error message, which part of
    /// the setup file names the target.
    pub(crate) fn check_target(&self, place: &str, target: &Target) -> Result<()> {
        match target {
            Target::Node(node) => {
                let last = self.nodes - 1;
                ensure!(*node <= last, "{place} names node {node}; the last one is {last}");
            }
            Target::Zone(zone) => {
                let zones = BTreeSet::from_iter(&self.cluster.zones);
                ensure!(!zones.is_empty(), "{place} names zone {zone:?}; set `zones` in [cluster]");
                ensure!(zones.contains(zone), "{place} names zone {zone:?}; use one of {zones:?}");
            }
        }
        Ok(())
    }
}

impl Event {
    /// Returns the TOML key of this event's fault, such as `crash`, and the fault's targets.
    /// Returns `None` unless the event has exactly one fault.
    pub(crate) fn fault(&self) -> Option<(&'static str, Vec<Target>)> {
        let faults = [
            ("crash", self.crash.clone().map(|target| vec![target])),
            ("erase", self.erase.clone().map(|target| vec![target])),
            ("mute", self.mute.clone()),
            ("deafen", self.deafen.clone()),
            ("split", self.split.clone()),
            ("clog", self.clog.clone().map(|(from, to)| vec![from, to])),
            ("slow", self.slow.clone().map(|(target, _)| vec![target])),
        ];
        let mut given = faults.into_iter().filter_map(|(key, targets)| Some((key, targets?)));
        given.next().filter(|_| given.next().is_none())
    }

    pub(crate) fn lasts_at(&self, ms: f64) -> bool {
        self.at_ms <= ms && ms < self.at_ms + self.for_ms
    }
}

/// Prints the fault without its times, as in `crash zone a`.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, targets) = self.fault().unwrap_or_default();
        f.write_str(key)?;
        targets.iter().try_for_each(|target| write!(f, " {target}"))
    }
}
