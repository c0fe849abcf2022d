//! Parses the declarations of a model. A name must be declared before it is used.

use super::formula::VariableScope;
use super::tokens::{Parsed, Tokens, is_capital};
use super::{
    Action, Claim, Guard, MAX_ARITY, Model, SortId, Symbol, SymbolId, SyntaxError, Variable,
};
use std::collections::BTreeSet;

impl Model {
    /// Reads a model in Ivy's notation. It may `include` the built-in files ([`crate::source`]).
    pub fn parse(text: &str) -> Result<Model, SyntaxError> {
        Model::parse_with(text, &|name| crate::source(name).map(String::from))
    }

    /// Like [`Model::parse`], but calls `find(NAME)` to get the source text for each `include
    /// NAME`.
    pub fn parse_with(
        text: &str,
        find: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Model, SyntaxError> {
        Model::default().extended(text, find, &mut Vec::new())
    }

    /// Parses `text` and adds its declarations to this model. `included` lists the files that were
    /// already included. As in Ivy, including a file again has no effect.
    fn extended(
        self,
        text: &str,
        find: &dyn Fn(&str) -> Option<String>,
        included: &mut Vec<String>,
    ) -> Parsed<Model> {
        let text = text.trim_start_matches('\u{feff}');
        let mut parser = Parser {
            tokens: Tokens::new(text)?,
            model: self,
            fixed: BTreeSet::new(),
            read_axioms: 0,
        };
        while !parser.tokens.peek().is_empty() {
            if !parser.tokens.take("include") {
                parser.declaration()?;
                parser.refuse_changing_axioms()?;
                continue;
            }
            let name = parser.tokens.name()?;
            if included.iter().all(|other| other != name) {
                included.push(name.into());
                let missing = || parser.tokens.error(format!("cannot read {name}.ivy"));
                let model = parser.model.extended(&find(name).ok_or_else(missing)?, find, included);
                parser.model =
                    model.map_err(|why| parser.tokens.error(format!("in {name}.ivy, {why}")))?;
            }
        }
        Ok(parser.model)
    }
}

struct Parser<'a> {
    tokens: Tokens<'a>,
    model: Model,
    /// The symbols that occur in the axioms examined so far (the model's first `read_axioms`
    /// axioms). No action may assign these symbols.
    fixed: BTreeSet<SymbolId>,
    read_axioms: usize,
}

impl<'a> Parser<'a> {
    fn declaration(&mut self) -> Parsed<()> {
        let sentence = self.tokens.comment();
        if self.tokens.take("type") {
            let name = self.name_in_formulas()?;
            self.model.sorts.push(name);
        } else if self.tokens.take("relation") {
            self.symbol(false)?;
        } else if self.tokens.take("function") || self.tokens.take("individual") {
            self.symbol(true)?;
        } else if self.tokens.take("axiom") {
            let axiom = self.claim(sentence, &[])?;
            self.model.axioms.push(axiom);
        } else if self.tokens.take("invariant") {
            let invariant = self.claim(sentence, &[])?;
            // Each proof obligation, and its file, is named after its invariant.
            if self.model.invariants.iter().any(|other| other.name == invariant.name) {
                let problem = format!("two invariants have the label `{}`", invariant.name);
                return Err(self.tokens.error(problem));
            }
            self.model.invariants.push(invariant);
        } else if self.tokens.take("after") {
            self.init()?;
        } else if self.tokens.take("export") {
            self.tokens.expect("action")?;
            let (name, parameters) = (self.new_name()?, self.parameters()?);
            if name == "init" {
                return Err(self.tokens.error("`init` is a keyword; choose another name".into()));
            }
            self.refuse_twins(&parameters)?;
            if let Some(Variable { name, .. }) = parameters.iter().find(|it| is_capital(&it.name)) {
                return Err(self.reads_as_variable(name));
            }
            self.tokens.expect("=")?;
            let action = self.body(Action { name, sentence, parameters, ..Action::default() })?;
            self.model.actions.push(action);
        } else {
            return Err(self.tokens.unexpected("a declaration"));
        }
        Ok(())
    }

    /// Parses an `after init` block and appends it to the model's initial action. As in Ivy,
    /// several such blocks run in the order in which they are written.
    fn init(&mut self) -> Parsed<()> {
        self.tokens.expect("init")?;
        let block = self.body(Action { name: "init".into(), ..Action::default() })?;
        if self.model.init.assignments.is_empty() {
            self.model.init = block;
        } else if block.guards.is_empty() {
            self.model.init.assignments.extend(block.assignments);
        } else {
            // All blocks are merged into one action, which evaluates its guards before any
            // assignment. A guard in a later block would not see the assignments of the earlier
            // blocks.
            return Err(self.tokens.error("only the first `after init` can have guards".into()));
        }
        Ok(())
    }

    fn new_name(&mut self) -> Parsed<String> {
        let (name, model) = (self.tokens.new_name()?, &self.model);
        let is_action = model.actions.iter().any(|action| action.name == name);
        if is_action || model.sort(name).or(model.symbol(name)).is_some() {
            return Err(self.tokens.error(format!("`{name}` is declared twice")));
        }
        Ok(name.into())
    }

