//! `dynamo status`: shows the state of nodes, and whether the cluster is fully healthy (*whole*).

use super::connect::{NOBODY, NODES, Sealing, TIMEOUT_MS, Wanted, host, milliseconds};
use super::{say, tell};
use crate::hex;
use anyhow::{Result, anyhow};
use comfy_table::Table;
use dynamo_client::wire::caller::PING_TIMEOUT;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::ring::RangeId;
use dynamo_server::admin::survey::{Round, Survey, state, suspects};
use dynamo_transport::cluster::Cluster;
use dynamo_transport::counters::Counters;
use dynamo_transport::status::{Digests, Members, Status};
use dynamo_udp::client::Bulk;
use dynamo_udp::client::book::{Answers, STRAGGLERS, ask_until, unwanted};
use dynamo_udp::client::names::{Host, Names};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

/// The exit code if every node answers, but the cluster is not fully healthy.
const NOT_WHOLE: u8 = 2;

/// Without `--wait`, the command compares Merkle roots at most this many times. One comparison is
/// not enough, because at any moment puts in flight make some roots differ.
const ROUNDS: u32 = 20;

/// The pause between status polls while all members are healthy and only their Merkle roots differ,
/// for up to [`ROUNDS`] polls. In all other cases the pause is ten times as long.
const PAUSE: Duration = Duration::from_millis(25);

/// The time allowed for comparing keys between two status polls, as a multiple of the duration of
/// one poll and its pause. Keys are compared in the ranges whose hashes differ between replicas.
const POLLS_A_COMPARISON: u32 = 4;

/// The maximum number of nodes that are queried at once. Each takes a thread and a socket.
const AT_ONCE: usize = 64;

/// Show the state of nodes, and whether the cluster is whole.
///
/// The cluster is whole (fully healthy) if three conditions hold. Every member is ready, suspects
/// no node and holds no hints. No layout change is in progress. The replicas of every range agree.
/// During maintenance, take the next node down only when the cluster is whole.
///
/// The replicas of a range agree if they have the same hash for it. By default that is the root of
/// the range's Merkle tree. With --deep every node reads all of its objects instead. Under load they
/// also agree once each has all writes that any of them had when the command began.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 the cluster is whole, 1 a node does not answer, 2 all answer but the cluster is not whole, 64 bad usage or input.

Examples:
  dynamo status
  dynamo status --wait 600
  dynamo status --node 127.0.0.1:7400,127.0.0.1:7401 --deep")]
pub(crate) struct StatusArgs {
    /// Nodes to ask first. The command also asks all members that they report [default: the nodes
    /// in DYNAMO_NODES, or those of `dynamo cluster`]
    #[arg(
        long = "node",
        value_name = "ADDR",
        num_args = 1..,
        value_delimiter = ',',
        value_parser = host
    )]
    nodes: Vec<Host>,
    /// Compare replicas by reading all their objects, instead of by their Merkle roots
    #[arg(long)]
    deep: bool,
    /// Poll all members until the cluster is whole (fully healthy), for at most this many seconds
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u32>,
    /// Time after which a silent node counts as down, in milliseconds
    #[arg(long = "timeout-ms", value_name = "MS", default_value = TIMEOUT_MS, value_parser = milliseconds())]
    timeout: Duration,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    sealing: Sealing,
    #[command(flatten)]
    wanted: Wanted,
}

pub(crate) fn run(args: StatusArgs) -> Result<ExitCode> {
    let names =
        Names::watch(&if args.nodes.is_empty() { default_nodes()? } else { args.nodes.clone() });
    let (survey, unresolved) = survey(&args, &names)?;
    names.warnings().into_iter().for_each(tell);
    let (mut reasons, is_whole) = (survey.reasons(), survey.is_whole() && unresolved.is_empty());
    if is_whole {
        report_whole(&args, &survey);
    }
    reasons.extend(unresolved.iter().map(|host| format!("{host} does not answer")));
    let asked = survey.nodes.iter().map(|(node, status)| (node.to_string(), status.as_ref()));
    let rows = Vec::from_iter(asked.chain(unresolved.iter().map(|host| (host.to_string(), None))));
    let is_partial = reasons.is_empty() && !is_whole;
    if is_partial {
        reasons.push(match Vec::from_iter(survey.unheard()).join(" ") {
            names if names.is_empty() => "no member was asked".into(),
            names => format!("members that were not asked: {names}"),
        });
    }
    if args.json {
        let nodes = Vec::from_iter(rows.iter().map(|(node, its)| as_json(node, *its)));
        let object = json!({
            "whole": (!is_partial).then_some(is_whole),
            "reasons": reasons,
            "nodes": nodes,
            "ranges-that-differ": survey.ranges_that_differ(),
        });
        say(format_args!("{object}\n"))?;
    } else {
        say(format_args!("{}\n", table(&rows)))?;
        tell(match (is_whole, is_partial) {
            (true, _) => "the cluster is whole: all members are ready, and the replicas agree",
            (_, true) => "it is unknown whether the cluster is whole:",
            _ => "the cluster is not whole, so take no node down:",
        });
        reasons.iter().for_each(|reason| tell(format_args!("  {reason}")));
    }
    Ok(match survey.all_answer() && unresolved.is_empty() {
        false => ExitCode::FAILURE,
        true if is_whole => ExitCode::SUCCESS,
        true => NOT_WHOLE.into(),
    })
}

