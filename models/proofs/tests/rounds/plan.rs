//! Generates a random test plan (a cluster, its requests and its faults), and runs it.

use crate::host::{Host, Network, is_of_request};
use crate::idle::Cluster;
use crate::{Checked, Core, Rng, require};
use dynamo_fixtures::numbered_disk::NumberedDisk;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Input, Start};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{self, Layout, Member};
use dynamo_protocol::settings::{Quorum, ReadRepair, Settings};
use dynamo_protocol::store::RecordKey;
use dynamo_protocol::versions::{Epoch, Incarnation, Object, Stamp};
use proptest::prelude::{Strategy, any};
use proptest::{collection::vec, sample::select};
use rand::seq::{IndexedRandom as _, IteratorRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use std::rc::Rc;
use std::sync::Arc;

/// The data of a test: the number of keys, and the size of a large value in bytes.
pub(crate) type Load = (u64, usize);

/// The number of timers that are tested in isolation after each phase of a plan.
const TRIED_TIMERS: usize = 4;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Suspected,
    Isolated,
    FullDisk,
    Crash,
    CrashWithoutTrees,
    LostDisk,
    Backup,
    UnnoticedBackup,
}

/// One fault of a random node, and the traffic that follows.
#[derive(Clone, Copy, Debug)]
struct Phase {
    fault: Fault,
    requests_per_100_keys: u64,
    loss: f64,
    /// The number of steps that run after the phase's last request. If it is small, the next fault
    /// interrupts the recovery from this one.
    last_steps: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The number of nodes, and the replication factor N.
    size: (u64, u8),
    load: Load,
    phases: Vec<Phase>,
    seed: u64,
}

pub(crate) fn plans(loads: &'static [Load]) -> impl Strategy<Value = Plan> {
    use Fault::*;
    let faults = vec![
        Suspected,
        Isolated,
        FullDisk,
        Crash,
        CrashWithoutTrees,
        LostDisk,
        LostDisk,
        Backup,
        UnnoticedBackup,
    ];
    let traffic =
        (select(vec![0, 0, 20, 80]), select(vec![0.0, 0.02, 0.3]), select(vec![0, 10, 100]));
    let phase =
        (select(faults), traffic).prop_map(|(fault, (requests_per_100_keys, loss, last_steps))| {
            Phase { fault, requests_per_100_keys, loss, last_steps }
        });
    let sizes = vec![(2, 2), (3, 1), (3, 2), (3, 3), (4, 3), (5, 3), (7, 5), (9, 3)];
    (select(sizes), select(loads), vec(phase, 1..14), any::<u64>().no_shrink())
        .prop_map(|(size, load, phases, seed)| Plan { size, load, phases, seed })
}

impl Plan {
    pub(crate) fn run(&self, core: Core) -> Checked {
        let mut run = Run::new(self, core)?;
        for phase in &self.phases {
            let victim = run.any_node();
            run.disturb(victim, phase)?;
            let (strays, mut rounds) = (run.strays(), run.cluster.rounds());
            rounds.shuffle(&mut run.rng);
            rounds.sort_by_key(|round| !round.pair.contains(&victim));
            // Run each timer alone, on its own clone of the cluster. Otherwise another repair
            // mechanism could do this timer's work, and hide that the timer fails.
            for round in rounds.into_iter().take(TRIED_TIMERS) {
                run.cluster.clone().run_until_idle(|_| vec![round], &strays, &mut run.rng)?;
            }
        }
        let strays = run.strays();
        run.cluster.run_until_idle(Cluster::rounds, &strays, &mut run.rng)?;
        require("idle_means_equal", run.cluster.has_converged())
    }

