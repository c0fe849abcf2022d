//! Parses one formula or assignment, and infers the sorts (types) of its variables.

use super::tokens::{Parsed, Tokens, is_capital};
use super::{
    Assignment, Expr, Formula, MAX_VARIABLES, Model, Operator, Quantifier, SortId, Variable,
};

/// The binary operators that bind more tightly than the two arrows, from lowest to highest
/// precedence. As in Ivy, all operators are left-associative.
const LEVELS: [(&str, Operator); 2] = [("|", Operator::Or), ("&", Operator::And)];

/// The maximum nesting depth of a formula. It prevents a stack overflow, because the parser and all
/// code that reads the syntax tree are recursive.
const MAX_DEPTH: usize = 64;
/// The maximum number of operators in a formula. This also prevents a stack overflow: a chain such
/// as `a & b & c` has no parentheses, but each operator makes the syntax tree one level deeper.
/// Each variable of a quantifier counts as an operator.
const MAX_OPERATORS: usize = 2_000;
/// The maximum [`Formula::height`], the depth of the syntax tree with all definitions expanded. It
/// prevents a stack overflow in code that follows definitions recursively.
const MAX_HEIGHT: usize = 2 * MAX_OPERATORS;
/// The maximum [`Formula::size`], the number of terms with all definitions expanded. The size can
/// grow exponentially if each definition uses the previous one twice.
const MAX_SIZE: usize = 100_000;

/// Parses one statement and tracks its variables. A variable name has the same sort (type)
/// throughout the statement.
pub(super) struct VariableScope<'p, 'a> {
    tokens: &'p mut Tokens<'a>,
    model: &'p Model,
    variables: Vec<(String, Option<SortId>)>,
    /// The variables that are bound at the current token: the parameters, and the variables of the
    /// enclosing quantifiers.
    bound: Vec<usize>,
    free: Vec<usize>,
    depth: usize,
    operators: usize,
}

impl<'p, 'a> VariableScope<'p, 'a> {
    pub(super) fn new(tokens: &'p mut Tokens<'a>, model: &'p Model, given: &[Variable]) -> Self {
        let variables = given.iter().map(|it| (it.name.clone(), Some(it.sort))).collect();
        let bound = (0..given.len()).collect();
        VariableScope { tokens, model, variables, bound, free: Vec::new(), depth: 0, operators: 0 }
    }

    /// Parses a formula, and wraps it in a `forall` for each of its free variables.
    pub(super) fn closed_formula(mut self) -> Parsed<Formula> {
        let body = self.of_sort(None)?;
        let body = quantified(Quantifier::Forall, &self.free, body);
        self.finish(body)
    }

    /// Parses the formula that defines a relation. Its only free variables are the parameters.
    pub(super) fn definition(mut self) -> Parsed<Formula> {
        let body = self.of_sort(None)?;
        if let Some(&variable) = self.free.first() {
            let name = &self.variables[variable].0;
            let problem = format!("`{name}` is not a parameter; bind it with `forall` or `exists`");
            return Err(self.tokens.error(problem));
        }
        self.finish(body)
    }

    pub(super) fn assignment(mut self) -> Parsed<Assignment> {
        let target = self.term()?;
        let is_state = |symbol: usize| self.model.symbols[symbol].definition.is_none();
        let (symbol, arguments) = match target {
            Expr::Apply(symbol, arguments) if is_state(symbol) => (symbol, arguments),
            _ => return Err(self.tokens.error("only state can be assigned".into())),
        };
        let free = self.free.clone();
        self.tokens.expect(":=")?;
        let value = self.of_sort(self.model.symbols[symbol].result)?;
        let is_once = |variable: &usize| {
            let is_it = |it: &&Expr| matches!(it, Expr::Variable(other) if other == variable);
            arguments.iter().filter(is_it).count() == 1
        };
        if !self.free.iter().all(is_once) {
            let problem = "each variable of an assignment must be one argument on its left side";
            return Err(self.tokens.error(problem.into()));
        }
        Ok(Assignment { symbol, arguments, free, value: self.finish(value)? })
    }

