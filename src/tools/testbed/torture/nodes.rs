//! Starts the cluster under test. Its nodes inject network faults until a fixed deadline.

use super::JOURNALS;
use super::plan::{Kind, Options, Outage};
use crate::processes::Processes;
use anyhow::{Result, ensure};
use dynamo_udp::config::NodeConfig;
use dynamo_udp::faults::Partition;
use dynamo_udp::local::Plan;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The request timeout of the nodes. Short, so that many requests fit into the run.
const REQUEST_TIMEOUT_MS: u64 = 200;

/// The time reserved for the nodes to start before the load begins. It is a constant, because the
/// time at which faults stop must be written into each node's configuration before the node starts.
const GRACE: Duration = Duration::from_secs(2);

/// Starts a new cluster on free ports, and waits until all nodes answer and the load is due to
/// begin. Returns the processes and the time at which faults end, which is `options.load` after the
/// load begins.
pub(super) fn start(options: &Options, stop: &AtomicBool) -> Result<(Processes, Instant)> {
    let (nodes, cluster) = (options.nodes, options.cluster);
    let request_timeout_ms = REQUEST_TIMEOUT_MS;
    let journal = Some(std::path::absolute(options.folder.join(JOURNALS))?);
    let plan = Plan { nodes, request_timeout_ms, cluster, journal, ..Plan::default() };
    let faults_until = Instant::now() + GRACE + options.load;
    let (faults, outages) = (options.faults.clone(), options.outages());
    let begin = faults_until - options.load;
    let adjust = move |config: &mut NodeConfig| {
        let now = Instant::now();
        let ms = |then: Instant| then.saturating_duration_since(now).as_millis() as u64;
        let mut faults = faults.clone();
        faults.until_ms = Some(ms(faults_until));
        // Network partitions apply only to the initial nodes, not to a node that joins later.
        if let Some(me) = config.nodes.iter().position(|member| member.name == config.node) {
            let splits = outages.iter().filter(|outage| outage.kind == Kind::Split);
            faults.partitions = splits
                .map(|split| Partition {
                    from_ms: ms(begin + split.at),
                    until_ms: ms(begin + split.back),
                    others: other_side(config, split, me),
                })
                .collect();
            let mut restarts = outages.iter().filter(|it| it.node == me && it.restarts());
            let last = restarts.rfind(|restart| begin + restart.at < now);
            faults.clock_ahead_ms = last.map_or(0, |restart| restart.clock_ahead_ms);
        }
        config.faults = Some(faults);
    };
    let (binary, folder) = (&options.binary, &options.folder);
    let processes = Processes::start(binary, folder, &plan, Box::new(adjust), stop)?;
    ensure!(
        Instant::now() <= begin + options.load / 2,
        "the nodes took too long to answer; lose fewer datagrams, or load for longer"
    );
    sleep(begin.saturating_duration_since(Instant::now()));
    Ok((processes, faults_until))
}

/// Returns the addresses of the nodes that the partition `split` separates from node `me`.
fn other_side(config: &NodeConfig, split: &Outage, me: usize) -> Vec<SocketAddr> {
    let all = config.nodes.len();
    let is_other = |(node, _): &(usize, _)| split.is_far(*node, all) != split.is_far(me, all);
    let others = config.nodes.iter().enumerate().filter(is_other);
    others.map(|(_, member)| member.address).collect()
}
