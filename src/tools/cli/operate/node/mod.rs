//! `dynamo node`: one node of a cluster.

mod monitor;

use super::{allow_many_files, tell};
use anyhow::Result;
use dynamo_udp::ConfigFile;
use dynamo_udp::disk::Disk;
use dynamo_udp::{NodeError, Stopper, UdpServer};
use std::fmt::Display;
use std::io::Read;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Arc, OnceLock};

/// Run one node.
///
/// Ctrl-C stops the node, which then prints its counters. DYNAMO_LOG=debug makes the log more
/// detailed. Without --bootstrap, the node treats an empty data folder as a lost disk. It then
/// refuses requests until a member confirms its layout, and counts towards read quorums only after
/// it has fetched its data from the other replicas.
#[derive(clap::Args)]
#[command(
    alias = "serve",
    after_help = r#"The configuration file is the same on every node, except for `node` and `data`:
  node = "n0"
  data = "data/n0"
  [cluster]
  n = 1
  r = 1
  w = 1
  [[nodes]]
  name = "n0"
  id = 0
  address = "127.0.0.1:7400"

A node that joins a running cluster has the same [cluster] and [[nodes]], and instead of `node`:
  [joiner]
  name = "n1"
  address = "127.0.0.1:7401"
Start it with --bootstrap. It serves no clients until `dynamo admin join` and `commit`.

[cluster] has the settings that `dynamo cluster --help` lists. The file must keep these from the
first start: name, n, r, w, quorum, versioning, clock-limit, strategy, partitions, tokens,
placement, and the [[nodes]]. The others can change at any start.
`dynamo admin replication` changes N, R and W of a running cluster; the files keep the first values.
To change any other fixed setting, move the data to a new cluster:
  dynamo export - --node OLD | dynamo import - --node NEW

`secrets = "member.secrets"` seals all datagrams (`dynamo secrets --help`).
`metrics = "127.0.0.1:9400"` serves /metrics, /livez and /readyz.
Other keys: listen, allow-remote, request-timeout-ms, straggler-timeout-ms, handoff-ms, retry-ms,
exchange-ms, reap-ms, flush-ms, reserve-mib, journal, journal-mib, gossip-ms, gossip, settle-ms;
weight and zone in [[nodes]] and [joiner]; [hosts]; for tests, in [faults]: latency, loss,
duplicate, reorder, reorder-ms, seed, until-ms.

Exit codes: 0 stopped by Ctrl-C, 1 the node cannot start or go on, 64 bad usage or input.

Examples:
  dynamo node --config n0.toml --bootstrap
  dynamo node --config n0.toml
  dynamo node --config n0.toml --restored"#
)]
pub(crate) struct NodeArgs {
    /// The node's configuration file
    #[arg(long, value_name = "FILE", required_unless_present = "file")]
    config: Option<PathBuf>,
    /// The same as --config
    #[arg(value_name = "FILE", conflicts_with = "config")]
    file: Option<PathBuf>,
    /// Start a new node for the first time, so that its empty data folder is not treated as a lost
    /// disk
    #[arg(long)]
    bootstrap: bool,
    /// Tell the node that its data folder was restored from a backup. It then fetches the other
    /// nodes' data, even if they cannot detect the restore
    #[arg(long, conflicts_with = "bootstrap")]
    restored: bool,
    /// Record a journal in this folder. `dynamo audit` checks the journal against the protocol core
    #[arg(long, value_name = "DIR")]
    journal: Option<PathBuf>,
    /// Allow a non-loopback address without `secrets`. Anyone who can reach the port can then read
    /// and write everything
    #[arg(long)]
    insecure: bool,
    /// Write the log as one JSON object per line
    #[arg(long)]
    json: bool,
    /// Exit when standard input closes, so that a child process does not outlive its parent
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
}

pub(crate) fn run(args: NodeArgs) -> Result<ExitCode> {
    crate::log::start(args.json);
    allow_many_files();
    let path = args.config.or(args.file).expect("clap demands one of them");
    let mut file = ConfigFile::read(&path, args.insecure)?;
    file.config.protocol = crate::program::protocol();
    // Read the secrets file now, so that an invalid file gives the exit code for bad input. That
    // code tells a supervisor not to restart the node.
    file.config.read_secrets()?;
    let name = file.config.name().to_owned();
    let failed = |error: &dyn Display| {
        if args.json {
            tracing::error!(node = name, "{error}")
        } else {
            tell(format_args!("error: node {name}: {error}"))
        }
        Ok(ExitCode::FAILURE)
    };
    let probe = Arc::new(OnceLock::new());
    if let Err(error) = file.resolve_metrics() {
        return failed(&error);
    }
    if let Some(address) = file.config.metrics {
        match TcpListener::bind(address) {
            Ok(listener) => monitor::serve(listener, probe.clone()),
            Err(error) => return failed(&NodeError::Listen(address, error)),
        }
    }
    if let Err(error) = file.resolve() {
        return failed(&error);
    }
    let mut config = file.finish()?;
    config.journal = args.journal.or(config.journal);
    // Install the signal handler before the server exists, because opening the server reads the
    // whole log and can take long. If a signal arrives meanwhile, the handler waits until the
    // server is open, and then stops it.
    let stopper = Arc::new(OnceLock::<Stopper>::new());
    let for_signals = stopper.clone();
    crate::signals::on_stop(move || for_signals.wait().stop())?;
    if args.restored {
        Disk::open(&config.data)?.disown()?;
    }
    let server = match UdpServer::open(&config, args.bootstrap) {
        Ok(server) => server,
        Err(error) => return failed(&error),
    };
    // Print the guarantees only for a stand-alone node. `dynamo cluster` prints them once for all
    // its child nodes.
    if !args.until_stdin_ends && !args.json {
        let nodes = config.nodes.len() + usize::from(config.joiner.is_some());
        let (nodes, now) =
            (nodes.max(server.ring().members()), server.ring().replication(&config.cluster));
        tell(super::promises(&config.cluster, now, nodes, &path));
    }
    probe.get_or_init(|| server.probe());
    stopper.get_or_init(|| server.stopper());
    if args.until_stdin_ends {
        let stopper = server.stopper();
        std::thread::spawn(move || {
            let _ = std::io::stdin().read_to_end(&mut Vec::new());
            stopper.stop();
        });
    }
    match server.run() {
        Ok(counters) if args.json => tracing::info!(node = config.name(), %counters, "ended"),
        Ok(counters) => tell(format_args!("counters {counters}")),
        Err(error) => return failed(&error),
    }
    Ok(ExitCode::SUCCESS)
}
