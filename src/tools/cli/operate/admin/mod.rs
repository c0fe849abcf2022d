//! `dynamo admin`: the members of a cluster, and changes of the layout (paper §4.8, §4.9).

mod change;
mod plan;
mod replication;
mod room;
mod show;
mod spread;

use super::connect::{Found, NOBODY, NODES, Sealing, TIMEOUT_MS, Wanted, host, milliseconds};
use super::{fail, is_closed_output, say};
use anyhow::{Context, Result, anyhow, ensure};
use clap::Subcommand;
use dynamo_client::wire::caller::PING_TIMEOUT;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, LayoutHash, Step};
use dynamo_protocol::ring::Member;
use dynamo_transport::status::{Digests, Members, Status};
use dynamo_udp::client::book::{Answers, ask_until};
use dynamo_udp::client::names::{Host, Names};
use serde_json::Value;
use std::fmt::Display;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

/// Let nodes join and leave a cluster, change N, R and W, and watch the change.
///
/// Changes are staged at one node, which keeps the plan until it is committed or cleared. A commit
/// proposes the new layout to all members, and data moves while clients are served. The change
/// waits for every member. If a member stays down, tell the cluster with `dynamo admin down NAME`.
/// `dynamo admin abort` withdraws the change, but only before data starts to move.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 done, 1 a node refuses or does not answer, 64 bad usage or input.

Examples:
  dynamo admin status
  dynamo admin join n5 127.0.0.1:7405 && dynamo admin plan
  dynamo admin commit --wait")]
pub(crate) struct AdminArgs {
    #[command(subcommand)]
    verb: Verb,
    /// The node to contact, which also stores the staged plan. If DYNAMO_NODES lists several nodes,
    /// the first one is used, and all must be of one cluster. If it is silent, `status`, `ping`, `ring`,
    /// `transfers` and `hints` use the next [default: 127.0.0.1:7400, and for those the next four ports]
    #[arg(
        long = "node",
        value_name = "ADDR",
        global = true,
        env = "DYNAMO_NODES",
        value_parser = listed
    )]
    nodes: Option<Listed>,
    /// Time to wait for an answer, in milliseconds
    #[arg(
        long = "timeout-ms",
        value_name = "MS",
        global = true,
        default_value = TIMEOUT_MS,
        value_parser = milliseconds()
    )]
    timeout: Duration,
    #[command(flatten)]
    sealing: Sealing,
    #[command(flatten)]
    wanted: Wanted,
    /// Print one JSON object
    #[arg(long, global = true)]
    json: bool,
}

/// The hosts that `--node` or `DYNAMO_NODES` lists. The list is never empty.
#[derive(Clone)]
struct Listed(Vec<Host>);

struct Admin {
    node: SocketAddr,
    /// The id of the cluster to which `node` must belong. It is `None` if no cluster was identified
    /// in advance, as when the operator gives a single address and no `--cluster`.
    cluster: Option<LayoutHash>,
    timeout: Duration,
    sealing: Sealing,
    json: bool,
}

#[derive(Subcommand)]
enum Verb {
    /// Add a node (staged until `commit`)
    Join(change::JoinArgs),
    /// Remove a member (staged until `commit`)
    Leave {
        /// The member's name
        name: String,
    },
    /// Replace a member with a new node (staged until `commit`)
    Replace(change::ReplaceArgs),
    /// Change a member's weight, and so its share of the ring (staged until `commit`)
    Weight {
        /// The member's name
        name: String,
        /// Its new weight, relative to those of the others
        weight: u32,
    },
    /// Move a member to a different zone (staged until `commit`)
    Zone {
        /// The member's name
        name: String,
        /// The member's new zone. Omit it to put the member in no zone
        zone: Option<String>,
    },
    /// Change a member's address (staged until `commit`). The member must already listen there
    Address {
        /// The member's name
        name: String,
        /// Its new address
        #[arg(value_parser = host)]
        address: Host,
    },
    /// Change N, R and W (staged until `commit`)
    Replication(replication::ReplicationArgs),
    /// Show the plan: members that change, data that moves, and the balance before and after
    Plan,
    /// Carry out the plan
    Commit(plan::CommitArgs),
    /// Drop the plan
    Clear,
    /// Withdraw the proposed change before data starts to move. Every member must answer
    Abort {
        /// Withdraw the change even if a member does not answer
        #[arg(long)]
        force: bool,
    },
    /// Declare a member down, so that a layout change does not wait for it. That costs as much as a
    /// lost disk
    Down {
        /// The member's name
        name: String,
        /// Declare the member down even if it answers, or if another member refills its disk
        #[arg(long)]
        force: bool,
    },
    /// Undo `down`, so that a layout change waits for the member again. At a node that is
    /// `unconfirmed`, its own name makes it serve on the layout that it has
    Up {
        /// The member's name
        name: String,
    },
    /// Show the members, the layout, and the progress of a change
    Status,
    /// Ask every member for the layout that it knows
    Ping,
    /// Show how much of the ring each member owns, or which members store a key
    Ring {
        /// A key to look up; may be repeated
        #[arg(long = "key", value_name = "KEY")]
        keys: Vec<String>,
    },
    /// Show which members still move data
    Transfers,
    /// Show the hints that members keep for others
    Hints,
}

