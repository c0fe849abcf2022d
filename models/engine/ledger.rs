//! The search's progress: everything that a checkpoint needs. The states that are not expanded yet
//! are not part of it, because they can be rebuilt (`resume.rs`).

use crate::Progress;
use crate::continuations::Continuations;
use crate::coverage::Coverage;
use crate::fairness::Graph;
use crate::known::Known;
use crate::property::{Goal, Property, PropertyKind, Spent, Violated};
use crate::space::Marks;
use crate::visited::Visited;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
pub(crate) struct Ledger {
    asked: Vec<Property>,
    /// The properties that are not refuted yet. Liveness and reachability properties stay in this
    /// list during the whole search, because they are decided at its end.
    pub(crate) open: Vec<Property>,
    pub(crate) visited: Visited,
    /// The graph of steps; `None` unless a reachability property is checked.
    pub(crate) continuations: Option<Continuations>,
    /// The graph of the steps that fairness requires; `None` unless a liveness property is checked.
    pub(crate) duties: Option<Graph>,
    pub(crate) known: Known,
    pub(crate) marks: Marks,
    pub(crate) coverage: Coverage,
    pub(crate) found: Vec<Found>,
    /// `Some` if the search looks for all minimal sets of faults that violate a property. If the
    /// search also checks liveness or reachability, the vector holds each state's fault counts, by
    /// state number. Checkpoints do not save this field.
    #[serde(skip)]
    pub(crate) frontier: Option<Vec<Spent>>,
    pub(crate) progress: Progress,
    /// The number of states that have been expanded. States are expanded in the order of their
    /// numbers, so this is also the number of the next state to expand.
    pub(crate) expanded: u32,
    /// The number of the first state in the next breadth-first layer. The current layer ends before
    /// it.
    pub(crate) layer_end: u32,
    /// Whether every property is refuted. The search has then stopped in the middle of a batch, and
    /// cannot be resumed.
    pub(crate) all_refuted: bool,
    /// The total time spent, including earlier resumed runs.
    pub(crate) elapsed: Duration,
}

/// A violation of `property` in the state number `index`. `spent` counts the faults on the way
/// there.
#[derive(Serialize, Deserialize)]
pub(crate) struct Found {
    pub(crate) property: Property,
    spent: Spent,
    pub(crate) index: u32,
}

pub(crate) struct Judged {
    pub(crate) violated: Violated,
    pub(crate) spent: Spent,
    pub(crate) goal: Goal,
}

impl Ledger {
    pub(crate) fn new(asked: &[Property]) -> Ledger {
        Ledger {
            asked: asked.to_vec(),
            open: asked.to_vec(),
            visited: Visited::default(),
            continuations: PropertyKind::Reachability.is_among(asked).then(Continuations::default),
            duties: PropertyKind::Liveness.is_among(asked).then(Graph::default),
            known: Known::default(),
            marks: Marks::default(),
            coverage: Coverage::default(),
            found: Vec::new(),
            frontier: None,
            progress: Progress::default(),
            expanded: 0,
            layer_end: 0,
            all_refuted: false,
            elapsed: Duration::ZERO,
        }
    }

    /// Validates a ledger that was read from a checkpoint: its counts and indexes must be
    /// consistent with each other. The file's checksum detects accidental damage, but not
    /// inconsistent content.
    pub(crate) fn is_possible(&self) -> bool {
        let (states, progress) = (self.visited.len(), &self.progress);
        let is_found =
            |property: &Property| self.found.iter().any(|found| found.property == *property);
        let can_resume = || {
            progress.unique == u64::from(states)
                && (self.expanded == 0 || progress.queue == u64::from(states - self.expanded))
                && self.continuations.iter().all(|graph| graph.is_possible(states, self.expanded))
                && self.duties.iter().all(|graph| graph.is_possible(states, self.expanded))
        };
        self.visited.is_tree()
            && [self.expanded, self.layer_end, states].is_sorted()
            && self.coverage.is_possible()
            && progress.generated == self.coverage.all().steps
            && progress.unique == 1 + self.coverage.all().new
            && progress.depth < states
            && [progress.agreed_on_something, progress.agreed, progress.unique].is_sorted()
            && (progress.extra_bits, progress.exchanged_bytes) == (0, 0)
            && self.elapsed.as_secs() <= u64::from(u32::MAX)
            && self
                .found
                .iter()
                .all(|found| found.index < states && self.asked.contains(&found.property))
            && self.open.iter().eq(self.asked.iter().filter(|property| !is_found(property)))
            && if self.all_refuted { self.open.is_empty() } else { can_resume() }
    }

