//! A cluster of real processes that runs a trace step by step. The trace alone decides the order of
//! events; timing has no influence.
//!
//! Each node has a mailbox: a UDP socket of this process, to which the other nodes send that node's
//! messages. When the trace delivers a message, this process forwards it to the node from the
//! sender's mailbox. A message can therefore arrive late, twice or never, and even after its
//! receiver has restarted.

use super::process::{Opening, StepResult};
use super::stage::{self, Output};
use crate::torture::damage::{Files, add_files, read_files};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_client::wire::caller::Caller;
use dynamo_models::cluster_model::{Disk, State};
use dynamo_models::trace::Trace;
use dynamo_protocol::door::{Input, Start};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::merkle::{Hash, TreeNode};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _, digest, records};
use dynamo_server::trees::WithTrees;
use dynamo_transport::codec::Frame;
use dynamo_udp::disk::{Disk as RealDisk, Sabotage};
use dynamo_udp::local::NodeProcess;
use dynamo_udp::stepped::Instruction;
use std::collections::VecDeque;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The time limit for one step of a process, and for the delivery of one message.
const PATIENCE: Duration = Duration::from_secs(30);

/// While waiting for a process, drain the sockets at this interval. Only large messages need this,
/// because they could overflow a socket's buffer.
const LOOK_EVERY: Duration = Duration::from_millis(1);

/// The cluster. Dropping it kills the processes and removes their data.
pub struct UdpCluster {
    binary: PathBuf,
    /// The node processes. This field must be declared before `folder`, so that a drop kills the
    /// processes before it deletes their data.
    machines: Vec<Machine>,
    folder: TempDir,
    /// The text of the scenario file. Each node process reads its configuration from this text.
    scenario: String,
    /// Whether a crash restores the node's disk from a backup, which was made at its last flush.
    goes_back: bool,
    /// The subfolder of a node's data folder that is restored from a backup after a crash. With
    /// `STORE`, only the store is restored, and the node can detect this rollback by itself. With
    /// `""`, the whole data folder is restored.
    backed_up: &'static str,
    sabotage: Option<(NodeId, Sabotage)>,
    /// The socket that all clients share.
    clients: Caller,
    /// Messages and answers that the nodes have sent and the replay has not consumed yet.
    outputs: VecDeque<Output>,
}

struct Machine {
    mailbox: Caller,
    /// The running process, and a channel that receives the lines of its standard output.
    process: Option<(NodeProcess, Receiver<String>)>,
    /// Where the process listens.
    address: SocketAddr,
    digest: [u8; 32],
    /// A backup of the node's files, made at its last flush. Used only if a crash in this scenario
    /// restores a backup.
    backup: Files,
}

impl UdpCluster {
    /// Creates a cluster for the nodes of `trace`, without starting any process. `binary` is the
    /// path of the `dynamo` program.
    pub fn new(trace: &Trace, binary: &Path) -> Result<UdpCluster> {
        let free = (Ipv4Addr::LOCALHOST, 0).into();
        let socket = || Caller::bind(free).context("cannot open a socket");
        let machine = |_| {
            let (mailbox, backup) = (socket()?, Files::new());
            Ok(Machine { mailbox, process: None, address: free, digest: [0; 32], backup })
        };
        // Keep the data in memory (`/dev/shm`) if possible. Commits are much faster there, and a
        // replay need not survive a power failure.
        let folder = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let scenario = trace.model.scenario();
        Ok(UdpCluster {
            binary: binary.into(),
            folder: folder.context("cannot make a folder for the data")?,
            scenario: scenario.to_toml(),
            goes_back: scenario.faults.restored_disks,
            backed_up: if scenario.faults.disk_check { "" } else { STORE },
            machines: (0..trace.nodes()).map(machine).collect::<Result<_>>()?,
            sabotage: None,
            clients: socket()?,
            outputs: VecDeque::new(),
        })
    }

    /// Injects a fault into a node's disk. The replay must detect it.
    #[must_use]
    pub fn with_sabotage(mut self, node: NodeId, mistake: Sabotage) -> UdpCluster {
        self.sabotage = Some((node, mistake));
        self
    }