/// Parses a list of hosts, separated by commas or spaces. The first host must be valid. Later ones
/// that are invalid are ignored.
fn listed(text: &str) -> Result<Listed, String> {
    let mut words = text.split([',', ' ']);
    let first = host(words.next().unwrap_or(text))?;
    Ok(Listed([first].into_iter().chain(words.filter_map(|it| host(it).ok())).collect()))
}

fn silent(node: impl Display) -> anyhow::Error {
    anyhow!("{node} does not answer; name another node with --node")
}

/// Chooses the node that receives the admin command: the first listed host, not counting hosts of
/// other clusters. The staged plan is stored on one node, so every command must choose the same
/// node. A host is therefore not skipped just because it does not answer.
///
/// If the host has several addresses, the choice does not depend on their order in DNS. It is the
/// lowest address that answered or belongs to a member, or else the lowest of all.
fn first_node(names: &Names, found: &Found) -> Result<SocketAddr> {
    let is_in_use = |address: SocketAddr| {
        let mut members = found.answers.values().flat_map(|it| it.members.all());
        found.answers.contains_key(&address) || members.any(|it| it == address)
    };
    for (host, addresses) in names.hosts().iter().zip(names.of_each()) {
        if addresses.is_empty() {
            return Err(silent(host));
        }
        let ours = addresses.into_iter().filter(|it| found.nodes.contains(it));
        if let Some(node) = ours.min_by_key(|it| (!is_in_use(*it), *it)) {
            return Ok(node);
        }
    }
    Err(silent(&names.hosts()[0]))
}

/// Chooses a node for a read-only command: `first` if it answers, or else the first other node in
/// `found` that answers.
fn answering_node(
    first: Result<SocketAddr>,
    found: &Found,
    sealing: &Sealing,
    timeout: Duration,
) -> Result<SocketAddr> {
    let nodes = Vec::from_iter(first.iter().chain(&found.nodes).copied());
    let patience = |answers: &Answers| {
        Some(if answers.contains_key(&nodes[0]) { Duration::ZERO } else { PING_TIMEOUT })
    };
    let answers = ask_until(&mut sealing.caller(NOBODY)?, &found.nodes, timeout, patience);
    match nodes.iter().find(|node| answers.contains_key(node)) {
        Some(node) => Ok(*node),
        None => Err(silent(first?)),
    }
}

pub(crate) fn run(args: AdminArgs) -> Result<ExitCode> {
    let AdminArgs { verb, nodes, timeout, sealing, wanted, json } = args;
    // Any node can answer these read-only subcommands. `plan` is read-only too, but is not in the
    // list, because each node stores its own staged plan.
    let suits_any_node = matches!(
        verb,
        Verb::Status | Verb::Ping | Verb::Ring { .. } | Verb::Transfers | Verb::Hints
    );
    let defaults = if suits_any_node { &NODES[..] } else { &NODES[..1] };
    let Listed(given) =
        nodes.unwrap_or_else(|| Listed(defaults.iter().flat_map(|node| host(node)).collect()));
    let names = Names::watch(&given);
    names.wait_for_first(1, Duration::MAX);
    let found = Found::among(&names, &wanted, &sealing, timeout)?;
    let mut node = first_node(&names, &found);
    if suits_any_node && (given.len() > 1 || found.nodes.len() > 1) {
        node = answering_node(node, &found, &sealing, timeout);
    }
    let node = match node {
        Ok(node) => node,
        Err(error) => return fail(&error, json),
    };
    let admin = Admin { node, cluster: found.cluster, timeout, sealing, json };
    match admin.run(verb) {
        Err(error) if !is_closed_output(&error) => fail(&error, admin.json),
        ended => ended,
    }
}

