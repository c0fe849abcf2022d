//! A cluster on one machine (`dynamo cluster`): one child process for each node.
//!
//! A child runs with `--until-stdin-ends` and stops when its standard input closes. The parent
//! closes that pipe to stop a child. The pipe also closes if the parent is killed, so no child
//! outlives its parent.

mod files;
mod process;
mod roll;

pub use process::{NodeProcess, Startup};
pub use roll::Roll;

use super::config::{JoinerConfig, MemberConfig, NodeConfig};
use super::disk::Disk;
use super::lock::Lock;
use anyhow::{Context, Result, bail};
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{RecordKey, Store};
use dynamo_server::admin::survey;
use dynamo_server::delays::Lengths;
use dynamo_transport::status::Digests;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::Sender;
use std::time::Duration;

/// The maximum number of nodes of a cluster on one machine.
pub const MAX_LOCAL_NODES: u16 = 64;

/// The disk space that each node keeps free. A local cluster must also work on a small disk, such as
/// that of a container.
const RESERVE_MIB: u64 = 16;

/// How long the nodes may take to answer their first ping.
pub const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The file in the cluster's folder that holds its [`Plan`]. It is written once all nodes have
/// started for the first time. From then on, an empty data folder counts as a lost disk.
const PLAN: &str = "cluster.toml";

const LOCK: &str = "lock";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Plan {
    pub nodes: u16,
    /// The first node's port. The others use the ports after it.
    pub port: u16,
    pub request_timeout_ms: u64,
    /// The folder for the journals of all nodes. A relative path is resolved against the cluster's
    /// folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal: Option<PathBuf>,
    pub cluster: Settings,
}

/// The range from which free ports are picked. Linux assigns higher ports to client sockets, so a
/// client could take such a port while its node is down.
const PORTS: Range<u16> = 15_000..32_000;

impl Plan {
    /// Reads the plan of the cluster in `folder`; `None` if there is no cluster.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn read(folder: &Path) -> Result<Option<Plan>> {
        let file = folder.join(PLAN);
        match fs::read_to_string(&file) {
            Ok(text) => {
                let plan = dynamo_text_files::toml_text::read(&text);
                plan.map(Some).with_context(|| format!("{} cannot be understood", file.display()))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", file.display())),
        }
    }

    pub fn addresses(&self) -> Result<Vec<SocketAddr>> {
        if !(1..=MAX_LOCAL_NODES).contains(&self.nodes) {
            bail!("{} nodes on one machine; use 1 to {MAX_LOCAL_NODES}", self.nodes);
        }
        let port = |i| self.port.checked_add(i).filter(|&port| port > 0);
        let address = |i| port(i).map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let all: Option<_> = (0..self.nodes).map(address).collect();
        all.with_context(|| format!("there are no {} ports from {} on", self.nodes, self.port))
    }

    /// Returns the nodes' configurations with ports that are free now, and sockets that reserve
    /// those ports. Drop each socket only just before its node starts, or another process could
    /// take the port.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn on_free_ports(&self, folder: &Path) -> Result<(Vec<NodeConfig>, Vec<UdpSocket>)> {
        let mut configs = self.configs(folder)?;
        let bind = |_| UdpSocket::bind((Ipv4Addr::LOCALHOST, rand::random_range(PORTS))).ok();
        let sockets: Option<Vec<_>> = configs.iter().map(|_| (0..100).find_map(bind)).collect();
        let sockets = sockets.context("cannot find free ports")?;
        for config in &mut configs {
            for (member, socket) in config.nodes.iter_mut().zip(&sockets) {
                member.address = socket.local_addr()?;
            }
        }
        Ok((configs, sockets))
    }

    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn configs(&self, folder: &Path) -> Result<Vec<NodeConfig>> {
        let member = |(id, address)| MemberConfig {
            name: format!("n{id}"),
            id,
            address,
            weight: 1,
            zone: None,
        };
        let nodes: Vec<_> = (0..).zip(self.addresses()?).map(member).collect();
        let config = |member: &MemberConfig| {
            // All other keys get their defaults.
            let mut config: NodeConfig = serde_json::from_value(json!({
                "node": member.name,
                "data": "",
                "request-timeout-ms": self.request_timeout_ms,
                "cluster": self.cluster,
                "nodes": nodes,
            }))?;
            config.data = folder.join(&member.name);
            config.reserve_mib = RESERVE_MIB;
            config.journal.clone_from(&self.journal);
            config.check().map(|()| config)
        };
        nodes.iter().map(config).collect()
    }
}