    fn data(&self, node: NodeId) -> PathBuf {
        self.folder.path().join(node.to_string())
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[node.0 as usize]
    }

    fn start(&mut self, node: NodeId, start: Start) -> Result<()> {
        let mut command = Command::new(&self.binary);
        command.arg("stepped-node").stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = NodeProcess::spawn(&mut command)?;
        let output = BufReader::new(process.child.stdout.take().context("its output is a pipe")?);
        let (tell, told) = channel();
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| tell.send(line))
        });
        self.machine(node).process = Some((process, told));
        let members = self.machines.iter().map(|machine| machine.mailbox.address());
        let opening = Opening {
            scenario: self.scenario.clone(),
            node: node.0 as usize,
            members: members.collect::<Result<_, _>>()?,
            folder: self.folder.path().into(),
            start,
            sabotage: self.sabotage.filter(|(who, _)| *who == node).map(|(_, mistake)| mistake),
        };
        self.order(node, &opening)
    }

    /// Sends `order` to the node's process as one line of JSON, and waits for its reply. Records
    /// the address and the state digest from the reply.
    fn order(&mut self, node: NodeId, order: &impl serde::Serialize) -> Result<()> {
        let line = serde_json::to_string(order)? + "\n";
        let deadline = Instant::now() + PATIENCE;
        let process = self.machine(node).process.as_mut();
        let (process, _) = process.with_context(|| format!("{node} is down"))?;
        let orders = process.child.stdin.as_mut().context("its input is a pipe")?;
        orders.write_all(line.as_bytes()).context("its process has exited")?;
        while let Some((_, told)) = &self.machine(node).process {
            match told.recv_timeout(LOOK_EVERY) {
                Ok(told) => {
                    let told: StepResult = serde_json::from_str(&told)?;
                    let machine = self.machine(node);
                    (machine.address, machine.digest) =
                        told.map_err(|why| anyhow!("{node}: {why}"))?;
                    break;
                }
                Err(RecvTimeoutError::Disconnected) => bail!("the process of {node} has exited"),
                Err(RecvTimeoutError::Timeout) if Instant::now() > deadline => {
                    bail!("{node} does not answer within {} s", PATIENCE.as_secs())
                }
                Err(RecvTimeoutError::Timeout) => self.collect(Instant::now())?,
            }
        }
        Ok(())
    }

    /// Moves all received peer messages and client answers into `self.outputs`. Waits for client
    /// answers until `deadline`.
    fn collect(&mut self, deadline: Instant) -> Result<()> {
        // Collect the nodes' addresses, to ignore stray frames from other senders. A reused port
        // may still receive late answers that were meant for the program that had it before.
        let nodes = Vec::from_iter(self.machines.iter().map(|it| it.address));
        for (to, machine) in (0..).map(NodeId).zip(&mut self.machines) {
            while let Some((sender, frame)) = machine.mailbox.receive(Instant::now())? {
                if let Frame::Peer { from, view, message } = frame {
                    self.outputs.push_back(Output::Message { from, to, view, message });
                } else if nodes.contains(&sender) {
                    bail!("{to} gets something that is not a node's message: {frame:?}");
                }
            }
        }
        while let Some((sender, frame)) = self.clients.receive(deadline)? {
            if !nodes.contains(&sender) {
                continue;
            }
            let Frame::Reply { id, answer, .. } = frame else {
                bail!("a client gets something that is not an answer");
            };
            self.outputs.push_back(Output::Answer(id, answer));
        }
        Ok(())
    }

    fn kill(&mut self, node: NodeId) -> Result<()> {
        self.machine(node).process.take().map_or(Ok(()), |(mut process, _)| process.kill())
    }
}