impl Admin {
    fn run(&self, verb: Verb) -> Result<ExitCode> {
        match verb {
            Verb::Join(args) => self.stage(Step::Join(self.newcomer(args)?)),
            Verb::Leave { name } => self.stage(Step::Leave(self.planned(&name)?)),
            Verb::Replace(args) => self.replace(args),
            Verb::Weight { name, weight } => {
                self.stage(Step::Weight { node: self.planned(&name)?, weight })
            }
            Verb::Zone { name, zone } => {
                self.stage(Step::Zone { node: self.planned(&name)?, zone })
            }
            Verb::Address { name, address } => self.address(&name, &address),
            Verb::Replication(args) => self.replicate(args),
            Verb::Plan => self.plan(),
            Verb::Commit(args) => self.commit(&args),
            Verb::Clear => self.clear(),
            Verb::Abort { force } => self.abort(force),
            Verb::Down { name, force } => self.down(&name, force),
            Verb::Up { name } => self.up(&name),
            Verb::Status => self.status(),
            Verb::Ping => self.ping(),
            Verb::Ring { keys } if keys.is_empty() => self.ring(),
            Verb::Ring { keys } => self.owners(&keys),
            Verb::Transfers => self.transfers(),
            Verb::Hints => self.hints(),
        }
    }

    /// Fetches the status of the node at `--node`, and the membership that this node knows.
    fn asked(&self, digests: Digests) -> Result<(Status, Members)> {
        let status = self.sealing.examine(self.node, digests, self.timeout)?;
        let status = status.ok_or_else(|| silent(self.node))?;
        let members = status.members.clone().context("the cluster was not founded on a layout")?;
        ensure!(
            self.cluster.is_none_or(|it| it == members.membership.cluster()),
            "{} is of another cluster than the other nodes; name one of those with --node",
            self.node
        );
        Ok((status, *members))
    }

    /// Fetches the membership and the staged plan from the contacted node. The request is cheap,
    /// because it does not make the node count its hints.
    fn members(&self) -> Result<Members> {
        self.asked(Digests::Layout).map(|(_, members)| members)
    }

    fn everybody(&self, members: &Members) -> Result<Vec<(Member, Option<Status>)>> {
        let ask = |member: &Member| Ok((member.clone(), self.examine_member(member)?));
        members.membership.members().map(ask).collect()
    }

    /// Fetches the status of `member`. Returns `None` if the member does not answer, or if a
    /// different node answers at its address.
    fn examine_member(&self, member: &Member) -> Result<Option<Status>> {
        self.examine_member_for(member, Digests::Nothing)
    }

    fn examine_member_for(&self, member: &Member, digests: Digests) -> Result<Option<Status>> {
        let (cluster, address) = self.locate(member)?;
        let Some(address) = address else { return Ok(None) };
        let status = self.sealing.examine(address, digests, self.timeout)?;
        Ok(status.filter(|it| is_of(it, cluster, member.id)))
    }

    /// Asks the contacted node for the current address of `member`. Returns the id of that node's
    /// cluster, and the address if it is known.
    fn locate(&self, member: &Member) -> Result<(LayoutHash, Option<SocketAddr>)> {
        let (status, members) = self.asked(Digests::Layout)?;
        let known = status.addresses(self.node);
        let known = known.into_iter().find(|(node, _)| *node == member.id).map(|(_, at)| at);
        // The contacted node has no address for a node whose join is only staged. Then use the
        // address in `member`, which comes from the plan.
        Ok((members.membership.cluster(), known.or(member.address.parse().ok())))
    }

    fn print(&self, json: &Value, text: &str) -> Result<ExitCode> {
        if self.json {
            say(format_args!("{json}\n"))?
        } else {
            say(text)?
        }
        Ok(ExitCode::SUCCESS)
    }

    fn tell(&self, command: &Command) -> Result<()> {
        let mut caller = self.sealing.caller(self.node)?;
        let told = caller.command(self.node, command, self.timeout);
        match told.context("cannot ask the node")? {
            Some(Ok(())) => Ok(()),
            Some(Err(why)) => Err(anyhow!("refused: {why}")),
            None => Err(anyhow!(
                "{} does not answer; `dynamo admin status` and `dynamo admin plan` show \
                 whether it applied the command",
                self.node
            )),
        }
    }
}

/// The member called `name`, in the current layout or in the next one.
fn member_called<'a>(members: &'a Members, name: &str) -> Result<&'a Member> {
    find(members.membership.members(), name)
}

fn find<'a>(members: impl Iterator<Item = &'a Member>, name: &str) -> Result<&'a Member> {
    let all: Vec<&Member> = members.collect();
    all.iter().find(|member| member.name == name).copied().with_context(|| {
        let names: Vec<&str> = all.iter().map(|member| member.name.as_str()).collect();
        format!("no member is called {name:?}; the members are {}", names.join(" "))
    })
}

fn is_of(status: &Status, cluster: LayoutHash, node: NodeId) -> bool {
    status.members.as_ref().is_some_and(|it| (it.membership.cluster(), it.me.id) == (cluster, node))
}