impl Default for Plan {
    /// Five nodes with N=3 and R=W=2, on ports 7400 to 7404.
    fn default() -> Plan {
        Plan {
            nodes: 5,
            port: 7400,
            request_timeout_ms: Lengths::DEFAULT.request_timeout_ms,
            journal: None,
            cluster: Settings::new(3, 2, 2),
        }
    }
}

#[derive(Debug)]
pub enum LaunchEvent {
    /// A node printed a line. Holds the node's name and the line.
    Line(String, String),
    /// A node's process exited. Holds the node's name and its exit status.
    Ended(String, ExitStatus),
    Stop,
}

#[derive(Debug)]
pub struct LocalCluster {
    pub(crate) addresses: Vec<SocketAddr>,
    /// The standard inputs of the nodes. Closing one stops its node.
    inputs: Vec<Option<ChildStdin>>,
    processes: Vec<u32>,
    /// The number of nodes that are running.
    pub running: usize,
    _lock: Lock,
}

impl LocalCluster {
    /// Starts the nodes of `plan` as processes of `binary`, with their data in `folder`. Creates a
    /// new cluster if `folder` has none. In an existing cluster, a node without data is treated as
    /// having lost its disk. Output and exits of the nodes are sent to `events`.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn start(
        binary: &Path,
        plan: &Plan,
        folder: &Path,
        events: &Sender<LaunchEvent>,
    ) -> Result<LocalCluster> {
        LocalCluster::start_with(binary, plan, folder, &[], events)
    }

    /// Like [`LocalCluster::start`], for a `folder` that was restored from a backup. Starts the
    /// nodes with `--restored`.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn start_restored(
        binary: &Path,
        plan: &Plan,
        folder: &Path,
        events: &Sender<LaunchEvent>,
    ) -> Result<LocalCluster> {
        LocalCluster::start_with(binary, plan, folder, &["--restored"], events)
    }

    /// Like `start`, but passes the extra command-line `flags` to each node, except to the new
    /// nodes that are started with `--bootstrap`.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    fn start_with(
        binary: &Path,
        plan: &Plan,
        folder: &Path,
        flags: &[&str],
        events: &Sender<LaunchEvent>,
    ) -> Result<LocalCluster> {
        let configs = plan.configs(folder)?;
        let addresses = plan.addresses()?;
        addresses.iter().try_for_each(|&address| check_free(address))?;
        fs::create_dir_all(folder).with_context(|| format!("cannot use {}", folder.display()))?;
        let lock = lock(folder)?;
        let living = Plan::read(folder)?;
        if living.as_ref().is_some_and(|living| living.port != plan.port) {
            configs.iter().try_for_each(check_movable)?;
        }
        let is_new = living.is_none();
        let (mut inputs, running) = (Vec::new(), configs.len());
        let mut processes = Vec::new();
        for (config, file) in configs.iter().zip(files::update(folder, living, plan)?) {
            if files::has_other_settings(&file, config) {
                let line = format!(
                    "warning: [cluster] in {} is edited, so the flags and the promises below may not apply",
                    file.display()
                );
                let _ = events.send(LaunchEvent::Line(config.name().into(), line));
            }
            // Bootstrap only the nodes that have no store. Some may have one already, if the
            // cluster's first start was interrupted.
            let is_born = Disk::exists(&config.data);
            let flags = if is_new && !is_born { &["--bootstrap"] } else { flags };
            let (input, process) = spawn(binary, &file, flags, config.name(), events)?;
            inputs.push(Some(input));
            processes.push(process);
        }
        Ok(LocalCluster { addresses, inputs, processes, running, _lock: lock })
    }

    /// Returns the index and the process id of each node that was started and has not been told to
    /// stop.
    pub fn processes(&self) -> impl Iterator<Item = (usize, u32)> {
        self.processes
            .iter()
            .copied()
            .enumerate()
            .filter(|(node, _)| matches!(self.inputs.get(*node), Some(Some(_))))
    }

    /// Returns each node that does not serve requests, with its state as `dynamo status` names it.
    /// Returns `None` if some node does not answer yet.
    pub fn unready(&self) -> Result<Option<Vec<(usize, &'static str)>>> {
        let mut unready = Vec::new();
        for (node, &address) in self.addresses.iter().enumerate() {
            let mut caller = Caller::towards(address)?;
            let Some(status) = caller.examine(address, Digests::Nothing, PING_TIMEOUT)? else {
                return Ok(None);
            };
            // Skip a refilling node (it serves requests) and a former member (it is stopped later).
            let state = survey::state(&status);
            if !matches!(state, survey::READY | survey::NO_MEMBER | "refilling") {
                unready.push((node, state));
            }
        }
        Ok(Some(unready))
    }

    /// Saves `plan` in `folder`, which marks the cluster as created. From now on, a node's empty
    /// data folder counts as a lost disk.
    #[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
    pub fn born(plan: &Plan, folder: &Path) -> Result<()> {
        write(&folder.join(PLAN), &toml::to_string(plan)?)
    }

    /// Counts a node that has exited, and returns how many still run.
    pub fn ended(&mut self) -> usize {
        self.running -= 1;
        self.running
    }

    pub fn stop(&mut self) {
        self.inputs.clear();
    }
}