    fn config(&self, core: Core, rng: &mut Rng) -> Config {
        use ring::Strategy::{EqualPartitions, RandomTokens};
        let (nodes, n) = self.size;
        // Vary the number of ranges on the ring. With few ranges, the Merkle trees are deep. With
        // many ranges, the roots of the trees need several messages.
        let strategies = [
            RandomTokens { tokens: 1 },
            EqualPartitions { partitions: 16 },
            EqualPartitions { partitions: 256 },
        ];
        let settings = Settings {
            strategy: *strategies.choose(rng).unwrap(),
            quorum: if rng.random_bool(0.8) { Quorum::Sloppy } else { Quorum::Strict },
            read_repair: *ReadRepair::ALL.choose(rng).unwrap(),
            versioning: core.versioning,
            durability: core.durability,
            ..Settings::new(n, rng.random_range(1..=n), rng.random_range(1..=n))
        };
        let has_zones = rng.random_bool(0.3);
        let member = |id| {
            let (name, zone) = (format!("n{id}"), has_zones.then(|| format!("z{}", id % 3)));
            Member { id: NodeId(id), address: name.clone(), name, weight: 1, zone }
        };
        let layout = Layout::new(settings.strategy, n, (0..nodes).map(member).collect()).unwrap();
        Config::founded_on(settings, layout).unwrap().with_policy(core.policy)
    }
}

struct Run {
    core: Core,
    config: Arc<Config>,
    load: Load,
    cluster: Cluster,
    /// A snapshot of the cluster from before each phase. Restored backups take their disks from
    /// here.
    backups: Vec<Cluster>,
    network: Network,
    rng: Rng,
    requests: u64,
}

fn key(number: u64) -> Key {
    Key::from(number.to_string().as_str())
}

impl Run {
    fn new(plan: &Plan, core: Core) -> Checked<Run> {
        let mut rng = Rng::seed_from_u64(plan.seed);
        let config = Arc::new(plan.config(core, &mut rng));
        let (mut hosts, mut network) = (Vec::new(), Vec::new());
        for id in 0..plan.size.0 {
            let node = Node::new(config.clone(), NodeId(id), NumberedDisk::default());
            let start = (Start::Bootstrap { incarnation: Incarnation(id) }, Incarnation(id));
            hosts.push(Rc::new(Host::start(node, start, core.variant, &mut network)?));
        }
        let with_owners = |key| {
            let owners = config.ring().preference_list(&key).primaries().to_vec();
            (RecordKey::Object(key), owners)
        };
        let cluster = Cluster { hosts, keys: (0..plan.load.0).map(key).map(with_owners).collect() };
        Ok(Run {
            core,
            config,
            load: plan.load,
            cluster,
            backups: Vec::new(),
            network,
            rng,
            requests: 0,
        })
    }

    fn any_node(&mut self) -> NodeId {
        *self.config.ring().nodes().choose(&mut self.rng).unwrap()
    }

    /// Returns inputs to deliver in the middle of a round of repair: old messages, suspicions and
    /// other timers. The round must make progress in spite of them.
    fn strays(&mut self) -> Network {
        let mut strays = self.network.clone();
        for node in self.config.ring().nodes().to_vec() {
            strays.extend([(node, Input::Mark), (node, Input::Suspect(self.any_node()))]);
            let timer = self.cluster.host(node).timers.iter().choose(&mut self.rng);
            strays.extend(timer.map(|timer| (node, Input::Timer(*timer))));
        }
        strays.retain(|(_, input)| !is_of_request(input));
        strays
    }

    fn disturb(&mut self, victim: NodeId, phase: &Phase) -> Checked {
        self.backups.push(self.cluster.clone());
        self.restart(victim, phase.fault)?;
        self.cluster.host_mut(victim).node.store_mut().is_full =
            matches!(phase.fault, Fault::FullDisk);
        for _ in 0..self.load.0 * phase.requests_per_100_keys / 100 {
            let coordinator = self.any_node();
            if matches!(phase.fault, Fault::Suspected | Fault::Isolated) {
                self.step(coordinator, Input::Suspect(victim))?;
            }
            let request = self.request(coordinator);
            self.step(coordinator, Input::Client { request, ambient: Ambient::default() })?;
            // Fire timers only rarely during the requests, so that repair work accumulates.
            if self.rng.random_ratio(4, self.load.0 as u32) {
                self.fire()?;
            }
            for _ in 4..self.network.len() * 2 {
                self.deliver(victim, phase)?;
            }
        }
        for _ in 0..phase.last_steps {
            if self.network.is_empty() || self.rng.random_bool(0.2) {
                self.fire()?;
            }
            self.deliver(victim, phase)?;
        }
        self.cluster.host_mut(victim).node.store_mut().is_full = false;
        Ok(())
    }