    /// Consumes the name of a new type or symbol. Ivy reads a leading digit as a number.
    fn name_in_formulas(&mut self) -> Parsed<String> {
        let name = self.new_name()?;
        if name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(self.tokens.error(format!("`{name}` must begin with a letter")));
        }
        Ok(name)
    }

    fn reads_as_variable(&self, name: &str) -> SyntaxError {
        self.tokens.error(format!("`{name}` would be a variable; begin it with a small letter"))
    }

    fn refuse_twins(&self, parameters: &[Variable]) -> Parsed<()> {
        for (index, Variable { name, .. }) in parameters.iter().enumerate() {
            if parameters[..index].iter().any(|earlier| earlier.name == *name) {
                return Err(self.tokens.error(format!("two parameters are called `{name}`")));
            }
        }
        Ok(())
    }

    /// Refuses a model that assigns a symbol which an axiom reads. A proof assumes the axioms in
    /// each state, so it would ignore the states in which the assignment has made one false.
    fn refuse_changing_axioms(&mut self) -> Parsed<()> {
        let model = &self.model;
        for axiom in &model.axioms[self.read_axioms..] {
            self.fixed.extend(model.reads(&axiom.formula.body).into_iter().map(|read| read.0));
        }
        self.read_axioms = model.axioms.len();
        let actions = model.actions.iter().chain([&model.init]);
        let mut assignments = actions.flat_map(|action| &action.assignments);
        if let Some(assignment) = assignments.find(|it| self.fixed.contains(&it.symbol)) {
            let name = &model.symbols[assignment.symbol].name;
            let problem = format!("`{name}` is assigned, but an axiom reads it; use an invariant");
            return Err(self.tokens.error(problem));
        }
        Ok(())
    }

    fn symbol(&mut self, has_result: bool) -> Parsed<()> {
        let name = self.name_in_formulas()?;
        if is_capital(&name) {
            return Err(self.reads_as_variable(&name));
        }
        let variables = self.parameters()?;
        if variables.len() > MAX_ARITY {
            return Err(self.tokens.error(format!("`{name}` has more than {MAX_ARITY} arguments")));
        }
        let result = has_result.then(|| self.sort()).transpose()?;
        let is_derived = !has_result && self.tokens.take("=");
        let mut definition = None;
        if is_derived {
            self.refuse_twins(&variables)?;
            definition = Some(self.scope(&variables).definition()?);
        }
        let parameters = variables.iter().map(|variable| variable.sort).collect();
        self.model.add_symbol(Symbol { name, parameters, result, definition });
        Ok(())
    }

    fn parameters(&mut self) -> Parsed<Vec<Variable>> {
        let mut parameters = Vec::new();
        if self.tokens.take("(") {
            while parameters.is_empty() || self.tokens.take(",") {
                parameters
                    .push(Variable { name: self.tokens.new_name()?.into(), sort: self.sort()? });
            }
            self.tokens.expect(")")?;
        }
        Ok(parameters)
    }

    fn sort(&mut self) -> Parsed<SortId> {
        self.tokens.expect(":")?;
        let name = self.tokens.name()?;
        self.model.sort(name).ok_or_else(|| self.tokens.error(format!("`{name}` is not a type")))
    }

    fn claim(&mut self, sentence: String, parameters: &[Variable]) -> Parsed<Claim> {
        self.tokens.expect("[")?;
        let name = self.tokens.name()?.into();
        self.tokens.expect("]")?;
        Ok(Claim { name, sentence, formula: self.scope(parameters).closed_formula()? })
    }

    /// Parses the body of an action: first its guards, then either assignments or one `ensure`
    /// clause.
    fn body(&mut self, mut action: Action) -> Parsed<Action> {
        self.tokens.expect("{")?;
        while let keyword @ ("require" | "assume") = self.tokens.peek() {
            let sentence = self.tokens.comment();
            self.tokens.take(keyword);
            let claim = self.claim(sentence, &action.parameters)?;
            action.guards.push(Guard { claim, is_assumed: keyword == "assume" });
            self.tokens.expect(";")?;
        }
        if self.tokens.take("ensure") {
            // Reject `ensure` in `init`. It would turn `init` into a theorem, and the proof would
            // then not check that the initial state satisfies the invariants.
            if action.name == "init" {
                return Err(self.tokens.error("`init` cannot have an `ensure`".into()));
            }
            action.ensure = Some(self.scope(&action.parameters).closed_formula()?);
        } else {
            while action.assignments.is_empty() || self.tokens.take(";") {
                let assignment = self.scope(&action.parameters).assignment()?;
                action.assignments.push(assignment);
            }
        }
        self.tokens.expect("}")?;
        Ok(action)
    }

    fn scope(&mut self, parameters: &[Variable]) -> VariableScope<'_, 'a> {
        VariableScope::new(&mut self.tokens, &self.model, parameters)
    }
}
