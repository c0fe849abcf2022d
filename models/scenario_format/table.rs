//! Reads typed values from a TOML table. Each error carries the line of the wrong value.

use super::{Problem, ScenarioError, limits::between};
use dynamo_protocol::{names, settings::Given};
use dynamo_text_files::spelling::{given, look_alike_at};
use std::str::FromStr;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// A value with its position in the file.
pub(super) type Located<'t> = Spanned<DeValue<'t>>;

#[derive(Clone, Copy)]
pub(super) struct Source<'t> {
    pub(super) file: &'t str,
    pub(super) text: &'t str,
    /// The sections of a file, each with the keys that it allows. The error for a misplaced key
    /// uses this list to name the right section.
    pub(super) schema: &'t [(&'t str, &'t [&'t str])],
}

impl<'t> Source<'t> {
    /// Builds an error for the line that contains the byte `offset`. If the offset is at the end of
    /// the file, uses the last non-empty line.
    pub(super) fn problem_at(self, offset: usize, problem: Problem) -> ScenarioError {
        let end = offset.min(self.text.trim_end().len());
        let before = &self.text.as_bytes()[..end];
        let line = 1 + before.iter().filter(|&&byte| byte == b'\n').count();
        ScenarioError { line: Some(line), ..ScenarioError::of_file(self.file, problem) }
    }

    pub(super) fn not_toml(
        self,
        error: &dynamo_text_files::toml_text::Unreadable,
    ) -> ScenarioError {
        let (offset, message) = (error.offset, &error.message);
        let help = if message.contains("duplicate key") {
            "write each key once, and `[[client]]` with two brackets before each client"
        } else {
            "write `key = value` lines under `[table]` headers, and commas between the items of a list"
        };
        let problem = look_alike_at(self.text, offset)
            .unwrap_or_else(|| Problem::new(format!("the text is not TOML, {message}"), help));
        let end = offset.min(self.text.trim_end().len());
        let before = String::from_utf8_lossy(&self.text.as_bytes()[..end]);
        let column = 1 + before.chars().rev().take_while(|&c| c != '\n').count();
        ScenarioError { column: Some(column), ..self.problem_at(offset, problem) }
    }

    /// Converts `value` to a string. `what` names it in error messages.
    pub(super) fn text(self, what: &str, value: &'t Located<'t>) -> Result<&'t str, ScenarioError> {
        value.get_ref().as_str().ok_or_else(|| {
            let problem = wrong_type(what, value, "write a text in double quotes");
            self.problem_at(value.span().start, problem)
        })
    }

    /// Parses a list of strings. `what` names an item in error messages. `check` validates each
    /// value against the ones before it.
    pub(super) fn parsed<T: FromStr<Err = Problem>>(
        self,
        what: &str,
        values: impl IntoIterator<Item = &'t Located<'t>>,
        check: impl Fn(&T, &[T]) -> Result<(), Problem>,
    ) -> Result<Vec<T>, ScenarioError> {
        let mut all = Vec::new();
        for value in values {
            let fail = |problem| self.problem_at(value.span().start, problem);
            let one: T = self.text(what, value)?.parse().map_err(fail)?;
            check(&one, &all).map_err(fail)?;
            all.push(one);
        }
        Ok(all)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Table<'t> {
    pub(super) source: Source<'t>,
    /// The name of the table in errors, such as `[cluster]`.
    name: &'static str,
    offset: usize,
    entries: &'t DeTable<'t>,
    /// Entries that take precedence over those of the table.
    above: Option<&'t DeTable<'t>>,
}

impl<'t> Table<'t> {
    pub(super) fn root(source: Source<'t>, entries: &'t DeTable<'t>) -> Self {
        Table { source, name: "the file", offset: 0, entries, above: None }
    }

    pub(super) fn of(
        source: Source<'t>,
        name: &'static str,
        value: &'t Located<'t>,
    ) -> Result<Self, ScenarioError> {
        let offset = value.span().start;
        let Some(entries) = value.get_ref().as_table() else {
            let problem = wrong_type(name, value, &format!("write a table headed `{name}`"));
            return Err(source.problem_at(offset, problem));
        };
        Ok(Table { source, name, offset, entries, above: None })
    }

    pub(super) fn table(&self, name: &'static str) -> Result<Option<Self>, ScenarioError> {
        let value = self.get(name.trim_matches(['[', ']']));
        value.map(|value| Table::of(self.source, name, value)).transpose()
    }

    pub(super) fn required_table(&self, name: &'static str) -> Result<Self, ScenarioError> {
        Table::of(self.source, name, self.required(name.trim_matches(['[', ']']), name)?)
    }

    /// Returns a view of this table in which the entries of `above` override its own.
    pub(super) fn under(self, above: Option<&Table<'t>>) -> Self {
        Table { above: above.map(|table| table.entries), ..self }
    }

    /// Builds an error about the whole table. The error points to the line of the table's header.
    pub(super) fn problem(&self, problem: Problem) -> ScenarioError {
        self.source.problem_at(self.offset, problem)
    }

    /// Builds an error about the value of `key`. The error points to the line of that value.
    pub(super) fn problem_with(&self, key: &str, problem: Problem) -> ScenarioError {
        let offset = self.get(key).map_or(self.offset, |value| value.span().start);
        self.source.problem_at(offset, problem)
    }