impl StatusArgs {
    /// Whether the output lists every node that `--node` names, even a node that is not a member or
    /// does not answer.
    fn shows_named_nodes(&self) -> bool {
        !self.nodes.is_empty() && self.wait.is_none()
    }

    fn accepts(&self, status: &Status) -> bool {
        self.wanted
            .name()
            .is_none_or(|name| Cluster::of(status).is_some_and(|it| it.is_called(name)))
    }

    /// Fails if `--cluster` is given and nodes answered in this `round` of polling, but all of them
    /// belong to other clusters.
    fn check(&self, round: &Round) -> Result<()> {
        let answers = || round.iter().filter_map(|(node, status)| Some((*node, status.as_ref()?)));
        if let Some(name) = self.wanted.name()
            && !answers().any(|(_, status)| self.accepts(status))
            && let Some((node, other)) = answers().find_map(|it| Some((it.0, Cluster::of(it.1)?)))
        {
            return Err(unwanted(name, node, &other));
        }
        Ok(())
    }

    /// Removes from `round` the answers of nodes that do not belong to the cluster that `--cluster`
    /// names. If such a node uses the address of one of our members, that member is recorded as not
    /// answering.
    fn without_others(&self, round: Round) -> Round {
        let answers = round.iter().filter_map(|(node, status)| Some((*node, status.as_ref()?)));
        let ours = answers.filter(|(_, status)| self.accepts(status));
        let members = ours.flat_map(|(node, status)| status.addresses(node));
        let members = Vec::from_iter(members.map(|(_, at)| at));
        let keep = |(node, status): (SocketAddr, Option<Status>)| match status {
            Some(other) if !self.accepts(&other) => members.contains(&node).then_some((node, None)),
            status => Some((node, status)),
        };
        round.into_iter().filter_map(keep).collect()
    }
}

#[derive(Default)]
struct Targets {
    nodes: Vec<SocketAddr>,
    /// The given hosts whose names could not be resolved to an address.
    unresolved: Vec<Host>,
}

/// Polls the nodes until the cluster is fully healthy, or until the `--wait` time is over. If all
/// members are healthy and only their Merkle roots differ, polling continues past that time, up to
/// [`ROUNDS`] polls in total. With `--deep` there are no such extra polls.
///
/// Also returns the hosts that count as silent because they have no address.
fn survey(args: &StatusArgs, names: &Names) -> Result<(Survey, Vec<Host>)> {
    let end = Instant::now() + Duration::from_secs(args.wait.unwrap_or(0).into());
    let (mut survey, mut targets, mut rounds) = (Survey::default(), Targets::default(), 0);
    let (mut bulk, mut compares_keys) = (None, true);
    loop {
        if !survey.is_complete() {
            bulk = None;
            targets = nodes_to_ask(args, names)?;
        }
        let digests = if args.deep { Digests::Objects } else { Digests::Roots };
        let began = Instant::now();
        let round = ask(&args.sealing, &targets.nodes, digests, args.timeout)?;
        match args.check(&round) {
            Ok(()) => survey.add(args.without_others(round)),
            Err(error) if Instant::now() >= end => return Err(error),
            Err(_) => survey.add(targets.nodes.iter().map(|node| (*node, None)).collect()),
        }
        if survey.is_complete() && !args.shows_named_nodes() {
            targets.unresolved.clear();
        }
        rounds += 1;
        let compares_again = survey.is_complete() && !args.deep && rounds < ROUNDS;
        if survey.is_whole() || (!compares_again && Instant::now() >= end) {
            return Ok((survey, targets.unresolved));
        }
        thread::sleep(if compares_again { PAUSE } else { 10 * PAUSE });
        if survey.is_complete() && compares_keys {
            let until = Instant::now() + POLLS_A_COMPARISON * began.elapsed();
            let until = if compares_again { until } else { until.min(end) };
            bulk = compare(args, &mut survey, bulk, until);
            // If the comparison failed, try it again only while `--wait` has time left, because
            // each failed attempt can take a whole timeout.
            compares_keys = bulk.is_some() || Instant::now() < end;
        }
    }
}

