//! Clusters of real processes for the tests and benchmarks of the whole system.

pub mod bench;
pub mod commands;

use commands::{command, finish};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::settings::Settings;
use dynamo_transport::status::{Digests, Members, Status};
use dynamo_udp::client::{Bulk, Client, Key, Read, Secrets};
use dynamo_udp::config::NodeConfig;
use dynamo_udp::local::{self, NodeProcess, Plan, Startup};
pub use rustix::process::Signal;
use rustix::process::{Pid, kill_process};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Returns the path of the `dynamo` executable. If Cargo does not pass it in the environment, it is
/// one folder above the running test or benchmark.
fn program() -> PathBuf {
    let built = || Some(std::env::current_exe().ok()?.parent()?.with_file_name("dynamo"));
    let program = std::env::var_os("CARGO_BIN_EXE_dynamo").map(PathBuf::from).or_else(built);
    program.filter(|it| it.exists()).expect("the command is missing: run `cargo build` first")
}

/// How long a test waits for a condition. The limit is generous because the machine may be busy.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until `condition` holds. Fails after [`PATIENCE`] with a message that contains `what`.
pub fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "waited {PATIENCE:?} in vain: {what}");
        sleep(Duration::from_millis(20));
    }
}

/// The nodes of a cluster, one process each. Dropping the value deletes their data.
pub struct Cluster {
    /// The node processes. This field must come before `folder`, so that the processes are killed
    /// before their data is deleted.
    processes: Vec<Option<NodeProcess>>,
    folder: tempfile::TempDir,
    pub configs: Vec<NodeConfig>,
    /// The executable that is used when a node is started or restarted.
    pub program: PathBuf,
}

impl Cluster {
    /// Starts a new cluster on free ports.
    pub fn start(nodes: u16, n: u8, r: u8, w: u8) -> Cluster {
        Cluster::start_with(nodes, Settings::new(n, r, w))
    }

    /// Starts a new cluster with these settings.
    pub fn start_with(nodes: u16, settings: Settings) -> Cluster {
        Cluster::start_plan(&Plan { nodes, cluster: settings, ..Plan::default() })
    }

    /// Starts a new cluster with the settings in `plan`, but on free ports.
    pub fn start_plan(plan: &Plan) -> Cluster {
        Cluster::start_changed(plan, &|_| ())
    }

    /// Starts a new cluster, after `change` has edited its configurations or its program.
    pub fn start_changed(plan: &Plan, change: &dyn Fn(&mut Cluster)) -> Cluster {
        // Retry with other ports if the start fails. Another process may take a free port before
        // the node binds it.
        (0..10).find_map(|_| Cluster::try_start(plan, change)).expect("free ports")
    }