    /// The entries in the order of the file: key, byte offset of the key, value.
    pub(super) fn entries(&self) -> Vec<(&'t str, usize, &'t Located<'t>)> {
        let entries = self.entries.iter();
        let mut entries: Vec<_> =
            entries.map(|(key, value)| (key.get_ref().as_ref(), key.span().start, value)).collect();
        entries.sort_by_key(|&(_, offset, _)| offset);
        entries
    }

    /// Refuses keys that are not in `own`. The error says where a misplaced key belongs.
    pub(super) fn only(&self, own: &[&str]) -> Result<(), ScenarioError> {
        let unknown = |&(key, ..): &(&str, usize, _)| !own.contains(&key);
        let Some((key, offset, _)) = self.entries().into_iter().find(unknown) else {
            return Ok(());
        };
        let elsewhere = self.source.schema.iter().find(|(_, keys)| keys.contains(&key));
        let help = match elsewhere {
            Some((place, _)) if names::nearest(key, own).is_none() => format!("it belongs {place}"),
            _ => names::help(key, own),
        };
        let message = format!("key `{key}` is unknown in {}", self.name);
        Err(self.source.problem_at(offset, Problem::new(message, help)))
    }

    pub(super) fn get(&self, key: &str) -> Option<&'t Located<'t>> {
        self.above.and_then(|above| above.get(key)).or_else(|| self.entries.get(key))
    }

    /// Returns the value of `key`. If the key is missing, returns an error that suggests adding
    /// `example`.
    pub(super) fn required(
        &self,
        key: &str,
        example: &str,
    ) -> Result<&'t Located<'t>, ScenarioError> {
        self.get(key).ok_or_else(|| {
            let message = format!("{} has no `{key}`", self.name);
            self.problem(Problem::new(message, format!("add `{example}`")))
        })
    }

    pub(super) fn integer(&self, key: &str) -> Result<Option<i64>, ScenarioError> {
        let Some(value) = self.get(key) else {
            return Ok(None);
        };
        let Some(integer) = value.get_ref().as_integer() else {
            let problem = wrong_type(key, value, "write a whole number");
            return Err(self.problem_with(key, problem));
        };
        let number = i64::from_str_radix(integer.as_str(), integer.radix());
        number.map(Some).map_err(|_| {
            let message = format!("{key} is {integer}, which is beyond all bounds");
            self.problem_with(key, Problem::new(message, "write a smaller number"))
        })
    }

    pub(super) fn given(&self, key: &str) -> Option<Given> {
        Some(given(self.get(key)?.get_ref()))
    }

    /// The integer under `key`, if present. It must be between `low` and `high`.
    pub(super) fn bounded(
        &self,
        key: &str,
        low: u8,
        high: u8,
    ) -> Result<Option<u8>, ScenarioError> {
        let Some(value) = self.integer(key)? else {
            return Ok(None);
        };
        between(key, value, low.into(), high.into())
            .map_err(|problem| self.problem_with(key, problem))?;
        Ok(u8::try_from(value).ok())
    }

    /// The values of the array under `key`; empty if the key is missing.
    pub(super) fn array(&self, key: &str, help: &str) -> Result<&'t [Located<'t>], ScenarioError> {
        let Some(value) = self.get(key) else { return Ok(&[]) };
        let array = value.get_ref().as_array();
        array
            .map(|array| &**array)
            .ok_or_else(|| self.problem_with(key, wrong_type(key, value, help)))
    }

    /// Parses the array of strings under `key`, see [`Source::parsed`]. Error messages show
    /// `example`.
    pub(super) fn parsed<T: FromStr<Err = Problem>>(
        &self,
        key: &str,
        what: &str,
        example: &str,
        check: impl Fn(&T, &[T]) -> Result<(), Problem>,
    ) -> Result<Vec<T>, ScenarioError> {
        let help = format!("write an array of texts, such as `{example}`");
        self.source.parsed(what, self.array(key, &help)?, check)
    }

    pub(super) fn string(&self, key: &str) -> Result<Option<&'t str>, ScenarioError> {
        self.get(key).map(|value| self.source.text(key, value)).transpose()
    }

    /// Returns the string value of `key`. If the key is missing, returns an error that suggests
    /// adding `example`.
    pub(super) fn required_string(
        &self,
        key: &str,
        example: &str,
    ) -> Result<&'t str, ScenarioError> {
        self.source.text(key, self.required(key, example)?)
    }

    /// Parses the string value of `key` as an enum variant. Returns `default` if the key is
    /// missing.
    pub(super) fn name_or<T: FromStr<Err = Problem>>(
        &self,
        key: &str,
        default: T,
    ) -> Result<T, ScenarioError> {
        match self.string(key)? {
            Some(text) => text.parse().map_err(|problem| self.problem_with(key, problem)),
            None => Ok(default),
        }
    }
}

/// The error for a value of the wrong type, such as "`r` is a string: write a whole number".
pub(super) fn wrong_type(what: &str, value: &Located<'_>, help: &str) -> Problem {
    let kind = value.get_ref().type_str();
    let article = if kind.starts_with(['a', 'i']) { "an" } else { "a" };
    Problem::new(format!("{what} is {article} {kind}"), help)
}
