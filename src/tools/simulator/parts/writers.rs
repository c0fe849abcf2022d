//! Chooses the requests of a *steady load*: writes that continue after the last fault (the table
//! `[steady]`).

use crate::base::random::pick;
use crate::file::setup::Simulation;
use crate::file::steady::{LargeValues, Steady, WritePattern};
use crate::parts::load::Task;
use crate::parts::versions::name_of;
use anyhow::Result;
use rand_xoshiro::Xoshiro256PlusPlus;
use std::sync::Arc;

/// The phase of the run: `Faults` until the last fault ends, and `Repair` afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Period {
    Faults,
    Repair,
    /// Replaces `Repair` in the *control run*, a second run that measures how long background work
    /// takes if the data does not grow. In this phase the clients only overwrite a fixed set of
    /// keys.
    Control,
}

/// Chooses the operation and the key of each request, according to the table `[steady]`.
#[derive(Clone, Debug)]
pub(crate) struct Writers {
    pattern: WritePattern,
    large: Option<LargeValues>,
    pub(crate) period: Period,
    /// The numbers of all keys, sorted by key name. This is not numeric order: `k10` comes before
    /// `k2`.
    ascending: Arc<[u32]>,
    per_second: usize,
}

impl Writers {
    pub(crate) fn new(steady: Steady, setup: &Simulation) -> Result<Writers> {
        steady.check(setup)?;
        let mut ascending = Vec::from_iter(0..setup.load.keys);
        ascending.sort_by_cached_key(|key| name_of(*key));
        Ok(Writers {
            pattern: steady.writes,
            large: steady.large,
            period: Period::Faults,
            ascending: ascending.into(),
            per_second: setup.load.rate.unwrap_or(1.0).ceil() as usize,
        })
    }

    /// Returns the size of the value for task `number` if that value should be large, and `None` if
    /// it has the usual size.
    pub(crate) fn large_bytes(&self, number: u64) -> Option<u32> {
        self.large
            .filter(|large| number.is_multiple_of(large.one_in.into()))
            .map(|large| large.bytes)
    }

    /// Returns the task with this number, and its key.
    pub(crate) fn task(&self, number: usize, random: &mut Xoshiro256PlusPlus) -> (Task, u32) {
        let keys = self.ascending.len();
        let (task, rank) = match (self.pattern, self.period) {
            (_, Period::Control) => (Task::Update, number % self.per_second),
            (WritePattern::Hot, Period::Repair) => (Task::Update, 0),
            (WritePattern::Scattered | WritePattern::Hot, _) => (Task::Blind, pick(random, keys)),
            (WritePattern::Rising, _) => (Task::Blind, number),
            (WritePattern::Queue, _) if number % 2 == 1 && number / 2 >= self.per_second => {
                (Task::Delete, number / 2 - self.per_second)
            }
            (WritePattern::Queue, _) => (Task::Blind, number / 2),
        };
        (task, self.ascending[rank % keys])
    }
}