    fn try_start(plan: &Plan, change: &dyn Fn(&mut Cluster)) -> Option<Cluster> {
        let folder = tempfile::tempdir().unwrap();
        let mut configs = plan.configs(folder.path()).unwrap();
        for node in 0..configs.len() {
            let address = free_address();
            for config in &mut configs {
                config.nodes[node].address = address;
            }
        }
        let mut cluster = Cluster { folder, processes: Vec::new(), configs, program: program() };
        change(&mut cluster);
        let nodes = usize::from(plan.nodes);
        for node in 0..nodes {
            cluster.write_config(&cluster.configs[node]);
            cluster.processes.push(None);
            cluster.spawn(node, &["--bootstrap"]);
        }
        (0..nodes).all(|node| cluster.came_up(node)).then_some(cluster)
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub fn address(&self, node: usize) -> SocketAddr {
        self.configs[node].listen().unwrap()
    }

    pub fn addresses(&self) -> Vec<SocketAddr> {
        (0..self.configs.len()).map(|node| self.address(node)).collect()
    }

    /// Returns a client that sends all its requests to `node`.
    pub fn client(&self, node: usize) -> Client {
        let client = Client::connect(&[self.address(node)]).unwrap().server_driven();
        self.secrets().iter().fold(client, Client::with_secrets)
    }

    pub fn secrets(&self) -> Option<Secrets> {
        self.configs[0].read_secrets().unwrap()
    }

    /// Configures secrets, so that the nodes encrypt and authenticate their datagrams. Call this
    /// before the nodes start.
    pub fn seal(&mut self) {
        self.succeeds("secrets .");
        let file = self.folder().join("member.secrets");
        self.configs.iter_mut().for_each(|config| config.secrets = Some(file.clone()));
    }

    pub fn bulk(&self) -> Bulk {
        Bulk::connect(&self.addresses(), self.secrets().as_ref(), PATIENCE).unwrap()
    }

    /// A `dynamo` command that talks to these nodes and runs in their folder.
    pub fn command(&self, words: &str) -> Command {
        let nodes = Vec::from_iter(self.addresses().iter().map(ToString::to_string)).join(",");
        let mut command = Command::new(program());
        command.args(words.split(' ')).current_dir(self.folder()).stdin(Stdio::null());
        command
            .env("DYNAMO_NODES", nodes)
            .env_remove("DYNAMO_SECRETS")
            .env_remove("DYNAMO_CLUSTER");
        command
    }

    /// Runs `dynamo` with the arguments `words`, asserts that it exits with `code`, and returns its
    /// output.
    #[track_caller]
    pub fn exits(&self, code: i32, words: &str) -> String {
        let (exit_code, output, errors) = finish(&mut self.command(words));
        assert_eq!(exit_code, Some(code), "{words}: {output}{errors}");
        output + &errors
    }

    #[track_caller]
    pub fn succeeds(&self, words: &str) -> String {
        self.exits(0, words)
    }

    /// The values of a key, sorted.
    pub fn values(&self, node: usize, key: &str) -> Vec<String> {
        let mut read = Read::TimedOut;
        wait_until("a quorum", || {
            read = self.client(node).get(&Key::from(key)).unwrap_or(Read::TimedOut);
            matches!(read, Read::Found { .. } | Read::NotFound { .. })
        });
        let Read::Found { siblings, .. } = read else { return Vec::new() };
        let mut values =
            Vec::from_iter(siblings.iter().filter_map(|it| Some(it.value.as_ref()?.to_string())));
        values.sort();
        values
    }

    pub fn counter(&self, node: usize, name: &str) -> u64 {
        self.examine(node, Digests::Layout).counters.get(name).copied().unwrap_or(0)
    }

    /// The status of a node, with hashes of all its objects.
    pub fn status(&self, node: usize) -> Status {
        self.examine(node, Digests::Objects)
    }

    /// Returns the status of `node`, including the hashes that `digests` selects.
    pub fn examine(&self, node: usize, digests: Digests) -> Status {
        let address = self.address(node);
        let mut caller = Caller::towards(address).unwrap().sealed(self.secrets().as_ref());
        let mut status = None;
        wait_until("a status", || {
            status = caller.examine(address, digests, Duration::from_secs(5)).unwrap();
            status.is_some()
        });
        status.unwrap()
    }

    /// Starts a node that is not a member yet, and returns its number.
    pub fn start_joiner(&mut self) -> usize {
        let node = self.configs.len();
        let config = local::joiner(&self.configs[0], self.folder(), node, None, free_address());
        self.write_config(&config);
        self.configs.push(config);
        self.processes.push(None);
        self.spawn(node, &["--bootstrap"]);
        assert!(self.came_up(node), "{}", self.log(node));
        node
    }

    /// Runs `dynamo admin` at `node`. Returns the exit code and the whole output.
    pub fn admin(&self, node: usize, arguments: &[&str]) -> (Option<i32>, String) {
        let address = self.address(node).to_string();
        let (code, output, errors) =
            finish(command("admin").args(arguments).args(["--node", &address]));
        (code, output + &errors)
    }

    /// Runs `dynamo admin`, which must succeed, and returns its output.
    #[track_caller]
    pub fn obeyed(&self, node: usize, arguments: &[&str]) -> String {
        let (code, said) = self.admin(node, arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {said}");
        said
    }

    /// The membership as `node` knows it.
    pub fn members(&self, node: usize) -> Members {
        let mut members = None;
        wait_until("who takes part", || {
            members = self.examine(node, Digests::Nothing).members;
            members.is_some()
        });
        *members.unwrap()
    }

    /// Whether all of `nodes` have finished the membership change to layout `version`.
    pub fn are_in_layout(&self, nodes: &[usize], version: u64) -> bool {
        let all: Vec<Members> = nodes.iter().map(|node| self.members(*node)).collect();
        let digests: BTreeSet<_> = all.iter().map(|m| m.membership.digest()).collect();
        let is_done = |Members { membership, is_settling, .. }: &Members| {
            membership.version() == version && membership.change().is_none() && !is_settling
        };
        digests.len() == 1 && all.iter().all(is_done)
    }

    pub fn signal(&self, node: usize, signal: Signal) {
        self.processes[node].as_ref().expect("it runs").signal(signal).unwrap();
    }

    /// The peak memory of a node's process, in bytes.
    pub fn peak_memory(&self, node: usize) -> u64 {
        let id = self.processes[node].as_ref().expect("it runs").child.id();
        let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.trim().parse().ok());
        kib.unwrap_or(0) * 1024
    }

    /// Starts a node that has exited, and waits until it answers.
    pub fn restart(&mut self, node: usize) {
        self.spawn(node, &[]);
        assert!(self.came_up(node), "{}", self.log(node));
    }

    pub fn kill(&mut self, node: usize) {
        self.processes[node].take().expect("it runs").kill().unwrap();
    }

    /// Waits until a node has exited by itself, and returns its exit code.
    pub fn ended(&mut self, node: usize) -> Option<i32> {
        let mut process = self.processes[node].take().expect("it was started");
        process.await_exit(PATIENCE).unwrap().expect("the node exits").code()
    }

    /// Stops a node with SIGTERM, and returns its counters.
    pub fn stop(&mut self, node: usize) -> BTreeMap<String, u64> {
        self.signal(node, Signal::TERM);
        assert_eq!(self.ended(node), Some(0), "{}", self.log(node));
        counters(&self.log(node))
    }

    /// The output of a node since its last start.
    pub fn log(&self, node: usize) -> String {
        fs::read_to_string(self.log_file(node)).unwrap()
    }

    /// Writes a configuration file, and returns its path.
    pub fn write_config(&self, config: &NodeConfig) -> PathBuf {
        let file = self.folder().join(format!("{}.toml", config.name()));
        fs::write(&file, toml::to_string(config).unwrap()).unwrap();
        file
    }

    fn log_file(&self, node: usize) -> PathBuf {
        self.folder().join(format!("n{node}.log"))
    }

    pub fn spawn(&mut self, node: usize, flags: &[&str]) {
        let log = File::create(self.log_file(node)).unwrap();
        let config = self.folder().join(format!("n{node}.toml"));
        let process = NodeProcess::start(&self.program, &config, flags, log).unwrap();
        self.processes[node] = Some(process);
    }

    pub fn came_up(&mut self, node: usize) -> bool {
        let mut client = self.client(node);
        let process = self.processes[node].as_mut().expect("it was started");
        let startup = process.await_answer(PATIENCE, || Ok(client.ping()?.is_some())).unwrap();
        assert_ne!(startup, Startup::TimedOut, "node {node}: {}", self.log(node));
        startup == Startup::Answers
    }
}

/// The ports for test nodes. The operating system and `Plan::on_free_ports` choose higher ports, so
/// they do not collide with these.
const PORTS: Range<u16> = 10_000..15_000;

/// Returns a loopback address with a free UDP port. Ports are handed out round-robin, so that a
/// test does not take the port of a node that another test has stopped and will restart.
pub fn free_address() -> SocketAddr {
    static GIVEN: AtomicUsize = AtomicUsize::new(0);
    // Derive the first port from the process id. The multiplication spreads test processes with
    // consecutive ids over the range, so that they rarely compete for a port.
    let first = std::process::id() as usize % PORTS.len() * 1_907;
    for _ in PORTS {
        let index = (first + GIVEN.fetch_add(1, Ordering::Relaxed)) % PORTS.len();
        if let Ok(socket) = UdpSocket::bind(("127.0.0.1", PORTS.start + index as u16)) {
            return socket.local_addr().unwrap();
        }
    }
    panic!("no port in {PORTS:?} is free");
}

pub fn free_tcp_address() -> SocketAddr {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap()
}

/// Returns a cluster plan with N=3, R=W=2 and a long request timeout, so that requests do not fail
/// on a busy machine.
pub fn patient(nodes: u16) -> Plan {
    Plan { nodes, request_timeout_ms: 2_500, ..Plan::default() }
}

/// A child process that is killed on drop.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A child process that gets SIGINT on drop, so that it removes its folders before it exits.
pub struct Serving(pub Child);

impl Drop for Serving {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.0), Signal::INT);
        let _ = self.0.wait();
    }
}

/// Runs a node that should refuse to start. Returns its exit code and error output.
pub fn refused(config: &Path, flags: &[&str]) -> (Option<i32>, String) {
    let (code, _, errors) =
        finish(command("node --until-stdin-ends --config").arg(config).args(flags));
    (code, errors)
}

fn counters(log: &str) -> BTreeMap<String, u64> {
    let line =
        log.lines().find_map(|line| line.strip_prefix("counters ")).expect("a counters line");
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap();
        (name.to_owned(), value.parse().unwrap())
    };
    line.split(' ').map(pair).collect()
}
