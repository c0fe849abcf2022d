//! The syntax tree of models in Ivy 1.7, a language for verifying protocols. It supports only the
//! features that our models use: sorts (types), relations, functions, axioms, invariants and
//! actions. An action has labelled guards, followed by either assignments or one `ensure` clause.
//! An action with `ensure` is a theorem. If a model has several `after init` blocks, they run in
//! the order in which they are written.
//!
//! The parser rejects any syntax that Ivy could interpret differently, such as a constant whose
//! name begins with a capital. It accepts syntax with only one possible meaning, even if Ivy
//! rejects it.
//!
//! The solver and the refinement check both work on this syntax tree.

mod evaluate;
mod formula;
mod parse;
mod tokens;

pub(crate) use evaluate::{Arguments, Element, Structure};
pub use tokens::SyntaxError;

use foldhash::HashMap;
use std::collections::BTreeSet;

/// Identifies a sort (a type of the Ivy model). Sorts are numbered in the order of declaration.
pub(crate) type SortId = usize;
/// Identifies a symbol: a relation, function or constant. Symbols are numbered in the order of
/// declaration.
pub(crate) type SymbolId = usize;

/// The maximum number of arguments of a relation or function.
pub(crate) const MAX_ARITY: usize = 5;
/// The maximum number of parameters and variables in one statement.
const MAX_VARIABLES: usize = 12;

/// A parsed model.
#[derive(Clone, Debug, Default)]
pub struct Model {
    /// A prefix for the names of this model's proof obligations, such as `changes.`. It keeps the
    /// names unique across the built-in models.
    pub(crate) prefix: String,
    pub(crate) sorts: Vec<String>,
    pub(crate) symbols: Vec<Symbol>,
    /// The indexes of `symbols`, by their names. The refinement check looks up a name
    /// for each fact of each step, so a linear search would slow down every check.
    pub(crate) symbol_ids: HashMap<String, SymbolId>,
    pub(crate) axioms: Vec<Claim>,
    pub(crate) invariants: Vec<Claim>,
    pub(crate) init: Action,
    /// The model's actions. An action with an `ensure` clause is a theorem; all others are
    /// transitions.
    pub(crate) actions: Vec<Action>,
}

/// A relation, a function or a constant.
#[derive(Clone, Debug)]
pub(crate) struct Symbol {
    pub(crate) name: String,
    pub(crate) parameters: Vec<SortId>,
    /// The type (sort) of the result. `None` for a relation, whose result is a truth value.
    pub(crate) result: Option<SortId>,
    /// The formula that defines this relation, if it is a derived relation. The formula's first
    /// variables are the relation's parameters.
    pub(crate) definition: Option<Formula>,
}

/// A named formula, such as an axiom or an invariant. `sentence` is the comment above it in the
/// model's source.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    pub(crate) name: String,
    pub(crate) sentence: String,
    pub(crate) formula: Formula,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Action {
    pub(crate) name: String,
    pub(crate) sentence: String,
    pub(crate) parameters: Vec<Variable>,
    /// The action's `require` and `assume` clauses. They come before the assignments.
    pub(crate) guards: Vec<Guard>,
    pub(crate) assignments: Vec<Assignment>,
    pub(crate) ensure: Option<Formula>,
}

#[derive(Clone, Debug)]
pub(crate) struct Guard {
    pub(crate) claim: Claim,
    /// True for `assume`: a condition that the environment is trusted to meet. False for `require`:
    /// a condition that the protocol must meet.
    pub(crate) is_assumed: bool,
}

/// An assignment `symbol(arguments) := value`. If an argument is an upper-case variable, the
/// assignment applies to all values of that variable.
#[derive(Clone, Debug)]
pub(crate) struct Assignment {
    pub(crate) symbol: SymbolId,
    pub(crate) arguments: Vec<Expr>,
    /// The upper-case variables among `arguments`, as indexes into `value.variables`.
    pub(crate) free: Vec<usize>,
    pub(crate) value: Formula,
}

/// An expression and its variables. In an action, the first variables are the action's parameters.
#[derive(Clone, Debug)]
pub(crate) struct Formula {
    pub(crate) variables: Vec<Variable>,
    pub(crate) body: Expr,
    /// The height of the syntax tree, with all definitions expanded.
    height: usize,
    /// The number of terms in the syntax tree, with all definitions expanded.
    size: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct Variable {
    pub(crate) name: String,
    pub(crate) sort: SortId,
}

#[derive(Clone, Debug)]
pub(crate) enum Expr {
    Bool(bool),
    /// A variable, given by its index in [`Formula::variables`].
    Variable(usize),
    Apply(SymbolId, Vec<Expr>),
    Not(Box<Expr>),
    Binary(Operator, Box<[Expr; 2]>),
    Quantified(Quantifier, usize, Box<Expr>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    And,
    Or,
    Implies,
    /// Equality of two elements (`=`), or of two truth values (`<->`).
    Equal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantifier {
    Forall,
    Exists,
}

impl Model {
    pub(crate) fn sort(&self, name: &str) -> Option<SortId> {
        self.sorts.iter().position(|sort| sort == name)
    }

    pub(crate) fn symbol(&self, name: &str) -> Option<SymbolId> {
        self.symbol_ids.get(name).copied()
    }

    fn add_symbol(&mut self, symbol: Symbol) {
        self.symbol_ids.entry(symbol.name.clone()).or_insert(self.symbols.len());
        self.symbols.push(symbol);
    }

    #[cfg(test)]
    pub(crate) fn transitions(&self) -> impl Iterator<Item = &Action> {
        self.actions.iter().filter(|action| action.ensure.is_none())
    }

    /// Returns the symbols that `expr` reads, including those in the definitions of derived
    /// relations. The flag is true if the symbol occurs under an even number of negations. A symbol
    /// under `=` or `<->` is listed twice, once with each flag.
    pub(crate) fn reads(&self, expr: &Expr) -> BTreeSet<(SymbolId, bool)> {
        let negated = |expr| self.reads(expr).into_iter().map(|(symbol, sign)| (symbol, !sign));
        let both = |expr| {
            self.reads(expr).into_iter().flat_map(|(symbol, _)| [(symbol, true), (symbol, false)])
        };
        match expr {
            Expr::Bool(_) | Expr::Variable(_) => BTreeSet::new(),
            Expr::Apply(symbol, terms) => {
                let own = match &self.symbols[*symbol].definition {
                    Some(definition) => self.reads(&definition.body),
                    None => BTreeSet::from([(*symbol, true)]),
                };
                terms.iter().flat_map(both).chain(own).collect()
            }
            Expr::Not(inner) => negated(inner).collect(),
            Expr::Binary(Operator::Equal, sides) => sides.iter().flat_map(both).collect(),
            Expr::Binary(Operator::Implies, sides) => {
                negated(&sides[0]).chain(self.reads(&sides[1])).collect()
            }
            Expr::Binary(_, sides) => sides.iter().flat_map(|side| self.reads(side)).collect(),
            Expr::Quantified(_, _, body) => self.reads(body),
        }
    }
}
