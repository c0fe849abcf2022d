//! Finds a smallest counterexample to induction for a failed proof obligation, and prints it with
//! the model's own names.
//!
//! The code asks the solver again, with a limit on the number of elements of each sort (type). It
//! then asks for the value of every relation and function. This needs only standard SMT-LIB.
//! Parsing the solver's own model output would not be portable, because each solver has its own
//! format.

use super::solver::Answer;
use super::{Obligation, Solver, SolverError};
use crate::ivy::{
    Arguments, Element, Expr, Formula, Model, Quantifier, SortId, Structure, SymbolId, Variable,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A counterexample has at most this many elements of each sort (type), such as nodes.
const MAX_SIZE: Element = 5;

type Fact = (SymbolId, Arguments);

#[derive(Clone)]
struct State {
    sizes: Vec<Element>,
    values: BTreeMap<Fact, Element>,
}

impl Structure for State {
    fn size(&self, sort: SortId) -> Element {
        self.sizes[sort]
    }

    fn value(&self, symbol: SymbolId, arguments: Arguments) -> Element {
        self.values.get(&(symbol, arguments)).copied().unwrap_or(0)
    }
}

impl Obligation<'_> {
    /// Returns a counterexample to this obligation as lines of text. The list is empty if the
    /// solver finds no small counterexample in time.
    pub(super) fn counterexample(
        &self,
        solver: Solver,
        limit: Duration,
    ) -> Result<Vec<String>, SolverError> {
        let Some(sizes) = self.smallest_sizes(solver, limit)? else { return Ok(Vec::new()) };
        let (model, parameters) = (self.model, &self.action.parameters);
        let facts =
            Vec::from_iter(self.symbols().into_iter().flat_map(|it| facts(model, it, &sizes)));
        let terms = facts.iter().map(|&(symbol, arguments)| {
            let (symbol, arguments) = (&model.symbols[symbol], names(model, symbol, arguments));
            let term = format!("{}.0", symbol.name);
            let applied = format!("({term} {})", arguments.join(" "));
            (if arguments.is_empty() { term } else { applied }, symbol.result)
        });
        let terms =
            parameters.iter().map(|it| (format!("?{}", it.name), Some(it.sort))).chain(terms);
        let Some(mut values) = self.values(solver, limit, &sizes, terms.collect())? else {
            return Ok(Vec::new());
        };
        let before = facts.into_iter().zip(values.split_off(parameters.len())).collect();
        Ok(self.describe(&State { sizes, values: before }, &values))
    }

    fn smallest_sizes(
        &self,
        solver: Solver,
        limit: Duration,
    ) -> Result<Option<Vec<Element>>, SolverError> {
        let fits = |sizes: &[Element]| {
            Ok(matches!(solver.ask(&self.bounded(sizes), limit)?, Answer::Satisfiable(_)))
        };
        for bound in 1..=MAX_SIZE {
            let mut sizes = vec![bound; self.model.sorts.len()];
            if !fits(&sizes)? {
                continue;
            }
            for sort in 0..sizes.len() {
                sizes[sort] = 1;
                while sizes[sort] < bound && !fits(&sizes)? {
                    sizes[sort] += 1;
                }
            }
            return Ok(Some(sizes));
        }
        Ok(None)
    }

    /// Returns the solver's input with size limits added: sort (type) `i` has at most `sizes[i]`
    /// elements. The elements are named `node0`, `node1`, and so on.
    fn bounded(&self, sizes: &[Element]) -> String {
        let mut script = format!("(set-option :produce-models true)\n{}", self.assertions);
        for (sort, &size) in self.model.sorts.iter().zip(sizes) {
            let mut choices = String::new();
            for element in 0..size {
                script += &format!("(declare-const {sort}{element} {sort}.sort)\n");
                choices += &format!(" (= x {sort}{element})");
            }
            script += &format!("(assert (forall ((x {sort}.sort)) (or false{choices})))\n");
        }
        script + "(check-sat)\n"
    }

    /// Asks the solver for the value of each term in a counterexample. The solver gets only yes/no
    /// questions. So a term that is not boolean is compared with each element, such as `node0`.
    fn values(
        &self,
        solver: Solver,
        limit: Duration,
        sizes: &[Element],
        terms: Vec<(String, Option<SortId>)>,
    ) -> Result<Option<Vec<Element>>, SolverError> {
        let questions = |(term, sort): &(String, Option<SortId>)| match *sort {
            None => vec![format!("(not {term})"), term.clone()],
            Some(sort) => {
                let is = |element| format!("(= {term} {}{element})", self.model.sorts[sort]);
                (0..sizes[sort]).map(is).collect()
            }
        };
        let all = Vec::from_iter(terms.iter().flat_map(questions)).join(" ");
        let script = format!("{}(get-value ({all}))\n", self.bounded(sizes));
        let Answer::Satisfiable(said) = solver.ask(&script, limit)? else { return Ok(None) };
        let words = said.split(|it: char| it.is_whitespace() || it == '(' || it == ')');
        let mut answers = words.filter_map(|word| word.parse::<bool>().ok());
        let value = |term| {
            let own = Vec::from_iter(answers.by_ref().take(questions(term).len()));
            own.iter().position(|&is_it| is_it).map(|element| element as Element)
        };
        Ok(terms.iter().map(value).collect())
    }

    fn conclusion(&self) -> &Formula {
        let invariant = self.invariant.map(|invariant| &invariant.formula);
        invariant.or(self.action.ensure.as_ref()).expect("an obligation has one of them")
    }

    /// Returns the relations and functions that a counterexample must show. These are the symbols
    /// in the violated formula and in the action's guards. If the action assigns to such a symbol,
    /// the symbols that the assignment reads are included too.
    fn symbols(&self) -> BTreeSet<SymbolId> {
        let read = |expr| self.model.reads(expr).into_iter().map(|(symbol, _)| symbol);
        let guards = self.action.guards.iter().map(|guard| &guard.claim.formula);
        let mut symbols: BTreeSet<_> =
            guards.chain([self.conclusion()]).flat_map(|it| read(&it.body)).collect();
        for assignment in self.action.assignments.iter().rev() {
            if symbols.contains(&assignment.symbol) {
                symbols.extend(
                    assignment.arguments.iter().chain([&assignment.value.body]).flat_map(read),
                );
            }
        }
        symbols
    }

    fn describe(&self, before: &State, parameters: &[Element]) -> Vec<String> {
        let (model, mut after) = (self.model, before.clone());
        for assignment in &self.action.assignments {
            let assigned = model.assigned(&after, assignment, parameters).into_iter();
            after.values.extend(assigned.map(|(at, value)| ((assignment.symbol, at), value)));
        }
        let mut lines = vec!["in a state that satisfies all invariants, and in which".to_owned()];
        let is_told = |(fact, value): &(&Fact, &Element)| {
            **value != 0 || model.symbols[fact.0].result.is_some()
        };
        lines
            .extend(before.values.iter().filter(is_told).map(|(fact, it)| show(model, *fact, *it)));
        let call = assignments(model, &self.action.parameters, parameters);
        let kind = if self.invariant.is_some() { "the action" } else { "the theorem" };
        lines.push(format!("{kind} {}({call})", self.action.name));
        for (fact, old) in &before.values {
            lines.extend(
                after
                    .values
                    .get(fact)
                    .filter(|new| *new != old)
                    .map(|new| show(model, *fact, *new)),
            );
        }
        let given = if self.invariant.is_some() { &[] } else { parameters };
        let witness = witness(model, &after, self.conclusion(), given);
        let place = assignments(model, &self.conclusion().variables, &witness);
        let name = self.invariant.map_or("the conclusion".into(), |it| format!("`{}`", it.name));
        lines.push(format!(
            "leaves {name} false{}{place}",
            if place.is_empty() { "" } else { " for " }
        ));
        lines
    }
}

