//! Finds the nodes that a fault or a link names, by their numbers, their names or their zone.

use crate::file::setup::{ScheduledFault, Simulation, Target};
use anyhow::{Result, ensure};
use std::collections::BTreeSet;

impl Simulation {
    /// Returns the numbers of the nodes that `targets` name.
    pub fn nodes_in<'t>(&self, targets: impl IntoIterator<Item = &'t Target>) -> Vec<u32> {
        let mut nodes = Vec::new();
        for target in targets {
            match target {
                Target::Node(node) => nodes.push(*node),
                Target::Name(zone) if self.has_zone(zone) => nodes.extend(self.nodes_of_zone(zone)),
                Target::Name(name) => nodes.extend(self.node_called(name)),
            }
        }
        nodes
    }

    fn has_zone(&self, zone: &str) -> bool {
        !zone.is_empty() && self.cluster.zones.iter().any(|own| own == zone)
    }

    fn node_called(&self, name: &str) -> Option<u32> {
        (0..self.nodes).find(|node| self.name(*node) == name)
    }

    /// Describes the fault of `event` without its times, as in `crash zone a`.
    pub(crate) fn describe(&self, event: &ScheduledFault) -> String {
        let (key, targets) = event.fault().unwrap_or_default();
        let mut words = vec![key.to_owned()];
        words.extend(targets.into_iter().map(|target| match target {
            Target::Node(node) => self.name(node),
            Target::Name(zone) if self.has_zone(&zone) => format!("zone {zone}"),
            Target::Name(name) => name,
        }));
        words.join(" ")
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
            Target::Name(name) if self.node_called(name).is_some() => {}
            Target::Name(name) if self.names.is_empty() => self.check_zone(place, name)?,
            Target::Name(name) => {
                let known = self.cluster.zones.iter().chain(&self.names);
                let known = BTreeSet::from_iter(known.filter(|known| !known.is_empty()));
                ensure!(self.has_zone(name), "{place} names {name:?}; use one of {known:?}");
            }
        }
        Ok(())
    }

    /// Like [`Simulation::check_target`], but accepts only the name of a zone.
    pub(crate) fn check_zone(&self, place: &str, zone: &String) -> Result<()> {
        let zones = BTreeSet::from_iter(self.cluster.zones.iter().filter(|own| !own.is_empty()));
        ensure!(!zones.is_empty(), "{place} names zone {zone:?}; set `zones` in [cluster]");
        ensure!(zones.contains(zone), "{place} names zone {zone:?}; use one of {zones:?}");
        Ok(())
    }
}

impl ScheduledFault {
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
