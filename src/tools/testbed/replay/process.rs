//! A node process that runs one step at a time (`dynamo stepped-node`). Its parent writes one JSON
//! object per line to its standard input: first an `Opening`, then [`Instruction`]s. The process answers
//! each with one `StepResult` on its standard output.

use anyhow::{Context as _, Result};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Scenario;
use dynamo_protocol::door::Start;
use dynamo_protocol::variant::Protocol;
use dynamo_udp::disk::Sabotage;
use dynamo_udp::faults::FaultConfig;
use dynamo_udp::local::Plan;
use dynamo_udp::stepped::{Instruction, Stepped};
use serde::{Deserialize, Serialize};
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

/// The first line that the parent sends. It tells the process which node to run, and how.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Opening {
    /// The text of the trace's scenario file. The process reads the protocol's configuration from
    /// it.
    pub(crate) scenario: String,
    pub(crate) node: usize,
    /// The address for messages to each node, indexed by node number.
    pub(crate) members: Vec<SocketAddr>,
    /// The folder with the data folders of all nodes.
    pub(crate) folder: PathBuf,
    pub(crate) start: Start,
    /// A fault to inject into the node's disk, so that tests can show that the replay detects it.
    pub(crate) sabotage: Option<Sabotage>,
}

/// A process's reply to one step: the node's address and the digest of its state, or an error that
/// says why the node cannot continue.
pub(crate) type StepResult = Result<(SocketAddr, [u8; 32]), String>;

/// Runs the process until its standard input ends. Its node runs `protocol`.
pub fn run(protocol: Protocol) -> Result<()> {
    let mut lines = std::io::stdin().lines();
    let Some(first) = lines.next() else { return Ok(()) };
    let mut node = open(&serde_json::from_str(&first?).context("the first line")?, protocol);
    loop {
        let told: StepResult = match &node {
            Ok((node, address)) => Ok((*address, node.digest())),
            Err(error) => Err(format!("{error:#}")),
        };
        let mut out = std::io::stdout().lock();
        serde_json::to_writer(&mut out, &told)?;
        out.write_all(b"\n")?;
        out.flush()?;
        let (Ok((stepped, _)), Some(line)) = (&mut node, lines.next()) else { return Ok(()) };
        let step: Instruction = serde_json::from_str(&line?).context("a step")?;
        if let Err(error) = stepped.take(step) {
            node = Err(error);
        }
    }
}

fn open(opening: &Opening, protocol: Protocol) -> Result<(Stepped, SocketAddr)> {
    let scenario = Scenario { protocol, ..Scenario::parse(&opening.scenario, "the scenario")? };
    let protocol = ClusterModel::new(&scenario)?.config().clone();
    let (nodes, cluster) = (opening.members.len() as u16, scenario.cluster.settings);
    let plan = Plan { nodes, cluster, ..Plan::default() };
    let mut config = plan.configs(&opening.folder)?.swap_remove(opening.node);
    for (member, address) in config.nodes.iter_mut().zip(&opening.members) {
        member.address = *address;
    }
    // The node listens on a free port. Its peers send to `members[node]` instead, where the parent
    // process holds each message until the trace delivers it.
    config.listen = Some((Ipv4Addr::LOCALHOST, 0).into());
    config.reserve_mib = 0;
    config.faults = opening
        .sabotage
        .map(|mistake| FaultConfig { sabotage: Some(mistake), ..FaultConfig::default() });
    let mut node = Stepped::open(&config, protocol, opening.start)?;
    let address = node.address()?;
    Ok((node, address))
}
