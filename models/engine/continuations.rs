//! Decides reachability: from every reachable state, some continuation without further faults
//! reaches the goal (AG EF).
//!
//! The graph of all non-fault steps is kept as one array of successors. The states' successor lists
//! follow each other in order of state number, so it is enough to store where each list ends. After
//! all states are visited, a backward search from the goal states finds every state that can reach
//! the goal.

use crate::hash::fingerprint;
use crate::property::Goal;
use crate::space::{Marks, Space};
use serde::{Deserialize, Serialize};
use std::collections::HashSet;

/// The graph of all non-fault steps.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Continuations {
    /// The successor lists of all expanded states, joined in order of state number.
    successors: Vec<u32>,
    /// For each expanded state, where its successors end in `successors`.
    ends: Vec<u64>,
    at_goal: Vec<bool>,
}

impl Continuations {
    pub(crate) fn found(&mut self, at_goal: bool) {
        self.at_goal.push(at_goal);
    }

    pub(crate) fn leads_to(&mut self, to: u32) {
        self.successors.push(to);
    }

    /// Finishes the successor list of the state that is being expanded. Removes duplicates, and
    /// steps that lead back to the same state.
    pub(crate) fn expanded(&mut self) {
        let begin = self.ends.last().map_or(0, |&end| end as usize);
        // Duplicates arise when several actions lead to the same state. An action that changes
        // nothing leads back to this state.
        let own = self.ends.len() as u32;
        self.successors[begin..].sort_unstable();
        let mut kept = begin;
        for index in begin..self.successors.len() {
            let to = self.successors[index];
            if to != own && (kept == begin || self.successors[kept - 1] != to) {
                self.successors[kept] = to;
                kept += 1;
            }
        }
        self.successors.truncate(kept);
        self.ends.push(kept as u64);
    }

    pub(crate) fn is_possible(&self, states: u32, expanded: u32) -> bool {
        (self.at_goal.len(), self.ends.len()) == (states as usize, expanded as usize)
            && self.ends.is_sorted()
            && self.ends.last().map_or(0, |end| *end) == self.successors.len() as u64
            && self.successors.iter().all(|to| *to < states)
    }

    pub(crate) fn truncate(&mut self, expanded: u32) {
        self.ends.truncate(expanded as usize);
        self.successors.truncate(self.ends.last().map_or(0, |&end| end as usize));
    }

    /// The states that cannot reach the goal. Valid only after all states are expanded.
    pub(crate) fn cut_off(self) -> Vec<u32> {
        let (starts, predecessors) = self.reversed();
        let mut reaches = self.at_goal;
        let at_goal = (0..).zip(&reaches).filter(|(_, reaches)| **reaches);
        let mut work: Vec<u32> = at_goal.map(|(state, _)| state).collect();
        while let Some(state) = work.pop() {
            let [begin, end] = [state as usize, state as usize + 1].map(|at| starts[at] as usize);
            for &before in &predecessors[begin..end] {
                if !std::mem::replace(&mut reaches[before as usize], true) {
                    work.push(before);
                }
            }
        }
        let all = (0..).zip(reaches);
        all.filter(|(_, reaches)| !reaches).map(|(state, _)| state).collect()
    }

    fn reversed(&self) -> (Vec<u64>, Vec<u32>) {
        let states = self.at_goal.len();
        let mut places = vec![0; states + 1];
        for &to in &self.successors {
            places[to as usize] += 1;
        }
        let mut sum = 0;
        for place in &mut places {
            sum += *place;
            *place = sum;
        }
        // `places[s]` is now the end of the list of predecessors of state `s`. The loop fills each
        // list backwards, so afterwards `places[s]` is the start of that list.
        let mut predecessors = vec![0; self.successors.len()];
        let mut begin = 0;
        for (from, &end) in (0..).zip(&self.ends) {
            for &to in &self.successors[begin..end as usize] {
                places[to as usize] -= 1;
                predecessors[places[to as usize] as usize] = from;
            }
            begin = end as usize;
        }
        (places, predecessors)
    }

    pub(crate) fn bytes(&self) -> u64 {
        let [step, end] = [size_of::<u32>(), size_of::<u64>()];
        let kept = self.successors.capacity() * step
            + self.ends.capacity() * end
            + self.at_goal.capacity();
        kept as u64 + self.reversed_bytes()
    }

    pub(crate) fn reversed_bytes(&self) -> u64 {
        let [step, end] = [size_of::<u32>(), size_of::<u64>()];
        (self.successors.len() * step + self.at_goal.len() * (end + step)) as u64
    }
}

/// Tries to show that the goal is unreachable from `state` without further faults. On success,
/// returns the number of states visited, including `state`. Returns `None` if the goal is
/// reachable, or if the search would visit more than `most` states.
pub fn cut_off_within<S: Space>(space: &S, state: &S::State, most: usize) -> Option<usize> {
    let mut seen = HashSet::from([fingerprint(state)]);
    let mut work = vec![state.clone()];
    while let Some(state) = work.pop() {
        if space.goal(&state) != Goal::Missed || seen.len() > most {
            return None;
        }
        let actions = space.actions(&state).into_iter().filter(|action| !space.is_fault(action));
        for action in actions {
            let next = space.step(&state, &action, &mut Marks::default());
            if seen.insert(fingerprint(&next)) {
                work.push(next);
            }
        }
    }
    Some(seen.len())
}
