//! Builds the scenario that the flags of the command line describe.

use super::{DelaysArg, WithArg};
use crate::settings::SettingFlags;
use crate::verify::members::ZonesArg;
use crate::verify::scenarios;
use clap::Args;
use dynamo_models::scenario::{Choice, Fault, Faults, MAX_NODES, Problem, Property, Scenario};
use dynamo_models::scenario::{Deployment, Placement, StandardScenario, refit, select_properties};
use dynamo_protocol::settings::Settings;
use dynamo_udp::config::NodeConfig;
use jiff::{Span, SpanRelativeTo};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Command-line flags that describe a cluster.
#[derive(Args, Default)]
#[group(skip)]
pub(in crate::verify) struct ClusterFlags {
    /// Check the settings, nodes and ring of this node configuration file. Other flags override them
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    settings: SettingFlags,
    /// Number of nodes [default: N; N+1 if quorums are sloppy; with --config, all nodes of the file]
    #[arg(long, value_name = "COUNT")]
    nodes: Option<u8>,
    #[command(flatten)]
    zones: ZonesArg,
    /// People try these flags, so the error names the right command.
    #[arg(long = "clients", aliases = ["writers", "readers", "keys"], value_name = "COUNT", hide = true, value_parser = needs_a_file)]
    _clients: Option<u8>,
}

fn needs_a_file(_: &str) -> Result<u8, &'static str> {
    Err("clients and keys are set in a file: write one with `dynamo check --n 3 --print > my.toml`")
}

/// Command-line flags that change a named scenario. Without a name, the command checks their cluster
/// in a standard scenario with two clients.
#[derive(Args, Default)]
#[group(id = "Question", multiple = true)]
pub(crate) struct Question {
    #[command(flatten)]
    pub(in crate::verify) flags: ClusterFlags,
    #[arg(long, value_name = "KIND=COUNT,...", help = faults_help(), value_parser = faults)]
    pub(in crate::verify) faults: Option<FaultFlags>,
    /// Check only this property, and expect it to hold unless the file expects otherwise; may be
    /// repeated. If exactly one property is refuted, its counterexample is shown
    #[arg(long, value_name = "PROPERTY")]
    pub(in crate::verify) property: Vec<Property>,
    #[command(flatten)]
    pub(in crate::verify) bound: DelaysArg,
    #[command(flatten)]
    pub(in crate::verify) with: WithArg,
    /// Print the scenario as a file that you can edit, and check nothing
    #[arg(long)]
    pub(crate) print: bool,
    /// Whether `--outcomes` was given. The command then lists all possible outcomes, and ignores
    /// the scenario's table `[outcomes]`.
    #[arg(skip)]
    pub(in crate::verify) lists_outcomes: bool,
}

/// The parsed value of `--faults`: its original text, the fault budgets, and the zones that are
/// down.
#[derive(Clone, Default)]
pub(in crate::verify) struct FaultFlags {
    text: String,
    budgets: Faults,
    zones_down: Vec<String>,
}

pub(in crate::verify) fn faults(text: &str) -> Result<FaultFlags, Problem> {
    let (mut flags, mut others) =
        (FaultFlags { text: text.into(), ..FaultFlags::default() }, Vec::new());
    for part in text.split(',') {
        match part.split_once('=').filter(|it| it.0.trim().eq_ignore_ascii_case("down")) {
            Some((_, zone)) if zone.parse::<i64>().is_err() => flags.zones_down.push(zone.into()),
            _ => others.push(part),
        }
    }
    if !others.is_empty() {
        flags.budgets = others.join(",").parse()?;
    }
    if !flags.zones_down.is_empty() && !flags.budgets.down.is_none() {
        return Err(Problem::new("down has both a zone and a number", "give one of the two"));
    }
    Ok(flags)
}

impl Question {
    /// Prepares the flags for changing a scenario that the user has named. Converts the cluster
    /// settings, `--nodes` and `--faults` into the equivalent entries of `--with`, such as `r=2`.
    pub(in crate::verify) fn aim_at_a_scenario(&mut self) -> anyhow::Result<()> {
        let settings = std::mem::take(&mut self.flags.settings).0;
        let mut choices =
            Vec::from_iter(settings.iter().map(|(key, value)| Choice::new(key, value)));
        choices.extend(self.flags.nodes.take().map(|nodes| Choice::new("nodes", nodes)));
        if let Some(faults) = self.faults.take() {
            anyhow::ensure!(
                faults.zones_down.is_empty(),
                "down=ZONE does not change a scenario: set down in its [faults], or use --n and --zones"
            );
            choices.push(faults.text.parse()?);
        }
        self.with.begin_with(choices);
        Ok(())
    }

