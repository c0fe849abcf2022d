//! Reads and validates a simulation's setup file, and converts it to a configuration of the
//! protocol core.

use crate::file::changes::Changes;
use crate::file::demands::{Demand, demand_on};
use crate::file::setup::{Choice, Contact, Mix, Property, Simulation};
use crate::file::setup::{MAX_CLIENTS, MAX_KEYS, MAX_MS, MAX_NODES, MAX_SKEW_MS};
use crate::file::steady::Steady;
use crate::file::unsteady::LinkBounds;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::limits::MAX_VALUE_BYTES;
use dynamo_protocol::quorum::level::{Count, Level};
use dynamo_protocol::ring::{Layout, Member, Replication};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Versioning;
use dynamo_server::cluster::ClusterTable;
use std::fmt::Display;
use std::path::Path;

type Change<'a> = &'a dyn Fn(&mut Simulation) -> Result<()>;

impl Simulation {
    /// Returns the default setup of a simulation. It has five nodes with N=3 and R=W=2, and all
    /// faults that such a cluster must survive.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn usual() -> Simulation {
        let text = include_str!("faults.toml");
        toml::from_str(text).expect("a test reads it")
    }

    /// Parses and checks the text of a setup file.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn parse(text: &str) -> Result<Simulation> {
        Simulation::parse_file(Path::new("the simulation"), text, &|_| Ok(()))
    }

    /// Reads and checks a setup file.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn read(path: &Path) -> Result<Simulation> {
        Simulation::read_changed(path, &|_| Ok(()))
    }

    /// Reads a setup file, applies `change` to it, and checks the result.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn read_changed(path: &Path, change: Change<'_>) -> Result<Simulation> {
        Simulation::parse_file(path, &dynamo_latency::read(path)?, change)
    }

    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    fn parse_file(path: &Path, text: &str, change: Change<'_>) -> Result<Simulation> {
        let fits = |simulation: &Simulation| simulation.cluster.check(&simulation.members());
        let mut simulation = dynamo_server::file::parse(path, text, fits)?;
        simulation.folder = path.parent().unwrap_or(Path::new("")).into();
        change(&mut simulation)?;
        simulation.check().with_context(|| path.display().to_string())?;
        Ok(simulation)
    }

    /// Formats this simulation as a setup file.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn to_toml(&self) -> Result<String> {
        Ok(toml::to_string(self)?)
    }

    /// Validates the setup. The distributions of delays are validated later, when a run begins.
    pub fn check(&self) -> Result<()> {
        let (load, network) = (&self.load, &self.network);
        within("nodes", self.nodes, 1, MAX_NODES)?;
        for (key, count) in [("names", self.names.len()), ("ids", self.ids.len())] {
            let nodes = self.nodes as usize;
            ensure!(count == 0 || count == nodes, "{key} has {count} values; give {nodes}");
        }
        within("load.clients", load.clients, 1, MAX_CLIENTS)?;
        within("load.keys", load.keys, 1, MAX_KEYS)?;
        within("load.duration-ms", load.duration_ms, 1, MAX_MS)?;
        within("load.timeout-ms", load.timeout_ms, 1, MAX_MS)?;
        within("load.value-bytes", load.value_bytes, 0, MAX_VALUE_BYTES as u32)?;
        within("settle-ms", self.settle_ms, 0, MAX_MS)?;
        within("machines.flush-ms", self.machines.flush_ms, 1, MAX_MS)?;
        within("machines.clock-skew-ms", self.machines.clock_skew_ms, 0, MAX_SKEW_MS)?;
        within("network.loss", network.loss, 0.0, 1.0)?;
        within("network.duplicate", network.duplicate, 0.0, 1.0)?;
        network.mbit.map_or(Ok(()), |mbit| within("network.mbit", mbit, 0.1, 1e6))?;
        for link in &network.links {
            within("a link's loss", link.loss, 0.0, 1.0)?;
            for target in link.from.iter().chain(&link.to) {
                self.check_target("a link", target)?;
            }
        }
        for zone in &load.zones {
            self.check_zone("load.zones", zone)?;
        }
        let lacks_zones = load.contact == Contact::Zone && load.zones.is_empty();
        ensure!(
            !lacks_zones,
            "load.contact is \"zone\", but the clients have none; set load.zones"
        );
        if let Some(rate) = load.rate {
            ensure!(rate > 0.0 && rate <= 1e6, "load.rate is {rate}; use up to 1000000 a second");
        }
        let mix = load.mix.weights();
        let is_weight = |weight: &f64| weight.is_finite() && *weight >= 0.0;
        let is_mix = mix.iter().all(is_weight) && mix.iter().sum::<f64>() > 0.0;
        ensure!(is_mix, "load.mix has no valid weights; use 0 or more, and at least one above 0");
        load.probes_ms.iter().try_for_each(|ms| within("load.probes-ms", *ms, 0.0, 1e9))?;
        for (name, ms) in self.timers.named() {
            within(&format!("timers.{name}"), ms, 1, MAX_MS)?;
        }
        for property in self.holds.iter().chain(&self.may_fail) {
            ensure!(*property != Property::Refines, "a setup cannot name `refines`; use --refine");
            let is_judged = demand_on(*property) != Demand::Unjudged;
            ensure!(is_judged, "`{property}` cannot be simulated; ask `dynamo check`");
        }
        match load.choice {
            Choice::Uniform => {}
            Choice::Hotspot { keys, share } => {
                within("a hotspot's share", share, 0.0, 1.0)?;
                within("a hotspot's keys", keys, 1, load.keys)?;
            }
            Choice::Zipf(s) => within("the exponent of zipf", s, 0.0, 10.0)?,
        }
        self.check_faults()?;
        self.config()?;
        if let Some(steady) = self.steady {
            steady.check(self)?;
        }
        self.check_library()?;
        self.founding_config().and(self.levels()).map(drop)
    }

    /// Fails if the setup has the table `[library]` together with a setting that the simulation of
    /// the client library does not support.
    pub(crate) fn check_library(&self) -> Result<()> {
        if self.library.is_none() {
            return Ok(());
        }
        let load = &self.load;
        ensure!(cfg!(unix), "[library] needs a Unix system; remove the table");
        ensure!(!self.sealed, "[library] cannot check sealed requests; remove `sealed`");
        ensure!(self.steady.is_none(), "[library] cannot keep up a load; remove [steady]");
        ensure!(load.probes_ms.is_empty(), "[library] cannot time a get; remove load.probes-ms");
        ensure!(
            load.contact == Contact::Random,
            "[library] chooses the nodes itself; remove load.contact"
        );
        Ok(())
    }

    fn check_faults(&self) -> Result<()> {
        let faults = &self.faults;
        for (every_ms, _) in faults.repeated().into_iter().flatten() {
            within("every-ms of a fault", every_ms, 0.1, 1e9)?;
            let times = self.load.duration_ms as f64 / every_ms;
            ensure!(times <= 1e6, "a fault would happen {times:.0} times; use a longer every-ms");
        }
        within("one-way", faults.partitions.as_ref().map_or(0.0, |f| f.one_way), 0.0, 1.0)?;
        within("erase", faults.crashes.as_ref().map_or(0.0, |f| f.erase), 0.0, 1.0)?;
        let slow = faults.events.iter().filter_map(|event| event.slow.as_ref()).map(|(_, ms)| *ms);
        for ms in slow.chain(faults.slowness.as_ref().map(|f| f.extra_ms)) {
            within("the extra time of a slow node", ms, 0.0, 10_000.0)?;
        }
        for event in &faults.events {
            let at_ms = event.at_ms;
            within("at-ms of an event", at_ms, 0.0, MAX_MS as f64)?;
            within("for-ms of an event", event.for_ms, 0.0, MAX_MS as f64)?;
            let Some((_, targets)) = event.fault() else {
                bail!(
                    "the event at {at_ms} ms must have exactly one of crash, erase, mute, deafen, \
                     split, clog and slow"
                );
            };
            for target in &targets {
                self.check_target(&format!("the event at {at_ms} ms"), target)?;
            }
        }
        Ok(())
    }

    /// Whether a violation of this property fails the simulation.
    pub fn must_hold(&self, property: Property) -> bool {
        // `unique-dots` applies only to dotted version vectors. The other versioning schemes have
        // no dots (write ids).
        let is_judged =
            property != Property::UniqueDots || self.cluster.versioning == Versioning::Dotted;
        let is_demanded = demand_on(property) == Demand::MustHold;
        let is_expected = is_demanded && !self.may_fail.contains(&property);
        is_judged && is_expected || self.holds.contains(&property)
    }

    /// Builds the protocol core's configuration from this setup.
    pub fn config(&self) -> Result<Config> {
        let checked = self.cluster.check(&self.members()).map_err(anyhow::Error::from);
        let config = checked.and_then(|()| self.founded_by(self.nodes, self.cluster.settings));
        config.map_err(|error| anyhow::anyhow!("[cluster]: {error}"))
    }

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

    /// Returns the configuration of a new cluster whose members are the first `founders` nodes.
    pub(crate) fn founded_by(&self, founders: u32, settings: Settings) -> Result<Config> {
        let mut members = self.members();
        members.truncate(founders as usize);
        for (member, id) in members.iter_mut().zip(&self.ids) {
            member.id = NodeId(*id);
        }
        let layout = Layout::numbered_in_order(settings.strategy, settings.n, members)?;
        Ok(Config::founded_as(self.cluster.name.as_deref(), settings, layout)?)
    }

    /// Returns this setup with one node less.
    pub(crate) fn without_last_node(&self) -> Simulation {
        let mut smaller = Simulation { nodes: self.nodes - 1, ..self.clone() };
        smaller.names.truncate(smaller.nodes as usize);
        smaller.ids.truncate(smaller.nodes as usize);
        smaller
    }

    /// The name of the node with this number.
    pub(crate) fn name(&self, node: u32) -> String {
        self.names.get(node as usize).cloned().unwrap_or_else(|| format!("n{node}"))
    }

    pub(crate) fn members(&self) -> Vec<Member> {
        (0..self.nodes.min(MAX_NODES)).map(|id| self.member(id)).collect()
    }

    pub(crate) fn member(&self, id: u32) -> Member {
        let ClusterTable { weights, zones, .. } = &self.cluster;
        Member {
            id: NodeId(id.into()),
            name: self.name(id),
            weight: weights.get(id as usize).copied().unwrap_or(1),
            zone: zones.get(id as usize).filter(|zone| !zone.is_empty()).cloned(),
            address: String::new(),
        }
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

impl Steady {
    pub(crate) fn check(self, setup: &Simulation) -> Result<()> {
        let load = &setup.load;
        let rate = load.rate.context("[steady] needs a fixed rate; set load.rate")?;
        let has_other_end = load.requests.is_some() || !load.probes_ms.is_empty();
        ensure!(!has_other_end, "[steady] does not stop; remove load.requests and load.probes-ms");
        let needed = (rate * (load.duration_ms + setup.settle_ms) as f64 / 1000.0).ceil();
        ensure!(
            f64::from(load.keys) >= needed,
            "[steady] would run out of new keys; raise load.keys to {needed}, or lower settle-ms"
        );
        if let Some(large) = self.large {
            within("steady.large.bytes", large.bytes, 0, MAX_VALUE_BYTES as u32)?;
            within("steady.large.one-in", large.one_in, 1, u32::MAX)?;
        }
        self.links.map_or(Ok(()), |links| links.check(setup))
    }
}

impl LinkBounds {
    fn check(self, setup: &Simulation) -> Result<()> {
        within("steady.links.every-ms", self.every_ms, 1, MAX_MS)?;
        within("steady.links.max-slowdown-percent", self.max_slowdown_percent, 0, 99)?;
        within("steady.links.max-loss-percent", self.max_loss_percent, 0, 100)?;
        within("steady.links.max-late-percent", self.max_late_percent, 0, 100)?;
        let has_rate = self.max_slowdown_percent == 0 || setup.network.mbit.is_some();
        ensure!(has_rate, "steady.links.max-slowdown-percent needs a rate; set network.mbit");
        Ok(())
    }
}

impl Mix {
    /// Returns the weights of the five operations: get, put, update, blind put and delete.
    pub(crate) fn weights(&self) -> [f64; 5] {
        [self.get, self.put, self.update, self.blind, self.delete]
    }
}

fn within<T: PartialOrd + Display>(name: &str, value: T, low: T, high: T) -> Result<()> {
    ensure!((&low..=&high).contains(&&value), "{name} is {value}; use {low} to {high}");
    Ok(())
}
