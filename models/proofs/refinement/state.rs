//! Stores the part of the abstract model's state that one node can see, and applies the model's
//! actions to it.

use super::lookup::Values;
use super::words::{role, rule};
use crate::ivy::{Action, Arguments, Element, Model, SortId, Structure, SymbolId};

/// The result of comparing a step with the model. The error says why the model forbids the step.
pub(super) type Followed = Result<(), String>;

/// The result of trying actions of the model.
pub(super) type Tried<T = ()> = Result<T, Refusal>;

/// Why the model does not allow an action or a claim. The check also tries actions that a correct
/// step does not take, so a refusal becomes text only in [`State::explain`].
#[derive(Clone)]
pub(super) enum Refusal {
    /// The guard with this index forbids the action with these parameters.
    Guard {
        action: &'static Action,
        guard: usize,
        parameters: Vec<Element>,
    },
    Other(String),
}

impl From<String> for Refusal {
    fn from(reason: String) -> Refusal {
        Refusal::Other(reason)
    }
}

pub(super) type Meaning<U> = fn(&U, Arguments) -> Element;

/// The finite sets of elements, such as nodes and writes, over which a model is evaluated for one
/// step.
pub(super) trait Domain: Sized + 'static {
    /// Returns a function that counts the elements of the model's type `sort`.
    fn size_of(sort: &str) -> fn(&Self) -> Element;

    /// Returns a function that evaluates the symbol with this name, if the symbol has a fixed
    /// meaning. Returns `None` for symbols that actions or messages can change.
    fn meaning_of(symbol: &str) -> Option<Meaning<Self>>;

    /// Formats an element of the model's type `sort`, in the notation of traces.
    fn show(&self, sort: &str, element: Element) -> String;
}

/// A parsed model, with look-up tables that say how to evaluate each sort and symbol.
pub(super) struct Tables<U> {
    pub(super) model: &'static Model,
    sizes: Vec<fn(&U) -> Element>,
    pub(super) meanings: Vec<Option<Meaning<U>>>,
    pub(super) is_history: Vec<bool>,
}

impl<U: Domain> Tables<U> {
    /// `history` lists the ghost symbols, which only the proof needs. The refinement check skips
    /// assignments to them, because no guard of the protocol reads them.
    pub(super) fn new(model: &'static Model, history: &str) -> Tables<U> {
        let symbols = || model.symbols.iter().map(|symbol| symbol.name.as_str());
        Tables {
            model,
            sizes: model.sorts.iter().map(|sort| U::size_of(sort)).collect(),
            meanings: symbols().map(U::meaning_of).collect(),
            is_history: symbols().map(|name| history.split(' ').any(|it| it == name)).collect(),
        }
    }
}

/// A statement about the model's state: the symbol `name`, applied to `arguments`, has this
/// `value`.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Fact {
    pub(super) value: Element,
    pub(super) arguments: Arguments,
    /// The symbol's name. This field comes last, so that the derived `==` compares the cheaper
    /// fields first.
    pub(super) name: &'static str,
}

/// The initial capacity of a list of facts. Few steps need more facts than this.
pub(super) const USUAL_FACTS: usize = 32;

impl Fact {
    /// Creates the fact that the relation `name` is true for the `given` arguments.
    pub(super) fn new(name: &'static str, given: &[Element]) -> Fact {
        let mut arguments = Arguments::default();
        arguments[..given.len()].copy_from_slice(given);
        Fact { name, arguments, value: 1 }
    }

    pub(super) fn is(self, value: impl Into<Element>) -> Fact {
        Fact { value: value.into(), ..self }
    }
}

/// A wildcard for a parameter of an action. `State::take` searches for an element that satisfies
/// the action's guards.
pub(super) const ANY: Element = Element::MAX;

pub(super) struct State<U: Domain> {
    pub(super) universe: U,
    values: Values,
    tables: &'static Tables<U>,
}

impl<U: Domain> Structure for State<U> {
    fn size(&self, sort: SortId) -> Element {
        self.tables.sizes[sort](&self.universe)
    }

    fn value(&self, symbol: SymbolId, arguments: Arguments) -> Element {
        match self.tables.meanings[symbol] {
            Some(meaning) => meaning(&self.universe, arguments),
            None => self.values.get(symbol, arguments),
        }
    }
}

impl<U: Domain> State<U> {
    pub(super) fn new(tables: &'static Tables<U>, universe: U) -> State<U> {
        State { universe, values: Values::with_capacity(USUAL_FACTS), tables }
    }

    fn symbol(&self, name: &str) -> SymbolId {
        self.tables.model.symbol(name).expect("the map uses the model's names")
    }

    pub(super) fn learn(&mut self, fact: Fact) {
        self.values.set(self.symbol(fact.name), fact.arguments, fact.value);
    }