/// Compares the replicas key by key in the ranges whose hashes differ, and records the result in
/// `survey`. Stops at the time `until`. Returns the connection, for reuse as `bulk` in the next
/// call. Returns `None` if a member does not answer.
fn compare(
    args: &StatusArgs,
    survey: &mut Survey,
    bulk: Option<Bulk>,
    until: Instant,
) -> Option<Bulk> {
    let mut bulk = bulk.or_else(|| connect(args, survey))?;
    let mut ask = |requests| bulk.ask_pages(requests).unwrap_or_default();
    while survey.compare_keys(args.deep, &mut ask)? && Instant::now() < until {}
    Some(bulk)
}

/// Connects to all members of a cluster. The surveyed nodes may belong to different clusters, so
/// this takes the cluster of the first node in `survey` that has reported one.
fn connect(args: &StatusArgs, survey: &Survey) -> Option<Bulk> {
    let cluster = survey.nodes.iter().find_map(|(_, status)| Cluster::of(status.as_ref()?))?;
    let nodes = Vec::from_iter(survey.nodes.iter().map(|(node, _)| *node));
    Bulk::connect_to(Some(cluster.id), &nodes, args.sealing.secrets.as_ref(), args.timeout).ok()
}

/// Tells each member that reports a lost disk that the cluster is whole (fully healthy) again.
/// Exports then no longer count that member as missing. Errors are ignored: the member then keeps
/// reporting the lost disk, which is safe.
fn report_whole(args: &StatusArgs, survey: &Survey) {
    let answers = survey.nodes.iter().filter_map(|(_, status)| status.as_ref());
    let lost = answers.filter(|status| status.has_lost_disk());
    let lost = Vec::from_iter(lost.filter_map(|status| Some(status.members.as_ref()?.me.id)));
    if !lost.is_empty()
        && let Some(mut bulk) = connect(args, survey)
    {
        _ = bulk.report_whole(&lost);
    }
}

/// Fetches the status of all `nodes` in parallel. The answers are then close in time, so few puts
/// can happen between them and make the replicas look different.
fn ask(
    sealing: &Sealing,
    nodes: &[SocketAddr],
    digests: Digests,
    timeout: Duration,
) -> Result<Round> {
    let ask = |node| anyhow::Ok((node, sealing.examine(node, digests, timeout)?));
    let together = |nodes: &[SocketAddr]| {
        thread::scope(|scope| {
            let threads = Vec::from_iter(nodes.iter().map(|&node| scope.spawn(move || ask(node))));
            Vec::from_iter(threads.into_iter().map(|it| it.join().expect("asking does not panic")))
        })
    };
    nodes.chunks(AT_ONCE).flat_map(together).collect()
}

/// The nodes in `DYNAMO_NODES`, or those of `dynamo cluster`.
fn default_nodes() -> Result<Vec<Host>> {
    let given = std::env::var("DYNAMO_NODES").unwrap_or_default();
    let known = if given.is_empty() { NODES.to_vec() } else { given.split(',').collect() };
    let known = known
        .into_iter()
        .map(|node| host(node.trim()).map_err(|why| anyhow!("DYNAMO_NODES names {node:?}: {why}")));
    known.collect()
}

/// Returns the nodes to poll. Asks the given nodes (those of `--node`, or the default ones) for the
/// cluster's members, and returns these members. The given nodes are put before the members if the
/// output must list them, or if none of them reports any members.
fn nodes_to_ask(args: &StatusArgs, names: &Names) -> Result<Targets> {
    let are_all_known = args.wanted.await_names(names);
    let mut found = members(args, &given(args, names)?.nodes)?;
    if found.is_none() && !are_all_known {
        names.wait(Duration::MAX);
        found = members(args, &given(args, names)?.nodes)?;
    }
    let mut targets = Targets::default();
    if found.is_none() || args.shows_named_nodes() {
        names.wait(Duration::MAX);
        targets = given(args, names)?;
    }
    for member in found.into_iter().flatten() {
        if !targets.nodes.contains(&member) {
            targets.nodes.push(member);
        }
    }
    Ok(targets)
}

fn given(args: &StatusArgs, names: &Names) -> Result<Targets> {
    let mut targets = Targets::default();
    for (host, addresses) in names.hosts().iter().zip(names.of_each()) {
        targets.unresolved.extend(addresses.is_empty().then(|| host.clone()));
        targets.nodes.extend(of_one_family(args, addresses)?);
    }
    Ok(targets)
}

