//! `dynamo bench`: throughput and latency of a running store.

use super::connect::{Contact, Found, NOBODY};
use super::{allow_many_clients, fail, say, table, tell, write};
use crate::bench::etcd::{self, Etcd};
use crate::bench::redis::Redis;
use crate::bench::stores::{BenchStore, Dynamo, Remote};
use crate::bench::{Bench, BenchResult, Load, RequestCounts, Workload, plot};
use crate::{INTERRUPTED, heed_interruptions};
use anyhow::{Context as _, Result, ensure};
use dynamo_client::wire::caller::PING_TIMEOUT;
use dynamo_udp::client::book::ask_until;
use dynamo_udp::client::names::Host;
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

const PERCENTILES: [(&str, f64); 4] = [("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)];

/// Measure throughput and latency of a cluster, or of a Redis or an etcd.
///
/// The command writes keys that begin with `dynamo-bench:`, and does not delete them. First run it
/// without --rate to find the highest rate. Then measure latency with a lower --rate. Only with
/// --rate does the latency include the time that operations wait behind a stall.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 all operations succeeded, 1 some did not, 64 bad usage or input.

Examples:
  dynamo bench
  dynamo bench --workload b --rate 5000 --plot latency.svg
  dynamo bench --etcd 127.0.0.1:2379 --json")]
pub(crate) struct BenchArgs {
    #[command(flatten)]
    load: Load,
    /// Do not write the keys first, because an earlier run has written them. A read that finds
    /// nothing still counts as a success
    #[arg(long)]
    no_fill: bool,
    /// Send each request to the first owner of its key. Otherwise each client prefers one of the given
    /// nodes among the owners, and the nodes that answer get equal shares of the clients
    #[arg(long, conflicts_with_all = ["redis", "etcd"])]
    partition_aware: bool,
    /// Send all requests of a client to its node, which forwards puts to an owner
    #[arg(long, conflicts_with_all = ["redis", "etcd", "partition_aware"])]
    server_driven: bool,
    /// Measure the Redis server or `dynamo resp` gateway at this address
    #[arg(long, value_name = "ADDR", conflicts_with = "etcd")]
    redis: Option<Host>,
    /// Number of Redis replicas that each write waits for
    #[arg(long, value_name = "COUNT", default_value_t = 0, requires = "redis")]
    wait: u8,
    /// Measure the etcd at these addresses
    #[arg(long, value_name = "ADDR", value_delimiter = ',')]
    etcd: Vec<Host>,
    /// Write a plot of the latency at each percentile to this file, as SVG
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    contact: Contact,
}

pub(crate) fn run(args: BenchArgs) -> Result<ExitCode> {
    let Load { workload, seconds, clients, value_bytes, rate, .. } = args.load;
    ensure!((0.01..=604_800.0).contains(&seconds), "--seconds is {seconds}; use 0.01 to 604800");
    ensure!(
        args.redis.is_none() || workload != Workload::E,
        "Redis keeps no order of keys; choose another --workload"
    );
    let most = etcd::MAX_VALUE_BYTES;
    ensure!(
        args.etcd.is_empty() || value_bytes <= most,
        "for etcd, use --value-bytes up to {most}"
    );
    allow_many_clients();
    heed_interruptions()?;
    let is_dynamo = args.redis.is_none() && args.etcd.is_empty();
    let nodes = if is_dynamo { args.contact.find()? } else { Found::default() };
    let outcome = match measure(&args, &nodes) {
        Ok(outcome) => outcome,
        Err(error) => return fail(&error, args.json),
    };
    let kind = rate.map_or("closed loop".into(), |rate| format!("open loop at {rate} a second"));
    let title = format!("workload {workload:?}, {clients} clients, {kind}");
    let done: u64 = outcome.tallies.values().map(succeeded).sum();
    let rate = (done as f64 / outcome.seconds).round();
    if args.json {
        say(format_args!("{}\n", as_json(&args.load, rate, &outcome)))?
    } else {
        print(&format!("{rate} operations a second: {title}"), &outcome)?
    }
    if let Some(file) = &args.plot {
        write(file, plot::svg(&title, &outcome)?)?;
    }
    let is_whole = outcome.unsent == 0 && outcome.tallies.values().all(|tally| tally.failed == 0);
    Ok(if is_whole { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn measure(args: &BenchArgs, found: &Found) -> Result<BenchResult> {
    let mut clients = clients(args, found)?;
    let style = ProgressStyle::with_template("{msg}: {human_pos}  {elapsed}")?;
    let progress = &ProgressBar::new_spinner().with_style(style).with_message("keys written");
    let bench = Bench { load: &args.load, stop: &INTERRUPTED, progress };
    bench.warm_up(&mut clients).context("cannot read from the store")?;
    if !args.no_fill && args.load.workload != Workload::Insert {
        bench.fill(&mut clients).context("cannot write the keys")?;
    }
    progress.reset();
    progress.set_message("operations");
    Ok(bench.measure(&mut clients))
}

fn clients(args: &BenchArgs, found: &Found) -> Result<Vec<Box<dyn BenchStore>>> {
    let contact @ Contact { timeout, .. } = &args.contact;
    // Find the nodes that answer, and spread the clients evenly over only those. Clients that were
    // assigned to dead nodes would all fail over to the same live node, and overload it.
    let caller = &mut contact.sealing.caller(NOBODY)?;
    let live = ask_until(caller, &found.nodes, *timeout, |_| Some(PING_TIMEOUT));
    let mut all: Vec<Box<dyn BenchStore>> = Vec::new();
    for number in 0..args.load.clients.into() {
        if let Some(host) = &args.redis {
            all.push(Box::new(Remote::new(host.addresses()?[0], *timeout, Redis::new(args.wait))));
        } else if let Some(host) = args.etcd.iter().cycle().nth(number) {
            all.push(Box::new(Remote::new(host.addresses()?[0], *timeout, Etcd::default())));
        } else {
            let nodes = found.nodes.iter().filter(|it| live.contains_key(it));
            all.push(Box::new(dynamo(args, found, nodes.cycle().nth(number))?));
        }
    }
    Ok(all)
}

/// Creates one benchmark client for the cluster. The client prefers to send its requests to `node`,
/// which must be one of the nodes in `found`.
fn dynamo(args: &BenchArgs, found: &Found, node: Option<&SocketAddr>) -> Result<Dynamo> {
    let mut client = args.contact.client(found)?;
    while node.is_some_and(|it| *it != client.node()) {
        client.next_node();
    }
    let client = if args.partition_aware { client.partition_aware() } else { client };
    let client = if args.server_driven { client.server_driven() } else { client };
    let bulk = (args.load.workload == Workload::E).then(|| args.contact.bulk(found)).transpose()?;
    Ok(Dynamo { client, bulk })
}

fn succeeded(tally: &RequestCounts) -> u64 {
    tally.latency_us.len() - tally.failed
}

fn ms(tally: &RequestCounts, share: f64) -> f64 {
    tally.latency_us.value_at_quantile(share) as f64 / 1e3
}

fn print(result: &str, outcome: &BenchResult) -> Result<()> {
    let columns = PERCENTILES.map(|(name, _)| format!("{name} ms"));
    let mut table = table(
        ["operation", "succeeded", "failed"]
            .into_iter()
            .chain(columns.iter().map(String::as_str))
            .chain(["mean ms"]),
    );
    for (operation, tally) in &outcome.tallies {
        let counts =
            [operation.name().into(), succeeded(tally).to_string(), tally.failed.to_string()];
        table.add_row(
            counts
                .into_iter()
                .chain(PERCENTILES.map(|(_, share)| format!("{:.2}", ms(tally, share))))
                .chain([format!("{:.2}", tally.latency_us.mean() / 1e3)]),
        );
    }
    say(format_args!("{result}\n{table}\n"))?;
    for error in outcome.tallies.values().filter_map(|tally| tally.error.as_ref()) {
        tell(format_args!("one of the failures: {error}"));
    }
    if outcome.unsent > 0 {
        tell(format_args!(
            "{} operations were never sent, so the latencies are too low; lower --rate",
            outcome.unsent
        ));
    }
    Ok(())
}

fn as_json(load: &Load, rate: f64, outcome: &BenchResult) -> Value {
    let mut operations = json!({});
    for (operation, tally) in &outcome.tallies {
        let mut its =
            json!({ "succeeded": succeeded(tally), "failed": tally.failed, "why": tally.error });
        for (name, share) in PERCENTILES {
            its[format!("{name}-ms")] = ms(tally, share).into();
        }
        its["mean-ms"] = (tally.latency_us.mean() / 1e3).into();
        operations[operation.name()] = its;
    }
    json!({ "load": load, "seconds": outcome.seconds, "rate": rate, "unsent": outcome.unsent, "operations": operations })
}