impl stage::Cluster for UdpCluster {
    fn handle(&mut self, node: NodeId, input: Input) -> Result<()> {
        if let Input::Start(start) = input {
            return self.start(node, start);
        }
        ensure!(self.machine(node).process.is_some(), "{node} is down");
        let address = self.machine(node).address;
        let step = match input {
            Input::Peer { from, view, message, ambient } => {
                self.machine(from).mailbox.send(address, &Frame::Peer { from, view, message })?;
                Instruction::Receive(ambient)
            }
            Input::Client { request, ambient } => {
                self.clients.send(address, &Frame::Request(request))?;
                Instruction::Receive(ambient)
            }
            input => Instruction::Handle(input),
        };
        self.order(node, &step)
    }

    fn crash(&mut self, node: NodeId, before: &State, after: &State) -> Result<()> {
        self.kill(node)?;
        let (data, left) = (self.data(node), after.host(node).disk());
        if left.next(None).is_none() {
            std::fs::remove_dir_all(&data)?;
            self.machine(node).digest = digest(&Disk::default());
            return Ok(());
        }
        if self.goes_back {
            let folder = data.join(self.backed_up);
            std::fs::remove_dir_all(&folder)?;
            add_files(&self.machine(node).backup, &folder)?;
        }
        let mut disk = RealDisk::open(&data)?;
        if !self.goes_back && before.host(node).disk().has_buffered() {
            undo(&mut disk, left)?;
        }
        self.machine(node).digest = digest(&with_trees(disk, left));
        Ok(())
    }

    fn flush(&mut self, node: NodeId) -> Result<()> {
        self.order(node, &Instruction::Flush)?;
        if self.goes_back {
            self.machine(node).backup = read_files(&self.data(node).join(self.backed_up))?;
        }
        Ok(())
    }

    fn fill(&mut self, node: NodeId, is_full: bool) -> Result<()> {
        self.order(node, &Instruction::Reserve(if is_full { u64::MAX } else { 0 }))
    }

    fn output(&mut self, waits: bool) -> Result<Option<Output>> {
        let deadline = Instant::now() + PATIENCE;
        self.collect(Instant::now())?;
        while waits && self.outputs.is_empty() && Instant::now() < deadline {
            self.collect(Instant::now() + LOOK_EVERY)?;
        }
        Ok(self.outputs.pop_front())
    }

    fn digest(&mut self, node: NodeId) -> Result<[u8; 32]> {
        Ok(self.machine(node).digest)
    }
}

/// The folder of the database in a data folder.
const STORE: &str = "store";

/// Adds Merkle trees to the disk of a crashed node, so that the disk's digest can be compared with
/// the model's. A real node rebuilds these trees at its restart. `left` is the model's disk
/// after the crash, and its trees determine which keys are indexed.
fn with_trees(disk: RealDisk, left: &Disk) -> WithTrees<RealDisk> {
    let identity = disk.get(&RecordKey::Identity);
    let mut disk = WithTrees::new(disk);
    if let Some(identity) = identity {
        disk.put(RecordKey::Identity, identity, Durability::Durable);
    }
    for (name, record) in left.records() {
        let (RecordKey::Tree { range, .. }, Record::Tree(TreeNode::Leaf(keys))) = (name, record)
        else {
            continue;
        };
        for key in keys.keys() {
            let object = match disk.get(&RecordKey::Object(key.clone())) {
                Some(Record::Object(object)) => Some(Hash::of_object(key, &object)),
                _ => None,
            };
            disk.index(*range, key, object, Durability::Durable);
        }
    }
    disk
}

/// Undoes a killed node's unsynced writes, so that `disk` equals `left`, the model's disk after the
/// crash. This is needed because the model simulates a machine crash, which loses unsynced writes.
/// After `kill -9`, the operating system still has them.
fn undo(disk: &mut RealDisk, left: &Disk) -> Result<()> {
    let now: Vec<_> = records(disk).collect();
    for (name, record) in &now {
        match left.get(name) {
            None => disk.remove(name, Durability::Durable),
            Some(old) if old != *record => disk.put(name.clone(), old, Durability::Durable),
            Some(_) => {}
        }
    }
    for (name, record) in left.records() {
        if disk.get(name).is_none() {
            disk.put(name.clone(), record.clone(), Durability::Durable);
        }
    }
    disk.commit()?;
    Ok(disk.flush()?)
}
