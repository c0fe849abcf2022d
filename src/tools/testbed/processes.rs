//! Controls the node processes of a cluster on this machine. Each can be killed, paused and
//! restarted.

use anyhow::{Context, Result, bail, ensure};
use dynamo_client::wire::caller::Caller;
use dynamo_transport::status::{Digests, Status};
use dynamo_udp::config::NodeConfig;
use dynamo_udp::local::{self, NodeProcess, Plan, START_TIMEOUT, Startup};
use rustix::process::Signal;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long to wait for the answer to a ping before sending another ping.
const PING_TIMEOUT: Duration = Duration::from_millis(100);

const STOP_TIMEOUT: Duration = Duration::from_secs(10);

const TRIES: usize = 5;

/// A callback that changes a node's configuration before each start of the node.
pub(crate) type Adjust = Box<dyn Fn(&mut NodeConfig) + Send>;

/// The node processes of a local cluster, including stopped ones. Dropping this value kills all
/// running nodes.
pub(crate) struct Processes {
    binary: PathBuf,
    folder: PathBuf,
    pub(crate) nodes: Vec<Node>,
    adjust: Adjust,
}

pub(crate) struct Node {
    pub(crate) config: NodeConfig,
    address: SocketAddr,
    process: Option<NodeProcess>,
    /// A socket that holds the node's address while the node is down, so that no other process
    /// takes it. Datagrams sent to this socket are lost.
    socket: Option<UdpSocket>,
}

impl Node {
    fn new(config: NodeConfig, socket: UdpSocket) -> Result<Node> {
        let address = socket.local_addr()?;
        Ok(Node { config, address, process: None, socket: Some(socket) })
    }
}

/// Asks a node for its status; `None` if it does not answer in time.
pub fn examine(address: SocketAddr, digests: Digests, timeout: Duration) -> Result<Option<Status>> {
    let mut caller = Caller::towards(address).context("cannot open a socket")?;
    caller.examine(address, digests, timeout).context("cannot ask a node")
}

impl Processes {
    /// Starts a new cluster on free ports, with data and logs in `folder`, which must be empty.
    /// Returns when all nodes answer, or when `stop` was set.
    pub(crate) fn start(
        binary: &Path,
        folder: &Path,
        plan: &Plan,
        adjust: Adjust,
        stop: &AtomicBool,
    ) -> Result<Processes> {
        fs::create_dir_all(folder).with_context(|| format!("cannot use {}", folder.display()))?;
        let is_empty = fs::read_dir(folder)?.next().is_none();
        ensure!(is_empty, "{} is not empty; choose another --data", folder.display());
        let (binary, folder, nodes) = (binary.into(), folder.into(), Vec::new());
        let mut all = Processes { binary, folder, nodes, adjust };
        // Another process may take a free port before the node binds it. In that case, try again
        // with different ports.
        for _ in 0..TRIES {
            if all.try_start(plan, stop)? {
                return Ok(all);
            }
            all.kill_all();
            for node in &all.nodes {
                let _ = fs::remove_dir_all(&node.config.data);
            }
        }
        let log = fs::read_to_string(all.log(0)).unwrap_or_default();
        bail!("the nodes do not start: {}", log.lines().last().unwrap_or("n0 has printed nothing"))
    }

    /// Starts all nodes on free ports, and waits until they answer. Returns false if a node exits
    /// instead, for example because its port was taken.
    fn try_start(&mut self, plan: &Plan, stop: &AtomicBool) -> Result<bool> {
        let (configs, sockets) = plan.on_free_ports(&self.folder)?;
        let nodes = configs.into_iter().zip(sockets);
        self.nodes =
            nodes.map(|(config, socket)| Node::new(config, socket)).collect::<Result<_>>()?;
        (0..self.nodes.len()).try_for_each(|node| self.spawn(node, true))?;
        for node in 0..self.nodes.len() {
            if !self.await_answer(node, stop)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(crate) fn address(&self, node: usize) -> SocketAddr {
        self.nodes[node].address
    }

    pub(crate) fn addresses(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.address).collect()
    }

    pub(crate) fn is_running(&self, node: usize) -> bool {
        self.nodes[node].process.is_some()
    }

    /// Kills a node with SIGKILL.
    pub(crate) fn kill(&mut self, node: usize) -> Result<()> {
        let node = &mut self.nodes[node];
        if let Some(mut process) = node.process.take() {
            process.kill()?;
            node.socket = Some(UdpSocket::bind(node.address)?);
        }
        Ok(())
    }

    /// Pauses a process (SIGSTOP), or resumes it (SIGCONT).
    pub(crate) fn pause(&self, node: usize, is_paused: bool) -> Result<()> {
        let Some(process) = &self.nodes[node].process else { return Ok(()) };
        let signal = if is_paused { Signal::STOP } else { Signal::CONT };
        process.signal(signal)
    }

    pub(crate) fn erase(&self, node: usize) -> Result<()> {
        let data = &self.nodes[node].config.data;
        fs::remove_dir_all(data).with_context(|| format!("cannot erase {}", data.display()))
    }

    pub(crate) fn restart(&mut self, node: usize) -> Result<()> {
        self.begin(node, false)
    }

    /// Starts a node that is not a member yet, and returns its number. The caller must still add it
    /// to the cluster with `dynamo admin`.
    pub(crate) fn add(&mut self) -> Result<usize> {
        let node = self.nodes.len();
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).context("there is no free port")?;
        let (founder, address) = (&self.nodes[0].config, socket.local_addr()?);
        let config = local::joiner(founder, &self.folder, node, Some(node as u64), address);
        self.nodes.push(Node::new(config, socket)?);
        self.begin(node, true)?;
        Ok(node)
    }

