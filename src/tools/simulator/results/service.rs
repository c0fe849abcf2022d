//! What the clients saw: success, latency and staleness in each phase of a run.
//!
//! A *phase* is a stretch of time in which the same scripted faults last. A request belongs to the
//! phase in which its client sent it.

use crate::file::setup::Simulation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most phases that a run is split into. A new phase begins whenever a scripted fault starts or
/// ends. If that gives more phases, the whole run is reported as one phase.
const MAX_PHASES: usize = 32;

/// The number of equal slices of time in [`Service::timeline`].
pub const SLICES: usize = 100;

/// The number of low bits that are dropped from an `f64` to get its bin in [`Durations`]. That
/// leaves 128 bins between each power of two and the next.
const DROPPED_BITS: u32 = 45;

/// A sparse histogram of durations in milliseconds, accurate to 0.4 %.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Vec<(u32, u64)>", from = "Vec<(u32, u64)>")]
pub struct Durations(BTreeMap<u32, u64>);

impl From<Durations> for Vec<(u32, u64)> {
    fn from(durations: Durations) -> Vec<(u32, u64)> {
        durations.0.into_iter().collect()
    }
}

impl From<Vec<(u32, u64)>> for Durations {
    fn from(bins: Vec<(u32, u64)>) -> Durations {
        Durations(bins.into_iter().collect())
    }
}

impl Durations {
    fn record(&mut self, ms: f64) {
        *self.0.entry((ms.max(0.0).to_bits() >> DROPPED_BITS) as u32).or_default() += 1;
    }

    fn add(&mut self, other: &Durations) {
        for (bin, count) in &other.0 {
            let sum = self.0.entry(*bin).or_default();
            *sum = sum.saturating_add(*count);
        }
    }

    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.0.values().copied().fold(0, u64::saturating_add)
    }

    /// Returns the quantile `q` in milliseconds; `None` if there are no durations.
    pub fn quantile(&self, q: f64) -> Option<f64> {
        self.quantile_among(q, self.count())
    }

    /// Returns the quantile `q` of `count` values. The histogram holds the smallest of these
    /// values; the rest, such as failed requests, count as larger. Returns `None` if the quantile
    /// falls among the rest.
    fn quantile_among(&self, q: f64, count: u64) -> Option<f64> {
        let mut left = (q * count as f64).ceil().max(1.0) as u64;
        for (bin, count) in &self.0 {
            left = left.saturating_sub(*count);
            if left == 0 {
                let middle = u64::from(*bin) << DROPPED_BITS | 1 << (DROPPED_BITS - 1);
                return Some(if *bin == 0 { 0.0 } else { f64::from_bits(middle) });
            }
        }
        None
    }
}

/// The outcomes of a group of requests: the latencies of the successes, and the number of failures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Served {
    /// The latencies of the requests that succeeded.
    pub succeeded: Durations,
    /// The number of requests that failed, got no answer, or found no free client.
    pub failed: u64,
}

impl Served {
    fn record(&mut self, latency_ms: Option<f64>) {
        match latency_ms {
            Some(ms) => self.succeeded.record(ms),
            None => self.failed += 1,
        }
    }

    fn add(&mut self, other: &Served) {
        self.succeeded.add(&other.succeeded);
        self.failed = self.failed.saturating_add(other.failed);
    }

    /// The number of requests.
    pub fn count(&self) -> u64 {
        self.succeeded.count().saturating_add(self.failed)
    }

    /// The share of the requests that succeeded; `None` if there were none.
    pub fn success(&self) -> Option<f64> {
        (self.count() > 0).then(|| self.succeeded.count() as f64 / self.count() as f64)
    }

    /// Returns the quantile `q` of the latency in milliseconds. A failed request counts as slower
    /// than all others, so that failing never looks fast. Returns `None` if the quantile is such a
    /// request, or if there were no requests.
    pub fn quantile(&self, q: f64) -> Option<f64> {
        self.succeeded.quantile_among(q, self.count())
    }
}

/// What some clients saw in one phase.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Seen {
    /// The gets.
    pub gets: Served,
    /// The puts and deletes.
    pub puts: Served,
    /// The age of each stale get: how long before the get a newer write was acknowledged.
    pub stale: Durations,
}

impl Seen {
    fn add(&mut self, other: &Seen) {
        self.gets.add(&other.gets);
        self.puts.add(&other.puts);
        self.stale.add(&other.stale);
    }
}

