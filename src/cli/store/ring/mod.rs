//! `dynamo ring`: which nodes store which keys (paper §4.2, §4.3, §4.6 and §6.2).

mod balance;

use super::motion::ownership;
use super::{percent, table, visible};
use anyhow::{Context as _, Result, bail};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{Layout, Member, Position, Ring, Strategy};
use serde::Serialize;
use serde_json::json;
use std::process::ExitCode;

const DEFAULT_TOKENS: u32 = 128;
const DEFAULT_PARTITIONS: u32 = 1024;

/// Show which nodes store a key, and how evenly the ring is shared.
///
/// The ring is computed from the options; no cluster needs to run. With --key the command shows the
/// owners and fallbacks of a key, with --down the fallbacks that stand in. With --balance it
/// compares the three partitioning strategies of the paper (§6.2, Figure 8). For the owners in a
/// running cluster ask `dynamo admin ring --key KEY`.
#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  dynamo ring --node A B C:2
  dynamo ring --node A:1:east B:1:east C:1:west D:1:west --key cart:1 --down B
  dynamo ring --balance --rings 2 --svg balance.svg")]
pub(crate) struct RingArgs {
    /// Partitioning strategy of the paper: 1 random tokens, 2 random tokens over equal partitions,
    /// 3 equal partitions shared out among the nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3))]
    strategy: u8,

    /// The nodes in the order in which they join. The default weight is 1.
    #[arg(long = "node", value_name = "NAME[:WEIGHT[:ZONE]]", num_args = 1.., value_parser = node)]
    nodes: Vec<Member>,

    /// Tokens per unit of weight, for strategies 1 and 2 [default: 128].
    #[arg(long, value_name = "T")]
    tokens: Option<u32>,

    /// Partitions of the ring, for strategies 2 and 3 (with --balance only 2) [default: 1024].
    #[arg(long, value_name = "Q")]
    partitions: Option<u32>,

    /// A key to look up; may be repeated.
    #[arg(long = "key", value_name = "KEY")]
    keys: Vec<String>,

    /// Replicas of each key.
    #[arg(long = "n", value_name = "N", default_value_t = 3)]
    n: u8,

    /// Nodes that are down.
    #[arg(long, value_name = "NAME", num_args = 1..)]
    down: Vec<String>,

    /// Print one JSON object.
    #[arg(long)]
    json: bool,

    /// Compare how evenly the three strategies share requests.
    #[arg(long, conflicts_with_all = ["strategy", "nodes", "tokens", "keys", "down"])]
    balance: bool,

    #[command(flatten)]
    study: balance::StudyArgs,
}

pub(crate) fn run(args: RingArgs) -> Result<ExitCode> {
    if args.balance {
        return balance::run(&args);
    }
    let layout = layout(&args)?;
    let down = args.down.iter().map(|name| down(&layout, name)).collect::<Result<Vec<_>>>()?;
    let ring = Ring::new(&layout);
    let places = args.keys.iter().map(|key| Place::of(key, &layout, &ring, &down));
    let places: Vec<Place> = places.collect();
    let text = if args.json {
        let share = |(node, (_, share))| json!({ "node": name(&layout, node), "share": share });
        let object = json!({
            "strategy": args.strategy,
            "n": args.n,
            "keys": places,
            "ownership": ownership(&layout).into_iter().map(share).collect::<Vec<_>>(),
        });
        format!("{object:#}")
    } else if places.is_empty() {
        balance_table(&layout)
    } else {
        place_table(&places, !down.is_empty())
    };
    super::say(format_args!("{text}\n"))?;
    Ok(ExitCode::SUCCESS)
}

/// Parses one value of `--node`. [`layout`] sets the id.
fn node(text: &str) -> Result<Member, String> {
    let mut parts = text.splitn(3, ':');
    let name = parts.next().filter(|name| !name.is_empty()).ok_or("the name is empty")?;
    let weight = match parts.next() {
        None | Some("") => 1,
        Some(weight) => weight
            .parse()
            .map_err(|_| format!("the weight {weight:?} is not a whole number; use 1 or more"))?,
    };
    let zone = parts.next().filter(|zone| !zone.is_empty()).map(str::to_string);
    Ok(Member { id: NodeId(0), name: name.into(), weight, zone, address: String::new() })
}