    /// Returns the cluster that `--config` or `--zones` describes, or `None` without these flags.
    fn deployment(&self) -> anyhow::Result<Option<Deployment>> {
        let file = self.flags.config.as_deref();
        let Some(members) = self.flags.zones.members(file)? else { return Ok(None) };
        let settings = file.map(NodeConfig::read).transpose()?.map(|node| node.cluster.settings);
        Ok(Some(Deployment { settings, placement: Placement::of_members(&members.all) }))
    }

    /// Loads the scenario in `file`, on the cluster of `--config` or `--zones` if one is given.
    pub(in crate::verify) fn load(&self, file: &Path) -> anyhow::Result<Scenario> {
        let Some(deployment) = self.deployment()? else { return scenarios::load(file) };
        let (text, name) = (scenarios::text(file)?, file.display().to_string());
        let scenario = Scenario::parse_on(&text, &name, Some(&deployment));
        scenario.map(scenarios::with_protocol).map_err(|error| {
            // Only a TOML syntax error has a column. Do not blame the flags for such an error.
            if error.column.is_some() {
                return error.into();
            }
            let (file, flag) = (file.display(), self.member_flag());
            anyhow::anyhow!("{file} with{flag}: {}", Problem::new(error.message, error.help))
        })
    }

    /// Returns `--config` or `--zones` with its value, after a space; empty if neither is given.
    pub(in crate::verify) fn member_flag(&self) -> String {
        self.flags.zones.flag(self.flags.config.as_deref())
    }

    /// Fails if the user gave `--config` or `--zones`. Call this when the thing to check defines
    /// its own cluster, so that these flags cannot apply. `what` names that thing in the error.
    pub(in crate::verify) fn refuse_members(&self, what: &str) -> anyhow::Result<()> {
        let flag = self.member_flag();
        anyhow::ensure!(flag.is_empty(), "{what} has its own cluster; remove{flag}");
        Ok(())
    }

    /// Whether the settings come from a node's configuration file (`--config`).
    pub(super) fn has_config(&self) -> bool {
        self.flags.config.is_some()
    }

    /// Whether the flags describe a cluster.
    pub(super) fn names_a_cluster(&self) -> bool {
        self.has_config() || self.flags.settings.keys().any(|key| key == "n")
    }

    /// The scenario that the flags describe. If the flags give no cluster, a program with a
    /// protocol variant returns a small default scenario, and the shipped `dynamo` returns `None`.
    pub(crate) fn scenario(&self) -> anyhow::Result<Option<Scenario>> {
        let Some((nodes, settings)) = self.cluster()? else {
            let is_about_one =
                self.flags.zones.nodes(self.flags.nodes)?.is_some() || self.faults.is_some();
            anyhow::ensure!(
                !is_about_one && self.flags.settings.keys().next().is_none(),
                "no cluster was given: add --n, as in --n 3, or --config with a node's file"
            );
            let Some(mut scenario) = scenarios::first_of_variant() else { return Ok(None) };
            self.narrow(&mut scenario)?;
            return Ok(Some(scenario));
        };
        let FaultFlags { budgets: faults, zones_down, .. } =
            self.faults.clone().unwrap_or_default();
        let nodes = self.flags.nodes.map_or(nodes, usize::from);
        let placement = self.placement(&settings, nodes)?;
        let request = StandardScenario {
            settings,
            nodes: if placement.is_real() { placement.ring.names.len() } else { nodes },
            placement,
            faults,
            zones_down: &zones_down,
            properties: &self.property,
            names_handoff: self.is_given("handoff"),
            note: self.note(),
            sample_size: self.has_config().then(|| self.flags.nodes.unwrap_or(MAX_NODES)),
        };
        let mut scenario = scenarios::with_protocol(request.build()?);
        self.narrow(&mut scenario)?;
        Ok(Some(scenario))
    }

    fn is_given(&self, setting: &str) -> bool {
        self.flags.settings.keys().any(|key| key == setting) || self.with.chooses(setting)
    }