/// Finds values of the variables for which `formula` is false. `given` holds the values of the
/// first variables. Returns `given`, followed by one value for each variable of the `forall` at the
/// start of the formula.
fn witness(model: &Model, state: &State, formula: &Formula, given: &[Element]) -> Vec<Element> {
    let (mut values, mut rest) = (given.to_vec(), formula.clone());
    while let Expr::Quantified(Quantifier::Forall, variable, body) = rest.body.clone()
        && variable == values.len()
    {
        rest.body = *body;
        let is_false = |it: &Element| !model.is_true(state, &rest, &[&values[..], &[*it]].concat());
        let found = (0..state.size(formula.variables[variable].sort)).find(is_false);
        values.extend(found);
    }
    values
}

/// Lists every combination of arguments for `symbol`, given the number of elements of each type in
/// `sizes`.
fn facts(model: &Model, symbol: SymbolId, sizes: &[Element]) -> Vec<Fact> {
    let mut facts = vec![(symbol, Arguments::default())];
    for (index, &sort) in model.symbols[symbol].parameters.iter().enumerate() {
        let with = |mut fact: Fact, element| {
            fact.1[index] = element;
            fact
        };
        facts =
            facts.iter().flat_map(|&fact| (0..sizes[sort]).map(move |it| with(fact, it))).collect();
    }
    facts
}

fn names(model: &Model, symbol: SymbolId, arguments: Arguments) -> Vec<String> {
    let sorts = model.symbols[symbol].parameters.iter();
    sorts.zip(arguments).map(|(&sort, element)| format!("{}{element}", model.sorts[sort])).collect()
}

fn show(model: &Model, (symbol, arguments): Fact, value: Element) -> String {
    let (names, symbol) = (names(model, symbol, arguments), &model.symbols[symbol]);
    let arguments =
        if names.is_empty() { String::new() } else { format!("({})", names.join(", ")) };
    match symbol.result {
        Some(sort) => format!("    {}{arguments} = {}{value}", symbol.name, model.sorts[sort]),
        None => format!("    {}{}{arguments}", if value == 0 { "~" } else { "" }, symbol.name),
    }
}

/// Formats variables with their values, as in `n = node0, d = dot1`.
fn assignments(model: &Model, variables: &[Variable], values: &[Element]) -> String {
    let pairs = variables.iter().zip(values);
    let pairs = pairs.map(|(it, value)| format!("{} = {}{value}", it.name, model.sorts[it.sort]));
    Vec::from_iter(pairs).join(", ")
}
