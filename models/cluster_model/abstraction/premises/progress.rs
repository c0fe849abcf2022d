//! Checks two assumptions on all node steps that the search has visited. First, a node never drops
//! data from a copy. Second, a node returns to an earlier state only through a fault or a new
//! request.
//!
//! The second check ignores steps that store a new hint, because a late copy of a put can re-create
//! a hint that was already handed off. This could repeat for ever only if some node sent copies for
//! ever. The convergence check in `abstraction/judge.rs` rules that out, but only for one order of steps.

use crate::abstraction::Abstraction;
use crate::abstraction::met::Met;
use crate::packed::premise::{Checked, ensure};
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