/// Returns the configuration of a new node `n{number}`, with its data in `folder`. The node joins
/// the cluster that `founder` belongs to.
pub fn joiner(
    founder: &NodeConfig,
    folder: &Path,
    number: usize,
    id: Option<u64>,
    address: SocketAddr,
) -> NodeConfig {
    let joiner = JoinerConfig { name: format!("n{number}"), id, address, weight: 1, zone: None };
    let data = folder.join(&joiner.name);
    NodeConfig { node: String::new(), data, joiner: Some(joiner), ..founder.clone() }
}

fn check_free(address: SocketAddr) -> Result<()> {
    let free = UdpSocket::bind(address).map(drop);
    free.with_context(|| {
        format!("cannot listen on {address}; is a cluster running there? choose another --port")
    })
}

/// Returns an error if the cluster's membership has ever changed, because its ports then cannot be
/// changed. The configuration files do not list the addresses of members that joined later.
fn check_movable(config: &NodeConfig) -> Result<()> {
    let has_changed = Disk::exists(&config.data)
        && Disk::open(&config.data)?.get(&RecordKey::Membership).is_some();
    if has_changed {
        bail!(
            "the members of this cluster have changed, and know each other by their ports; leave \
             --port out, and use `dynamo admin address` to move one of them"
        );
    }
    Ok(())
}

#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn write_config(folder: &Path, config: &NodeConfig) -> Result<PathBuf> {
    let file = folder.join(format!("{}.toml", config.name()));
    let data = config.data.strip_prefix(folder).unwrap_or(&config.data).into();
    write(&file, &toml::to_string(&NodeConfig { data, ..config.clone() })?)?;
    Ok(file)
}

/// Replaces `file` atomically, so that it keeps its old content if the disk is full.
fn write(file: &Path, text: &str) -> Result<()> {
    if fs::read_to_string(file).is_ok_and(|old| old == text) {
        return Ok(());
    }
    let written = dynamo_text_files::private::replace(file, text.as_bytes());
    written.with_context(|| format!("cannot write {}", file.display()))
}

/// Locks `folder`. Call this before writing any configuration file, so that the files of a running
/// cluster are never overwritten.
fn lock(folder: &Path) -> Result<Lock> {
    let path = folder.join(LOCK);
    let lock = Lock::take(&path).with_context(|| format!("cannot use {}", path.display()))?;
    lock.with_context(|| {
        format!("a cluster is running in {}; stop it, or choose another --data", folder.display())
    })
}

/// Starts a node. A thread forwards its output and then its exit status.
fn spawn(
    binary: &Path,
    config: &Path,
    flags: &[&str],
    name: &str,
    events: &Sender<LaunchEvent>,
) -> Result<(ChildStdin, u32)> {
    let mut process = NodeProcess::start(binary, config, flags, Stdio::piped())?;
    let (input, output) = (process.child.stdin.take(), process.child.stderr.take());
    let id = process.child.id();
    let (name, events) = (name.to_owned(), events.clone());
    std::thread::spawn(move || {
        // Ignore send errors: the receiver may be gone.
        let lines = output.map(BufReader::new).into_iter().flat_map(BufRead::lines);
        for line in lines.map_while(Result::ok) {
            let _ = events.send(LaunchEvent::Line(name.clone(), line));
        }
        if let Ok(status) = process.child.wait() {
            let _ = events.send(LaunchEvent::Ended(name, status));
        }
    });
    Ok((input.context("a child without an input")?, id))
}

/// Builds the command for a child node, which stops when its standard input closes.
pub fn command(binary: &Path, config: &Path, bootstrap: bool) -> Command {
    let mut command = Command::new(binary);
    // Give the child its own process group. Ctrl-C in the terminal must reach only the parent,
    // which then stops the nodes gracefully.
    command.process_group(0);
    command.arg("node").arg("--config").arg(config).arg("--until-stdin-ends");
    if bootstrap {
        command.arg("--bootstrap");
    }
    command
}
