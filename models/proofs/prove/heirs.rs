//! Proves the two axioms about *heirs* in `changes.ivy`, for any N, R and W. An heir of a write
//! quorum is an owner in a later layout that must have the write: it was in the quorum, or it has
//! had to fetch the key since. The proofs need counting, which the model's logic cannot express.
//!
//! Each axiom is about an earlier and a later layout, and says that a node with certain properties
//! exists. Whether a node has these properties depends only on which of six sets contain it. So
//! each region of the sets' Venn diagram gets an integer variable, its number of nodes. The solver
//! shows that the regions whose nodes have the properties cannot all be empty.

use super::Obligation;
use crate::CHANGES;
use crate::ivy::{Arguments, Claim, Element, Model, SortId, Structure, SymbolId};

const SETS: [&str; 6] = ["old_owner", "new_owner", "writer", "stays", "reader", "one_of"];

/// SMT-LIB constraints on the sizes of the sets. They define the quorums, and `stays`: a node can
/// stay an owner only if N and W do not change. Here the name of a set stands for its size.
const SIZES: &str =
    "(assert (and (<= 1 writer) (<= 1 reader) (<= 1 w new_owner) (= one_of (- w 1))))
(assert (=> (> stays 0) (and (= old_owner new_owner) (= writer w))))
(define-fun overlap () Bool (> (+ reader w) new_owner))
";

/// Whether `axiom` is one of the two axioms about heirs that this module proves, exactly as written
/// in `changes.ivy`. An edited axiom is not accepted, because this proof method may not apply to
/// it. It remains an unproved assumption.
pub(super) fn is_lemma(model: &Model, axiom: &Claim) -> bool {
    let is_it = |it: &Claim| it.name == axiom.name && CHANGES.expanded(it) == model.expanded(axiom);
    axiom.name.starts_with("heir_") && CHANGES.axioms.iter().any(is_it)
}

pub(super) fn obligation<'a>(model: &'a Model, axiom: &'a Claim) -> Obligation<'a> {
    let regions = |overlap| {
        let all = (0..1 << SETS.len()).map(move |sets| Region { model, sets, overlap });
        all.filter(Region::is_possible)
    };
    let size = |overlap, counts: &dyn Fn(&Region<'_>) -> bool| {
        let terms = regions(overlap).filter(counts).map(|it| format!(" x{}", it.sets));
        format!("(+ 0 0{})", String::from_iter(terms))
    };
    let mut text = "(set-logic QF_LIA)\n(declare-const w Int)\n".to_owned();
    for Region { sets, .. } in regions(true) {
        text += &format!("(declare-const x{sets} Int)\n(assert (>= x{sets} 0))\n");
    }
    for set in SETS {
        text += &format!("(define-fun {set} () Int {})\n", size(true, &|it| it.is_in(set)));
    }
    let [with, without] =
        [true, false].map(|overlap| size(overlap, &|it| model.is_true(it, &axiom.formula, &[])));
    let assertions = format!("{text}{SIZES}(assert (= 0 (ite overlap {with} {without})))\n");
    Obligation { model, action: &model.init, invariant: Some(axiom), assertions }
}

/// One region of the Venn diagram, represented as an interpretation of the model that has a single
/// node. The node is in exactly the sets in `sets`. Layout 0 is the earlier layout, and layout 1 is
/// the later one.
struct Region<'a> {
    model: &'a Model,
    /// The sets that contain the node, with one bit for each entry of [`SETS`].
    sets: u32,
    overlap: bool,
}

impl Region<'_> {
    fn is_in(&self, set: &str) -> bool {
        SETS.iter().position(|it| *it == set).is_some_and(|bit| self.sets >> bit & 1 == 1)
    }

    fn is_possible(&self) -> bool {
        let has =
            |set, subsets: &[&str]| self.is_in(set) || !subsets.iter().any(|it| self.is_in(it));
        has("old_owner", &["writer", "stays"]) && has("new_owner", &["stays", "reader", "one_of"])
    }
}

impl Structure for Region<'_> {
    fn size(&self, _: SortId) -> Element {
        1
    }

    fn value(&self, symbol: SymbolId, [first, second, ..]: Arguments) -> Element {
        match self.model.symbols[symbol].name.as_str() {
            "of_writers" => 0,
            "of_readers" | "of_few" => 1,
            "upto" => (first <= second).into(),
            "overlap" => self.overlap.into(),
            "owner" => self.is_in(SETS[first as usize]).into(),
            set => self.is_in(set).into(),
        }
    }
}