    /// Returns the value of the symbol `name` for these arguments. A derived relation is evaluated
    /// from its definition.
    pub(super) fn get(&self, name: &'static str, arguments: &[Element]) -> Element {
        let (model, fact) = (self.tables.model, Fact::new(name, arguments));
        let symbol = self.symbol(fact.name);
        match &model.symbols[symbol].definition {
            Some(definition) => model.is_true(self, definition, arguments).into(),
            None => self.value(symbol, fact.arguments),
        }
    }

    pub(super) fn holds(&self, name: &'static str, arguments: &[Element]) -> bool {
        self.get(name, arguments) != 0
    }

    pub(super) fn has(&self, fact: &Fact) -> bool {
        self.value(self.symbol(fact.name), fact.arguments) == fact.value
    }

    /// Checks that the actions that were applied so far have made `claim` true in the model's
    /// state.
    pub(super) fn expect(&self, claim: &Fact) -> Tried {
        if self.has(claim) {
            return Ok(());
        }
        Err(format!("no action of the model leads to {}", self.show_fact(claim)).into())
    }

    /// Applies the model's action `name` with the `given` parameters. The error names the guard
    /// that forbids the action. `assume` clauses are not checked: the caller must make sure that
    /// they hold.
    pub(super) fn take(&mut self, name: &str, given: &[Element]) -> Tried {
        let Tables { model, is_history, .. } = self.tables;
        let action = model.actions.iter().find(|action| action.name == name);
        let action = action.expect("the map uses the model's names");
        let (passed, parameters) = self.best_parameters(action, given.to_vec());
        if passed < action.guards.len() {
            return Err(Refusal::Guard { action, guard: passed, parameters });
        }
        for assignment in action.assignments.iter().filter(|it| !is_history[it.symbol]) {
            for (arguments, value) in model.assigned(self, assignment, &parameters) {
                self.values.set(assignment.symbol, arguments, value);
            }
        }
        Ok(())
    }

    /// Chooses an element for each wildcard [`ANY`] in `given`. The action's guards are evaluated
    /// in order, until one is false. The best choice is the one that passes the most guards.
    /// Returns the number of passed guards, and the chosen parameters.
    fn best_parameters(&self, action: &Action, mut given: Vec<Element>) -> (usize, Vec<Element>) {
        let Some(open) = given.iter().position(|&element| element == ANY) else {
            let guards = action.guards.iter().take_while(|guard| {
                guard.is_assumed || self.tables.model.is_true(self, &guard.claim.formula, &given)
            });
            return (guards.count(), given);
        };
        let mut best = (0, given.clone());
        for element in 0..self.size(action.parameters[open].sort) {
            given[open] = element;
            let tried = self.best_parameters(action, given.clone());
            if tried.0 == action.guards.len() {
                return tried;
            } else if element == 0 || tried.0 > best.0 {
                best = tried;
            }
        }
        best
    }

    /// Returns the error message for a `refusal` of this state. For a guard, it includes the rule
    /// in plain English, if there is one.
    pub(super) fn explain(&self, refusal: Refusal) -> String {
        let (action, guard, parameters) = match refusal {
            Refusal::Guard { action, guard, parameters } => {
                (action, &action.guards[guard].claim.name, parameters)
            }
            Refusal::Other(reason) => return reason,
        };
        let named = action.parameters.iter().zip(&parameters).map(|(parameter, &element)| {
            let sort = &self.tables.model.sorts[parameter.sort];
            format!("{}: {}", role(&parameter.name, sort), self.universe.show(sort, element))
        });
        let mut text = format!("the guard `{guard}` forbids {}", action.name);
        text.extend(rule(&action.name, guard).map(|rule| format!(", because {rule}")));
        if !parameters.is_empty() {
            text += &format!(" ({})", Vec::from_iter(named).join(", "));
        }
        text
    }

    /// Formats a fact in the notation of the Ivy model.
    pub(super) fn show_fact(&self, fact: &Fact) -> String {
        let (model, Fact { name, arguments, value }) = (self.tables.model, *fact);
        let symbol = &model.symbols[self.symbol(fact.name)];
        let term = self.show(name, symbol.parameters.iter().copied().zip(arguments));
        match symbol.result {
            Some(sort) => format!("{term} = {}", self.universe.show(&model.sorts[sort], value)),
            None => format!("{}{term}", if value == 0 { "~" } else { "" }),
        }
    }

    fn show(&self, name: &str, arguments: impl Iterator<Item = (SortId, Element)>) -> String {
        let show = |(sort, element): (SortId, _)| {
            self.universe.show(&self.tables.model.sorts[sort], element)
        };
        format!("{name}({})", Vec::from_iter(arguments.map(show)).join(", "))
    }
}