    pub(crate) fn asks_goal(&self) -> bool {
        self.continuations.is_some() || self.duties.is_some()
    }

    pub(crate) fn record(&mut self, index: u32, judged: &Judged) {
        self.progress.unique += 1;
        if self.asks_goal() {
            let at_goal = judged.goal != Goal::Missed;
            self.progress.agreed += u64::from(at_goal);
            self.progress.agreed_on_something += u64::from(judged.goal == Goal::Met);
            self.continuations.iter_mut().for_each(|graph| graph.found(at_goal));
            self.duties.iter_mut().for_each(|graph| graph.found(at_goal));
            self.frontier.iter_mut().for_each(|spent| spent.push(judged.spent));
        }
        if judged.violated != Violated::default() {
            for property in self.open.clone() {
                if judged.violated.has(property) {
                    self.find(Found { property, spent: judged.spent, index });
                }
            }
        }
    }

    /// Records the violation `new`, and keeps only violations with minimal sets of faults. Among
    /// violations of one property, `new` is ignored if a known one needs a subset of its faults.
    /// Otherwise `new` replaces those that need a superset. States arrive in order of depth, so the
    /// first violation with a given set of faults is a shortest one.
    fn find(&mut self, new: Found) {
        let is_new = |old: &Found| old.property != new.property || !old.spent.is_within(new.spent);
        if self.found.iter().all(is_new) {
            if self.frontier.is_none() || new.spent == Spent::default() {
                self.open.retain(|property| *property != new.property);
            }
            let is_minimal =
                |old: &Found| old.property != new.property || !new.spent.is_within(old.spent);
            self.found.retain(is_minimal);
            self.found.push(new);
        }
    }

    /// Undoes an unfinished batch, by removing the states that it found. These states must already
    /// have numbers, but must not be counted or recorded yet. `states` is the number of states
    /// before the batch. The cache of nested searches is kept, because it is still valid.
    /// Afterwards the search cannot continue; it can only save a checkpoint.
    pub(crate) fn forget_batch(&mut self, states: u32) {
        self.visited.truncate(states);
        self.continuations.iter_mut().for_each(|graph| graph.truncate(self.expanded));
        self.duties.iter_mut().for_each(|graph| graph.truncate(self.expanded));
    }

    /// Decides the liveness and reachability properties on the stored graphs. Call this only after
    /// all states are expanded.
    pub(crate) fn decide_on_graphs(&mut self) {
        let diverging = self.duties.take().map(|graph| graph.diverging().concat());
        let cut_off = self.continuations.take().map(Continuations::cut_off);
        let all_spent = self.frontier.clone();
        for (kind, states) in
            [(PropertyKind::Liveness, diverging), (PropertyKind::Reachability, cut_off)]
        {
            let mut states = states.unwrap_or_default();
            states.sort_unstable();
            for property in kind.among(&self.asked) {
                for &index in &states {
                    let spent = all_spent.as_ref().map(|spent| spent[index as usize]);
                    self.find(Found { property, spent: spent.unwrap_or_default(), index });
                }
            }
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        let graph = self.continuations.as_ref().map_or(0, Continuations::bytes)
            + self.duties.as_ref().map_or(0, Graph::bytes);
        let spent = self.frontier.as_ref().map_or(0, |spent| spent.capacity() * size_of::<Spent>());
        self.visited.bytes() + self.known.bytes() + graph + spent as u64
    }

    /// The number of bytes that the search will soon allocate, to grow its hash table and to
    /// analyse the state graphs at the end.
    pub(crate) fn growth_bytes(&self) -> u64 {
        let deciding = self.continuations.as_ref().map_or(0, Continuations::reversed_bytes)
            + self.duties.as_ref().map_or(0, Graph::search_bytes);
        self.visited.growth_bytes() + self.known.growth_bytes() + deciding
    }
}