/// Reduces the `addresses` of one host to either IPv4 or IPv6. A host name may resolve to both, but
/// a cluster listens on only one, so the other addresses would be reported as dead nodes. Keeps the
/// family on which a node answers, or IPv4 if none does.
fn of_one_family(args: &StatusArgs, mut addresses: Vec<SocketAddr>) -> Result<Vec<SocketAddr>> {
    if addresses.iter().any(SocketAddr::is_ipv4) && addresses.iter().any(SocketAddr::is_ipv6) {
        let first = |answers: &Answers| {
            let is_wanted = |it: &Cluster| args.wanted.name().is_none_or(|name| it.is_called(name));
            answers.iter().find(|(_, it)| is_wanted(&it.cluster)).map(|(at, _)| *at)
        };
        let mut caller = args.sealing.caller(NOBODY)?;
        let patience = |answers: &Answers| first(answers).map(|_| STRAGGLERS);
        let answers = ask_until(&mut caller, &addresses, 2 * PING_TIMEOUT, patience);
        let is_ipv4 = first(&answers).is_none_or(|it| it.is_ipv4());
        addresses.retain(|it| it.is_ipv4() == is_ipv4);
    }
    Ok(addresses)
}

/// Returns the addresses of all members, according to the first node in `known` that answers, or
/// `None` if none answers.
///
/// The result also includes any other node that the user named and that serves apart from those
/// members, so that the status reveals the problem. Such a node is on the other side of a split
/// cluster, or belongs to another cluster that `--cluster` does not exclude.
fn members(args: &StatusArgs, known: &[SocketAddr]) -> Result<Option<Vec<SocketAddr>>> {
    let sealing = &args.sealing;
    let are_named = !args.nodes.is_empty() || std::env::var_os("DYNAMO_NODES").is_some();
    for (index, &node) in known.iter().enumerate() {
        if let Some(status) = sealing.examine(node, Digests::Layout, PING_TIMEOUT)?
            && args.accepts(&status)
            && let Some(its) = &status.members
        {
            let mut members = Vec::from_iter(status.addresses(node).into_iter().map(|(_, at)| at));
            let others = known[index + 1..].iter().filter(|it| are_named && !members.contains(it));
            for (other, status) in
                ask(sealing, &Vec::from_iter(others.copied()), Digests::Layout, PING_TIMEOUT)?
            {
                let theirs = status.filter(|it| args.accepts(it)).and_then(|status| status.members);
                members
                    .extend(theirs.filter(|it| serves_apart(it, &its.membership)).map(|_| other));
            }
            return Ok(Some(members));
        }
    }
    Ok(None)
}

/// Whether the node with the given report considers itself a serving member, although the
/// membership `known` does not list it. The cluster has then split, or the node belongs to another
/// cluster. A node that is still in the process of leaving does not count.
fn serves_apart(Members { me, membership, .. }: &Members, known: &Membership) -> bool {
    let stays = membership.change().map_or(membership.current(), |it| &it.layout).has(me.id);
    let serves = stays && membership.current().has(me.id);
    if membership.cluster() != known.cluster() {
        return serves;
    }
    !known.has(me.id) && (membership.is_rival_of(known) || serves)
}

fn table(all: &[(String, Option<&Status>)]) -> Table {
    let mut table = super::table([
        "node", "address", "state", "hints", "suspects", "pending", "ranges", "faults",
    ]);
    for (address, status) in all {
        let name = name_at(address, *status, all).unwrap_or_default();
        let row = match status {
            None => vec![name, address.clone(), "no answer".into()],
            Some(status) => vec![
                name,
                address.clone(),
                state(status).into(),
                status.hints.to_string(),
                suspects(status).join(" "),
                status.pending.to_string(),
                status.ranges.len().to_string(),
                if status.faults { "on" } else { "off" }.into(),
            ],
        };
        table.add_row(crate::cells(row));
    }
    table
}

/// Returns the name of the node at `address`. If the node answered, the name comes from its status
/// `own`. Otherwise it comes from the member lists of the other nodes in `all`.
fn name_at(
    address: &str,
    own: Option<&Status>,
    all: &[(String, Option<&Status>)],
) -> Option<String> {
    if let Some(status) = own {
        return Some(status.members.as_ref()?.me.name.clone());
    }
    for (asked, status) in all {
        let (Ok(asked), Some(status)) = (asked.parse(), status) else { continue };
        for (member, at) in status.addresses(asked) {
            if at.to_string() == address {
                return Some(status.members.as_ref()?.name_of(member));
            }
        }
    }
    None
}

fn as_json(node: &str, status: Option<&Status>) -> Value {
    let Some(status) = status else {
        return json!({ "node": node, "answers": false });
    };
    let range = |(range, hash): &(RangeId, Hash)| json!([range.0, hex(&hash.0)]);
    let mut counters: BTreeMap<&str, u64> = Counters::zeros().iter().collect();
    counters.extend(status.counters.iter().map(|(name, count)| (name.as_str(), *count)));
    json!({
        "node": node,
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