    /// Changes the membership as an operator would. Runs `dynamo admin` against the node `contact`
    /// three times: to clear the plan, to stage `step`, and to commit.
    pub(crate) fn change_members(&self, contact: usize, step: &[&str]) -> Result<()> {
        [&["clear"][..], step, &["commit"]].iter().try_for_each(|it| self.admin(contact, it))
    }

    /// Runs `dynamo admin` against the node `contact`.
    pub(crate) fn admin(&self, contact: usize, arguments: &[&str]) -> Result<()> {
        let (mut command, contact) =
            (Command::new(&self.binary), self.address(contact).to_string());
        let output = command.arg("admin").args(arguments).args(["--node", &contact]).output()?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{}", said.trim().trim_start_matches("error: "));
        Ok(())
    }

    /// Stops all nodes gracefully, and waits for them.
    pub(crate) fn stop(&mut self) -> Result<()> {
        let running = self.nodes.iter_mut().filter_map(|node| node.process.as_mut());
        running.for_each(NodeProcess::request_stop);
        for (number, node) in self.nodes.iter_mut().enumerate() {
            let Some(process) = &mut node.process else { continue };
            let has_exited = process.await_exit(STOP_TIMEOUT)?.is_some();
            ensure!(
                has_exited,
                "n{number} does not stop; see its log in {}",
                self.folder.display()
            );
        }
        Ok(())
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder.join(format!("n{node}.log"))
    }

    /// Starts a node, and waits until it answers.
    fn begin(&mut self, node: usize, bootstrap: bool) -> Result<()> {
        self.spawn(node, bootstrap)?;
        let answers = self.await_answer(node, &AtomicBool::new(false))?;
        ensure!(answers, "its process has exited; see {}", self.log(node).display());
        Ok(())
    }

    fn spawn(&mut self, number: usize, bootstrap: bool) -> Result<()> {
        let log = File::options().create(true).append(true).open(self.log(number))?;
        let node = &mut self.nodes[number];
        (self.adjust)(&mut node.config);
        let file = local::write_config(&self.folder, &node.config)?;
        let flags: &[&str] = if bootstrap { &["--bootstrap"] } else { &[] };
        // Close the socket that reserves the node's port as late as possible. Another process could
        // take the port before the child binds it.
        node.socket = None;
        node.process = Some(NodeProcess::start(&self.binary, &file, flags, log)?);
        Ok(())
    }

    /// Waits until a node answers. Returns false if its process has exited.
    fn await_answer(&mut self, node: usize, stop: &AtomicBool) -> Result<bool> {
        let address = self.address(node);
        let Some(process) = &mut self.nodes[node].process else { return Ok(true) };
        let ping = || {
            let answers = Caller::towards(address)?.ping(address, PING_TIMEOUT)?.is_some();
            ensure!(
                answers || !stop.load(Ordering::SeqCst),
                "interrupted while n{node} was starting"
            );
            Ok(answers)
        };
        let startup = process.await_answer(START_TIMEOUT, ping)?;
        ensure!(
            startup != Startup::TimedOut,
            "n{node} does not answer within {START_TIMEOUT:?}; see {}",
            self.log(node).display()
        );
        Ok(startup == Startup::Answers)
    }

    fn kill_all(&mut self) {
        for node in &mut self.nodes {
            (node.process, node.socket) = (None, None);
        }
    }
}
