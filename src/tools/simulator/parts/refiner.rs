//! Checks that simulated nodes follow the proved model (`models/proofs/refinement/`), and keep the
//! invariants of a single node (`models/proofs/invariants/`).
//!
//! The check needs a node's memory before and after each step, but the server does not expose it. So
//! the simulated disk records each input, and a copy of the protocol core, the *shadow*, handles
//! that input again. The check inspects only the shadow, and so cannot change a run.

use crate::base::queue::Time;
use crate::parts::disk::Disk;
use crate::results::refinement::Deviation;
use dynamo_proofs::refinement::{Observed, StepVerdict, Tally, Watcher};
use dynamo_proofs::{NodeStep, idle_work};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effect, Effects, Input, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::RecordKey;
use dynamo_server::trees::WithTrees;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Sets how often to check for *idle work*: unfinished work of a node that no timer will continue.
/// That check reads the whole disk, so it runs only so often that it reads about this many records
/// per step on average. It misses work that is idle only between two checks.
const RECORDS_PER_STEP: usize = 16;
/// The maximum number of keys for which the simulator checks that a refill (a node's fetch of its
/// missing data) makes progress. These are the first keys that any node has written.
const MAX_KEYS: usize = 16;

/// A second copy of one node's protocol core, created at the node's last start. It handles the same
/// inputs as the node, so that the check can inspect its state.
struct Shadow {
    node: Node<WithTrees<Disk>>,
    /// A further copy of the core that is always one step behind `node`, and so shows the state
    /// before each step. Cloning `node` before each step instead would copy the whole disk.
    before: Node<WithTrees<Disk>>,
    config: Arc<Config>,
    watcher: Watcher,
    /// The timers that the core has set.
    timers: BTreeSet<Timer>,
    /// The number of steps until the next check for unfinished work that has no timer
    /// (`idle_work`).
    steps_to_look: usize,
    /// Whether the last check has found unfinished work without a timer. The next check then does
    /// not report it again.
    has_idle_work: bool,
}

impl Shadow {
    /// Repeats one step of the node on this copy. Returns whether the proved model allows the step,
    /// and the description of a violated node invariant, if there is one.
    fn follow(
        &mut self,
        input: Input,
        effects: &Effects,
        keys: &mut Vec<Key>,
    ) -> (StepVerdict, Option<String>) {
        self.watcher.before(&self.node, &input);
        assert!(self.node.handle(input.clone()) == *effects, "the core is deterministic");
        self.set_timers(&input, effects);
        let store = self.node.store();
        let writes = store.uncommitted().map(|(name, record)| (name.clone(), record.cloned()));
        let writes = &Vec::from_iter(writes);
        for (name, _) in writes {
            if let RecordKey::Object(key) = name
                && keys.len() < MAX_KEYS
                && !keys.contains(key)
            {
                keys.push(key.clone());
            }
        }
        let observed = Observed {
            input: &input,
            effects,
            records: &|name| store.committed(name).cloned(),
            writes,
            buffered: &Vec::from_iter(store.buffered().cloned()),
        };
        let verdict = self.watcher.after(&self.config, &self.node, &observed);
        let step =
            NodeStep { before: &self.before, input: &input, effects, writes, after: &self.node };
        let breach = step.breach().map(String::from).or_else(|| self.idle_work(keys));
        _ = self.before.handle(input);
        for store in [self.node.store_mut(), self.before.store_mut()] {
            store.commit();
            store.flush();
            store.take_changes();
        }
        (verdict, breach)
    }

    fn set_timers(&mut self, input: &Input, effects: &Effects) {
        if let Input::Timer(timer) = input {
            self.timers.remove(timer);
        }
        for effect in &effects.0 {
            match effect {
                Effect::SetTimer { timer, .. } => _ = self.timers.insert(*timer),
                Effect::CancelTimer(timer) => _ = self.timers.remove(timer),
                _ => {}
            }
        }
    }

    fn idle_work(&mut self, keys: &[Key]) -> Option<String> {
        if self.steps_to_look > 0 {
            self.steps_to_look -= 1;
            return None;
        }
        let records = self.node.store().records();
        self.steps_to_look = records.len() / RECORDS_PER_STEP;
        let idle = idle_work(&self.node, records, &self.timers, keys);
        let was_known = std::mem::replace(&mut self.has_idle_work, !idle.is_empty());
        if was_known { None } else { idle.first().map(|work| work.breach()) }
    }
}

/// Compares the node steps of one run with the proved model.
pub(crate) struct Refiner {
    seed: u64,
    steps: u64,
    max_steps: u64,
    shadows: BTreeMap<NodeId, Shadow>,
    keys: Vec<Key>,
    /// The name of each node; empty if the nodes have the default names.
    names: Vec<String>,
    pub(crate) tally: Tally<Deviation>,
}

impl Refiner {
    pub(crate) fn new(seed: u64, max_steps: u64, names: Vec<String>) -> Refiner {
        let (steps, shadows, keys, tally) = Default::default();
        Refiner { seed, steps, max_steps, shadows, keys, names, tally }
    }

    /// Prepares to compare a node with the proved model. Call this before the node starts on
    /// `disk`. It creates the node's shadow, and makes the disk record the node's inputs for it.
    pub(crate) fn starts(&mut self, config: &Arc<Config>, id: NodeId, disk: &mut Disk) {
        disk.steps = None;
        if self.steps < self.max_steps {
            let node = Node::new(config.clone(), id, WithTrees::new(disk.clone()));
            let shadow = Shadow {
                before: node.clone(),
                node,
                config: config.clone(),
                watcher: self.shadows.remove(&id).map(|old| old.watcher).unwrap_or_default(),
                timers: BTreeSet::new(),
                steps_to_look: 0,
                has_idle_work: false,
            };
            self.shadows.insert(id, shadow);
            disk.steps = Some(Box::default());
        }
    }

    /// Compares a node's steps since the last call with the proved model. The node's disk has
    /// recorded these steps.
    pub(crate) fn check(&mut self, id: NodeId, disk: &mut Disk, now: Time) {
        let Some(noted) = disk.steps.take() else { return };
        let Some(shadow) = self.shadows.get_mut(&id) else { return };
        shadow.node.store_mut().take_room_of(disk);
        shadow.before.store_mut().take_room_of(disk);
        for (input, effects) in noted.0 {
            if self.steps == self.max_steps {
                return;
            }
            self.steps += 1;
            let (seed, step, at_ms) = (self.seed, self.steps, now.ms() as u64);
            let name = || self.names.get(id.0 as usize).cloned().unwrap_or_else(|| id.to_string());
            let deviation = |what| Deviation { seed, step, at_ms, node: name(), what };
            match shadow.follow(input, &effects, &mut self.keys) {
                (StepVerdict::Follows | StepVerdict::Outside(_), Some(breach)) => {
                    self.tally.deviated += 1;
                    self.tally.first_deviation.get_or_insert_with(|| deviation(breach));
                }
                (verdict, _) => self.tally.count(verdict, |what| deviation(what.to_string())),
            }
        }
        disk.steps = Some(Box::default());
    }
}