/// One phase of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Phase {
    /// When the phase begins, in milliseconds since the clients began.
    pub from_ms: f64,
    /// When the phase ends.
    pub to_ms: f64,
    /// The scripted faults that last during the phase, such as `crash a`.
    pub faults: Vec<String>,
    /// What the clients of each entry of `load.zones` saw. Without zones, there is one entry.
    pub zones: Vec<Seen>,
}

impl Phase {
    /// What the clients of each zone saw. `names` is `load.zones`, which may repeat a zone to give it
    /// more clients.
    pub fn by_zone<'a>(&self, names: &'a [String]) -> Vec<(&'a str, Seen)> {
        let mut zones: Vec<(&str, Seen)> = Vec::new();
        for (name, seen) in names.iter().zip(&self.zones) {
            match zones.iter_mut().find(|(known, _)| known == name) {
                Some((_, sum)) => sum.add(seen),
                None => zones.push((name, seen.clone())),
            }
        }
        zones
    }

    /// What all clients together saw.
    pub fn total(&self) -> Seen {
        let mut total = Seen::default();
        self.zones.iter().for_each(|zone| total.add(zone));
        total
    }
}

/// What the clients saw in one run, or in many.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Service {
    /// The phases, in the order of time. The list is empty if the results include runs that did not
    /// record phases, because the totals would then be incomplete.
    pub phases: Vec<Phase>,
    /// The outcomes of the requests over time, with the load's duration cut into [`SLICES`] equal
    /// slices. This field is not saved in result files.
    #[serde(skip)]
    pub timeline: Vec<Served>,
}

/// One request, as [`Service`] counts it.
pub(crate) struct Sample {
    /// When the client sent the request, in milliseconds since the clients began.
    pub(crate) at_ms: f64,
    /// The index of the client's zone in `load.zones`, or 0.
    pub(crate) zone: usize,
    pub(crate) is_get: bool,
    /// `None` if the request has failed.
    pub(crate) latency_ms: Option<f64>,
    /// The age of the result, if the request is a stale get.
    pub(crate) stale_ms: Option<f64>,
}

impl Service {
    /// Splits the duration of the load into phases, at each start and end of a scripted fault in
    /// `setup`. No request is recorded in these phases yet.
    pub(crate) fn new(setup: &Simulation) -> Service {
        let (events, end) = (&setup.faults.events, setup.load.duration_ms as f64);
        let changes = events.iter().flat_map(|event| [event.at_ms, event.at_ms + event.for_ms]);
        let mut bounds = Vec::from_iter(changes.filter(|ms| *ms < end).chain([0.0, end]));
        bounds.sort_by(f64::total_cmp);
        bounds.dedup();
        let is_whole = bounds.len() > MAX_PHASES + 1;
        if is_whole {
            bounds = vec![0.0, end];
        }
        let mut phases = Vec::new();
        for (&from_ms, &to_ms) in bounds.iter().zip(&bounds[1..]) {
            let lasting = events.iter().filter(|event| event.lasts_at(from_ms));
            let faults = if is_whole {
                vec![format!("{} faults", events.len())]
            } else {
                lasting.map(|event| setup.describe(event)).collect()
            };
            let zones = vec![Seen::default(); setup.load.zones.len().max(1)];
            phases.push(Phase { from_ms, to_ms, faults, zones });
        }
        Service { phases, timeline: vec![Served::default(); SLICES] }
    }

    /// Counts `sample`, unless it was sent after the load had ended.
    pub(crate) fn record(&mut self, sample: &Sample) {
        let end = self.phases.last().map_or(0.0, |last| last.to_ms);
        let Some(phase) = self.phases.iter_mut().find(|phase| sample.at_ms < phase.to_ms) else {
            return;
        };
        let seen = &mut phase.zones[sample.zone];
        let served = if sample.is_get { &mut seen.gets } else { &mut seen.puts };
        served.record(sample.latency_ms);
        if let Some(age_ms) = sample.stale_ms {
            seen.stale.record(age_ms);
        }
        let slice = (sample.at_ms / end * SLICES as f64) as usize;
        self.timeline[slice.min(SLICES - 1)].record(sample.latency_ms);
    }

    /// Adds what the clients saw in other runs of the same setup.
    pub(crate) fn add(&mut self, other: &Service) {
        if self.phases.len() != other.phases.len() {
            *self = Service::default();
        }
        for (mine, theirs) in self.phases.iter_mut().zip(&other.phases) {
            mine.zones.iter_mut().zip(&theirs.zones).for_each(|(mine, theirs)| mine.add(theirs));
        }
        self.timeline.iter_mut().zip(&other.timeline).for_each(|(mine, theirs)| mine.add(theirs));
    }
}
