//! `dynamo cluster`: a cluster on this machine.

use super::tell;
use crate::settings::SettingFlags;
use anyhow::{Context, Result, bail};
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::ring::Replication;
use dynamo_protocol::settings::Settings;
use dynamo_transport::status::Digests;
use dynamo_udp::local::{LaunchEvent, LocalCluster, Plan, Roll, START_TIMEOUT};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, ExitStatus};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// Interval between checks whether all nodes answer.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// How long the launcher waits for nodes that answer but refuse requests, before it reports why.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Launch a cluster over UDP on this machine, one process per node.
///
/// Ctrl-C stops it, and the same command continues it with its data. Other flags start another
/// cluster, in a folder of its own. With --data, the next start continues the cluster in that folder,
/// with the same nodes, quorums and versioning scheme. Nodes that joined later are not restarted:
/// start them with `dynamo node`.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stopped by Ctrl-C, 1 the nodes do not start or all have exited, 64 bad usage or input.

Examples:
  dynamo cluster
  dynamo cluster --temporary
  dynamo cluster --nodes 3 --r 1 --w 3 --data /tmp/three --port 7500")]
pub(crate) struct ClusterArgs {
    /// Number of nodes [default: 5]
    #[arg(long)]
    nodes: Option<u16>,
    #[command(flatten)]
    settings: SettingFlags,
    /// Folder for the data of all nodes
    /// [default: one for these flags, in ~/.local/share/dynamo/clusters]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Use a new folder, and remove it with all data at the end
    #[arg(long, conflicts_with = "data")]
    temporary: bool,
    /// Tell all nodes that --data was put back from a copy. They then fetch each other's data before
    /// their copies count for gets
    #[arg(long, requires = "data")]
    restored: bool,
    /// Record a journal of each node in this folder. `dynamo audit` checks the journals against the
    /// protocol core
    #[arg(long, value_name = "DIR")]
    journal: Option<PathBuf>,
    /// Port of the first node. The other nodes use the following ports [default: 7400]
    #[arg(long)]
    port: Option<u16>,
}

pub(crate) fn run(args: ClusterArgs) -> Result<ExitCode> {
    let temporary = args.temporary.then(tempfile::tempdir).transpose();
    let temporary = temporary.context("cannot make a folder for the data")?;
    let folder = &match (&temporary, &args.data) {
        (Some(temporary), _) => temporary.path().into(),
        (None, Some(data)) => data.clone(),
        (None, None) => args.default_folder()?,
    };
    if args.restored && !folder.join("n0.toml").exists() {
        bail!("{} holds no cluster; name the restored folder with --data", folder.display());
    }
    let plan = args.plan(Plan::read(folder)?, folder)?;
    let (events, inbox) = mpsc::channel();
    let stop = events.clone();
    let on_stop = move || drop(stop.send(LaunchEvent::Stop));
    crate::signals::on_stop(on_stop)?;
    let binary = std::env::current_exe().context("cannot find my own binary")?;
    let start = if args.restored { LocalCluster::start_restored } else { LocalCluster::start };
    let mut cluster = start(&binary, &plan, folder, &events)?;
    if let Some(ended) = await_start(&mut cluster, &inbox)? {
        await_end(&mut cluster, &inbox);
        return Ok(ended);
    }
    LocalCluster::born(&plan, folder)?;
    welcome(&mut cluster, &plan, folder, temporary.is_some())?;
    Ok(serve(&mut cluster, &inbox, folder))
}