    fn restart(&mut self, victim: NodeId, fault: Fault) -> Checked {
        let (incarnation, latest) = (Incarnation(self.rng.random()), ClientId(0));
        let disk = self.cluster.host(victim).node.store();
        let backup = self.backups.choose(&mut self.rng).unwrap().host(victim).node.store();
        let (disk, start) = match fault {
            Fault::Suspected | Fault::Isolated | Fault::FullDisk => return Ok(()),
            Fault::Crash => (disk.crashed(), Start::Restart { latest }),
            Fault::CrashWithoutTrees => (disk.crashed().without_trees(), Start::Restart { latest }),
            Fault::LostDisk => (NumberedDisk::default(), Start::Amnesia { incarnation, latest }),
            Fault::Backup => (backup.crashed(), Start::Restored { incarnation, latest }),
            Fault::UnnoticedBackup => (backup.crashed(), Start::Restart { latest }),
        };
        let node = Node::new(self.config.clone(), victim, disk);
        let host = Host::start(node, (start, incarnation), self.core.variant, &mut self.network)?;
        self.cluster.hosts[victim.0 as usize] = Rc::new(host);
        Ok(())
    }

    /// Generates a random get, put or delete.
    fn request(&mut self, coordinator: NodeId) -> Request {
        let (rng, (keys, large)) = (&mut self.rng, self.load);
        let key = key(rng.random_range(0..keys));
        let read =
            self.cluster.host(coordinator).node.store().object(&RecordKey::Object(key.clone()));
        let context = if rng.random_bool(0.7) { read.map(Object::context) } else { None };
        let bytes = if rng.random_bool(0.2) { large } else { 1 };
        let value = rng.random_bool(0.9).then(|| Value(vec![rng.random(); bytes]));
        let operation =
            if rng.random_bool(0.1) { Operation::Get } else { Operation::Put { context, value } };
        self.requests += 1;
        let id = RequestId { client: ClientId(1), sequence: self.requests };
        Request { id, key, operation, quorum: None }
    }

    fn fire(&mut self) -> Checked {
        let node = self.any_node();
        let timers = self.cluster.host(node).timers.iter().map(|timer| Input::Timer(*timer));
        let input = timers.chain([Input::Mark]).choose(&mut self.rng).unwrap();
        self.step(node, input)
    }

    /// Delivers, repeats or loses one message.
    fn deliver(&mut self, victim: NodeId, phase: &Phase) -> Checked {
        let Some(index) = (0..self.network.len()).choose(&mut self.rng) else { return Ok(()) };
        let (to, input) = self.network.swap_remove(index);
        if self.rng.random_bool(0.05) {
            self.network.push((to, input.clone()));
        }
        let is_cut = to == victim && matches!(phase.fault, Fault::Isolated);
        if is_cut || self.rng.random_bool(phase.loss) { Ok(()) } else { self.step(to, input) }
    }

    fn step(&mut self, node: NodeId, mut input: Input) -> Checked {
        if let Input::Client { ambient, .. } | Input::Peer { ambient, .. } = &mut input {
            // The clock advances only once in 16 requests, so that writes can have equal
            // timestamps.
            *ambient =
                Ambient { stamp: Stamp(1 + self.requests / 16), epoch: Epoch(self.rng.random()) };
        }
        self.cluster.host_mut(node).step(&input, &mut self.network).map(drop)
    }
}
