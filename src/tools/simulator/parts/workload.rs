//! Gives the simulated clients their next tasks, and counts the tasks that they have begun.

use crate::base::random::pick;
use crate::file::setup::Simulation;
use crate::parts::load::{Load, Task};
use crate::parts::writers::Writers;
use anyhow::Result;
use dynamo_protocol::ids::Value;
use dynamo_protocol::quorum::level::{Level, Quorum};
use rand_xoshiro::Xoshiro256PlusPlus;

#[derive(Clone)]
pub(crate) struct Workload {
    pub(crate) load: Load,
    /// The load of the table `[steady]`, as long as it runs. If set, it chooses the tasks and keys
    /// instead of `load`.
    pub(crate) writers: Option<Writers>,
    /// The consistency levels that requests may ask for.
    levels: Vec<Level>,
    keys: u32,
    /// The number of tasks that clients have begun. A task is one request, or a pair such as a get
    /// and a put.
    pub(crate) begun: u64,
    /// The clients stop after this many tasks.
    pub(crate) limit: Option<u64>,
}

impl Workload {
    pub(crate) fn new(simulation: &Simulation) -> Result<Workload> {
        let (setup, asked) = (simulation, &simulation.load);
        let mut limit = asked.requests;
        if !asked.probes_ms.is_empty() {
            // Each measurement of staleness (probe) writes a new key, so there can be at most as
            // many probes as keys.
            limit = Some(limit.unwrap_or(u64::MAX).min(asked.keys.into()));
        }
        Ok(Workload {
            levels: simulation.levels()?,
            load: Load::new(setup)?,
            writers: simulation.steady.map(|steady| Writers::new(steady, setup)).transpose()?,
            keys: asked.keys,
            begun: 0,
            limit,
        })
    }

    /// Begins the next task, and returns it with its key.
    pub(crate) fn begin_task(&mut self, random: &mut Xoshiro256PlusPlus) -> (Task, u32) {
        let number = self.begun;
        self.begun += 1;
        if let Some(writers) = &self.writers {
            return writers.task(number as usize, random);
        }
        match self.load.task(random) {
            task @ Task::Probe(_) => (task, (number % u64::from(self.keys)) as u32),
            task => (task, self.load.key(random)),
        }
    }

    pub(crate) fn is_used_up(&self) -> bool {
        self.limit.is_some_and(|limit| self.begun >= limit)
    }

    /// Returns the value for the next put. Its size is `usual_bytes`, unless `steady.large` in the
    /// setup makes this value a large one.
    pub(crate) fn value(&self, usual_bytes: u32) -> Value {
        let large = self.writers.as_ref().and_then(|writers| writers.large_bytes(self.begun));
        let mut bytes = self.begun.to_string().into_bytes();
        bytes.resize(large.unwrap_or(usual_bytes) as usize, b'.');
        Value(bytes)
    }

    /// Draws the consistency level of a request from the levels in the setup. Returns `None`, which
    /// means the cluster's default, for half of the requests, and always if the setup lists no
    /// levels.
    pub(crate) fn draw_level(&self, random: &mut Xoshiro256PlusPlus) -> Option<Quorum> {
        if self.levels.is_empty() {
            return None;
        }
        Quorum::of_request(None, *self.levels.get(pick(random, 2 * self.levels.len()))?)
    }
}
