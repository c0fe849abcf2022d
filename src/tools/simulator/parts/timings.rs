//! Draws the simulated times that a node needs to process datagrams and to commit to its disk.

use crate::file::setup::Simulation;
use anyhow::Result;
use dynamo_latency::Draws;
use rand_xoshiro::Xoshiro256PlusPlus;

#[derive(Clone)]
pub(crate) struct Timings {
    processing: Draws,
    commits: Draws,
}

impl Timings {
    pub(crate) fn new(setup: &Simulation) -> Result<Timings> {
        Ok(Timings {
            processing: Draws::new(setup.machines.processing.delay(&setup.folder)?),
            commits: Draws::new(setup.machines.commit.delay(&setup.folder)?),
        })
    }

    /// Draws the milliseconds that a node needs to handle `count` datagrams.
    pub(crate) fn processing_ms(&mut self, count: usize, random: &mut Xoshiro256PlusPlus) -> f64 {
        (0..count).map(|_| self.processing.next(random)).sum()
    }

    /// Draws the milliseconds that a commit takes.
    pub(crate) fn commit_ms(&mut self, random: &mut Xoshiro256PlusPlus) -> f64 {
        self.commits.next(random)
    }
}
