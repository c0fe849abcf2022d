//! `dynamo ring`: which nodes store which keys (paper §4.2, §4.3, §4.6 and §6.2).

mod balance;
mod shares;
mod tokens;

use super::table;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, Member, Position, Ring, Strategy};
use serde::Serialize;
use serde_json::json;
use std::process::ExitCode;
use tokens::Scale;

const DEFAULT_TOKENS: u32 = 128;
const DEFAULT_PARTITIONS: u32 = 1024;

/// Show which nodes store a key, and how evenly the ring is shared.
///
/// The ring is computed from the options; no cluster needs to run. --key shows the owners and
/// fallbacks of a key. --down shows which fallbacks replace the nodes that are down. --join shows
/// the data that moves to a new node. --balance compares the three partitioning strategies of the
/// paper (§6.2, Figure 8). For the owners in a running cluster ask `dynamo admin ring --key KEY`.
#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  dynamo ring --node A:1:east B:1:east C:2:west D:1:west --key cart:1 --down B
  dynamo ring --token A=10 B=40 C=70,90 --n 2 --position 35 --join D=55
  dynamo ring --balance --rings 2 --svg balance.svg")]
pub(crate) struct RingArgs {
    /// The partitioning strategy, numbered as in the Dynamo paper. 1: random tokens. 2: random
    /// tokens over equal partitions. 3: equal partitions divided among the nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3))]
    strategy: u8,

    /// The nodes, in the order in which they join the ring. The default weight is 1.
    #[arg(long = "node", value_name = "NAME[:WEIGHT[:ZONE]]", num_args = 1.., value_parser = node)]
    nodes: Vec<Member>,

    /// Nodes with explicit tokens, as in a textbook exercise. A position belongs to the first token
    /// that is strictly greater than it. A negative token selects Cassandra's ring: signed 64-bit
    /// positions, and each range includes its token.
    #[arg(long = "token", value_name = "NAME=POSITION,...", num_args = 1..,
        conflicts_with_all = ["nodes", "strategy", "tokens", "partitions", "placement"])]
    given: Vec<String>,

    /// With --token: the number of positions on the ring, at most 2^127 [default: 100].
    #[arg(long, value_name = "COUNT", requires = "given", conflicts_with = "nodes",
        value_parser = tokens::size)]
    size: Option<u128>,

    /// With --token: a position to look up; may be repeated.
    #[arg(
        long = "position",
        value_name = "POSITION",
        requires = "given",
        conflicts_with = "nodes",
        allow_negative_numbers = true
    )]
    positions: Vec<i128>,

    /// Show what moves when this node joins. Use the same syntax as for --node or --token.
    #[arg(long, value_name = "NODE")]
    join: Option<String>,

    /// For strategy 3: where a key's remaining replicas go after each zone has received one. `ring`
    /// uses the next nodes on the ring, and `even` spreads the replicas evenly over the zones
    /// [default: ring].
    #[arg(long, value_parser = ["ring", "even"])]
    placement: Option<String>,

    /// Tokens per unit of weight, for strategies 1 and 2 [default: 128].
    #[arg(long, value_name = "T")]
    tokens: Option<u32>,

    /// Number of partitions, for strategies 2 and 3. With --balance it applies only to strategy 2
    /// [default: 1024].
    #[arg(long, value_name = "Q")]
    partitions: Option<u32>,

    /// A key to look up; may be repeated.
    #[arg(long = "key", value_name = "KEY")]
    keys: Vec<String>,

    /// Replicas of each key.
    #[arg(long = "n", value_name = "N", default_value_t = 3)]
    n: u8,

    /// Nodes that are down. Without --key or --position, shows how many owners the keys have left,
    /// and who serves them.
    #[arg(long, value_name = "NAME", num_args = 1..)]
    down: Vec<String>,

    /// Print one JSON object.
    #[arg(long)]
    json: bool,

    /// Compare how evenly the three partitioning strategies spread the load.
    #[arg(long, conflicts_with_all = ["strategy", "nodes", "tokens", "keys", "down", "given", "join", "placement"])]
    balance: bool,

    #[command(flatten)]
    study: balance::StudyArgs,
}

/// A ring, together with the names and settings needed to print it. A member's id is its index.
struct NamedRing {
    ring: Ring,
    members: Vec<Member>,
    /// The size of the small example ring of `--token`; `None` without that flag.
    scale: Option<Scale>,
}

