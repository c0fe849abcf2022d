//! The table `[steady]`: clients that go on writing after the last fault. `backlog.rs` checks that
//! the background work ends meanwhile.

use super::check::within;
use super::judge::name_of;
use super::load::Task;
use super::network::pick;
use super::setup::Setup;
use super::unsteady::LinkBounds;
use anyhow::{Context as _, Result, ensure};
use dynamo_protocol::limits::MAX_VALUE_BYTES;
use rand_xoshiro::Xoshiro256PlusPlus;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Writes that go on after the last fault, at `load.rate`. They replace `load.mix` and `load.choice`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Steady {
    /// The keys that the clients write.
    pub writes: WritePattern,
    #[serde(skip_serializing_if = "Option::is_none")]
    large: Option<LargeValues>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) links: Option<LinkBounds>,
}

/// A second size of values, beside `load.value-bytes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct LargeValues {
    bytes: u32,
    one_in: u32,
}

/// The keys of a steady load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum WritePattern {
    /// New keys in ascending order, such as order numbers.
    Rising,
    /// Random keys, most of which are new.
    Scattered,
    /// Rising keys, each of which is deleted two seconds later.
    Queue,
    /// Scattered keys up to the last fault, and then updates of one key.
    Hot,
}

impl Steady {
    pub(super) fn check(self, setup: &Setup) -> Result<()> {
        let load = &setup.load;
        let rate = load.rate.context("[steady] needs a fixed rate; set load.rate")?;
        let has_other_end = load.requests.is_some() || !load.probes_ms.is_empty();
        ensure!(!has_other_end, "[steady] does not stop; remove load.requests and load.probes-ms");
        let needed = (rate * (load.duration_ms + setup.settle_ms) as f64 / 1000.0).ceil();
        ensure!(
            f64::from(load.keys) >= needed,
            "[steady] would run out of new keys; raise load.keys to {needed}, or lower settle-ms"
        );
        if let Some(large) = self.large {
            within("steady.large.bytes", large.bytes, 0, MAX_VALUE_BYTES as u32)?;
            within("steady.large.one-in", large.one_in, 1, u32::MAX)?;
        }
        self.links.map_or(Ok(()), |links| links.check(setup))
    }
}

/// The part of a run that a steady load is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Period {
    Faults,
    Repair,
    /// Takes the place of `Repair` in the control run: the clients only overwrite keys.
    Control,
}

/// Chooses the requests of a steady load.
#[derive(Clone, Debug)]
pub(super) struct Writers {
    pattern: WritePattern,
    large: Option<LargeValues>,
    pub(super) period: Period,
    /// The numbers of all keys, in the order of their names.
    ascending: Arc<[u32]>,
    per_second: usize,
}

impl Writers {
    pub(super) fn new(steady: Steady, setup: &Setup) -> Result<Writers> {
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

    /// Returns the size of the value with this number, if it is a large one.
    pub(super) fn large_bytes(&self, number: u64) -> Option<u32> {
        self.large
            .filter(|large| number.is_multiple_of(large.one_in.into()))
            .map(|large| large.bytes)
    }

    /// Returns the task with this number, and its key.
    pub(super) fn task(&self, number: usize, random: &mut Xoshiro256PlusPlus) -> (Task, u32) {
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
