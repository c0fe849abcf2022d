//! Translates a model into SMT-LIB. Each proof obligation becomes one input for the solver, and is
//! proved if that input is unsatisfiable.
//!
//! There are three kinds of obligation. First, the initial state satisfies every invariant. Second,
//! every action preserves every invariant, provided that all invariants held before. Third, each
//! theorem follows from the invariants.
//!
//! Every obligation assumes the axioms. They stay true, because the parser refuses a model that
//! assigns a symbol of an axiom.

use super::heirs;
use crate::ivy::{Action, Assignment, Claim, Expr, Formula, Model, Operator, Quantifier};
use std::fmt::Write;

/// A proof obligation: one claim that the SMT solver must prove.
#[derive(Clone, Debug)]
pub struct Obligation<'a> {
    pub(crate) model: &'a Model,
    pub(crate) action: &'a Action,
    /// The invariant or axiom that `action` must preserve. `None` if the action is a theorem.
    pub(crate) invariant: Option<&'a Claim>,
    /// The solver's input in SMT-LIB, without the final `check-sat` command.
    pub(crate) assertions: String,
}

impl Obligation<'_> {
    /// Returns the name of this obligation: `action.invariant` for an invariant, or the name of the
    /// theorem.
    pub fn name(&self) -> String {
        match self.invariant {
            Some(invariant) => {
                format!("{}{}.{}", self.model.prefix, self.action.name, invariant.name)
            }
            None => self.action.name.clone(),
        }
    }

    /// Returns the complete input for a solver, in SMT-LIB. The obligation is proved if the solver
    /// answers `unsat`.
    pub fn script(&self) -> String {
        format!("{}(check-sat)\n", self.assertions)
    }
}

impl Model {
    /// Returns all claims that the solver must prove. An action needs to be checked against an
    /// invariant only if the action assigns a symbol that the invariant reads.
    pub fn obligations(&self) -> Vec<Obligation<'_>> {
        let actions = std::iter::once(&self.init).chain(&self.actions);
        let lemmas = self.axioms.iter().filter(|axiom| heirs::is_lemma(self, axiom));
        let lemmas = lemmas.map(|axiom| heirs::obligation(self, axiom));
        actions.flat_map(|action| self.obligations_of(action)).chain(lemmas).collect()
    }

    /// Returns a claim in SMT-LIB, with its definitions expanded.
    pub(super) fn expanded(&self, claim: &Claim) -> String {
        Script::new(self).formula(&claim.formula)
    }

    pub(crate) fn obligations_of<'a>(&'a self, action: &'a Action) -> Vec<Obligation<'a>> {
        let (before, mut after) = (Script::new(self), Script::enabled(self, action));
        action.assignments.iter().for_each(|assignment| after.assign(assignment));
        let obligation = |invariant, formula| {
            let assertions = format!("{}(assert (not {}))\n", after.text, after.formula(formula));
            Obligation { model: self, action, invariant, assertions }
        };
        if let Some(conclusion) = &action.ensure {
            return vec![obligation(None, conclusion)];
        }
        let is_changed = |it: &&Claim| before.formula(&it.formula) != after.formula(&it.formula);
        let invariants = self.invariants.iter().filter(|it| self.is_init(action) || is_changed(it));
        invariants.map(|invariant| obligation(Some(invariant), &invariant.formula)).collect()
    }

    /// Returns SMT assertions that are satisfiable if `action` is enabled in some state that
    /// satisfies the invariants.
    #[cfg(test)]
    pub(crate) fn enabled(&self, action: &Action) -> String {
        Script::enabled(self, action).text
    }

    /// Returns a solver input that is satisfiable unless the axioms and the guards of `action`
    /// contradict each other. It omits the invariants, because a valid theorem may state that the
    /// situation in its guards never occurs. Such guards contradict the invariants on purpose.
    pub(super) fn consistency(&self, action: &Action) -> String {
        let mut script = Script::axioms(self);
        script.enter(action, &[]);
        script.text + "(check-sat)\n"
    }

    /// Returns a solver input that is satisfiable if some run executes `init` and then `actions`,
    /// and violates every `ensure` clause among them. No invariant is assumed. The parameters of
    /// all these actions must have distinct names.
    #[cfg(test)]
    pub(super) fn violation(&self, actions: &[Action]) -> String {
        let mut script = Script::axioms(self);
        for action in std::iter::once(&self.init).chain(actions) {
            script.enter(action, &[]);
            action.assignments.iter().for_each(|assignment| script.assign(assignment));
            if let Some(conclusion) = &action.ensure {
                script.line(format!("(assert (not {}))", script.formula(conclusion)));
            }
        }
        script.text + "(check-sat)\n"
    }

    fn is_init(&self, action: &Action) -> bool {
        std::ptr::eq(action, &self.init)
    }
}