    fn finish(self, body: Expr) -> Parsed<Formula> {
        if self.variables.len() > MAX_VARIABLES {
            return Err(self.tokens.error(format!("more than {MAX_VARIABLES} variables")));
        }
        let (height, size) = extent(self.model, &body);
        if height > MAX_HEIGHT {
            let problem = format!("with its definitions, a formula is nested {height} deep");
            return Err(self.tokens.error(problem));
        }
        if size > MAX_SIZE {
            let problem = format!("with its definitions, a formula has more than {MAX_SIZE} terms");
            return Err(self.tokens.error(problem));
        }
        let typed = |(name, sort): (String, Option<SortId>)| match sort {
            Some(sort) => Ok(Variable { name, sort }),
            None => Err(self.tokens.error(format!("the type of `{name}` is unknown"))),
        };
        let variables = self.variables.into_iter().map(typed).collect::<Parsed<_>>()?;
        Ok(Formula { variables, body, height, size })
    }

    /// Parses an expression, and checks that its type is `sort`. `None` means a truth value.
    fn of_sort(&mut self, sort: Option<SortId>) -> Parsed<Expr> {
        let expr = self.arrows()?;
        self.unify(&expr, sort)?;
        Ok(expr)
    }

    fn sort_of(&self, expr: &Expr) -> Option<SortId> {
        match expr {
            Expr::Variable(variable) => self.variables[*variable].1,
            Expr::Apply(symbol, _) => self.model.symbols[*symbol].result,
            _ => None,
        }
    }

    fn unify(&mut self, expr: &Expr, sort: Option<SortId>) -> Parsed<()> {
        let is_variable = matches!(expr, Expr::Variable(_));
        if let (Expr::Variable(variable), Some(sort)) = (expr, sort) {
            self.variables[*variable].1.get_or_insert(sort);
        }
        if self.sort_of(expr) == sort && !(is_variable && sort.is_none()) {
            return Ok(());
        }
        let wanted = sort.map_or("a formula".into(), |it| format!("a `{}`", self.model.sorts[it]));
        Err(self.tokens.error(format!("expected {wanted}")))
    }

    fn count_operator(&mut self) -> Parsed<()> {
        self.operators += 1;
        if self.operators > MAX_OPERATORS {
            let problem = format!("a formula has more than {MAX_OPERATORS} operators; split it");
            return Err(self.tokens.error(problem));
        }
        Ok(())
    }

    /// Parses a formula with at most one `->` or `<->` outside parentheses.
    fn arrows(&mut self) -> Parsed<Expr> {
        let left = self.binary(0)?;
        let Some(operator) = self.arrow() else { return Ok(left) };
        let right = self.binary(0)?;
        // Ivy groups a chain of arrows from the left, but most readers group it from the right.
        if self.arrow().is_some() {
            return Err(self.tokens.error("a chain of `->` or `<->` needs parentheses".into()));
        }
        self.joined(operator, left, right)
    }

    fn arrow(&mut self) -> Option<Operator> {
        if self.tokens.take("<->") {
            return Some(Operator::Equal);
        }
        self.tokens.take("->").then_some(Operator::Implies)
    }

    fn joined(&mut self, operator: Operator, left: Expr, right: Expr) -> Parsed<Expr> {
        self.count_operator()?;
        self.unify(&left, None).and(self.unify(&right, None))?;
        Ok(Expr::Binary(operator, Box::new([left, right])))
    }

    fn binary(&mut self, level: usize) -> Parsed<Expr> {
        let Some(&(sign, operator)) = LEVELS.get(level) else { return self.unary() };
        let mut left = self.binary(level + 1)?;
        while self.tokens.take(sign) {
            let right = self.binary(level + 1)?;
            left = self.joined(operator, left, right)?;
        }
        Ok(left)
    }

    fn unary(&mut self) -> Parsed<Expr> {
        self.depth += 1;
        let expr = if self.depth > MAX_DEPTH {
            return Err(self.tokens.error(format!("a formula is nested {MAX_DEPTH} deep")));
        } else if self.tokens.take("~") {
            let inner = self.unary()?;
            self.unify(&inner, None)?;
            Expr::Not(Box::new(inner))
        } else if self.tokens.take("forall") {
            self.quantifier(Quantifier::Forall)?
        } else if self.tokens.take("exists") {
            self.quantifier(Quantifier::Exists)?
        } else {
            self.comparison()?
        };
        self.depth -= 1;
        Ok(expr)
    }

