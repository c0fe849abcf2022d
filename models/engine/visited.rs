//! The visited states: a hash table from fingerprints to state numbers, and for each state the
//! parent that first led to it.

use crate::limits::growth_bytes;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Visited {
    fingerprints: Vec<u64>,
    parents: Vec<u32>,
    /// For each state, the index of the action that led to it, among the actions of its parent.
    /// `None` if the search writes no checkpoints.
    actions: Option<Vec<u8>>,
    /// The state number for each fingerprint. Not written to checkpoints: [`Visited::find_places`]
    /// rebuilds the table.
    #[serde(skip)]
    places: HashTable<u32>,
}

/// The vectors grow by 1/`GROWTH` of their length at a time, because doubling them would waste
/// memory. Only the hash table doubles.
const GROWTH: usize = 32;

impl Visited {
    pub(crate) fn find(&self, fingerprint: u64) -> Option<u32> {
        let same = |&place: &u32| self.fingerprints[place as usize] == fingerprint;
        self.places.find(fingerprint, same).copied()
    }

    /// Makes the table also record the action that leads to each state. Call this before the first
    /// insertion.
    pub(crate) fn keep_actions(&mut self) {
        self.actions = Some(Vec::new());
    }

    /// Adds a state if its fingerprint is new. Returns its number, and whether it is new. `place`
    /// is the index of the action that leads to it among all actions of `parent`.
    pub(crate) fn insert(&mut self, fingerprint: u64, parent: u32, place: usize) -> (u32, bool) {
        let fingerprints = &self.fingerprints;
        let same = |&place: &u32| fingerprints[place as usize] == fingerprint;
        let hash = |&place: &u32| fingerprints[place as usize];
        match self.places.entry(fingerprint, same, hash) {
            Entry::Occupied(place) => (*place.get(), false),
            Entry::Vacant(vacant) => {
                let index = fingerprints.len() as u32;
                vacant.insert(index);
                push(&mut self.fingerprints, fingerprint);
                push(&mut self.parents, parent);
                if let Some(actions) = &mut self.actions {
                    push(actions, u8::try_from(place).unwrap_or(u8::MAX));
                }
                (index, true)
            }
        }
    }

    /// Keeps only the first `len` states. This also clears the hash table, so later look-ups and
    /// insertions would give wrong results. Call it only to prepare a checkpoint.
    pub(crate) fn truncate(&mut self, len: u32) {
        self.places.clear();
        self.fingerprints.truncate(len as usize);
        self.parents.truncate(len as usize);
        if let Some(actions) = &mut self.actions {
            actions.truncate(len as usize);
        }
    }

    /// Whether the parent links form a tree: the first state has no parent, and every other state
    /// has a parent with a lower index. This validates a table that was read from a checkpoint.
    pub(crate) fn is_tree(&self) -> bool {
        self.parents.len() == self.fingerprints.len()
            && self.actions.iter().all(|actions| actions.len() == self.parents.len())
            && self.parents.first() == Some(&u32::MAX)
            && (1..self.len()).all(|index| self.parent(index) < index)
    }

    pub(crate) fn find_places(&mut self) {
        let fingerprints = &self.fingerprints;
        self.places = HashTable::with_capacity(fingerprints.len());
        for (place, &fingerprint) in (0..).zip(fingerprints) {
            let hash = |&place: &u32| fingerprints[place as usize];
            self.places.insert_unique(fingerprint, place, hash);
        }
    }

    pub(crate) fn len(&self) -> u32 {
        self.fingerprints.len() as u32
    }

    pub(crate) fn parent(&self, index: u32) -> u32 {
        self.parents[index as usize]
    }

    /// Returns the fingerprint of the state `index`, and a range of positions in its parent's list
    /// of actions. One action in that range leads to the state. Normally the position was stored,
    /// and the range contains only that position. If actions are not recorded, or the position is
    /// 255 or more, the range includes all actions.
    pub(crate) fn way_to(&self, index: u32) -> (u64, RangeInclusive<usize>) {
        let index = index as usize;
        let place = self.actions.as_ref().map_or(u8::MAX, |actions| actions[index]);
        let places = match place {
            u8::MAX => 0..=usize::MAX,
            place => place.into()..=place.into(),
        };
        (self.fingerprints[index], places)
    }

    pub(crate) fn path(&self, mut index: u32) -> Vec<u64> {
        let mut path = Vec::new();
        while let Some(&fingerprint) = self.fingerprints.get(index as usize) {
            path.push(fingerprint);
            index = self.parents[index as usize];
        }
        path.reverse();
        path
    }

    /// Whether the 32-bit state numbers are about to run out. The last 2²⁴ numbers are a reserve
    /// for the states that are being processed.
    pub(crate) fn is_full(&self) -> bool {
        self.fingerprints.len() as u64 + (1 << 24) > u64::from(u32::MAX)
    }

    pub(crate) fn bytes(&self) -> u64 {
        let columns = self.fingerprints.capacity() * size_of::<u64>()
            + self.parents.capacity() * size_of::<u32>()
            + self.actions.as_ref().map_or(0, Vec::capacity);
        (columns + self.places.allocation_size()) as u64
    }

    pub(crate) fn growth_bytes(&self) -> u64 {
        growth_bytes(&self.places)
    }
}

fn push<T>(column: &mut Vec<T>, value: T) {
    if column.len() == column.capacity() {
        column.reserve_exact(column.len() / GROWTH + 1024);
    }
    column.push(value);
}