/// A builder for a solver's input in SMT-LIB. Symbols get version numbers: for example, `stored` is
/// written `stored.0` before the action, and `stored.1` after the first assignment to it. A
/// variable or parameter `n` is written `?n`.
struct Script<'a> {
    model: &'a Model,
    text: String,
    versions: Vec<usize>,
}

impl<'a> Script<'a> {
    fn new(model: &'a Model) -> Script<'a> {
        Script { model, text: String::new(), versions: vec![0; model.symbols.len()] }
    }

    /// Starts a solver's input that asserts the axioms, the invariants and the action's guards.
    fn enabled(model: &'a Model, action: &Action) -> Script<'a> {
        let mut script = Script::axioms(model);
        script.enter(action, if model.is_init(action) { &[] } else { &model.invariants });
        script
    }

    /// Starts a solver's input: declares the model's types and symbols, and asserts the axioms.
    fn axioms(model: &'a Model) -> Script<'a> {
        let mut script = Script::new(model);
        script.line("(set-logic UF)".into());
        for sort in &model.sorts {
            script.line(format!("(declare-sort {sort}.sort 0)"));
        }
        for symbol in model.symbols.iter().filter(|symbol| symbol.definition.is_none()) {
            let sorts = Vec::from_iter(symbol.parameters.iter().map(|&it| script.sort(Some(it))));
            let (name, sorts, result) = (&symbol.name, sorts.join(" "), script.sort(symbol.result));
            script.line(format!("(declare-fun {name}.0 ({sorts}) {result})"));
        }
        model.axioms.iter().for_each(|axiom| script.assert(axiom));
        script
    }

    /// Declares the action's parameters, and asserts `invariants` and the action's guards.
    fn enter(&mut self, action: &Action, invariants: &[Claim]) {
        for parameter in &action.parameters {
            let (name, sort) = (&parameter.name, self.sort(Some(parameter.sort)));
            self.line(format!("(declare-const ?{name} {sort})"));
        }
        let guards = action.guards.iter().map(|guard| &guard.claim);
        invariants.iter().chain(guards).for_each(|claim| self.assert(claim));
    }

    /// Splits a claim into its conjuncts (the parts joined by `&`), and asserts each one
    /// separately. This helps the solver: it instantiates a quantifier only when it has seen terms
    /// for all its variables, and a conjunct often has fewer variables than the whole claim.
    /// Without the split, z3's running time varies greatly between its versions.
    fn assert(&mut self, Claim { name, formula, .. }: &Claim) {
        self.line(format!("; {name}"));
        for conjunct in conjuncts(&formula.body) {
            self.line(format!("(assert {})", self.expr(formula, &conjunct)));
        }
    }

    fn line(&mut self, line: String) {
        let _ = writeln!(self.text, "{line}");
    }

    fn sort(&self, sort: Option<usize>) -> String {
        sort.map_or("Bool".into(), |sort| format!("{}.sort", self.model.sorts[sort]))
    }

    /// Translates an assignment into SMT-LIB, by defining a new version of the assigned symbol. For
    /// matching arguments, the new version has the assigned value. For all others, it keeps the old
    /// value.
    fn assign(&mut self, Assignment { symbol: id, arguments, free, value }: &Assignment) {
        let symbol = &self.model.symbols[*id];
        let (mut names, mut typed, mut matches) = (Vec::new(), Vec::new(), "true".to_owned());
        for (place, (argument, &sort)) in arguments.iter().zip(&symbol.parameters).enumerate() {
            let mut name = self.expr(value, argument);
            if !matches!(argument, Expr::Variable(variable) if free.contains(variable)) {
                let term = std::mem::replace(&mut name, format!("?.{place}"));
                matches = format!("(and {matches} (= {name} {term}))");
            }
            typed.push(format!("({name} {})", self.sort(Some(sort))));
            names.push(name);
        }
        let (new, old) = (self.formula(value), self.apply(*id, &names));
        self.versions[*id] += 1;
        let (name, version, result) = (&symbol.name, self.versions[*id], self.sort(symbol.result));
        let (typed, body) = (typed.join(" "), format!("(ite {matches} {new} {old})"));
        self.line(format!("(define-fun {name}.{version} ({typed}) {result} {body})"));
    }

    fn formula(&self, formula: &Formula) -> String {
        self.expr(formula, &formula.body)
    }

    fn expr(&self, formula: &Formula, expr: &Expr) -> String {
        let inner = |expr| self.expr(formula, expr);
        match expr {
            Expr::Bool(truth) => truth.to_string(),
            Expr::Variable(variable) => format!("?{}", formula.variables[*variable].name),
            Expr::Apply(symbol, terms) => {
                self.apply(*symbol, &Vec::from_iter(terms.iter().map(inner)))
            }
            Expr::Not(expr) => format!("(not {})", inner(expr)),
            Expr::Binary(operator, sides) => {
                let operator = match operator {
                    Operator::And => "and",
                    Operator::Or => "or",
                    Operator::Implies => "=>",
                    Operator::Equal => "=",
                };
                format!("({operator} {} {})", inner(&sides[0]), inner(&sides[1]))
            }
            Expr::Quantified(quantifier, variable, body) => {
                let quantifier =
                    if *quantifier == Quantifier::Forall { "forall" } else { "exists" };
                let variable = &formula.variables[*variable];
                let (name, sort) = (&variable.name, self.sort(Some(variable.sort)));
                format!("({quantifier} ((?{name} {sort})) {})", inner(body))
            }
        }
    }

    /// Returns the SMT term that applies the current version of a symbol to `arguments`. A derived
    /// relation is replaced by its definition, so that it reads the current versions of other
    /// symbols.
    fn apply(&self, id: usize, arguments: &[String]) -> String {
        let (symbol, version) = (&self.model.symbols[id], self.versions[id]);
        match (&symbol.definition, arguments) {
            (None, []) => format!("{}.{version}", symbol.name),
            (None, _) => format!("({}.{version} {})", symbol.name, arguments.join(" ")),
            (Some(body), []) => self.formula(body),
            (Some(body), _) => {
                let pairs = body.variables.iter().zip(arguments);
                let bound =
                    Vec::from_iter(pairs.map(|(it, term)| format!("(?{} {term})", it.name)));
                format!("(let ({}) {})", bound.join(" "), self.formula(body))
            }
        }
    }
}

/// Splits `expr` into parts whose conjunction is equivalent to it. For example,
/// `forall X. a -> b & c` becomes `forall X. a -> b` and `forall X. a -> c`.
fn conjuncts(expr: &Expr) -> Vec<Expr> {
    match expr {
        Expr::Binary(Operator::And, sides) => {
            let mut parts = conjuncts(&sides[0]);
            parts.extend(conjuncts(&sides[1]));
            parts
        }
        Expr::Binary(Operator::Implies, sides) => {
            let implied = |it| Expr::Binary(Operator::Implies, Box::new([sides[0].clone(), it]));
            conjuncts(&sides[1]).into_iter().map(implied).collect()
        }
        Expr::Quantified(Quantifier::Forall, variable, body) => {
            let for_all = |it| Expr::Quantified(Quantifier::Forall, *variable, Box::new(it));
            conjuncts(body).into_iter().map(for_all).collect()
        }
        _ => vec![expr.clone()],
    }
}