    fn quantifier(&mut self, quantifier: Quantifier) -> Parsed<Expr> {
        let outer = self.bound.len();
        while self.bound.len() == outer || self.tokens.take(",") {
            self.count_operator()?;
            let name = self.tokens.new_name()?;
            let is_taken = self.model.symbol(name).is_some() || self.is_bound(name);
            if is_taken && !is_capital(name) {
                let problem =
                    format!("`{name}` is already declared; begin a variable with a capital");
                return Err(self.tokens.error(problem));
            }
            let variable = self.variable(name);
            self.bound.push(variable);
        }
        self.tokens.expect(".")?;
        let body = self.of_sort(None)?;
        Ok(quantified(quantifier, &self.bound.split_off(outer), body))
    }

    fn comparison(&mut self) -> Parsed<Expr> {
        let left = self.term()?;
        let is_negated = self.tokens.take("~=");
        if !is_negated && !self.tokens.take("=") {
            return Ok(left);
        }
        let right = self.term()?;
        let sort = self.sort_of(&left).or(self.sort_of(&right));
        self.unify(&left, sort).and(self.unify(&right, sort))?;
        let equal = Expr::Binary(Operator::Equal, Box::new([left, right]));
        Ok(if is_negated { Expr::Not(Box::new(equal)) } else { equal })
    }

    fn term(&mut self) -> Parsed<Expr> {
        if self.tokens.take("(") {
            let inner = self.arrows()?;
            return self.tokens.expect(")").map(|()| inner);
        }
        let name = self.tokens.name()?;
        if let Ok(truth) = name.parse() {
            return Ok(Expr::Bool(truth));
        }
        if is_capital(name) || self.is_bound(name) {
            let variable = self.variable(name);
            if !self.bound.contains(&variable) && !self.free.contains(&variable) {
                self.free.push(variable);
            }
            return Ok(Expr::Variable(variable));
        }
        let unknown = || self.tokens.error(format!("`{name}` is not declared"));
        let symbol = self.model.symbol(name).ok_or_else(unknown)?;
        let mut arguments = Vec::new();
        for &sort in &self.model.symbols[symbol].parameters {
            self.tokens.expect(if arguments.is_empty() { "(" } else { "," })?;
            arguments.push(self.of_sort(Some(sort))?);
        }
        if !arguments.is_empty() {
            self.tokens.expect(")")?;
        }
        Ok(Expr::Apply(symbol, arguments))
    }

    fn is_bound(&self, name: &str) -> bool {
        self.bound.iter().any(|variable| self.variables[*variable].0 == name)
    }

    fn variable(&mut self, name: &str) -> usize {
        self.variables.iter().position(|(other, _)| other == name).unwrap_or_else(|| {
            self.variables.push((name.into(), None));
            self.variables.len() - 1
        })
    }
}

fn quantified(quantifier: Quantifier, variables: &[usize], body: Expr) -> Expr {
    let bind = |body, &variable| Expr::Quantified(quantifier, variable, Box::new(body));
    variables.iter().rev().fold(body, bind)
}

/// Returns the height of the syntax tree of `expr` and its number of terms, with all definitions
/// expanded.
fn extent(model: &Model, expr: &Expr) -> (usize, usize) {
    let (parts, definition) = match expr {
        Expr::Bool(_) | Expr::Variable(_) => return (1, 1),
        Expr::Apply(symbol, terms) => (&terms[..], model.symbols[*symbol].definition.as_ref()),
        Expr::Not(inner) | Expr::Quantified(_, _, inner) => (std::slice::from_ref(&**inner), None),
        Expr::Binary(_, sides) => (&sides[..], None),
    };
    let (mut height, mut size) = definition.map_or((0, 0), |body| (body.height, body.size));
    for part in parts {
        let (its_height, its_size) = extent(model, part);
        (height, size) = (height.max(its_height), size + its_size);
    }
    (height + 1, size + 1)
}
