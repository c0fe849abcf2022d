//! Proves the two axioms about heirs in `changes.ivy`, for any N, R and W. They rest on counting,
//! which the model's logic cannot express.
//!
//! Each axiom is about an earlier and a later layout, and says that a certain node exists. Whether a
//! node is such a witness depends only on which of six sets contain it. So each region of their Venn
//! diagram gets an integer, its number of nodes. The solver shows that the regions of witnesses
//! cannot all be empty.

use super::Obligation;
use crate::CHANGES;
use crate::ivy::{Arguments, Claim, Element, Model, SortId, Structure, SymbolId};

const SETS: [&str; 6] = ["old_owner", "new_owner", "writer", "stays", "reader", "one_of"];

/// The meaning of the quorums and of `stays`. The name of a set stands for its size.
const SIZES: &str =
    "(assert (and (<= 1 writer) (<= 1 reader) (<= 1 w new_owner) (= one_of (- w 1))))
(assert (=> (> stays 0) (and (= old_owner new_owner) (= writer w))))
(define-fun overlap () Bool (> (+ reader w) new_owner))
";

/// Whether `axiom` is one of the two. An edited axiom may have another form, and stays an assumption.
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

/// A structure with one node, which is in the given sets. Layout 0 is the earlier one.
struct Region<'a> {
    model: &'a Model,
    /// One bit for each of [`SETS`].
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