    /// Returns the sentence for the scenario's note that says where its settings and nodes come
    /// from, if that is a configuration file.
    fn note(&self) -> String {
        let Some(file) = &self.flags.config else { return String::new() };
        format!(" The settings and nodes are those of {}.", file.display())
    }

    /// Returns the scenario file for `--print`. `named` lists the scenarios given on the command
    /// line. The result is empty if the user described the scenario with flags instead.
    pub(super) fn file_to_print(&self, named: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
        match named {
            [] if self.scenario()?.is_some() => Ok(Vec::new()),
            [name] => Ok(vec![scenarios::file(name)?]),
            _ => anyhow::bail!(
                "--print needs one scenario: name it, as in `dynamo check hint --print`, or add --n, as in --n 3"
            ),
        }
    }

    /// Returns the names, weights and zones that `--config` or `--zones` gives. A cluster without
    /// zones shrinks or grows to `nodes` nodes. One with zones keeps all its members.
    fn placement(&self, settings: &Settings, nodes: usize) -> anyhow::Result<Placement> {
        let Some(members) = self.flags.zones.members(self.flags.config.as_deref())? else {
            return Ok(Placement::default());
        };
        let mut placement = Placement::of_members(&members.all);
        if !members.has_zones() {
            placement.resize(nodes);
            return Ok(placement);
        }
        let (file, count) = (&members.source, members.all.len());
        anyhow::ensure!(
            usize::from(self.flags.nodes.unwrap_or(0).max(settings.n)) <= count,
            "{file} has the zones of only {count} nodes: ask for fewer, or write a scenario with `zones`"
        );
        Ok(placement)
    }

    fn cluster(&self) -> anyhow::Result<Option<(usize, Settings)>> {
        let nodes = self.flags.zones.nodes(self.flags.nodes)?.map(u32::from);
        if let Some(file) = &self.flags.config {
            let config = NodeConfig::read(file)?;
            let settings = self.flags.settings.over(config.cluster.settings, nodes)?;
            let members = config.nodes.len() + usize::from(config.joiner.is_some());
            return Ok(Some((members.max(settings.n.into()), settings)));
        }
        if !self.flags.settings.keys().any(|key| key == "n") {
            return Ok(None);
        }
        let settings = self.flags.settings.new_cluster(3, nodes)?;
        Ok(Some((settings.least_nodes().into(), settings)))
    }

    /// Applies `--delays`, `--with` and `--without` to `scenario`. If `--property` is given, keeps
    /// only those properties. A property that the scenario does not list is added.
    pub(crate) fn narrow(&self, scenario: &mut Scenario) -> anyhow::Result<()> {
        self.bound.apply(scenario)?;
        self.with.apply(scenario)?;
        select_properties(scenario, &self.property);
        // If the scenario stands for a larger cluster, the changes may need more nodes in the
        // model. The check would add them itself, but `--print` and the error for too many nodes
        // need them now.
        refit(scenario)?;
        self.with.leave_out(scenario, !self.lists_outcomes)
    }
}

fn faults_help() -> String {
    format!(
        "Budgets of faults, as in crashes=1,drops=1 (of {} and total). With down=2, any two nodes are down throughout, and with down=east, that zone",
        Fault::budgets()
    )
}

/// Parses `512MiB`; a bare number is bytes.
pub(crate) fn bytes(text: &str) -> Result<u64, String> {
    parse_size::parse_size(text).map_err(|_| "write a size as in 512MiB or 4GiB".into())
}

/// Parses `30s`, `5m` or `1h`; a bare number is seconds.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    if let Ok(seconds) = text.parse() {
        return Ok(Duration::from_secs(seconds));
    }
    let time = text.parse::<Span>().and_then(|span| {
        Duration::try_from(span.to_duration(SpanRelativeTo::days_are_24_hours())?)
    });
    time.map_err(|_| "write a time as in 30s, 5m or 1h".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_units_from_milliseconds_to_weeks_and_is_not_negative() {
        let minutes = [("60", 1), ("60000ms", 1), ("60s", 1), ("5m", 5), ("5min", 5), ("0s", 0)];
        let longer = [("1h30m", 90), ("1h 30m", 90), ("1.5h", 90), ("2d", 2880), ("1week", 10_080)];
        for (text, minutes) in minutes.into_iter().chain(longer) {
            assert_eq!(duration(text), Ok(Duration::from_secs(60 * minutes)), "{text}");
        }
        for text in ["", "soon", "-5s", "5s ago", "5x"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
