//! Evaluates the formulas and assignments of an Ivy model in one concrete, finite state.

use super::{
    Assignment, Expr, Formula, MAX_ARITY, MAX_VARIABLES, Model, Operator, Quantifier, SortId,
    SymbolId,
};

/// An element of a sort (a type of the Ivy model), identified by its number. A truth value is 0 or
/// 1.
pub(crate) type Element = u32;

/// The arguments of a relation or function. Unused positions are zero.
pub(crate) type Arguments = [Element; MAX_ARITY];

type Variables = [Element; MAX_VARIABLES];

/// One concrete, finite state of an Ivy model. It gives the number of elements of each sort (type).
/// It also gives the values of all relations and functions that have no defining formula.
pub(crate) trait Structure {
    fn size(&self, sort: SortId) -> Element;

    fn value(&self, symbol: SymbolId, arguments: Arguments) -> Element;
}

impl Model {
    /// Evaluates `formula` in `structure`. `parameters` holds the values of the formula's first
    /// variables.
    pub(crate) fn is_true(
        &self,
        structure: &impl Structure,
        formula: &Formula,
        parameters: &[Element],
    ) -> bool {
        let evaluator = Evaluator { model: self, structure, formula };
        evaluator.value(&formula.body, &mut variables(parameters)) != 0
    }

    /// Evaluates an assignment without applying it. Returns each tuple of arguments for which it
    /// sets the symbol, together with the new value.
    pub(crate) fn assigned(
        &self,
        structure: &impl Structure,
        assignment: &Assignment,
        parameters: &[Element],
    ) -> Vec<(Arguments, Element)> {
        let Assignment { arguments, free, value: formula, .. } = assignment;
        let evaluator = Evaluator { model: self, structure, formula };
        let size = |variable: usize| structure.size(formula.variables[variable].sort);
        let mut variables = variables(parameters);
        let entry = |mut number: Element| {
            for &variable in free {
                variables[variable] = number % size(variable);
                number /= size(variable);
            }
            let arguments = evaluator.arguments(arguments, &mut variables);
            (arguments, evaluator.value(&formula.body, &mut variables))
        };
        (0..free.iter().map(|&variable| size(variable)).product()).map(entry).collect()
    }
}

fn variables(first: &[Element]) -> Variables {
    let mut variables = [0; MAX_VARIABLES];
    variables[..first.len()].copy_from_slice(first);
    variables
}

struct Evaluator<'a, S> {
    model: &'a Model,
    structure: &'a S,
    formula: &'a Formula,
}

impl<S: Structure> Evaluator<'_, S> {
    fn arguments(&self, terms: &[Expr], variables: &mut Variables) -> Arguments {
        let mut arguments = [0; MAX_ARITY];
        for (argument, term) in arguments.iter_mut().zip(terms) {
            *argument = self.value(term, variables);
        }
        arguments
    }

    fn value(&self, expr: &Expr, variables: &mut Variables) -> Element {
        let truth = match expr {
            Expr::Variable(variable) => return variables[*variable],
            Expr::Bool(truth) => *truth,
            Expr::Apply(symbol, terms) => {
                let arguments = self.arguments(terms, variables);
                match &self.model.symbols[*symbol].definition {
                    Some(body) => self.model.is_true(self.structure, body, &arguments),
                    None => return self.structure.value(*symbol, arguments),
                }
            }
            Expr::Not(inner) => self.value(inner, variables) == 0,
            Expr::Binary(operator, sides) => {
                let left = self.value(&sides[0], variables);
                let mut right = || self.value(&sides[1], variables);
                match operator {
                    Operator::And => left != 0 && right() != 0,
                    Operator::Or => left != 0 || right() != 0,
                    Operator::Implies => left == 0 || right() != 0,
                    Operator::Equal => left == right(),
                }
            }
            Expr::Quantified(quantifier, variable, body) => {
                let outer = variables[*variable];
                let mut elements = 0..self.structure.size(self.formula.variables[*variable].sort);
                let is_true = |element| {
                    variables[*variable] = element;
                    self.value(body, variables) != 0
                };
                let truth = match quantifier {
                    Quantifier::Forall => elements.all(is_true),
                    Quantifier::Exists => elements.any(is_true),
                };
                variables[*variable] = outer;
                truth
            }
        };
        truth.into()
    }
}
