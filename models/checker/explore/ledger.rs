//! The search's progress: everything that a checkpoint needs. The states that are not expanded yet are not
//! part of it, because they can be rebuilt (`resume.rs`).

use super::Progress;
use super::continuations::Continuations;
use super::coverage::Coverage;
use super::fairness::Graph;
use super::known::Known;
use super::space::{Agreement, Marks};
use super::visited::Visited;
use crate::scenario::FaultCounts;
use crate::scenario::Property;
use crate::world::Violated;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
pub(super) struct Ledger {
    /// Properties that are not refuted yet. Those that a graph decides after the search stay in this list.
    pub(super) open: Vec<Property>,
    pub(super) visited: Visited,
    /// The graph of steps; `None` unless `can-converge` is asked.
    pub(super) continuations: Option<Continuations>,
    /// The graph of duties; `None` unless `converges` is asked.
    pub(super) duties: Option<Graph>,
    pub(super) known: Known,
    pub(super) marks: Marks,
    pub(super) coverage: Coverage,
    pub(super) found: Vec<Found>,
    /// `Some` if all minimal sets of faults are wanted. If there is a graph too, it holds the faults
    /// spent at each state, by the state's number. Not part of a checkpoint.
    #[serde(skip)]
    pub(super) frontier: Option<Vec<FaultCounts>>,
    pub(super) progress: Progress,
    /// The number of expanded states. They are the ones with the lowest numbers.
    pub(super) expanded: u32,
    /// The end of the layer that is being expanded: the number after its last state.
    pub(super) layer_end: u32,
    /// Every property is refuted. The search then stopped in the middle of a batch, so it cannot be
    /// continued, and need not be.
    pub(super) all_refuted: bool,
    /// Time spent, earlier calls included.
    pub(super) elapsed: Duration,
}

/// A property is violated at the state with the number `index`, after the faults `spent`.
#[derive(Serialize, Deserialize)]
pub(super) struct Found {
    pub(super) property: Property,
    spent: FaultCounts,
    pub(super) index: u32,
}

pub(super) struct Judged {
    pub(super) violated: Violated,
    pub(super) spent: FaultCounts,
    pub(super) agreement: Agreement,
}

impl Ledger {
    pub(super) fn new(asked: &[Property]) -> Ledger {
        Ledger {
            open: asked.to_vec(),
            visited: Visited::default(),
            continuations: asked.contains(&Property::CanConverge).then(Continuations::default),
            duties: asked.contains(&Property::Converges).then(Graph::default),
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

    pub(super) fn asks_agreement(&self) -> bool {
        self.continuations.is_some() || self.duties.is_some()
    }

    pub(super) fn record(&mut self, index: u32, judged: &Judged) {
        self.progress.unique += 1;
        if self.asks_agreement() {
            let agreed = judged.agreement != Agreement::Apart;
            self.progress.agreed += u64::from(agreed);
            self.progress.agreed_on_something +=
                u64::from(judged.agreement == Agreement::OnSomething);
            self.continuations.iter_mut().for_each(|graph| graph.found(agreed));
            self.duties.iter_mut().for_each(|graph| graph.found(agreed));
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

    /// Records a violation, unless a known one needs no more faults. Removes known violations that need more.
    /// States come in order of their depth, so the first violation with a set of faults is a shortest one.
    fn find(&mut self, new: Found) {
        let is_new = |old: &Found| old.property != new.property || !old.spent.is_within(new.spent);
        if self.found.iter().all(is_new) {
            if self.frontier.is_none() || new.spent == FaultCounts::default() {
                self.open.retain(|property| *property != new.property);
            }
            let is_minimal =
                |old: &Found| old.property != new.property || !new.spent.is_within(old.spent);
            self.found.retain(is_minimal);
            self.found.push(new);
        }
    }

    /// Undoes a batch whose states have numbers but are not yet counted or recorded. `states` is the number
    /// of states before the batch. What the searches for `available-*` learned in the batch stays, because it
    /// is still true. Afterwards the ledger can be written to a checkpoint, but this search cannot go on with
    /// it.
    pub(super) fn forget_batch(&mut self, states: u32) {
        self.visited.truncate(states);
        self.continuations.iter_mut().for_each(|graph| graph.truncate(self.expanded));
        self.duties.iter_mut().for_each(|graph| graph.truncate(self.expanded));
    }

    /// Decides `converges` and `can-converge`. Call it only when the space is exhausted.
    pub(super) fn decide_convergence(&mut self) {
        let diverging = self.duties.take().map(|graph| graph.diverging().concat());
        let cut_off = self.continuations.take().map(Continuations::cut_off);
        let all_spent = self.frontier.clone();
        for (property, states) in
            [(Property::Converges, diverging), (Property::CanConverge, cut_off)]
        {
            let mut states = states.unwrap_or_default();
            states.sort_unstable();
            for index in states {
                let spent = all_spent.as_ref().map(|spent| spent[index as usize]);
                self.find(Found { property, spent: spent.unwrap_or_default(), index });
            }
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        let graph = self.continuations.as_ref().map_or(0, Continuations::bytes)
            + self.duties.as_ref().map_or(0, Graph::bytes);
        let spent =
            self.frontier.as_ref().map_or(0, |spent| spent.capacity() * size_of::<FaultCounts>());
        self.visited.bytes() + self.known.bytes() + graph + spent as u64
    }

    /// Bytes that the ledger is about to take: for a hash table that must grow, and for the searches of the graphs
    /// at the end.
    pub(super) fn growth_bytes(&self) -> u64 {
        let deciding = self.continuations.as_ref().map_or(0, Continuations::reversed_bytes)
            + self.duties.as_ref().map_or(0, Graph::search_bytes);
        self.visited.growth_bytes() + self.known.growth_bytes() + deciding
    }
}
