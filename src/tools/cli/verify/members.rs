//! The cluster's members, from a node's configuration file (`--config`) or from `--zones`.

use anyhow::ensure;
use dynamo_models::scenario::check_zone;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::Member;
use dynamo_text_files::quoted;
use dynamo_udp::config::NodeConfig;
use std::path::Path;

#[derive(clap::Args, Default)]
pub(super) struct ZonesArg {
    /// The zone of each node, as in a,a,b,b,c,c. It also gives the number of nodes
    #[arg(long, value_name = "ZONE,...", value_delimiter = ',', conflicts_with = "config")]
    zones: Vec<String>,
}

pub(super) struct Members {
    pub(super) all: Vec<Member>,
    /// Where the members come from, for use in messages: the file's path, or `--zones`.
    pub(super) source: String,
}

impl ZonesArg {
    /// Returns the number of nodes: the number of values of `--zones`, or else `given`, the value
    /// of `--nodes`. Fails if the two flags disagree.
    pub(super) fn nodes(&self, given: Option<u8>) -> anyhow::Result<Option<u8>> {
        let count = self.zones.len();
        if count == 0 {
            return Ok(given);
        }
        let nodes = given.or(count.try_into().ok()).unwrap_or(u8::MAX);
        ensure!(
            count == usize::from(nodes),
            "--zones has {count} values for {nodes} nodes: give one for each node"
        );
        Ok(Some(nodes))
    }

    /// Returns the members in the configuration `file`, or else one member for each value of
    /// `--zones`. Returns `None` if neither is given.
    pub(super) fn members(&self, file: Option<&Path>) -> anyhow::Result<Option<Members>> {
        if let Some(file) = file {
            let (all, source) = (of(&NodeConfig::read(file)?), file.display().to_string());
            crate::warn_of_zones(all.iter().flat_map(|member| &member.zone));
            return Ok(Some(Members { all, source }));
        }
        let mut all = Vec::new();
        for (id, zone) in (0..).map(NodeId).zip(&self.zones) {
            check_zone(zone)?;
            let (name, zone) = (id.to_string(), Some(zone.clone()));
            all.push(Member { id, name, weight: 1, zone, address: String::new() });
        }
        crate::warn_of_zones(&self.zones);
        Ok((!all.is_empty()).then(|| Members { all, source: "--zones".into() }))
    }

    /// Returns the flag that selects the members, for suggested commands: `--config` with `file`, or
    /// `--zones`. The text begins with a space, and is empty if neither is given.
    pub(super) fn flag(&self, file: Option<&Path>) -> String {
        match file {
            Some(file) => format!(" --config {}", quoted(file)),
            None if self.zones.is_empty() => String::new(),
            None => format!(" --zones {}", self.zones.join(",")),
        }
    }
}

impl Members {
    pub(super) fn has_zones(&self) -> bool {
        self.all.iter().any(|member| member.zone.is_some())
    }
}

/// Returns the members in `config`: the cluster's initial nodes, followed by the joining node if
/// there is one.
pub(super) fn of(config: &NodeConfig) -> Vec<Member> {
    let mut members: Vec<Member> = config.nodes.iter().map(|it| it.member(NodeId(it.id))).collect();
    if let Some(joiner) = &config.joiner {
        let free = (0..).find(|id| config.nodes.iter().all(|node| node.id != *id));
        members.push(joiner.member(NodeId(joiner.id.or(free).unwrap_or_default())));
    }
    members
}
