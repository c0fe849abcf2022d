//! What the searches ahead ([`crate::Space::violated_ahead`]) have learned. Each state starts such a
//! search, and most reach a configuration that an earlier search has already decided.

use crate::clock::Instant;
use crate::limits::growth_bytes;
use crate::{Limits, Progress, STATE_BYTES, Stopped};
use hashbrown::HashTable;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, OnceLock};

/// The fingerprints of configurations from which every open question can be answered. A question that is
/// refuted is never opened again, so no entry is ever removed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<u64>", into = "Vec<u64>")]
pub struct Known {
    /// Known to all searches. Forks share it and do not change it.
    shared: Arc<HashTable<u64>>,
    own: HashTable<u64>,
    limits: Option<(Limits, Instant)>,
    /// Why a search was given up, if one was. Shared by all forks.
    gave_up: Arc<OnceLock<Stopped>>,
}

/// A search checks its limits once in so many configurations.
const LOOK_EVERY: usize = 256;

impl Known {
    #[inline]
    pub fn has(&self, fingerprint: u64) -> bool {
        let is_in =
            |table: &HashTable<u64>| table.find(fingerprint, |&it| it == fingerprint).is_some();
        is_in(&self.own) || is_in(&self.shared)
    }

    pub fn add(&mut self, fingerprint: u64) {
        if !self.has(fingerprint) {
            self.own.insert_unique(fingerprint, fingerprint, |&other| other);
        }
    }

    pub fn len(&self) -> usize {
        self.shared.len() + self.own.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether a search that has visited `configurations` configurations may go on. If a limit is met, all
    /// searches are given up, and the exploration must end.
    pub fn may_go_on(&self, configurations: usize) -> bool {
        if let Some((limits, began)) = self.limits
            && configurations.is_multiple_of(LOOK_EVERY)
        {
            let unique = configurations as u64;
            let progress =
                Progress { unique, memory_bytes: unique * STATE_BYTES, ..Progress::default() };
            // Measuring the memory of the process takes longer than most searches, so short ones skip it.
            let process = limits.process.filter(|_| unique > 0);
            let limits = Limits { process, ..limits };
            if let Some(met) = limits.met(&progress, 0, began.elapsed()) {
                let met = if met == Stopped::States { Stopped::StatesAhead } else { met };
                let _ = self.gave_up.set(met);
            }
        }
        self.gave_up().is_none()
    }

    /// Why a search was given up, if one was. Its question is then undecided.
    #[inline]
    pub fn gave_up(&self) -> Option<Stopped> {
        self.gave_up.get().copied()
    }

    /// Sets the limits of all searches of an exploration that began at `began`. The limits of states and
    /// memory count for each search by itself.
    pub fn keep_to(&mut self, limits: Limits, began: Instant) {
        self.limits = Some((limits, began));
    }

    /// A copy for a parallel search. What the fork adds stays in the fork until [`Known::learn`] merges it.
    pub(crate) fn fork(&self) -> Known {
        let (shared, gave_up) = (Arc::clone(&self.shared), Arc::clone(&self.gave_up));
        Known { shared, own: HashTable::new(), limits: self.limits, gave_up }
    }

    /// Merges what forks have added. Takes the forks by value: while one is alive, `Arc::make_mut` would copy
    /// the whole table.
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
