//! Runs thousands of trials with damaged disks and power cuts. A trial either damages the files of
//! one stopped node, or makes all nodes lose their unsynced writes. It then restarts all nodes. No
//! acknowledged write may be missing, and no overwritten value may reappear.

use super::cluster::{Cluster, NODES, data};
use super::damage::{Damage, Files, PROMISED, read_files, seal_half, tear, write_files};
use anyhow::{Context, Result, ensure};
use dynamo_protocol::door::{Ambient, Input};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::message::{Answer, Operation};
use dynamo_protocol::store::{RecordKey, Store};
use dynamo_protocol::versions::{Context as Seen, Epoch, Stamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

const KEYS: u64 = 6;

/// The number of writes between two snapshots of the disks.
const WRITES: usize = 15;

/// How many trials start from the same snapshots of the nodes' disks.
const TRIALS_A_HISTORY: u64 = 100;

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DiskReport {
    pub seed: u64,
    /// Two counts for each kind of damage: all trials, and the trials in which a node noticed the
    /// damage and began to fetch its data again.
    pub trials: BTreeMap<&'static str, [u64; 2]>,
    /// One message for each failed trial, with the trial's number, the kind of damage and its
    /// place.
    pub wrongs: Vec<String>,
}

/// Runs `trials` trials with a damaged disk, and half as many with a power cut, in `folder`. If
/// `snapshots` is true, every trial instead restores a backup while rollback detection is off. Such
/// trials are expected to lose writes. Failures of the nodes are returned in the report, not as an
/// error.
pub fn torture_disks(
    folder: &Path,
    seed: u64,
    trials: u64,
    snapshots: bool,
    stop: &AtomicBool,
) -> Result<DiskReport> {
    let mut report = DiskReport { seed, ..DiskReport::default() };
    let mut history = None;
    for trial in 0..trials + trials / 2 {
        if stop.load(Ordering::SeqCst) {
            break;
        }
        let mut dice = StdRng::seed_from_u64(seed ^ trial << 32);
        if trial % TRIALS_A_HISTORY == 0 {
            let folder = folder.join(trial.to_string());
            history = Some(History::new(folder, &mut dice)?);
        }
        let history = history.as_ref().context("the first trial makes it")?;
        let is_cut = trial % 3 == 2 && !snapshots;
        let damage = if snapshots {
            Damage::Snapshot
        } else {
            Damage::SURVIVED[dice.random_range(0..Damage::SURVIVED.len())]
        };
        let (what, result) = if is_cut {
            ("power cut", history.power_cut(&mut dice))
        } else {
            (damage.name(), history.damaged(damage, &mut dice))
        };
        let [count, anew] = report.trials.entry(what).or_default();
        *count += 1;
        match result {
            Ok(has_begun_anew) => *anew += u64::from(has_begun_anew),
            Err(error) => report.wrongs.push(format!("trial {trial}, {what}: {error:#}")),
        }
    }
    Ok(report)
}

/// The writes of all clients.
#[derive(Clone, Default)]
struct Clients {
    writes: u64,
    /// The latest acknowledged write of each key.
    acknowledged: BTreeMap<u64, u64>,
    /// Writes that may have been applied.
    uncertain: BTreeSet<u64>,
}

/// Two snapshots of the disks of three nodes that have served clients: an earlier and a later one.
struct History {
    folder: PathBuf,
    clients: Clients,
    earlier: Vec<Files>,
    now: Vec<Files>,
}

impl History {
    fn new(folder: PathBuf, dice: &mut StdRng) -> Result<History> {
        let mut cluster = Cluster::new(&folder)?;
        let mut clients = Clients::default();
        (0..NODES).try_for_each(|node| cluster.start(node, true))?;
        clients.work(&mut cluster, dice)?;
        cluster.stop_all();
        (0..NODES).try_for_each(|node| cluster.start(node, false))?;
        clients.work(&mut cluster, dice)?;
        let states =
            || (0..NODES).map(|node| read_files(&data(&folder, node))).collect::<Result<_>>();
        let earlier = states()?;
        cluster.mark();
        clients.work(&mut cluster, dice)?;
        // Copy the files without stopping the nodes, to get the state that `kill -9` would leave.
        let now = states()?;
        cluster.stop_all();
        Ok(History { folder, clients, earlier, now })
    }

    /// Damages the disk of one node, and checks the cluster. Returns whether a node noticed the
    /// damage.
    fn damaged(&self, damage: Damage, dice: &mut StdRng) -> Result<bool> {
        let victim = dice.random_range(0..NODES);
        let mut place = String::new();
        for node in 0..NODES {
            let mut files = self.now[node].clone();
            if node == victim {
                let hits_one_place =
                    matches!(damage, Damage::FlippedBit | Damage::ZeroedPage | Damage::CutFile);
                if hits_one_place && dice.random() {
                    seal_half(&mut files);
                }
                place = damage.hit(&mut files, &self.earlier[node], dice);
            }
            write_files(&files, &data(&self.folder, node))?;
        }
        self.start_and_check(self.clients.clone(), (victim, damage != Damage::Snapshot), dice)
            .with_context(|| format!("n{victim}, {place}"))
    }

    /// Cuts the power of all nodes during a commit, and checks the cluster.
    fn power_cut(&self, dice: &mut StdRng) -> Result<bool> {
        let folders: Vec<PathBuf> = (0..NODES).map(|node| data(&self.folder, node)).collect();
        for (files, folder) in self.now.iter().zip(&folders) {
            write_files(files, folder)?;
        }
        let mut cluster = Cluster::new(&self.folder)?;
        let mut clients = self.clients.clone();
        (0..NODES).try_for_each(|node| cluster.start(node, false))?;
        clients.write(&mut cluster, dice.random_range(0..NODES), dice)?;
        let mut torn = Vec::new();
        for (node, folder) in folders.iter().enumerate() {
            let synced = read_files(folder)?;
            cluster.commit_and_send_nothing(node, &mut clients, dice)?;
            let mut written = read_files(folder)?;
            for (path, bytes) in &mut written {
                let synced = synced.get(path).map_or(&[][..], Vec::as_slice);
                if path.extension().is_some_and(|extension| extension == "log") {
                    *bytes = tear(synced, bytes, dice);
                } else if path == Path::new(PROMISED) {
                    // Put back an older content of the commit watermark's file, as a power cut
                    // would. The watermark (the last acknowledged commit) is written only after the
                    // commit, and synced even later.
                    *bytes = if dice.random() { synced } else { self.now[node][path].as_slice() }
                        .to_vec();
                }
            }
            torn.push(written);
        }
        cluster.stop_all();
        for (files, folder) in torn.iter().zip(&folders) {
            write_files(files, folder)?;
        }
        let has_begun_anew = self.start_and_check(clients, (0, true), dice)?;
        ensure!(!has_begun_anew, "a node took a power cut for damage");
        Ok(false)
    }

    /// Starts all nodes, runs reads and writes, and checks that no write is lost. Returns whether
    /// any node began to fetch its data again. `victim` is the damaged node. `asks` turns on the
    /// nodes' check for rolled-back disks.
    fn start_and_check(
        &self,
        mut clients: Clients,
        (victim, asks): (usize, bool),
        dice: &mut StdRng,
    ) -> Result<bool> {
        let mut cluster = Cluster::new(&self.folder)?;
        cluster.asks = asks;
        (0..NODES).try_for_each(|node| cluster.start(node, false))?;
        let has_begun_anew =
            (0..NODES).any(|node| cluster.node(node).is_some_and(|node| node.is_refilling()));
        // Write immediately, with the possibly damaged node as the coordinator.
        clients.write(&mut cluster, victim, dice)?;
        for cut_off in 0..NODES {
            cluster.cut_off = Some(cut_off);
            (0..KEYS).try_for_each(|key| {
                clients.read(&mut cluster, (cut_off + 1) % NODES, key).map(drop)
            })?;
        }
        clients.work(&mut cluster, dice)?;
        cluster.settle()?;
        for (key, node) in (0..KEYS).flat_map(|key| (0..NODES).map(move |node| (key, node))) {
            let read = clients.read(&mut cluster, node, key)?;
            ensure!(
                read.is_some(),
                "n{node} does not answer for key {key}: {:?}",
                cluster.failures
            );
        }
        for key in 0..KEYS {
            let copy = |node| Some(cluster.node(node)?.store().get(&RecordKey::Object(name(key))));
            ensure!((1..NODES).all(|node| copy(node) == copy(0)), "copies of key {key} differ");
        }
        cluster.stop_all();
        Ok(has_begun_anew)
    }
}

impl Clients {
    /// Performs `WRITES` writes. During each write, one node is cut off and misses it.
    fn work(&mut self, cluster: &mut Cluster, dice: &mut StdRng) -> Result<()> {
        for _ in 0..WRITES {
            self.write(cluster, dice.random_range(0..NODES), dice)?;
        }
        cluster.cut_off = None;
        Ok(())
    }

    /// Reads a key from one node, and writes a new value through another.
    fn write(&mut self, cluster: &mut Cluster, through: usize, dice: &mut StdRng) -> Result<()> {
        let key = dice.random_range(0..KEYS);
        let other = (through + dice.random_range(1..NODES)) % NODES;
        let cut_off = (0..NODES).find(|node| *node != through && *node != other);
        // Disconnect the write's coordinator during the read. The context then comes from the other
        // two nodes, and may include a version that the coordinator does not have.
        cluster.cut_off = Some(through);
        let Some(context) = self.read(cluster, other, key)? else { return Ok(()) };
        cluster.cut_off = cut_off;
        self.writes += 1;
        let value = Some(Value(self.writes.to_le_bytes().to_vec()));
        match cluster.ask(through, &name(key), Operation::Put { context: Some(context), value }) {
            Some(Answer::Stored { .. }) => _ = self.acknowledged.insert(key, self.writes),
            _ => _ = self.uncertain.insert(self.writes),
        }
        Ok(())
    }

    /// Reads a key, and checks the result. It must contain the latest acknowledged write, and no
    /// version that this write replaced. Returns `None` if the node does not answer.
    fn read(&self, cluster: &mut Cluster, node: usize, key: u64) -> Result<Option<Seen>> {
        let (found, context) = match cluster.ask(node, &name(key), Operation::Get) {
            Some(Answer::Found { siblings, context, .. }) => (siblings, context),
            Some(Answer::NotFound { context, .. }) => (Vec::new(), context),
            _ => return Ok(None),
        };
        let number =
            |bytes: &Value| bytes.0.first_chunk().map_or(0, |number| u64::from_le_bytes(*number));
        let found: BTreeSet<u64> =
            found.iter().filter_map(|written| written.value.as_ref()).map(number).collect();
        let last = self.acknowledged.get(&key);
        let is_newer = |write: &u64| self.uncertain.contains(write) && Some(write) > last;
        let has_last = last.is_none_or(|last| found.contains(last)) || found.iter().any(is_newer);
        let is_known = |write: &u64| Some(write) == last || self.uncertain.contains(write);
        ensure!(
            has_last && found.iter().all(is_known),
            "n{node} answers {found:?} for key {key}, and the last acknowledged write is {last:?}"
        );
        Ok(Some(context))
    }
}

impl Cluster {
    /// Makes a node commit a put, and drops the messages that it would send next. This simulates a
    /// power cut between the commit and the sending.
    fn commit_and_send_nothing(
        &mut self,
        node: usize,
        clients: &mut Clients,
        dice: &mut StdRng,
    ) -> Result<()> {
        clients.writes += 1;
        clients.uncertain.insert(clients.writes);
        // Pad the value to a random length, so that the write may span several disk pages.
        let mut value = clients.writes.to_le_bytes().to_vec();
        value.resize(dice.random_range(8..20_000), 0);
        let put = Operation::Put { context: None, value: Some(Value(value)) };
        let request = self.request(&name(dice.random_range(0..KEYS)), put);
        let ambient = Ambient { stamp: Stamp(clients.writes), epoch: Epoch(rand::random()) };
        self.commit(node, |server| server.step(Input::Client { request, ambient }));
        ensure!(self.node(node).is_some(), "n{node} has exited: {:?}", self.failures);
        Ok(())
    }
}

fn name(key: u64) -> Key {
    Key::from(format!("key {key}").as_str())
}