/// The layout of the options. A member's id is its place.
fn layout(args: &RingArgs) -> Result<Layout> {
    if args.nodes.is_empty() {
        bail!("no node is given; name some, as in --node A B C:2:zone");
    }
    let members = (0..).zip(&args.nodes);
    let members = members.map(|(id, member)| Member { id: NodeId(id), ..member.clone() }).collect();
    Layout::new(strategy(args)?, args.n, members).context("these options give no ring")
}

fn strategy(args: &RingArgs) -> Result<Strategy> {
    let tokens = args.tokens.unwrap_or(DEFAULT_TOKENS);
    let partitions = args.partitions.unwrap_or(DEFAULT_PARTITIONS);
    match args.strategy {
        1 if args.partitions.is_some() => {
            bail!("strategy 1 has no --partitions; leave it out or choose strategy 2 or 3")
        }
        3 if args.tokens.is_some() => {
            bail!("strategy 3 has no --tokens; leave it out or choose strategy 1 or 2")
        }
        1 => Ok(Strategy::RandomTokens { tokens }),
        2 => Ok(Strategy::RandomTokensEqualPartitions { tokens, partitions }),
        _ => Ok(Strategy::EqualPartitions { partitions }),
    }
}

fn name(layout: &Layout, node: NodeId) -> String {
    layout.members()[node.0 as usize].name.clone()
}

/// The node that `--down` names.
fn down(layout: &Layout, name: &str) -> Result<NodeId> {
    let node = layout.members().iter().find(|member| member.name == name);
    let node = node.with_context(|| {
        let names: Vec<&str> = layout.members().iter().map(|it| it.name.as_str()).collect();
        format!("--down names {name:?}, which is not a node; use one of {}", names.join(", "))
    })?;
    Ok(node.id)
}

/// The nodes that store one key, by name.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Place {
    key: String,
    position: String,
    owners: Vec<String>,
    fallbacks: Vec<String>,
    healthy: Vec<String>,
    stand_ins: Vec<StandIn>,
}

/// A fallback, and the owner that it stands in for.
#[derive(Serialize)]
struct StandIn {
    node: String,
    r#for: String,
}

impl Place {
    fn of(key: &str, layout: &Layout, ring: &Ring, down: &[NodeId]) -> Place {
        let list = ring.preference_list(&Key::from(key));
        let is_up = |node| !down.contains(&node);
        let name = |node| name(layout, node);
        let stand_in = |(node, absent)| StandIn { node: name(node), r#for: name(absent) };
        Place {
            key: key.to_string(),
            position: Position::of(key.as_bytes()).to_string(),
            owners: list.primaries().iter().copied().map(name).collect(),
            fallbacks: list.fallbacks().map(name).collect(),
            healthy: list.healthy(is_up).into_iter().map(name).collect(),
            stand_ins: list.stand_ins(is_up).into_iter().map(stand_in).collect(),
        }
    }
}

fn place_table(places: &[Place], some_down: bool) -> String {
    let header = ["key", "position", "owners", "fallbacks", "healthy", "stand-ins"];
    let columns = if some_down { 6 } else { 4 };
    let mut table = table(header.into_iter().take(columns));
    for place in places {
        let stand_ins = place.stand_ins.iter().map(|it| format!("{} for {}", it.node, it.r#for));
        let row = [
            visible(&place.key),
            place.position.clone(),
            place.owners.join(" "),
            place.fallbacks.join(" "),
            place.healthy.join(" "),
            stand_ins.collect::<Vec<_>>().join(", "),
        ];
        table.add_row(row.into_iter().take(columns));
    }
    table.to_string()
}

fn balance_table(layout: &Layout) -> String {
    let total: f64 = layout.members().iter().map(|member| f64::from(member.weight)).sum();
    let mut table = table(["node", "weight", "zone", "owns", "fair share"]);
    for (member, (_, share)) in layout.members().iter().zip(ownership(layout).into_values()) {
        table.add_row([
            member.name.clone(),
            member.weight.to_string(),
            member.zone.clone().unwrap_or("-".to_string()),
            percent(share),
            percent(f64::from(member.weight) / total),
        ]);
    }
    table.to_string()
}