impl ClusterArgs {
    /// Returns the user's folder for a cluster with these flags, such as `5-nodes-7400-r=1`. Its name
    /// has every setting that differs from the default, so each cluster finds its own data again.
    fn default_folder(&self) -> Result<PathBuf> {
        let clusters = crate::user_folder(|xdg| Some(etcetera::BaseStrategy::data_dir(xdg)))
            .context("HOME is not set; name a folder with --data, or add --temporary")?;
        let plan = self.plan(None, &clusters)?;
        let mut name = format!("{}-nodes-{}", plan.nodes, plan.port);
        if let Some(variant) = crate::program::variant() {
            name += &format!("-{}", variant.replace(|letter: char| !letter.is_alphanumeric(), "-"));
        }
        let usual = Vec::from_iter(
            Plan::default().cluster.entries().map(|(setting, value)| (setting.key, value)),
        );
        for (setting, value) in plan.cluster.entries() {
            let entry = (setting.key, value);
            if !usual.contains(&entry) {
                name += &format!("-{}={}", entry.0, entry.1).replace('"', "");
            }
        }
        // A journal must record its cluster from the first start, and the cluster remembers its
        // journal. So each `--journal` path gets a cluster folder of its own.
        if let Some(journal) = &plan.journal {
            name += &format!(
                "-journal={:08x}",
                crc32fast::hash(journal.as_os_str().as_encoded_bytes())
            );
        }
        Ok(clusters.join("clusters").join(name))
    }

    /// Returns the configuration of the cluster to start. The flags override `living`, which is the
    /// configuration that an earlier run saved in `folder`, if there is one.
    fn plan(&self, living: Option<Plan>, folder: &Path) -> Result<Plan> {
        let mut plan = living.clone().unwrap_or_default();
        plan.nodes = self.nodes.unwrap_or(plan.nodes);
        plan.port = self.port.unwrap_or(plan.port);
        plan.addresses()?;
        if let Some(journal) = &self.journal {
            plan.journal = Some(std::path::absolute(journal)?);
        }
        plan.cluster = match living {
            Some(_) => self.settings.over(plan.cluster, None)?,
            None => {
                let nodes = u8::try_from(plan.nodes).unwrap_or(u8::MAX);
                self.settings.new_cluster(plan.cluster.n.min(nodes), Some(plan.nodes.into()))?
            }
        };
        match living {
            // A restarted cluster may use different ports. It must keep its nodes, ring, quorum
            // settings and versioning scheme.
            Some(living) if !continues(&living, &plan) => bail!(
                "{} holds a cluster of {} nodes, founded with N={}, R={}, W={}, {} quorums and {} versions, \
                 which its files keep, like its ring; leave --nodes, --n, --r, --w, --quorum, \
                 --versioning, --strategy, --partitions and --tokens out, or choose another --data \
                 (`dynamo admin` changes the members, N, R and W of a running cluster)",
                folder.display(),
                living.nodes,
                living.cluster.n,
                living.cluster.r,
                living.cluster.w,
                living.cluster.quorum,
                living.cluster.versioning.name()
            ),
            _ => Ok(plan),
        }
    }
}

fn continues(living: &Plan, plan: &Plan) -> bool {
    let fixed = |plan: &Plan| {
        let Settings { n, r, w, quorum, versioning, strategy, .. } = plan.cluster;
        (plan.nodes, n, r, w, quorum, versioning, strategy)
    };
    fixed(living) == fixed(plan)
}

/// Waits until all nodes answer, and then briefly until they serve. Returns an exit code if the
/// cluster cannot start or was interrupted.
fn await_start(
    cluster: &mut LocalCluster,
    inbox: &Receiver<LaunchEvent>,
) -> Result<Option<ExitCode>> {
    let deadline = Instant::now() + START_TIMEOUT;
    let (mut failed, mut answered) = (None, None);
    loop {
        match inbox.recv_timeout(LOOK_EVERY) {
            Ok(LaunchEvent::Line(name, line)) => tell(format_args!("{name} | {line}")),
            Ok(LaunchEvent::Ended(name, status)) => {
                tell(format_args!("error: {name} did not start ({})", how(status)));
                cluster.ended();
                failed = Some(ExitCode::FAILURE);
            }
            Ok(LaunchEvent::Stop) => failed = Some(ExitCode::SUCCESS),
            Err(_) if failed.is_some() => break,
            Err(_) => match cluster.unready()? {
                Some(unready) => {
                    let waited = answered.get_or_insert_with(Instant::now).elapsed();
                    if unready.is_empty() || waited > READY_TIMEOUT {
                        return Ok(None);
                    }
                }
                None if Instant::now() > deadline => {
                    tell("error: the nodes do not answer; their output above says why");
                    failed = Some(ExitCode::FAILURE);
                }
                None => {}
            },
        }
    }
    Ok(failed)
}