pub(crate) fn run(args: RingArgs) -> Result<ExitCode> {
    if args.balance {
        return balance::run(&args);
    }
    let ring = NamedRing::of(&args, None)?;
    let joined = args.join.as_deref().map(|it| NamedRing::of(&args, Some(it))).transpose()?;
    let down = args.down.iter().map(|name| ring.id(name)).collect::<Result<Vec<_>>>()?;
    let mut places = Vec::new();
    for key in &args.keys {
        places.push(Place::of(key, Position::of(key.as_bytes()), &ring, &down));
    }
    for &position in &args.positions {
        places.push(Place::of("-", Scale::of(&args).position(position)?, &ring, &down));
    }
    let text = if args.json {
        let mut object = json!({
            "strategy": if ring.scale.is_some() { 1 } else { args.strategy },
            "n": args.n,
            "keys": places,
            "ownership": shares::ownership_json(&ring),
        });
        if !down.is_empty() {
            object["serves"] = shares::serving_json(&ring, &down);
            object["owners-up"] = shares::owners_up_json(&ring, &down);
        }
        if let Some(joined) = &joined {
            object["moves"] = shares::moves_json(&ring, joined);
        }
        format!("{object:#}")
    } else {
        let first = if places.is_empty() {
            shares::ownership_table(&ring) + &shares::owners_up_table(&ring, &down)
        } else {
            place_table(&places, !down.is_empty())
        };
        let read = match ring.scale {
            Some(Scale::Signed) => {
                "Read as Cassandra's tokens: -2^63 to 2^63 - 1, and a range includes its token.\n"
            }
            _ => "",
        };
        read.to_string()
            + &first
            + &joined.map(|joined| shares::moves_table(&ring, &joined)).unwrap_or_default()
    };
    super::say(format_args!("{text}\n"))?;
    Ok(ExitCode::SUCCESS)
}

impl NamedRing {
    /// Builds the ring that the command-line options describe. If `joiner` is given, that node then
    /// joins the ring.
    fn of(args: &RingArgs, joiner: Option<&str>) -> Result<NamedRing> {
        if !args.given.is_empty() {
            return tokens::ring(args, joiner);
        }
        let mut layout = layout(args)?;
        if let Some(joiner) = joiner {
            ensure!(
                !joiner.contains('='),
                "--join {joiner} has tokens; give all nodes with --token"
            );
            let id = NodeId(args.nodes.len() as u64);
            let member = node(joiner).map_err(|why| anyhow!("--join {joiner}: {why}"))?;
            layout = layout.join(Member { id, ..member }).context("the node cannot join")?;
        }
        Ok(NamedRing { ring: Ring::new(&layout), members: layout.members().to_vec(), scale: None })
    }

    fn name(&self, node: NodeId) -> String {
        self.members[node.0 as usize].name.clone()
    }

    /// Returns the id of the node called `name`, which is a value of `--down`.
    fn id(&self, name: &str) -> Result<NodeId> {
        let node = self.members.iter().find(|member| member.name == name);
        let node = node.with_context(|| {
            let names: Vec<&str> = self.members.iter().map(|it| it.name.as_str()).collect();
            format!("--down names {name:?}, which is not a node; use one of {}", names.join(", "))
        })?;
        Ok(node.id)
    }

    fn show(&self, position: Position) -> String {
        self.scale.map_or(position.to_string(), |scale| scale.number(position).to_string())
    }
}

/// Parses one value of `--node` into a member. [`layout`] assigns the member's id later.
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

/// Builds the layout that the command-line options describe. Each member's id is its index in
/// `--node`.
fn layout(args: &RingArgs) -> Result<Layout> {
    if args.nodes.is_empty() {
        bail!(
            "no node is given; name some, as in --node A B C:2:zone, or ask a running cluster with `dynamo admin ring`"
        );
    }
    crate::warn_of_zones(args.nodes.iter().flat_map(|member| &member.zone));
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
        1 | 2 if args.placement.is_some() => {
            bail!("only strategy 3 has --placement; leave it out or choose strategy 3")
        }
        3 if args.placement.as_deref() == Some("even") => Ok(Strategy::EvenZones { partitions }),
        1 => Ok(Strategy::RandomTokens { tokens }),
        2 => Ok(Strategy::RandomTokensEqualPartitions { tokens, partitions }),
        _ => Ok(Strategy::EqualPartitions { partitions }),
    }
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
    fn of(key: &str, position: Position, ring: &NamedRing, down: &[NodeId]) -> Place {
        let list = ring.ring.preference_list_at(position);
        let is_up = |node| !down.contains(&node);
        let name = |node| ring.name(node);
        let stand_in = |(node, absent)| StandIn { node: name(node), r#for: name(absent) };
        Place {
            key: key.to_string(),
            position: ring.show(position),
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
            place.key.clone(),
            place.position.clone(),
            place.owners.join(" "),
            place.fallbacks.join(" "),
            place.healthy.join(" "),
            stand_ins.collect::<Vec<_>>().join(", "),
        ];
        table.add_row(crate::cells(&row[..columns]));
    }
    table.to_string()
}
