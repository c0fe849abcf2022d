//! Checks two premises on all node transitions that the search has encountered: a store only
//! merges, and without faults or new requests a node never returns to an earlier state.
//!
//! The second premise ignores steps that store a new hint, because a late copy of a put can bring
//! back a released hint. That repeats for ever only if some node sends copies for ever. The run to
//! agreement in `judge.rs` rules this out for one order of steps.

use super::Abstraction;
use super::met::Met;
use super::premises::{Checked, ensure};
use std::collections::{BTreeMap, BTreeSet};

impl Abstraction {
    pub(super) fn nodes_progress(&self, met: &Met) -> Checked {
        let host = |number: u32| &*self.real.parts.hosts[number].host;
        let merges = |&(old, new): &(u32, u32)| self.model().has_only_merged(host(old), host(new));
        ensure(met.changes.iter().all(merges), || "a store does more than merge".into())?;
        let hints = |number: u32| host(number).up().map_or(0, |node| node.hints());
        let changes = met.changes.iter().copied().filter(|&(old, new)| hints(new) <= hints(old));
        ensure(!self.asks_convergence || is_acyclic(&changes.collect()), || {
            "a node can return to an earlier state without a fault or a request".into()
        })
    }
}

/// Whether the graph of these edges has no cycle, by topological sort (Kahn's algorithm).
fn is_acyclic(changes: &BTreeSet<(u32, u32)>) -> bool {
    let mut predecessors: BTreeMap<u32, usize> = changes.iter().map(|it| (it.0, 0)).collect();
    changes.iter().for_each(|(_, new)| *predecessors.entry(*new).or_default() += 1);
    let mut free = Vec::from_iter(predecessors.iter().filter(|it| *it.1 == 0).map(|it| *it.0));
    while let Some(old) = free.pop() {
        for (_, new) in changes.range((old, 0)..=(old, u32::MAX)) {
            let left = predecessors.entry(*new).or_default();
            *left -= 1;
            free.extend((*left == 0).then_some(*new));
        }
    }
    predecessors.values().all(|left| *left == 0)
}
