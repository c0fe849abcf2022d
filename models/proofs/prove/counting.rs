//! Tests the axioms about quorums, because the solver assumes them without proof. Each axiom is
//! evaluated for every N up to [`MAX_N`], and for every R and W.
//!
//! The owners are the nodes 0 to N-1. By symmetry, it is enough to try only some write quorums:
//! take the first W owners, and replace the first k of them with distinct fallbacks, for each k
//! from 0 to W. All read quorums, and all minorities (sets of W-1 nodes), are tried.

use crate::ivy::{Arguments, Claim, Element, Model, SortId, Structure, SymbolId};

pub(super) const MAX_N: u32 = 9;

const SYMBOLS: [&str; 5] = ["owner", "stands_for", "reads", "among", "overlap"];

/// Whether `axiom` is about quorums, which means that all its symbols are in `SYMBOLS`. This file
/// cannot evaluate other axioms.
pub(super) fn is_about_quorums(model: &Model, axiom: &Claim) -> bool {
    let has_meaning = |&(symbol, _): &(SymbolId, bool)| {
        let symbol = &model.symbols[symbol];
        let shipped = Model::dynamo().symbol(&symbol.name).map(|it| &Model::dynamo().symbols[it]);
        SYMBOLS.contains(&symbol.name.as_str())
            && shipped.is_some_and(|shipped| shipped.parameters == symbol.parameters)
    };
    let reads = model.reads(&axiom.formula.body);
    !reads.is_empty() && reads.iter().all(has_meaning)
}

/// Searches for values `[N, R, W]` for which an axiom about quorums is false, and returns the
/// first.
pub(super) fn refutation(model: &Model, axiom: &Claim) -> Option<[u32; 3]> {
    let reads =
        |name| model.reads(&axiom.formula.body).iter().any(|it| Some(it.0) == model.symbol(name));
    let has_r = reads("reads") || reads("overlap");
    for n in 1..=MAX_N {
        for (w, fallbacks) in (1..=n).flat_map(|w| (0..=w).map(move |fallbacks| (w, fallbacks))) {
            let minorities = subsets(n + fallbacks, w - 1);
            for r in 1..=if has_r { n } else { 1 } {
                let (readers, minorities) = (&subsets(n, r), &minorities);
                let cluster = Cluster { model, n, r, w, fallbacks, readers, minorities };
                if !model.is_true(&cluster, &axiom.formula, &[]) {
                    return Some([n, r, w]);
                }
            }
        }
    }
    None
}

/// Returns every subset with `size` members out of `nodes` nodes, as bit sets.
fn subsets(nodes: u32, size: u32) -> Vec<u32> {
    (0u32..1 << nodes).filter(|set| set.count_ones() == size).collect()
}

struct Cluster<'a> {
    model: &'a Model,
    n: u32,
    r: u32,
    w: u32,
    /// The number of fallback nodes. For each `h` below this number, node `N + h` stands in for
    /// owner `h`.
    fallbacks: u32,
    readers: &'a [u32],
    minorities: &'a [u32],
}

impl Structure for Cluster<'_> {
    fn size(&self, sort: SortId) -> Element {
        match self.model.sorts[sort].as_str() {
            "node" => self.n + self.fallbacks,
            "read_quorum" => self.readers.len() as Element,
            "minority" => self.minorities.len() as Element,
            _ => 1,
        }
    }

    fn value(&self, symbol: SymbolId, [first, node, home, ..]: Arguments) -> Element {
        Element::from(match self.model.symbols[symbol].name.as_str() {
            "stands_for" if home < self.fallbacks => node == self.n + home,
            "stands_for" => home < self.w && node == home,
            "among" => self.minorities[first as usize] >> node & 1 == 1,
            "reads" => self.readers[first as usize] >> node & 1 == 1,
            "owner" => first < self.n,
            _ => self.r + self.w > self.n,
        })
    }
}
