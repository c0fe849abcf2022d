//! Checks that simulated nodes follow the proved model (`models/proofs/refinement/`).
//!
//! The check needs a node's memory before and after each step, but the shell does not expose it. So
//! the simulated disk records each input, and a second copy of the protocol core, the *shadow*,
//! handles that input again. The check inspects only the shadow, and so cannot change a run.

use super::disk::Disk;
use super::queue::Time;
use dynamo_proofs::refinement::{Observed, Tally, Watcher};
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::named;
use dynamo_protocol::node::Node;
use dynamo_shell::trees::WithTrees;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

named! {
    /// Selects which node steps are compared with the proved model, when many runs are simulated.
    pub enum Refine: "choice of steps" {
        /// No step.
        Off = "off",
        /// The first 20,000 steps of every 100th run, from the first run on.
        Sample = "sample",
        /// Every step of every run.
        All = "all",
    }
}

impl Refine {
    /// Returns how many node steps to compare with the proved model in run number `run`. The runs
    /// of a simulation are numbered from 0.
    pub(super) fn steps_of(self, run: u64) -> u64 {
        match self {
            Refine::Sample if run.is_multiple_of(100) => 20_000,
            Refine::Off | Refine::Sample => 0,
            Refine::All => u64::MAX,
        }
    }
}

/// The result of comparing the steps of simulated nodes with the proved model.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Refinement {
    /// Which steps were checked.
    pub checked: Refine,
    /// The verdicts on the checked steps.
    pub steps: Tally<Deviation>,
}

/// A step of a simulated node that the proved model forbids.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Deviation {
    /// The seed of the run.
    pub seed: u64,
    /// The number of the step in its run, from 1.
    pub step: u64,
    /// The simulated time, in milliseconds.
    pub at_ms: u64,
    /// The name of the node.
    pub node: String,
    /// A description of what the node did, and why the model forbids it.
    pub what: String,
}

/// The second copy of a node, its watcher, and the configuration of its last start.
type Shadow = (Node<WithTrees<Disk>>, Watcher, Arc<Config>);

/// Compares the node steps of one run with the proved model.
pub(super) struct Refiner {
    seed: u64,
    steps: u64,
    max_steps: u64,
    shadows: BTreeMap<NodeId, Shadow>,
    pub(super) tally: Tally<Deviation>,
}

impl Refiner {
    pub(super) fn new(seed: u64, max_steps: u64) -> Refiner {
        let (steps, shadows, tally) = Default::default();
        Refiner { seed, steps, max_steps, shadows, tally }
    }

    /// Prepares to compare a node with the proved model. Call this before the node starts on
    /// `disk`. It creates a second copy of the node, and makes the disk record the node's inputs
    /// for that copy.
    pub(super) fn starts(&mut self, config: &Arc<Config>, id: NodeId, disk: &mut Disk) {
        disk.steps = None;
        if self.steps < self.max_steps {
            let shadow = Node::new(config.clone(), id, WithTrees::new(disk.clone()));
            let watcher = self.shadows.remove(&id).map(|it| it.1).unwrap_or_default();
            self.shadows.insert(id, (shadow, watcher, config.clone()));
            disk.steps = Some(Box::default());
        }
    }

    /// Compares a node's steps since the last call with the proved model. The node's disk has
    /// recorded these steps.
    pub(super) fn check(&mut self, id: NodeId, disk: &mut Disk, now: Time) {
        let Some(noted) = disk.steps.take() else { return };
        let Some((shadow, watcher, config)) = self.shadows.get_mut(&id) else { return };
        shadow.store_mut().is_full = disk.is_full;
        for (input, effects) in noted.0 {
            if self.steps == self.max_steps {
                return;
            }
            self.steps += 1;
            watcher.before(shadow, &input);
            assert!(shadow.handle(input.clone()) == effects, "the core is deterministic");
            let store = shadow.store();
            let writes = store.uncommitted().map(|(name, record)| (name.clone(), record.cloned()));
            let observed = Observed {
                input: &input,
                effects: &effects,
                records: &|name| store.committed(name).cloned(),
                writes: &Vec::from_iter(writes),
                buffered: &Vec::from_iter(store.buffered().cloned()),
            };
            let verdict = watcher.after(config, shadow, &observed);
            let (seed, step, at_ms) = (self.seed, self.steps, now.ms() as u64);
            self.tally.count(verdict, |what| Deviation {
                seed,
                step,
                at_ms,
                node: id.to_string(),
                what: what.to_string(),
            });
            let store = shadow.store_mut();
            store.commit();
            store.flush();
            store.take_changes();
        }
        disk.steps = Some(Box::default());
    }
}
