//! `dynamo status`: the state of nodes.

use super::connect::{NODES, Sealing, TIMEOUT_MS, address, milliseconds};
use super::{say, tell};
use crate::hex;
use anyhow::{Result, anyhow};
use comfy_table::Table;
use dynamo_node::wire::caller::PING_TIMEOUT;
use dynamo_node::wire::status::{DISK_FULL, Digests, Status, disagreements};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::ring::RangeId;
use dynamo_shell::counters::Counters;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

/// Show the state of nodes: hints, recovery, suspects, and whether replicas agree.
///
/// The replicas of a range agree if they have the same hash for it. By default that is the root of the range's
/// Merkle tree. With --deep every node reads all of its objects instead.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 every node answers, 1 one does not, 64 bad usage or input.

Examples:
  dynamo status
  dynamo status --node 127.0.0.1:7400,127.0.0.1:7401 --deep")]
pub(crate) struct StatusArgs {
    /// The nodes [default: all members that a node in DYNAMO_NODES or a node of `dynamo cluster` knows]
    #[arg(
        long = "node",
        value_name = "ADDR",
        num_args = 1..,
        value_delimiter = ',',
        value_parser = address
    )]
    nodes: Vec<SocketAddr>,
    /// Have every node read all of its objects
    #[arg(long)]
    deep: bool,
    /// Time after which a silent node counts as down, in milliseconds
    #[arg(long = "timeout-ms", value_name = "MS", default_value = TIMEOUT_MS, value_parser = milliseconds())]
    timeout: Duration,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    sealing: Sealing,
}

pub(crate) fn run(args: StatusArgs) -> Result<ExitCode> {
    let digests = if args.deep { Digests::Objects } else { Digests::Roots };
    let ask =
        |&node: &SocketAddr| anyhow::Ok((node, args.sealing.examine(node, digests, args.timeout)?));
    let nodes = if args.nodes.is_empty() { members(&args.sealing)? } else { args.nodes };
    let all: Vec<(SocketAddr, Option<Status>)> = nodes.iter().map(ask).collect::<Result<_>>()?;
    let absent = all.iter().filter(|(_, status)| status.is_none()).count();
    let there = all.iter().filter_map(|(_, status)| status.clone());
    let there: Vec<Status> = there.filter(|status| state(status) != NO_MEMBER).collect();
    let differ = disagreements(&there).len();
    if args.json {
        let nodes: Vec<Value> = all.iter().map(|(node, status)| as_json(*node, status)).collect();
        say(format_args!("{}\n", json!({ "nodes": nodes, "ranges-that-differ": differ })))?;
    } else {
        say(format_args!("{}\n", table(&all)))?;
        tell(agreement(&there, differ, absent));
    }
    Ok(if absent == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The addresses of all members, as the first node that answers knows them.
fn members(sealing: &Sealing) -> Result<Vec<SocketAddr>> {
    let given = std::env::var("DYNAMO_NODES").unwrap_or_default();
    let known = match given.is_empty() {
        true => NODES.to_vec(),
        false => given.split(',').collect(),
    };
    let known = known.into_iter().map(|node| {
        address(node.trim()).map_err(|why| anyhow!("DYNAMO_NODES names {node:?}: {why}"))
    });
    let known: Vec<SocketAddr> = known.collect::<Result<_>>()?;
    for &node in &known {
        if let Some(Status { members: Some(its), .. }) =
            sealing.examine(node, Digests::Nothing, PING_TIMEOUT)?
        {
            let addresses = its.membership.members().map(|member| member.address.parse());
            return Ok(addresses.collect::<Result<_, _>>()?);
        }
    }
    Ok(known)
}

/// Whether the replicas agree, as far as their hashes were compared. `absent` is the number of nodes that do not
/// answer.
fn agreement(there: &[Status], differ: usize, absent: usize) -> String {
    let silent = there.iter().filter(|status| status.ranges.is_empty()).count();
    match (there.len(), there.len() - silent, differ) {
        (0, ..) if absent == 0 => "no member was asked".into(),
        (0, ..) => "no member answers".into(),
        (1, ..) => "one node alone: there is nothing to compare".into(),
        (_, 0 | 1, _) => "too few nodes have hashes: they store nothing, or keep no Merkle trees; \
                          compare the replicas with --deep"
            .into(),
        (.., 0) if silent > 0 => {
            format!("the replicas that were compared agree; nodes without hashes: {silent}")
        }
        (.., 0) if absent > 0 => {
            format!("the replicas that answer agree; nodes without an answer: {absent}")
        }
        (.., 0) => "the replicas agree".into(),
        (.., differ) => format!("the replicas of {differ} ranges differ"),
    }
}

fn table(all: &[(SocketAddr, Option<Status>)]) -> Table {
    let mut table =
        super::table(["node", "state", "hints", "suspects", "pending", "ranges", "faults"]);
    for (node, status) in all {
        let row = match status {
            None => vec![node.to_string(), "no answer".into()],
            Some(status) => vec![
                node.to_string(),
                state(status).into(),
                status.hints.to_string(),
                suspects(status).join(" "),
                status.pending.to_string(),
                status.ranges.len().to_string(),
                if status.faults { "on" } else { "off" }.into(),
            ],
        };
        table.add_row(row);
    }
    table
}

/// The state of a node that has not joined, or was removed.
const NO_MEMBER: &str = "no member";

fn state(status: &Status) -> &'static str {
    match &status.members {
        Some(its) if !its.membership.has(its.me.id) => NO_MEMBER,
        _ if status.counters.contains_key(DISK_FULL) => "disk full",
        _ if status.refilling => "refilling",
        _ => "ready",
    }
}

fn suspects(status: &Status) -> Vec<String> {
    let name = |node: &NodeId| match &status.members {
        Some(members) => members.name_of(*node),
        None => node.to_string(),
    };
    status.suspects.iter().map(name).collect()
}

fn as_json(node: SocketAddr, status: &Option<Status>) -> Value {
    let Some(status) = status else {
        return json!({ "node": node.to_string(), "answers": false });
    };
    let range = |(range, hash): &(RangeId, Hash)| json!([range.0, hex(&hash.0)]);
    let mut counters: BTreeMap<&str, u64> = Counters::zeros().iter().collect();
    counters.extend(status.counters.iter().map(|(name, count)| (name.as_str(), *count)));
    json!({
        "node": node.to_string(),
        "answers": true,
        "state": state(status).replace(' ', "-"),
        "refilling": status.refilling,
        "hints": status.hints,
        "suspects": suspects(status),
        "pending": status.pending,
        "faults": status.faults,
        "ranges": status.ranges.iter().map(range).collect::<Vec<_>>(),
        "counters": counters,
    })
}