/// Prints the running nodes and some example commands. Also stops any node that is no longer a
/// member of the cluster.
fn welcome(cluster: &mut LocalCluster, plan: &Plan, folder: &Path, temporary: bool) -> Result<()> {
    let Roll { members, removed, absent } = cluster.roll()?;
    let unready = cluster.unready()?.unwrap_or_default();
    cluster.dismiss(&removed);
    let names = |all: &[SocketAddr]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
    let addresses = names(&members);
    let (mut up, mut others) = (addresses.clone(), String::new());
    for (node, state) in unready {
        let address = plan.addresses()?[node].to_string();
        others += &format!("n{node} at {address} runs, but refuses requests: {state}\n");
        up.retain(|other| *other != address);
    }
    let headline = match up.len() {
        0 => "no node serves yet; `dynamo status` says what to do".into(),
        count => format!("{count} nodes are up: {}", up.join(" ")),
    };
    if !removed.is_empty() {
        let removed = names(&removed).join(" ");
        others += &format!("stopped, because they are no longer members: {removed}\n");
    }
    for (name, address) in absent {
        others += &format!(
            "{name} at {address} is a member too, and does not run; start it with its own file: \
             dynamo node --config {name}.toml\n"
        );
    }
    let program = crate::program::name();
    let fate = if temporary { ", removed at the end" } else { "" };
    let status =
        Caller::towards(members[0])?.examine(members[0], Digests::Nothing, PING_TIMEOUT)?;
    let changed = status.and_then(|status| status.members?.membership.current().replication());
    let now = changed.unwrap_or(Replication::of(&plan.cluster));
    let nodes = members.len().max(now.n.into());
    let promises = super::promises(&plan.cluster, now, nodes, &folder.join("n0.toml"));
    let text = format!(
        "{headline}\n{others}\
         data in {folder}{fate}\n\
         {promises}\n\
         in another terminal:\n  \
           {program} put cart apples --node {first}\n  \
           {program} get cart --node {first}\n  \
           {program} status --node {commas}\n\
         to crash a node: `kill -9` its process ({processes})\n\
         to stop the cluster: Ctrl-C, or `kill {process}` if it runs in the background\n",
        commas = addresses.join(","),
        folder = folder.display(),
        first = addresses[0],
        processes = Vec::from_iter(cluster.processes().map(|(node, id)| format!("n{node} {id}")))
            .join(", "),
        process = std::process::id(),
    );
    // Ignore a write error: the cluster must keep running if standard output is closed.
    let _ = super::say(crate::terminal::fitted(&text));
    Ok(())
}

/// Prints the nodes' output until Ctrl-C, or until all nodes have exited.
fn serve(cluster: &mut LocalCluster, inbox: &Receiver<LaunchEvent>, folder: &Path) -> ExitCode {
    for event in inbox {
        match event {
            LaunchEvent::Line(name, line) => tell(format_args!("{name} | {line}")),
            LaunchEvent::Stop => break,
            LaunchEvent::Ended(name, status) => {
                if !cluster.is_dismissed(&name) {
                    let file = folder.join(format!("{name}.toml"));
                    tell(format_args!("{name} has exited ({}); to start it again:", how(status)));
                    tell(format_args!(
                        "  {} node --config {}",
                        crate::program::name(),
                        dynamo_text_files::quoted(&file)
                    ));
                }
                if cluster.ended() == 0 {
                    tell("error: no node is left");
                    return ExitCode::FAILURE;
                }
            }
        }
    }
    await_end(cluster, inbox);
    ExitCode::SUCCESS
}

fn await_end(cluster: &mut LocalCluster, inbox: &Receiver<LaunchEvent>) {
    cluster.stop();
    let deadline = Instant::now() + STOP_TIMEOUT;
    while cluster.running > 0 {
        match inbox.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(LaunchEvent::Line(name, line)) => tell(format_args!("{name} | {line}")),
            Ok(LaunchEvent::Ended(..)) => drop(cluster.ended()),
            Ok(LaunchEvent::Stop) => {}
            Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {
                tell(format_args!("error: {} nodes do not exit", cluster.running));
                return;
            }
        }
    }
}

fn how(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt;
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => status.to_string(),
    }
}
