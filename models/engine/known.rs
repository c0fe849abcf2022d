//! A cache for nested searches. A nested search looks ahead from one state of the main search (see
//! [`crate::Space::violated_ahead`]). Most nested searches soon reach a state that an earlier one
//! has already decided, and the cache saves that work.

use crate::clock::Instant;
use crate::limits::growth_bytes;
use crate::{Limits, Progress, STATE_BYTES, Stopped};
use hashbrown::HashTable;
use serde::{Deserialize, Serialize};
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

/// The cache and the limits that all nested searches share. A nested search looks ahead from one
/// state of the main search.
///
/// The cache stores fingerprints of the nested searches' states (*configurations*). A cached state
/// satisfies all properties that are not refuted yet. Entries stay valid, because that set of
/// properties only shrinks.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<u64>", into = "Vec<u64>")]
pub struct Known {
    /// The cached fingerprints that all threads share. A thread only reads this table, and adds its
    /// new fingerprints to `own`.
    shared: Arc<HashTable<u64>>,
    own: HashTable<u64>,
    limits: Option<(Limits, Instant)>,
    /// The limit that a nested search has hit, if any. All copies made by `fork` share this value.
    gave_up: Arc<OnceLock<Stopped>>,
}

/// A nested search checks its limits each time it has visited this many more states.
const LOOK_EVERY: usize = 256;

impl Known {
    /// Whether the cache contains the state with this fingerprint (hash).
    #[inline]
    pub fn has(&self, fingerprint: u64) -> bool {
        let is_in =
            |table: &HashTable<u64>| table.find(fingerprint, |&it| it == fingerprint).is_some();
        is_in(&self.own) || is_in(&self.shared)
    }

    /// Adds the state with this fingerprint (hash) to the cache. The state must satisfy all
    /// properties that are not refuted yet.
    pub fn add(&mut self, fingerprint: u64) {
        if !self.has(fingerprint) {
            self.own.insert_unique(fingerprint, fingerprint, |&other| other);
        }
    }

    /// The number of states in the cache.
    pub fn len(&self) -> usize {
        self.shared.len() + self.own.len()
    }

    /// Whether the cache is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether a nested search that has visited `configurations` states is still within the limits.
    /// When one nested search hits a limit, all nested searches stop. The main search must then
    /// stop too.
    pub fn may_go_on(&self, configurations: usize) -> bool {
        if let Some((limits, began)) = self.limits
            && configurations.is_multiple_of(LOOK_EVERY)
        {
            let unique = configurations as u64;
            let progress =
                Progress { unique, memory_bytes: unique * STATE_BYTES, ..Progress::default() };
            // Measuring the memory of the process takes longer than most nested searches. So skip
            // the measurement at the start of a search.
            let process = limits.process.filter(|_| unique > 0);
            let limits = Limits { process, ..limits };
            if let Some(met) = limits.met(&progress, 0, began.elapsed()) {
                let met = if met == Stopped::States { Stopped::StatesAhead } else { met };
                let _ = self.gave_up.set(met);
            }
        }
        self.gave_up().is_none()
    }

    /// Whether the search may continue. Like [`Known::may_go_on`], but it checks only the time
    /// limit and whether the search was interrupted.
    pub(crate) fn has_time(&self) -> bool {
        let Some((Limits { time, stop, .. }, began)) = self.limits else { return true };
        let met = Limits { time, stop, ..Limits::default() }.met(
            &Progress::default(),
            0,
            began.elapsed(),
        );
        met.map(|it| self.gave_up.set(it)).is_none()
    }

    /// Whether the search was interrupted. Unlike [`Known::has_time`], this reads no clock until
    /// then, so it is cheap enough for each state.
    #[inline]
    pub(crate) fn is_interrupted(&self) -> bool {
        let stop = self.limits.as_ref().and_then(|(limits, _)| limits.stop);
        // `has_time` records why the search gives up.
        stop.is_some_and(|stop| stop.load(Ordering::Relaxed)) && !self.has_time()
    }

    /// The limit that a nested search has hit, if any. If this is `Some`, the result of that search
    /// is invalid.
    #[inline]
    pub fn gave_up(&self) -> Option<Stopped> {
        self.gave_up.get().copied()
    }

    /// Sets the limits for nested searches. The time limit counts from `began`; the state and
    /// memory limits apply to each nested search separately.
    pub fn keep_to(&mut self, limits: Limits, began: Instant) {
        self.limits = Some((limits, began));
    }

    /// Makes a copy of the cache for one thread. Entries that the thread adds stay in its copy
    /// until [`Known::learn`] merges them back.
    pub(crate) fn fork(&self) -> Known {
        let (shared, gave_up) = (Arc::clone(&self.shared), Arc::clone(&self.gave_up));
        Known { shared, own: HashTable::new(), limits: self.limits, gave_up }
    }

    /// Adds the entries of `forks`, the threads' copies of this cache. The copies are dropped
    /// before the shared table is changed. Otherwise `Arc::make_mut` would clone the whole table.
    pub(crate) fn learn(&mut self, forks: Vec<Known>) {
        let own = forks.into_iter().map(|fork| fork.own).collect::<Vec<_>>();
        let shared = Arc::make_mut(&mut self.shared);
        for fingerprint in own.into_iter().flatten() {
            if shared.find(fingerprint, |&other| other == fingerprint).is_none() {
                shared.insert_unique(fingerprint, fingerprint, |&other| other);
            }
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        (self.shared.allocation_size() + self.own.allocation_size()) as u64
    }

    pub(crate) fn growth_bytes(&self) -> u64 {
        growth_bytes(&self.shared)
    }
}

impl From<Known> for Vec<u64> {
    fn from(known: Known) -> Vec<u64> {
        known.own.iter().chain(&*known.shared).copied().collect()
    }
}

impl From<Vec<u64>> for Known {
    fn from(fingerprints: Vec<u64>) -> Known {
        let mut shared = HashTable::with_capacity(fingerprints.len());
        for fingerprint in fingerprints {
            shared.insert_unique(fingerprint, fingerprint, |&other| other);
        }
        Known { shared: Arc::new(shared), ..Known::default() }
    }
}
